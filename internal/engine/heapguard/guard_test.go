package heapguard

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"go.uber.org/goleak"

	"github.com/flink-go/flink-go/internal/sys/memory"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const mib = 1 << 20

type fakeProcess struct{ live, garbage int64 }

func (p *fakeProcess) Resident() int64 { return p.live + p.garbage }
func (p *fakeProcess) Collect()        { p.garbage = 0 }

// blockedTask never answers the guard.
type blockedTask struct {
	holdings []memory.Holding
	hold     *Hold
}

func (t *blockedTask) Hold(h *Hold)               { t.hold = h }
func (t *blockedTask) Estimate(func())            {}
func (t *blockedTask) Holdings() []memory.Holding { return t.holdings }
func (t *blockedTask) Done() <-chan struct{}      { return nil }

func (t *blockedTask) held() bool {
	if t.hold == nil {
		return false
	}
	select {
	case <-t.hold.Release:
		return false
	default:
		return true
	}
}

func TestGuard(t *testing.T) {
	state := func(operator string, size int64) memory.Holding {
		return memory.Holding{Operator: operator, What: "state", Remedy: "use the disk", Bytes: size * mib}
	}
	buffer := memory.Holding{Operator: "Source", What: "fetches", Bytes: 45 * mib}
	for name, c := range map[string]struct {
		live, garbage, newLimit int64
		tasks                   [][]memory.Holding
		want                    string
	}{
		"within the limit": {live: 90, garbage: 10, tasks: [][]memory.Holding{{state("Sum", 90)}}},
		"garbage":          {live: 90, garbage: 20, tasks: [][]memory.Holding{{state("Sum", 90)}}},
		"subtasks add up": {
			live: 105, tasks: [][]memory.Holding{{state("Join", 25), buffer}, {state("Sum", 15)}, {state("Sum", 15)}},
			want: `out of memory: operator "Sum" holds about 30.0 MiB of the worker's 100 MiB in state: use the disk`,
		},
		"the program holds most": {
			live: 105, tasks: [][]memory.Holding{{state("Sum", 20)}}, want: "check the program's own variables",
		},
		"nobody is to blame":      {live: 105, tasks: [][]memory.Holding{{state("Sum", 5), buffer}}},
		"a lower limit must wait": {live: 90, newLimit: 50, tasks: [][]memory.Holding{{state("Sum", 90)}}},
		"a higher one does not":   {live: 150, newLimit: 200, tasks: [][]memory.Holding{{state("Sum", 150)}}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var tasks []Task
				for _, holdings := range c.tasks {
					tasks = append(tasks, &blockedTask{holdings: holdings})
				}
				p := &fakeProcess{c.live * mib, c.garbage * mib}
				g := newGuard(p, 100*mib, func() []Task { return tasks }, nil)
				if c.newLimit > 0 {
					g.SetLimit(c.newLimit * mib)
				}
				_, err := g.check(t.Context())
				if (err == nil) != (c.want == "") || err != nil && !strings.HasSuffix(err.Error(), c.want) {
					t.Errorf("got %v, want %q", err, c.want)
				}
				if held := tasks[0].(*blockedTask).held(); held != (err != nil) {
					t.Errorf("held is %v after %v", held, err)
				}
				if p.Resident() > 105*mib && c.garbage > 0 {
					t.Error("the garbage was not collected")
				}
			})
		})
	}
}

// runaway grows during the collection, which lasts until the test ends.
type runaway struct {
	resident atomic.Int64
	end      <-chan struct{}
}

func (p *runaway) Resident() int64 { return p.resident.Add(mib) }
func (p *runaway) Collect()        { <-p.end }

func TestGuardSpeaksBeforeTheWorkerIsKilled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &runaway{end: t.Context().Done()}
		p.resident.Store(102 * mib)
		task := &blockedTask{holdings: []memory.Holding{{Operator: "Top", What: "records", Remedy: "less", Bytes: 60 * mib}}}
		_, err := newGuard(p, 100*mib, func() []Task { return []Task{task} }, nil).check(t.Context())
		if err == nil || !strings.Contains(err.Error(), `"Top"`) || p.resident.Load() > 111*mib {
			t.Errorf("got %v at %d MiB", err, p.resident.Load()/mib)
		}
	})
}

// growingTask knows the size of its state only after an estimate.
type growingTask struct {
	blockedTask
	state int64
}

func (t *growingTask) Estimate(done func()) {
	t.holdings = []memory.Holding{{Operator: "Sum", What: "state", Remedy: "use the disk", Bytes: t.state}}
	done()
}

func TestTheLargestHolderIsAnnouncedWhileTheHeapGrows(t *testing.T) {
	const holds = `operator "Sum" holds about %s MiB of the worker's 100 MiB in state: use the disk`
	task, announced := new(growingTask), ""
	g := newGuard(nil, 100*mib, func() []Task { return []Task{task} }, func(holder string) { announced = holder })
	for _, step := range []struct {
		live, state int64
		want        string
	}{
		{8, 6, ""},
		{20, 18, ""},
		{40, 38, fmt.Sprintf(holds, "38.0")},
		{43, 41, fmt.Sprintf(holds, "38.0")},
		{60, 58, fmt.Sprintf(holds, "58.0")},
		{10, 1, ""},
		{70, 1, ""},
	} {
		task.state = step.state * mib
		g.surveyIfChanged(step.live * mib)
		select {
		case <-g.survey.answered:
			g.announceHolder()
		default:
		}
		if announced != step.want {
			t.Errorf("at %d MiB: got %q, want %q", step.live, announced, step.want)
		}
	}
}
