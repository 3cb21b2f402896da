package autoscaler

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
	"github.com/flink-go/flink-go/runtime/explain"
)

const tick = 10 * time.Second

// simulated is a job of one vertex that reads a queue. A subtask reads 100 records a second.
type simulated struct {
	arrival  func(since time.Duration) float64
	splits   int     // 0: records go anywhere
	hot      float64 // share of the records that have one key
	external float64 // records a second that a system downstream takes; 0: any
	slots    int     // a rescale beyond them fails; 0: any
	fetches  bool    // the time goes into fetching in the background, so the vertex looks idle
	fault    explain.Cause

	settings    settings
	random      *rand.Rand
	policy      policy
	parallelism int
	elapsed     time.Duration
	started     time.Duration
	backlog     float64
	longestLag  time.Duration
	slotTime    float64 // subtask hours
	decisions   []rest.ScalingDecision
	status      string
}

func simulate(seed uint64, parallelism int, arrival func(time.Duration) float64) *simulated {
	return &simulated{
		arrival: arrival, parallelism: parallelism, settings: settingsOf(conf.Default()),
		random: rand.New(rand.NewPCG(seed, 0)),
	}
}

func oneGroup(parallelism int, c settings) []group {
	return []group{{parallelism: parallelism, wanted: parallelism, least: c.least, most: c.most}}
}

func constant(rate float64) func(time.Duration) float64 {
	return func(time.Duration) float64 { return rate }
}

func (s *simulated) noise() float64 { return 1 + 0.3*(s.random.Float64()-0.5) }

func (s *simulated) capacity() float64 {
	share := 1 / float64(s.parallelism)
	if s.splits > 0 {
		share = math.Ceil(float64(s.splits)*share) / float64(s.splits)
	}
	capacity := 100 / (s.hot + (1-s.hot)*share)
	if s.external > 0 {
		return min(capacity, s.external)
	}
	return capacity
}

func (s *simulated) run(d time.Duration) *simulated {
	at := func(d time.Duration) time.Time { return time.Unix(1e9, 0).Add(d) }
	for end := s.elapsed + d; s.elapsed < end; s.elapsed += tick {
		s.backlog += s.arrival(s.elapsed) * s.noise() * tick.Seconds()
		capacity := s.capacity() * s.noise()
		rate := min(s.backlog/tick.Seconds(), capacity)
		s.backlog -= rate * tick.Seconds()
		s.longestLag = max(s.longestLag, time.Duration(s.backlog/s.capacity())*time.Second)
		s.slotTime += float64(s.parallelism) * tick.Hours()
		work := load{
			name: "work", parallelism: s.parallelism, busy: rate / capacity, units: s.splits, splits: s.splits > 0,
			hot: s.hot > 0.5 && s.parallelism > 1, rate: rate, backlog: s.backlog,
		}
		if s.fetches {
			work.busy = 0.01
		}
		v := s.policy.decide(sample{
			at: at(s.elapsed), started: at(s.started), rate: rate, backlog: s.backlog, vertices: []load{work}, fault: s.fault,
			groups: oneGroup(s.parallelism, s.settings),
		}, s.settings, record{Decisions: s.decisions}.lastStep())
		s.status = v.reason
		if len(v.step) == 0 {
			continue
		}
		d := v.step[0]
		d.Outcome = rest.ScalingFailed
		if s.slots == 0 || d.To <= s.slots {
			d.Outcome, s.parallelism, s.started = rest.ScalingApplied, d.To, s.elapsed
		}
		s.decisions = append([]rest.ScalingDecision{d}, s.decisions...)
	}
	return s
}

func TestSteadyLoadSettles(t *testing.T) {
	for seed := range prereq.Size[uint64](6, 40) {
		random := rand.New(rand.NewPCG(seed, 1))
		rate := 20 + 3000*random.Float64()
		s := simulate(seed, 1+random.IntN(60), constant(rate))
		s.splits = []int{0, 64, 128}[seed%3]
		settled := len(s.run(12 * time.Hour).decisions)
		s.run(24 * time.Hour)
		if len(s.decisions) > settled || s.backlog > 60*rate {
			t.Errorf("seed %d: %.0f records/s: backlog %.0f, and after %d decisions: %+v", seed, rate, s.backlog, settled,
				s.decisions)
		}
		if used := rate / s.capacity(); used > 0.96 || used < 0.3 && s.parallelism > 1 {
			t.Errorf("seed %d: %.0f records/s use %.2f of parallelism %d", seed, rate, used, s.parallelism)
		}
	}
}

func TestFourfoldLoadTakesAtMostTwoSteps(t *testing.T) {
	for seed := range uint64(30) {
		p := 1 + int(seed)
		base, begin := 70*float64(p), time.Hour+time.Duration(seed)*37*time.Second
		s := simulate(seed, p, func(since time.Duration) float64 {
			if since > begin && since < 4*time.Hour {
				return 4 * base
			}
			return base
		})
		s.run(2 * time.Hour)
		if len(s.decisions) > 2 || s.capacity() < 4*base || s.backlog > 240*base {
			t.Errorf("seed %d: backlog %.0f after %+v", seed, s.backlog, s.decisions)
		}
		s.run(8 * time.Hour)
		if s.parallelism > 2*p {
			t.Errorf("seed %d: does not return to %d: %+v", seed, p, s.decisions)
		}
	}
}

func TestDailyCycle(t *testing.T) {
	for seed := range uint64(5) {
		s := simulate(seed, 8, func(since time.Duration) float64 {
			return 1100 - 900*math.Cos(2*math.Pi*since.Hours()/24)
		}).run(72 * time.Hour)
		const forThePeak = 2000 / 70.0 * 72
		if len(s.decisions) > 3*10 || s.longestLag > 5*time.Minute || s.slotTime > 0.7*forThePeak {
			t.Errorf("seed %d: %d rescales, a lag of %s, %.0f subtask hours", seed, len(s.decisions), s.longestLag, s.slotTime)
		}
	}
}

func TestShortBurstsChangeNothing(t *testing.T) {
	s := simulate(1, 10, func(since time.Duration) float64 {
		if since%(20*time.Minute) < 30*time.Second {
			return 5000
		}
		return 550
	})
	s.run(24 * time.Hour)
	if len(s.decisions) > 0 {
		t.Errorf("%+v", s.decisions)
	}
}

func TestLimitsOfScaling(t *testing.T) {
	for name, c := range map[string]struct {
		change                 func(*simulated)
		parallelism, decisions int
		status                 string
	}{
		"splits":   {func(s *simulated) { s.splits = 6 }, 6, 1, "has only 6 splits"},
		"maximum":  {func(s *simulated) { s.settings.most = 5 }, 5, 1, "up to the limit of 5"},
		"hot key":  {func(s *simulated) { s.hot = 0.8 }, 2, 0, "hot key"},
		"external": {func(s *simulated) { s.external = 200 }, 2, 2, "did not help"},
	} {
		s := simulate(1, 2, constant(1000))
		c.change(s)
		s.run(20 * time.Hour)
		if s.parallelism != c.parallelism || len(s.decisions) != c.decisions ||
			!strings.Contains(s.status, c.status) {
			t.Errorf("%s: parallelism %d, %q after %+v", name, s.parallelism, s.status, s.decisions)
		}
	}
}

func TestScalesWhenAnExternalSystemRecovers(t *testing.T) {
	s := simulate(1, 4, constant(1000))
	s.external = 150
	s.run(2 * time.Hour)
	if s.parallelism != 4 {
		t.Fatalf("%+v", s.decisions)
	}
	s.external = 0
	s.run(2 * time.Hour)
	if s.backlog > 60*1000 {
		t.Errorf("backlog %.0f after %+v", s.backlog, s.decisions)
	}
}

func TestTriesSmallerStepsWithoutSlots(t *testing.T) {
	s := simulate(1, 2, constant(1000))
	s.slots = 9
	s.run(6 * time.Hour)
	if s.parallelism != 9 {
		t.Errorf("%+v", s.decisions)
	}
	settled := len(s.decisions)
	s.run(6 * time.Hour)
	for _, d := range s.decisions[:len(s.decisions)-settled] {
		if d.To != 10 || len(s.decisions)-settled > 9 {
			t.Fatalf("after the slots were used up: %+v", s.decisions)
		}
	}
	s.slots = 0
	s.run(6 * time.Hour)
	if s.backlog > 60*1000 {
		t.Errorf("backlog %.0f after %+v", s.backlog, s.decisions)
	}
}

func TestScalesASourceThatLagsButLooksIdle(t *testing.T) {
	s := simulate(1, 1, constant(350))
	s.fetches, s.splits = true, 8
	s.run(45 * time.Minute)
	if s.parallelism < 4 || s.backlog > 60*350 {
		t.Errorf("backlog %.0f after %+v", s.backlog, s.decisions)
	}
	s.run(20 * time.Hour)
	if len(s.decisions) > 2 || s.backlog > 60*350 {
		t.Errorf("it does not settle: backlog %.0f after %+v", s.backlog, s.decisions)
	}
}

func TestKeepsItsParallelismWhileItCatchesUp(t *testing.T) {
	s := simulate(1, 8, constant(10))
	s.backlog, s.settings.downInterval, s.settings.catchUp = 8e6, time.Minute, 24*time.Hour
	s.run(2 * time.Hour)
	if len(s.decisions) > 0 || s.backlog == 0 {
		t.Errorf("backlog %.0f after %+v", s.backlog, s.decisions)
	}
}

func TestStalledJobIsNotScaled(t *testing.T) {
	for fault, rate := range map[explain.Cause]float64{explain.UnreachableSource: 0, explain.Blocked: 5000} {
		s := simulate(1, 4, constant(rate))
		s.fault = fault
		s.run(5 * time.Hour)
		if len(s.decisions) > 0 || !strings.Contains(s.status, string(fault)) {
			t.Errorf("%s: %q after %+v", fault, s.status, s.decisions)
		}
	}
}

// 50 records a second arrive, a filter keeps half of them, and a subtask of work takes 10. The decision must not depend
// on whether the buffers between them fill or drain during the window.
func TestSourceThatReadsInBursts(t *testing.T) {
	for _, read := range []float64{0.02, 5, 20, 50} {
		var p policy
		var v verdict
		c, begin := settingsOf(conf.Default()), time.Unix(1e9, 0)
		c.stabilization, c.window = 0, time.Minute
		for since := time.Duration(0); len(v.step) == 0 && since <= time.Minute; since += tick {
			now := sample{at: begin.Add(since), rate: read, backlog: (50 - read) * since.Seconds(), vertices: []load{
				{name: "source", parallelism: 1, held: 1, rate: read, out: read / 2},
				{name: "work", parallelism: 1, busy: 1, units: 128, rate: 10, inputs: []int{0}},
			}}
			now.groups = oneGroup(1, c)
			v = p.decide(now, c, nil)
		}
		if d := v.step.first(); d.To != 4 || math.Abs(d.Capacity-20) > 0.1 {
			t.Errorf("the source reads %g: got %+v, want 4 and a capacity of 20", read, v)
		}
	}
}

func TestSaturatedVertexDoesNotFit(t *testing.T) {
	for name, c := range map[string]struct {
		busy, held, read, backlog, drains float64
		to                                int
		reason                            string
	}{
		"near its limit":              {busy: 0.92, read: 10, reason: "has little capacity left"},
		"catching up":                 {busy: 1, held: 1, read: 10, backlog: 1000, drains: 8, reason: "a backlog"},
		"no backlog metric":           {busy: 1, held: 1, read: 10, to: 2, reason: "busy 100 %"},
		"the same, and buffers drain": {busy: 1, held: 1, read: 2, to: 2, reason: "busy 100 %"},
	} {
		var p policy
		var v verdict
		settings, begin := settingsOf(conf.Default()), time.Unix(1e9, 0)
		settings.stabilization, settings.window = 0, time.Minute
		for since := time.Duration(0); since <= time.Minute; since += tick {
			now := sample{at: begin.Add(since), rate: c.read, backlog: c.backlog - c.drains*since.Seconds()}
			now.vertices = []load{
				{name: "source", parallelism: 1, held: c.held, rate: c.read, out: c.read},
				{name: "work", parallelism: 1, busy: c.busy, units: 128, rate: 10, inputs: []int{0}},
			}
			now.groups = oneGroup(1, settings)
			v = p.decide(now, settings, nil)
		}
		if v.step.first().To != c.to || !strings.Contains(v.reason, c.reason) {
			t.Errorf("%s: %+v", name, v)
		}
	}
}

func TestUpperLimitOnlyStopsGrowth(t *testing.T) {
	for rate, want := range map[float64]int{2000: 8, 560: 8, 30: 1} {
		s := simulate(1, 8, constant(rate))
		s.settings.most = 2
		s.run(20 * time.Hour)
		if s.parallelism != want {
			t.Errorf("%.0f records/s: parallelism %d, want %d, after %+v", rate, s.parallelism, want, s.decisions)
		}
	}
}
