package cep

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/flink-go/flink-go/internal/engine/pattern"
)

// DefaultMaxPartialMatches is the limit of a pattern without MaxPartialMatches.
const DefaultMaxPartialMatches = 100_000

// mostPartialMatches keeps the numbers of events within 32 bits.
const mostPartialMatches = 10_000_000

// Pattern is a sequence of steps over events of type T. Begin creates one. Each method returns a changed copy, and
// those for conditions and quantifiers apply to the last step. Select and ProcessFunc report what is wrong with a
// pattern when the program is built.
//
// Conditions must give the same answer for the same arguments, and all subtasks may call them at once.
type Pattern[T any] struct {
	definition
	conditions []stepCondition[T]
}

type stepCondition[T any] struct {
	step  int
	until bool
	plain func(T) bool                     // nil if it looks back
	back  func(T, *Match[T]) (bool, error) // nil otherwise
}

// Begin starts a pattern with its first step. A step without a condition fits every event.
func Begin[T any](name string) Pattern[T] { return Pattern[T]{}.Next(name) }

// Next adds a step whose event directly follows the previous one.
func (p Pattern[T]) Next(name string) Pattern[T] {
	p.add(name, pattern.Strict, false)
	return p
}

// FollowedBy adds a step that takes the next event that fits it, and ignores the others before that.
func (p Pattern[T]) FollowedBy(name string) Pattern[T] {
	p.add(name, pattern.Relaxed, false)
	return p
}

// FollowedByAny adds a step that takes each later event that fits it, in a match of its own.
func (p Pattern[T]) FollowedByAny(name string) Pattern[T] {
	p.add(name, pattern.Any, false)
	return p
}

// NotNext adds a step that the event directly after the previous one must not fit. At the end of a pattern, the match
// waits for that event.
func (p Pattern[T]) NotNext(name string) Pattern[T] {
	p.add(name, pattern.Strict, true)
	return p
}

// NotFollowedBy adds a step that no event may fit, from the first event of the previous step until a later step takes
// one. At the end of a pattern it needs Within, and the match is complete when that time is over.
func (p Pattern[T]) NotFollowedBy(name string) Pattern[T] {
	p.add(name, pattern.Relaxed, true)
	return p
}

// Where adds a condition to the step. An event must pass all of them, in their order.
func (p Pattern[T]) Where(condition func(T) bool) Pattern[T] {
	return p.with("Where", stepCondition[T]{plain: condition})
}

// WhereMatch adds a condition that can read the earlier events of the match, like Flink's IterativeCondition. It runs
// once for each partial match that waits for the step, so let a Where before it reject most events. An error fails the
// attempt.
func (p Pattern[T]) WhereMatch(condition func(v T, earlier *Match[T]) (bool, error)) Pattern[T] {
	return p.with("WhereMatch", stepCondition[T]{back: condition})
}

// Until ends the repetitions of a step with OneOrMore or TimesOrMore at an event that passes the condition. The step
// does not take that event.
func (p Pattern[T]) Until(condition func(T) bool) Pattern[T] {
	return p.with("Until", stepCondition[T]{until: true, plain: condition})
}

// UntilMatch is Until with a condition like that of WhereMatch.
func (p Pattern[T]) UntilMatch(condition func(v T, earlier *Match[T]) (bool, error)) Pattern[T] {
	return p.with("UntilMatch", stepCondition[T]{until: true, back: condition})
}

func (p Pattern[T]) with(method string, c stepCondition[T]) Pattern[T] {
	p.addCondition(method, c.until, c.plain == nil && c.back == nil)
	c.step = len(p.sequence.Elements) - 1
	p.conditions = append(slices.Clip(p.conditions), c)
	return p
}

// Times lets the step take exactly n events. Events that do not fit may lie between them, unless it is Consecutive.
func (p Pattern[T]) Times(n int) Pattern[T] {
	p.repeat("Times", n, n, true)
	return p
}

// TimesBetween lets the step take from least to most events. Each possible number gives a match, unless it is Greedy.
func (p Pattern[T]) TimesBetween(least, most int) Pattern[T] {
	p.repeat("TimesBetween", least, most, true)
	return p
}

// TimesOrMore is TimesBetween without an upper bound.
func (p Pattern[T]) TimesOrMore(n int) Pattern[T] {
	p.repeat("TimesOrMore", n, -1, false)
	return p
}

// OneOrMore is TimesOrMore(1).
func (p Pattern[T]) OneOrMore() Pattern[T] {
	p.repeat("OneOrMore", 1, -1, false)
	return p
}

// Optional also lets the step take no event.
func (p Pattern[T]) Optional() Pattern[T] {
	p.last("Optional").Optional = true
	return p
}

// Greedy gives a repeated step every event that it can take, so that later steps get only the others. At the end of a
// pattern, only the longest match counts, and it is complete when the step can take no more.
func (p Pattern[T]) Greedy() Pattern[T] {
	p.repeated("Greedy").Greedy = true
	return p
}

// Consecutive allows no other event between those of a repeated step.
func (p Pattern[T]) Consecutive() Pattern[T] {
	p.setInner("Consecutive", pattern.Strict)
	return p
}

// AllowCombinations lets a repeated step ignore events that fit it, so that each selection of them gives a match.
func (p Pattern[T]) AllowCombinations() Pattern[T] {
	p.setInner("AllowCombinations", pattern.Any)
	return p
}

// Within is the time limit of the whole pattern: the last event of a match comes less than d after the first. Partial
// matches then expire, and go to TimedOut. Without it they can stay in state until the input ends.
func (p Pattern[T]) Within(d time.Duration) Pattern[T] {
	p.within(d)
	return p
}

// SkipToNext reports at most one match per first event. Without a skip strategy, a pattern reports all its matches.
// With one, a match waits while a partial match that began earlier could still skip it.
func (p Pattern[T]) SkipToNext() Pattern[T] {
	p.skip(pattern.SkipToNext, "")
	return p
}

// SkipPastLastEvent discards the matches that begin at or before the last event of a match, so that none overlap.
func (p Pattern[T]) SkipPastLastEvent() Pattern[T] {
	p.skip(pattern.SkipPastLast, "")
	return p
}

// SkipToFirst discards the matches that begin before the first event of a step in a match, if it has one.
func (p Pattern[T]) SkipToFirst(step string) Pattern[T] {
	p.skip(pattern.SkipToFirst, step)
	return p
}

// SkipToLast discards the matches that begin before the last event of a step in a match, if it has one.
func (p Pattern[T]) SkipToLast(step string) Pattern[T] {
	p.skip(pattern.SkipToLast, step)
	return p
}

// InProcessingTime takes events in the order of their arrival, and measures Within by the clock. Results have no event
// time. The default is event time, in which events wait for the watermark.
func (p Pattern[T]) InProcessingTime() Pattern[T] {
	p.processingTime = true
	return p
}

// MaxPartialMatches limits the partial matches of one key, whose events may together be 20 times as many. The job fails
// beyond that. The default is DefaultMaxPartialMatches.
func (p Pattern[T]) MaxPartialMatches(n int) Pattern[T] {
	p.limit(n)
	return p
}

// definition is the part of a Pattern that has no type parameter. Copies share its slices, so it never writes to them.
type definition struct {
	sequence       pattern.Sequence
	skipTo         string
	processingTime bool
	quantified     bool // the last step is
	faults         []string
}

func (d *definition) fault(format string, args ...any) {
	d.faults = append(slices.Clip(d.faults), fmt.Sprintf(format, args...))
}

func (d *definition) add(name string, entry pattern.Contiguity, negated bool) {
	if name == "" || d.stepNamed(name) >= 0 {
		d.fault("step %q: each step needs a name of its own", name)
	}
	e := pattern.Element{Name: name, Entry: entry, Inner: pattern.Relaxed, Min: 1, Max: 1, Negated: negated}
	d.sequence.Elements, d.quantified = append(slices.Clip(d.sequence.Elements), e), false
}

func (d *definition) stepNamed(name string) int {
	for i := range d.sequence.Elements {
		if d.sequence.Elements[i].Name == name {
			return i
		}
	}
	return -1
}

// last returns the last step, to be changed by a method.
func (d *definition) last(method string) *pattern.Element {
	if len(d.sequence.Elements) == 0 {
		d.fault("%s: there is no step yet: start with Begin", method)
		return new(pattern.Element)
	}
	d.sequence.Elements = slices.Clone(d.sequence.Elements)
	return &d.sequence.Elements[len(d.sequence.Elements)-1]
}

func (d *definition) addCondition(method string, until, isNil bool) {
	e := d.last(method)
	switch {
	case isNil:
		d.fault("step %q: %s: the condition is nil", e.Name, method)
	case until && e.Max >= 0:
		d.fault("step %q: %s needs OneOrMore or TimesOrMore before it", e.Name, method)
	case until && e.Until:
		d.fault("step %q: %s: the step has such a condition already: join the two with ||", e.Name, method)
	}
	e.Until = e.Until || until
}

func (d *definition) repeat(method string, least, most int, bounded bool) {
	e := d.last(method)
	switch {
	case d.quantified:
		d.fault("step %q: %s: the step has a quantifier already", e.Name, method)
	case least < 0 || bounded && most < max(least, 1) || max(least, most) > pattern.MaxRepetitions:
		d.fault("step %q: %s: want numbers from 0 to %d, and an upper bound that is at least 1 and not below the lower",
			e.Name, method, pattern.MaxRepetitions)
	default:
		e.Min, e.Max, e.Optional = max(least, 1), most, e.Optional || least == 0
	}
	d.quantified = true
}

// repeated is last for a method that needs a quantifier.
func (d *definition) repeated(method string) *pattern.Element {
	e := d.last(method)
	if !d.quantified {
		d.fault("step %q: %s needs a quantifier before it, such as OneOrMore", e.Name, method)
	}
	return e
}

func (d *definition) setInner(method string, inner pattern.Contiguity) {
	e := d.repeated(method)
	if e.Inner != pattern.Relaxed && e.Inner != inner {
		d.fault("step %q: Consecutive and AllowCombinations exclude each other", e.Name)
	}
	e.Inner = inner
}

func (d *definition) within(limit time.Duration) {
	if d.sequence.Within != 0 {
		d.fault("Within: the pattern has a time limit already, which holds for all its steps")
	} else if limit <= 0 || limit%time.Millisecond != 0 {
		d.fault("Within: want a positive number of whole milliseconds, not %v", limit)
	}
	d.sequence.Within = max(limit.Milliseconds(), 1)
}

func (d *definition) skip(strategy pattern.Skip, step string) {
	if d.sequence.Skip != pattern.NoSkip {
		d.fault("the pattern has two skip strategies: keep one")
	}
	d.sequence.Skip, d.skipTo = strategy, step
}

func (d *definition) limit(n int) {
	if n < 1 || n > mostPartialMatches {
		d.fault("MaxPartialMatches: want 1 to %d, not %d", mostPartialMatches, n)
	}
	d.sequence.Limit = n
}

// complete resolves what a pattern leaves open, and checks the rules that concern more than one call.
func (d *definition) complete() {
	q := &d.sequence
	q.Limit = cmp.Or(q.Limit, DefaultMaxPartialMatches)
	if q.Skip == pattern.SkipToFirst || q.Skip == pattern.SkipToLast {
		if q.SkipTo = d.stepNamed(d.skipTo); q.SkipTo < 0 || q.Elements[q.SkipTo].Negated {
			d.fault("the skip strategy names %q, which is no step that takes events", d.skipTo)
		}
	}
	if len(q.Elements) == 0 || q.Elements[0].Negated {
		d.fault("the pattern has no first step: start it with Begin")
		return
	}
	if len(q.Elements) > pattern.MaxElements {
		d.fault("a pattern has at most %d steps", pattern.MaxElements)
	}
	if !slices.ContainsFunc(q.Elements, func(e pattern.Element) bool { return !e.Optional && !e.Negated }) {
		d.fault("all steps are optional, but a match needs an event: require one of them")
	}
	var before pattern.Element
	for i, e := range q.Elements {
		ends := !slices.ContainsFunc(q.Elements[i+1:], func(e pattern.Element) bool { return !e.Negated })
		if text := misplaced(before, e, ends && q.Within == 0); text != "" {
			d.fault("step %q: %s", e.Name, text)
		}
		before = e
	}
}

// takesAll reports whether no event can end a step.
func takesAll(e pattern.Element) bool {
	return e.Greedy && e.Max < 0 && e.Inner == pattern.Relaxed && !e.Until
}

// misplaced says what is wrong with a step after another. endless says that no step after it takes events, and that
// there is no time limit.
func misplaced(before, e pattern.Element, endless bool) string {
	switch {
	case e.Negated && (e.Optional || e.Max != 1):
		return "a negated step takes no events, so it has no quantifier and is not optional"
	case e.Negated && before.Optional:
		return "a negated step cannot follow an optional one: use two patterns, with and without the optional step"
	case e.Optional && before.Greedy:
		return "an optional step cannot follow a greedy one: use two patterns, with and without it"
	case e.Greedy && e.Inner == pattern.Any:
		return "Greedy and AllowCombinations exclude each other"
	case endless && e.Negated && e.Entry != pattern.Strict:
		return "NotFollowedBy at the end of a pattern would never be complete: add Within"
	case endless && takesAll(e):
		return "Greedy at the end of a pattern would never be complete: add Within, Consecutive or Until"
	default:
		return ""
	}
}
