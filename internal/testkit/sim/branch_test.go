package sim

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/flink-go/flink-go/api/stream"
)

// branch is a source and a sink beside the rest of a job, so each of its subtasks is a failover region. The sink
// buffers and has no transactions, and must get each record at least once.
type branch struct {
	firstJob int // earlier versions of the program lack it
	input    *exactLedger
	perWrite time.Duration // A slow sink keeps its task from ever being idle.
	added    bool

	mu       sync.Mutex
	rng      *rand.Rand
	failures int // that are left
	flushed  map[[2]int]bool
}

func newBranch(rng *rand.Rand, firstJob int) *branch {
	b := &branch{
		firstJob: firstJob, input: &exactLedger{keys: 1}, rng: rng, failures: rng.IntN(6), flushed: map[[2]int]bool{},
	}
	b.perWrite = ms(rng, 0, 4)
	for range 1 + rng.IntN(4) {
		b.input.partitions = append(b.input.partitions, 20+rng.IntN(60))
	}
	return b
}

func (b *branch) addTo(env *stream.Env, job int, bounded bool) {
	if b == nil || job < b.firstJob {
		return
	}
	b.added = true
	records := stream.From(env, b.input.source(0, len(b.input.partitions), bounded)).UID("branch source")
	stream.To(records, func(*stream.RuntimeContext) (stream.Writer[exactRecord], error) {
		return &bufferingWriter{branch: b}, b.mayFail(4)
	}).UID("branch sink")
}

func (b *branch) mayFail(oneIn int) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.failures == 0 || b.rng.IntN(oneIn) > 0 {
		return nil
	}
	b.failures--
	return errPlanned
}

func (b *branch) check() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	for partition, n := range b.input.partitions {
		for seq := range n {
			if b.added && !b.flushed[[2]int{partition, seq}] {
				return fmt.Errorf("the second branch has lost record %d of partition %d", seq, partition)
			}
		}
	}
	return nil
}

type bufferingWriter struct {
	*branch
	buffer []exactRecord
}

// Write implements stream.Writer.
func (w *bufferingWriter) Write(v *exactRecord) error {
	time.Sleep(w.perWrite)
	w.buffer = append(w.buffer, *v)
	return w.mayFail(40)
}

// Flush implements stream.Writer.
func (w *bufferingWriter) Flush() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range w.buffer {
		w.flushed[[2]int{r.Partition, r.Seq}] = true
	}
	w.buffer = nil
	return nil
}

// Close drops the buffer, as the end of the process would.
func (w *bufferingWriter) Close() error { return nil }
