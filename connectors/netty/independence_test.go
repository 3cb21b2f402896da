package netty_test

import (
	"runtime"
	"testing"
	"time"

	"github.com/flink-go/flink-go/connectors/netty"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/testkit/simtest"
)

// simulateIndependence runs the parts of TestSimulatedPipelines in which one job is idle, stopped or not yet there.
func simulateIndependence(t *testing.T, seed uint64) {
	simtest.Run(t, seed, func(t *testing.T) { simulateLateJoin(t, seed) })
	simtest.Run(t, seed, func(t *testing.T) { simulateStop(t, seed) })
	simtest.Run(t, seed, func(t *testing.T) { simulateTroubledJoin(t, seed) })
}

func (k *simTask) Watermark(ts int64) {
	k.watermark.Store(ts)
	k.idle.Store(false)
	k.toSinks(func(sink operator.Node[uint64]) { sink.Watermark(ts) })
}

func (k *simTask) Idle() {
	k.idle.Store(true)
	k.toSinks(operator.Node[uint64].Idle)
}

func (k *simTask) toSinks(tell func(operator.Node[uint64])) {
	if k.job.sources == 1 {
		for _, s := range k.all[1:] {
			tell(s.Inputs[0].(operator.Node[uint64]))
		}
	}
}

func (j *simJob) currentTask() *simTask {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.task
}

// simulateLateJoin lets a publisher fall idle, and say so once. While all jobs restart and rescale, another one joins.
// Each must know the watermark and the idleness, and the new one must get exactly the later records.
func simulateLateJoin(t *testing.T, seed uint64) {
	const watermark = 1000
	w := newSimWorld(t, seed)
	w.joins = make(chan struct{})
	deliveries := []netty.Delivery{netty.ExactlyOnce, netty.ExactlyOnceCommitted, netty.AtLeastOnce}
	w.start([][]int{{}, {0}, {w.draw(2)}}, deliveries[w.draw(len(deliveries))])
	publisher, late := w.jobs[0], w.jobs[2]
	wantIdle := func(when string, jobs []*simJob) {
		time.Sleep(3 * time.Second)
		for _, j := range jobs {
			k := j.currentTask()
			if k.watermark.Load() != watermark || !k.idle.Load() {
				t.Errorf("%s, job %d has the watermark %d, and idle is %t", when, j.index,
					k.watermark.Load(), k.idle.Load())
			}
		}
	}
	restartSome := func(jobs []*simJob) {
		for range w.draw(4) {
			j := jobs[w.draw(len(jobs))]
			j.rescale(1 + w.draw(3))
			j.crash(errCrash)
			time.Sleep(time.Duration(w.draw(600)) * time.Millisecond)
		}
	}
	time.Sleep(time.Duration(100+w.draw(200)) * time.Millisecond)
	publisher.pause(time.Hour)
	first := publisher.currentTask()
	first.Run(func() {
		first.Watermark(watermark)
		first.Idle()
	})
	wantIdle("at first", w.jobs[1:2])
	first.Run(func() { // A record that does not advance the watermark ends the idleness only for a moment.
		first.all[0].Source.Poll(1)
		first.Idle()
	})
	wantIdle("after another record", w.jobs[1:2])
	restartSome(w.jobs[:2])
	time.Sleep(15 * time.Second) // until the publishers keep nothing for subscribers that they may not know
	late.joinedAt = uint64(publisher.world.size())
	close(w.joins)
	wantIdle("after joining", w.jobs[1:])
	restartSome(w.jobs)
	wantIdle("after restarts", w.jobs[1:])
	publisher.pause(0)
	w.end()
}

// simulateStop stops a publisher, mostly without its subscribers hearing of that. Meanwhile the jobs downstream restart
// and rescale, and their checkpoints must still become final.
func simulateStop(t *testing.T, seed uint64) {
	w := newSimWorld(t, seed)
	w.start(shapes[w.draw(len(shapes))], netty.ExactlyOnce)
	time.Sleep(time.Duration(200+w.draw(600)) * time.Millisecond)
	switch w.draw(4) {
	case 0:
	case 1:
		w.jobs[len(w.jobs)-1].crash(errCrash)
	default:
		w.cut()
	}
	w.jobs[0].stop(45 * time.Second)
	time.Sleep(15 * time.Second) // until the jobs have noticed the silent connections
	for _, j := range w.jobs {
		if len(j.reads) == 0 {
			continue
		}
		if w.draw(3) > 0 {
			j.rescale(1 + w.draw(3))
			j.crash(errCrash)
		}
		time.Sleep(time.Second)
		before := j.latestFinal()
		time.Sleep(5 * time.Second)
		if j.latestFinal() == before {
			t.Errorf("while the publisher is stopped, job %d stays at the checkpoints %v", j.index, j.ids())
		}
	}
	w.end()
}

// simulateTroubledJoin lets a job join a publisher whose checkpoints may lag. While records flow, both then fail, and
// so does the registry. The new job must get exactly the records since it has joined.
func simulateTroubledJoin(t *testing.T, seed uint64) {
	w := newSimWorld(t, seed)
	w.joins = make(chan struct{})
	w.start([][]int{{}, {0}}, []netty.Delivery{netty.ExactlyOnce, netty.ExactlyOnceCommitted}[w.draw(2)])
	publisher, late := w.jobs[0], w.jobs[1]
	upTo := func(ms int) time.Duration { return time.Duration(w.draw(ms)) * time.Millisecond }
	time.Sleep(upTo(200))
	publisher.pause(time.Hour)   // That makes the new job's first record known.
	time.Sleep(12 * time.Second) // until the publisher keeps nothing for subscribers that it may not know
	late.joinedAt = uint64(publisher.world.size())
	publisher.suspendCheckpoints(w.draw(2) == 0)
	close(w.joins)
	time.Sleep(time.Second)
	publisher.pause(0)
	for range 1 + w.draw(4) {
		time.Sleep(upTo(400))
		switch w.draw(4) {
		case 0:
			w.outage(upTo(1500))
		case 1, 2:
			late.crashFor(upTo(2000)) // In sum, that is less than a restored publisher waits for it.
		}
		if w.draw(3) == 0 {
			publisher.rescale(1 + w.draw(3))
		}
		publisher.crash(errCrash)
		publisher.suspendCheckpoints(w.draw(3) == 0)
	}
	publisher.suspendCheckpoints(false)
	w.end()
}

// crashFor ends the attempt, and begins the next after the given time. It does nothing between two attempts.
func (j *simJob) crashFor(d time.Duration) {
	j.currentTask().Run(func() {
		j.say("job %d is down for %v", j.index, d)
		j.downFor = d
		runtime.Goexit()
	})
}
