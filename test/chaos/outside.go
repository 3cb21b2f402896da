package main

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/flink-go/flink-go/test/chaos/model"
)

const outsideFile = "outside.json"

// outside is the input and the service of all jobs. Its file is on no disk that faults touch.
type outside struct {
	mu         sync.Mutex
	state      model.Outside
	quietUntil time.Time
}

func (o *outside) change(edit func(*model.Outside)) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	edit(&o.state)
	return writeJSON(outsideFile, o.state)
}

func (o *outside) head() int64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.state.Head
}

// feed gives each key one record a second.
func (r *run) feed() {
	for ; r.ctx.Err() == nil; r.pause(time.Second / 2) {
		err := r.outside.change(func(o *model.Outside) {
			if time.Now().After(r.outside.quietUntil) {
				o.Head += model.Keys / model.Partitions / 2
			}
		})
		if err != nil {
			r.fail(err)
		}
	}
}

// burst makes a backlog, so that the next steps meet records in flight.
func (r *run) burst(rng *rand.Rand) error {
	return r.outside.change(func(o *model.Outside) { o.Head += 100 + rng.Int64N(300) })
}

// lull pauses the input, so that the next steps meet idle jobs.
func (r *run) lull(rng *rand.Rand) error {
	until := time.Now().Add(r.scaled(between(rng, 5*time.Second, 15*time.Second)))
	return r.outside.change(func(*model.Outside) { r.outside.quietUntil = until })
}
