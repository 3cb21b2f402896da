package taskexecutor

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/flink-go/flink-go/core"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// sleeper is one worker that can rest and hang, and counts its requests.
type sleeper struct {
	Workers
	Worker
	events         WorkerEvents
	resting, hangs atomic.Bool
	reports, pings atomic.Int64
}

func (s *sleeper) Start(spec WorkerSpec, events WorkerEvents) Worker {
	s.Worker, s.events = s.Workers.Start(spec, events), events
	return s
}

func (s *sleeper) Rests() bool { return s.resting.Load() }

func (s *sleeper) answer(ctx context.Context) (*pb.WorkerReport, error) {
	if s.hangs.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	r, err := s.Worker.Report(ctx)
	r.Resting = s.Rests()
	return r, err
}

func (s *sleeper) Report(ctx context.Context) (*pb.WorkerReport, error) {
	s.reports.Add(1)
	return s.answer(ctx)
}

func (s *sleeper) Ping(ctx context.Context) (*pb.WorkerReport, error) {
	s.pings.Add(1)
	r, err := s.answer(ctx)
	if err == nil {
		r.Metrics = nil
	}
	return r, err
}

func TestRestingWorkerIsAskedRarelyOrOnDemand(t *testing.T) {
	w := &sleeper{}
	bubble(t, func(c *Config) { w.Workers, c.Workers = c.Workers, w }, func(t *testing.T, b *fixture) {
		const every = beatEvery / 10
		b.jm.every = every
		b.deploy(b.slot(0), 0, 0)
		count := func(do func()) (reports, pings int64) {
			reports, pings = w.reports.Load(), w.pings.Load()
			do()
			synctest.Wait()
			return w.reports.Load() - reports, w.pings.Load() - pings
		}
		during := func(d time.Duration) (reports, pings int64) { return count(func() { time.Sleep(d) }) }
		query := func(job core.JobID, groups int) (reports int64) {
			reports, _ = count(func() {
				if got := b.te.Metrics(func(id core.JobID) bool { return id == job }); len(got) != groups {
					t.Errorf("metrics %v", got)
				}
			})
			return reports
		}
		w.resting.Store(true)
		during(every)
		if reports, pings := during(60 * beatEvery); reports != 0 || pings != 60 {
			t.Errorf("%d reports and %d pings in 60 intervals at rest", reports, pings)
		}
		if others, first, second := query(core.JobID{}, 1), query(b.job, 2), query(b.job, 2); others+second != 0 || first != 1 {
			t.Errorf("queries of other jobs, of this one, and again cause %d, %d and %d reports", others, first, second)
		}
		w.resting.Store(false)
		w.events.(*workerEntry).Stirred()
		if reports, pings := during(3 * every); reports != 3 || pings != 0 {
			t.Errorf("%d reports and %d pings in three short intervals after the rest", reports, pings)
		}
		w.resting.Store(true)
		during(beatEvery)
		w.hangs.Store(true)
		if reports, pings := during(5 * beatEvery); pings != 1 || reports < 5 {
			t.Errorf("a worker that hangs at rest gets %d pings and %d requests for reports", pings, reports)
		}
		w.hangs.Store(false)
	})
}

func TestASlowJobMasterGetsFewerReports(t *testing.T) {
	// A slow answer is followed by a pause of ten times its duration, but the cluster's interval is kept.
	for takes, period := range map[time.Duration]time.Duration{
		beatEvery / 1000: beatEvery / 10, beatEvery / 50: beatEvery * 11 / 50, beatEvery / 2: beatEvery,
	} {
		w := &sleeper{}
		bubble(t, func(c *Config) { w.Workers, c.Workers = c.Workers, w }, func(t *testing.T, b *fixture) {
			b.jm.every, b.jm.beatTakes = beatEvery/10, takes
			b.deploy(b.slot(0), 0, 0)
			time.Sleep(2*beatEvery + time.Microsecond)
			before := w.reports.Load()
			time.Sleep(20 * period)
			got := w.reports.Load() - before
			if got != 20 {
				t.Errorf("%d reports in 20 times %v, if an answer takes %v", got, period, takes)
			}
		})
	}
}
