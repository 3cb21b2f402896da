package worker

import (
	"runtime"
	rtmetrics "runtime/metrics"
	"time"

	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/metrics"
)

// A worker rests while all its tasks wait. Nothing polls it then, and in return it says when it stirs. See
// docs/design/workers.md.

// restingGarbage is how many bytes other goroutines than the tasks' may allocate during a rest.
const restingGarbage = 4 << 20

// rest reports whether all tasks rest. If so, the first that runs again calls woken.
func (h *Host) rest(woken func()) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, task := range h.tasks {
		if !task.Rest(woken) {
			return false
		}
	}
	return len(h.tasks) > 0
}

// report answers a request for a report, and begins a rest if it can.
func (s *server) report(in *pb.WorkerReportRequest) {
	s.resting.Lock()
	brief := in.GetPing() && s.restingSince > 0
	if in.GetMayRest() && s.restingSince == 0 && s.host.rest(s.stir) {
		s.lastRest = max(time.Now().UnixMilli(), s.lastRest+1)
		s.setRest(s.lastRest)
		s.watchAllocations(s.restingSince, allocated())
	}
	since := s.restingSince
	s.resting.Unlock()
	r := s.host.report(since > 0, !brief)
	s.resting.Lock() // A stir must not overtake the report of the rest that it ends.
	defer s.resting.Unlock()
	if r.Resting = s.restingSince > 0; r.Resting {
		r.Process.Metrics = append(r.Process.Metrics, metrics.Gauge("restingSince", float64(since)))
	}
	s.sender.Send(&pb.FromWorker{Message: &pb.FromWorker_Report{Report: r}})
	if r.Resting && s.tuner != nil && s.guard != nil {
		s.tuner.suspend()
	}
}

// stir ends the rest, if there is one. It is safe from any goroutine.
func (s *server) stir() {
	s.resting.Lock()
	defer s.resting.Unlock()
	if s.restingSince > 0 {
		s.setRest(0)
		s.sender.Send(&pb.FromWorker{Message: &pb.FromWorker_Stirred{Stirred: &pb.WorkerStirred{}}})
	}
}

func (s *server) setRest(since int64) {
	s.restingSince = since
	if since == 0 && s.tuner != nil {
		s.tuner.resume()
	}
	if s.guard != nil {
		s.guard.Rest(since > 0)
	}
}

// watchAllocations ends a rest after a garbage collection that shows that the program is at work outside its tasks.
func (s *server) watchAllocations(rest int64, before uint64) {
	runtime.AddCleanup(new(gcSentinel), func(s *server) {
		s.resting.Lock()
		same := s.restingSince == rest
		s.resting.Unlock()
		if same && allocated()-before > restingGarbage {
			s.stir()
		} else if same {
			s.watchAllocations(rest, before)
		}
	}, s)
}

func allocated() uint64 {
	sample := []rtmetrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	rtmetrics.Read(sample)
	return sample[0].Value.Uint64()
}
