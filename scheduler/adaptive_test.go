package scheduler

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"pgregory.net/rapid"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	_ "github.com/flink-go/flink-go/internal/testkit/property"
	"github.com/flink-go/flink-go/slots"
)

// adaptiveCluster is a model of what surrounds an Adapter. It hands out slots in the order of arrival, and a move takes
// no time.
type adaptiveCluster struct {
	adapter    Adapter
	start, now time.Time
	slots      int
	onDemand   bool
	jobs       []*adaptiveJob
	wish       int
	out        strings.Builder
}

type adaptiveJob struct {
	Claim
	name          string
	held, leaving int
	fails         bool // its planned moves
	restarting    bool
	standsBack    bool
	blocked       bool // its leaving slots
	fitsFrom      int  // its trials fail with fewer slots
	said          string
}

// TestAdaptiveScripts runs testdata/adaptive. Each line is an event, and the answer lists the decisions with their
// times. The defaults are those of the configuration. go test -rewrite regenerates the answers.
func TestAdaptiveScripts(t *testing.T) {
	datadriven.Walk(t, "testdata/adaptive", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			c := &adaptiveCluster{start: time.Unix(0, 0), now: time.Unix(0, 0), onDemand: d.HasArg("on-demand")}
			d.ScanArgs(t, "slots", &c.slots)
			for line := range strings.Lines(d.Input) {
				c.out.WriteString("> " + strings.TrimSpace(line) + "\n")
				c.event(t, strings.Fields(line))
			}
			return c.out.String()
		})
	})
}

func (c *adaptiveCluster) event(t *testing.T, words []string) {
	number := func(i int) int {
		n, err := strconv.Atoi(words[i])
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	at := slices.IndexFunc(c.jobs, func(j *adaptiveJob) bool { return j.name == words[1] })
	var seconds int
	switch words[0] {
	case "submit": // NAME fixed|adaptive|reactive LOWER UPPER
		c.submit(words[1], words[2], number(3), number(4))
	case "end":
		c.jobs = slices.Delete(c.jobs, at, at+1)
	case "add":
		c.slots += number(1)
	case "lose", "drain", "block": // NAME SLOTS
		c.slots, c.jobs[at].held = c.slots-number(2), c.jobs[at].held-number(2)
		c.jobs[at].blocked = words[0] == "block"
		if words[0] != "lose" {
			c.jobs[at].leaving += number(2)
		}
	case "moves-fail":
		c.jobs[at].fails = true
	case "keeps-restarting":
		c.jobs[at].restarting = true
	case "crash":
		c.adapter.Crashed(c.now, c.jobs[at].Job)
	case "last-try":
		c.jobs[at].LastTry = true
	case "awaits-refill": // NAME yes|no
		c.jobs[at].AwaitsRefill = words[2] == "yes"
	case "stranded":
		c.jobs[at].Stranded = c.now
	case "fits-from": // NAME SLOTS
		c.jobs[at].fitsFrom = number(2)
	case "wait":
		seconds = number(1)
	default:
		t.Fatalf("unknown event %q", words)
	}
	until := c.now.Add(time.Duration(seconds) * time.Second)
	for next := c.settle(); !next.IsZero() && !next.After(until); next = c.settle() {
		c.now = next
	}
	c.now = until
}

func (c *adaptiveCluster) submit(name, mode string, lower, upper int) {
	j := &adaptiveJob{name: name, Job: core.NewJobID(), Has: upper, Movable: true}
	if mode != "fixed" {
		j.Adaptivity = Adaptivity{
			Enabled: true, Reactive: mode == "reactive", Stabilization: time.Minute, Cooldown: 30 * time.Second,
		}
		job := &graph.JobGraph{Vertices: make([]graph.JobVertex, 1)}
		j.Bounds = BoundsOf(job, []Range{{Lower: lower, Upper: upper, Most: 128}}, j.Reactive)
	}
	if mode == "adaptive" {
		j.AtStart = 10 * time.Second
	}
	c.jobs = append(c.jobs, j)
}

// settle decides until nothing moves any more, and returns when the next decision is due.
func (c *adaptiveCluster) settle() time.Time {
	for {
		cluster, claims := c.observe()
		decisions, moved := c.adapter.Decide(c.now, cluster, claims), false
		for i, d := range decisions.Jobs {
			j := c.jobs[i]
			if j.standsBack != d.StandsBack {
				j.standsBack, moved = d.StandsBack, true
			}
			if d.Action == Stay {
				if d.Reason != j.said && d.Reason != "" {
					fmt.Fprintf(&c.out, "%s %s waits: %s\n", c.now.Sub(c.start), j.name, d.Reason)
				}
				j.said = d.Reason
				continue
			}
			moved = true
			c.move(j, d)
		}
		if c.onDemand && decisions.Wish != c.wish {
			c.wish = decisions.Wish
			fmt.Fprintf(&c.out, "%s wish for %d\n", c.now.Sub(c.start), c.wish)
		}
		if !moved {
			return decisions.Next
		}
	}
}

func (c *adaptiveCluster) observe() (slots.Inventory, []Claim) {
	cluster := slots.Inventory{Slots: c.slots, Free: c.slots, OnDemand: c.onDemand, Jobs: map[core.JobID]slots.Holding{}}
	for _, j := range c.jobs {
		if j.standsBack {
			j.held = 0
		}
		cluster.Free -= j.held
	}
	var claims []Claim
	for _, j := range c.jobs {
		needed := j.Has
		if j.standsBack {
			needed = 0
		}
		given := min(cluster.Free, max(0, needed-j.held-j.leaving))
		j.held, cluster.Free = j.held+given, cluster.Free-given
		j.Live, j.Enough = true, 0
		if j.held+j.leaving < j.Has {
			j.Enough = j.Has
		}
		j.Steady = j.Enough == 0 && !j.restarting
		j.Idle = j.Enough > 0
		j.Ran = j.Ran || j.Steady
		h := slots.Holding{Needed: needed, Held: j.held, Leaving: j.leaving}
		if j.blocked {
			h.Blocked = h.Leaving
		}
		cluster.Jobs[j.Job] = h
		claims = append(claims, j.Claim)
	}
	return cluster, claims
}

func (c *adaptiveCluster) move(j *adaptiveJob, d Decision) {
	verb := map[Action]string{Move: "moves", Recover: "recovers"}[d.Action]
	fmt.Fprintf(&c.out, "%s %s %s to %d: %s\n", c.now.Sub(c.start), j.name, verb, d.Slots, d.Reason)
	j.Move = &Moving{Slots: d.Slots, Own: true, Certain: true}
	cluster, claims := c.observe()
	c.adapter.Decide(c.now, cluster, claims)
	j.Move = nil
	if d.Slots < j.fitsFrom && d.Action == Move {
		c.adapter.Crashed(c.now, j.Job)
		c.adapter.Moved(c.now, j.Job, errors.New("out of memory"))
		return
	}
	if j.fails && d.Action == Move {
		c.adapter.Moved(c.now, j.Job, errors.New("no checkpoint"))
		return
	}
	c.adapter.Moved(c.now, j.Job, nil)
	if d.Room >= d.Slots {
		j.leaving = 0
	}
	j.Has, j.held = d.Slots, min(j.held, d.Slots-j.leaving)
}

func TestMovesThatWouldWaitInVainAreSuperseded(t *testing.T) {
	lacks, runs := Condition{Live: true, Enough: 4}, Condition{Live: true, Steady: true}
	for name, c := range map[string]struct {
		move       Moving
		fixed      bool
		condition  Condition
		held, free int
		want       Action
	}{
		"a growth with its slots":          {Moving{Slots: 6, Own: true, Planned: true}, false, runs, 4, 2, Stay},
		"a growth whose slots are taken":   {Moving{Slots: 6, Own: true, Planned: true}, false, runs, 4, 1, Supersede},
		"a user's growth":                  {Moving{Slots: 6, Planned: true}, false, runs, 4, 1, Stay},
		"a rescale after a loss":           {Moving{Slots: 2, Planned: true}, false, lacks, 3, 0, Supersede},
		"an upgrade that fits":             {Moving{Slots: 2}, false, lacks, 3, 0, Stay},
		"an upgrade that no longer fits":   {Moving{Slots: 4}, false, lacks, 3, 0, Supersede},
		"the hand-over of all slots":       {Moving{Slots: 4, Own: true, Planned: true}, false, lacks, 4, 0, Stay},
		"a user's rescale of a fixed job":  {Moving{Slots: 4, Planned: true}, true, lacks, 3, 0, Stay},
		"a drain of a fixed job":           {Moving{Slots: 4, Own: true, Planned: true}, true, lacks, 3, 0, Supersede},
		"a move that cannot be given up":   {Moving{Slots: 4, Own: true, Certain: true}, false, lacks, 3, 0, Stay},
		"a new leader without all reports": {Moving{Slots: 2, Planned: true}, false, runs, 3, 0, Stay},
	} {
		claim := Claim{
			Has: 4, Movable: true, Move: &c.move, Condition: c.condition,
			Enabled: !c.fixed,
		}
		cluster := slots.Inventory{
			Slots: c.held + c.free, Free: c.free, Jobs: map[core.JobID]slots.Holding{{}: {Needed: 4, Held: c.held}},
		}
		if got := new(Adapter).Decide(time.Unix(0, 0), cluster, []Claim{claim}).Jobs[0].Action; got != c.want {
			t.Errorf("%s: action %d, want %d", name, got, c.want)
		}
	}
}

func TestFitKeepsBoundsAndTies(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		job, ranges := new(graph.JobGraph), []Range(nil)
		for i := range rapid.IntRange(1, 6).Draw(t, "vertices") {
			lower := rapid.IntRange(1, 3).Draw(t, "lower")
			r := Range{Lower: lower, Upper: lower + rapid.IntRange(0, 5).Draw(t, "more"), Tie: i}
			if tied := rapid.IntRange(-i-1, i-1).Draw(t, "tie"); tied >= 0 {
				r = ranges[tied]
			}
			group := rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "group")
			job.Vertices, ranges = append(job.Vertices, graph.JobVertex{SlotSharingGroup: group}), append(ranges, r)
		}
		bounds := BoundsOf(job, ranges, false)
		least, most := bounds.Slots()
		n := rapid.IntRange(least, most+1).Draw(t, "slots")
		parallelism := bounds.Fit(n)
		for i, p := range parallelism {
			job.Vertices[i].Parallelism = p
			if r := ranges[i]; p < r.Lower || p > r.Upper || p != parallelism[r.Tie] || n >= most && p != r.Upper {
				t.Fatalf("vertex %d has parallelism %d of %v", i, p, parallelism)
			}
		}
		if used := SlotsOf(job); used > n || used != bounds.Usable(n) {
			t.Fatalf("%v uses %d of %d slots, and Usable says %d", parallelism, used, n, bounds.Usable(n))
		}
	})
}

// An old worker keeps its slot until it has removed its state, which takes a while if that is large.
func TestJobLeavesADrainingTaskManagerOnce(t *testing.T) {
	var a Adapter
	claim := Claim{Has: 2, Movable: true, Live: true, Steady: true}
	decide := func(held, leaving int) Action {
		holdings := map[core.JobID]slots.Holding{{}: {Needed: 2, Held: held, Leaving: leaving}}
		cluster := slots.Inventory{Slots: held + 1, Free: 1, Jobs: holdings}
		return a.Decide(time.Unix(1, 0), cluster, []Claim{claim}).Jobs[0].Action
	}
	got := []Action{decide(1, 1)}
	a.Moved(time.Unix(1, 0), claim.Job, nil)
	got = append(got, decide(2, 1), decide(2, 1), decide(1, 2)) // At last, another TaskManager is drained.
	if want := []Action{Move, Stay, Stay, Move}; !slices.Equal(got, want) {
		t.Errorf("actions %v, want %v", got, want)
	}
}

func TestCooldownFollowsAMoveBetweenTwoDecisions(t *testing.T) {
	c := &adaptiveCluster{start: time.Unix(0, 0), now: time.Unix(0, 0), slots: 2}
	for _, event := range []string{"submit a reactive 1 2", "add 2", "wait 600"} {
		c.event(t, strings.Fields(event))
	}
	j := c.jobs[0]
	j.Has, j.held = 2, 2
	c.adapter.Moved(c.now, j.Job, nil)
	due := c.settle()
	if j.Has != 2 || !due.Equal(c.now.Add(j.Cooldown)) {
		t.Errorf("the job has %d slots, and the next decision is due in %s", j.Has, due.Sub(c.now))
	}
}
