package netty_test

import (
	"runtime"
	"testing"
	"time"

	"github.com/flink-go/flink-go/connectors/netty"
)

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
