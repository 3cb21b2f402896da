package pattern

import (
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
)

// Rows is the input of an Automaton. A variable's number is its first place among the Mentions of the pattern.
//
// A memory is what conditions need to know of the rows that a thread has taken. It is "" at first.
type Rows interface {
	// Fits tests the condition of a variable.
	Fits(variable int, row int64, memory string) (bool, error)
	// Remember returns the memory after a row was taken. Only the conditions of the variables ahead will read it.
	Remember(variable int, row int64, memory string, ahead []bool) string
	// Reaches reports whether a match that starts at one row can include another, which may not have arrived yet.
	Reaches(start, row int64) bool
	// Matched takes a match, and returns the row at which the next may start: after its first, and up to its end.
	Matched(spans []Span) (next int64)
}

// Options tune an Automaton. They change no match.
type Options struct {
	// Eager lets many attempts run together at once. Otherwise their number rises only when rows need another pass,
	// because a match may skip them all.
	Eager bool
	// Disjoint promises that Matched returns the end of the match, and that Reaches ignores the start.
	Disjoint bool
}

// The attempts after the earliest run only while all together have at most so many threads.
const (
	fewThreads   = 8
	maxDoublings = 7
)

// ErrTooManyThreads says that the attempt from one row has passed MaxThreads.
var ErrTooManyThreads = fmt.Errorf("the pattern has more than %d partial matches that start at one row", MaxThreads)

// Automaton advances the Runs of one pattern.
type Automaton struct {
	walker
	Options
	rows Rows
	seed maphash.Seed
	take func(state, *instruction) verdict // takeRow, whose method value would allocate

	// While the threads of an attempt look at a row:
	run       *Run
	step      int32 // of the current thread
	continued bool  // a new thread has that step already
	threads   []thread
	failure   error

	futures numbering[uint64] // hashes of the threads of leaders
	leaders []*attempt
	chain   []*attempt
	spans   []Span
}

// New returns the automaton of a pattern that keeps to the limits, and for which MatchesNothing is false.
func New(steps []Step, rows Rows, options Options) *Automaton {
	a := &Automaton{
		program: compile(steps), flat: IsFlat(steps), Options: options, rows: rows,
		seed: maphash.MakeSeed(),
	}
	a.take = a.takeRow
	return a
}

// Advance looks at the rows before a position, and reports the matches that are certain then. The failure of a
// condition counts only if the result depends on that condition.
func (a *Automaton) Advance(r *Run, arrived int64) error {
	for a.run = r; ; r.compact() {
		if err := a.settle(); err != nil || r.Next >= arrived {
			return err
		}
		if err := a.feed(); err != nil {
			return err
		}
	}
}

// EarliestEnd returns a row before Next, at or after which each match ends that is still to be reported. It returns
// false if all of those end later.
func (a *Automaton) EarliestEnd(r *Run) (row int64, ok bool) {
	row = r.Begun
	if len(r.Waiting) > 0 {
		row = min(row, r.Waiting[0].End-1)
	}
	if row < r.Next {
		return row, true
	}
	return r.Next - 1, slices.ContainsFunc(r.Open, func(start int64) bool {
		t := r.attempt(start)
		return t.Last >= r.First && a.finish(t, r.Next).Reached
	})
}

// settle reports the earliest attempts as long as they are decided.
func (a *Automaton) settle() error {
	r := a.run
	for i := r.place(r.First); i < len(r.Attempts); i = r.place(r.First) {
		t := &r.Attempts[i]
		r.First, a.chain = t.Start, append(a.chain[:0], t)
		for t.Joined > 0 {
			t = r.attempt(t.Leader)
			a.chain = append(a.chain, t)
		}
		if len(t.Threads) > 0 && a.rows.Reaches(r.First, r.Next) {
			for len(r.Waiting) > 0 && r.Waiting[0].Last < r.First {
				r.Waiting = r.Waiting[1:]
			}
			return nil
		}
		var e ending
		switch a.spans, e = r.trace(a.spans[:0], a.chain, a.finishOrBest(t)); {
		case e.Failure != "":
			return errors.New(e.Failure)
		case e.Reached:
			r.First = a.rows.Matched(a.spans)
		default:
			r.First++
		}
	}
	start, passes := max(r.First, r.Begun), r.Passes
	if start < r.Next {
		passes = min(passes+1, maxDoublings)
	}
	clear(r.Attempts)
	*r = Run{
		First: start, Next: start, Begun: start, Passes: passes,
		Attempts: r.Attempts[:0], Open: r.Open[:0], Steps: r.Steps[:0], Waiting: r.Waiting[:0],
	}
	return nil
}

func (a *Automaton) finishOrBest(t *attempt) ending {
	if e := a.finish(t, a.run.Next); e.Reached {
		return e
	}
	return t.Best
}

// finish returns the ending that the threads of an attempt reach if the rows end at a position.
func (a *Automaton) finish(t *attempt, end int64) ending {
	a.begin(lackRow)
	for _, th := range t.Threads {
		if v := a.walk(th.State, 0); v >= accepted {
			return a.ending(v, th.Step, end)
		}
	}
	return ending{}
}

func (a *Automaton) ending(v verdict, step int32, end int64) ending {
	e := ending{Reached: true, End: end, Step: step}
	if v == overflowed {
		a.failure = ErrTooManyThreads
	}
	if v != accepted {
		e.Failure = a.failure.Error()
	}
	return e
}

// feed shows the next row to all open attempts.
func (a *Automaton) feed() error {
	r := a.run
	if r.Begun == r.Next {
		r.Attempts = append(r.Attempts, attempt{Start: r.Next, Last: r.Next})
		r.Open, r.Begun = append(r.Open, r.Next), r.Next+1
	}
	room := fewThreads << r.Passes
	if a.Eager {
		room = fewThreads << maxDoublings
	}
	a.futures.reset()
	a.leaders = a.leaders[:0]
	open := r.Open[:0]
	for _, start := range r.Open {
		i := r.place(start)
		if i == len(r.Attempts) || r.Attempts[i].Start != start || r.Attempts[i].Last < r.First {
			continue // a match has skipped it
		}
		t := &r.Attempts[i]
		overflows := a.advance(t) == overflowed
		if !overflows && (len(t.Threads) == 0 || len(r.Open) > 1 && a.follow(t)) {
			continue
		}
		if room -= len(t.Threads); start > r.First && (overflows || room < 0) {
			r.Attempts, r.Begun = slices.Delete(r.Attempts, i, len(r.Attempts)), start
			break
		}
		if overflows {
			return ErrTooManyThreads
		}
		open = append(open, start)
	}
	r.Open, r.Next = open, r.Next+1
	return nil
}

// advance replaces the threads of an attempt with those that take the next row.
func (a *Automaton) advance(t *attempt) (v verdict) {
	r, threads := a.run, t.Threads
	if t.Start == r.Next {
		threads = []thread{{}}
	}
	a.begin(a.take)
	a.threads = a.threads[:0]
	for i := 0; i < len(threads) && v < accepted; i++ {
		a.step, a.continued = threads[i].Step, false
		v = a.walk(threads[i].State, 0)
	}
	if v >= accepted {
		r.reach(t, a.ending(v, a.step, r.Next))
	}
	if len(a.threads) > 0 { // The preferred thread may need no further row.
		a.begin(awaitRow)
		if a.walk(a.threads[0].State, 0) == accepted {
			r.reach(t, a.ending(accepted, a.threads[0].Step, r.Next+1))
			a.threads, v = a.threads[:0], accepted
		}
	}
	t.Threads = append(t.Threads[:0], a.threads...)
	return v
}

func (a *Automaton) takeRow(s state, in *instruction) verdict {
	r := a.run
	fits, err := a.rows.Fits(in.variable, r.Next, s.Memory)
	if err != nil {
		a.failure = err
		return failed
	}
	if !fits {
		return unfit
	}
	s.At, s.Memory = s.At+1, a.rows.Remember(in.variable, r.Next, s.Memory, in.ahead)
	if _, isNew := a.visited.add(visit{s, -1}); !isNew { // a preferred thread has the same future
		return fit
	}
	if len(a.threads) == MaxThreads {
		return overflowed
	}
	current := a.step
	if current == 0 || a.continued || int(r.Steps[current-1].Variable) != in.variable {
		r.Steps = append(r.Steps, step{r.Next, int32(in.variable), current})
		current = int32(len(r.Steps))
	} else {
		a.continued = true
	}
	a.threads = append(a.threads, thread{State: s, Step: current})
	return fit
}

// follow lets an attempt follow an earlier one with equal threads, if there is one.
func (a *Automaton) follow(t *attempt) bool {
	var hash uint64
	for _, th := range t.Threads {
		hash = 31*hash + maphash.Comparable(a.seed, th.State)
	}
	number, isNew := a.futures.add(hash)
	if isNew {
		a.leaders = append(a.leaders, t)
		return false
	}
	leader := a.leaders[number]
	if !slices.EqualFunc(leader.Threads, t.Threads, func(x, y thread) bool { return x.State == y.State }) {
		return false
	}
	if a.Disjoint && leader.Start == a.run.First && t.Last == t.Start && !t.Best.Reached {
		t.Threads = nil // Either both fail, or the leader's match skips it.
		return true
	}
	for i := range t.Threads {
		t.Threads[i].Twin = leader.Threads[i].Step
	}
	t.Joined, t.Leader, leader.Last = a.run.Next+1, leader.Start, max(leader.Last, t.Last)
	return true
}
