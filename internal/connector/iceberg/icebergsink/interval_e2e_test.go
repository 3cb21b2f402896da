//go:build e2e

package icebergsink

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/connector/shared/connectortest"
	"github.com/flink-go/flink-go/internal/sys/memory"
	"github.com/flink-go/flink-go/internal/testkit/icebergtest"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

// offer is Commit without the proxy's model of the table. due says whether the commit interval has passed.
func (w *world) offer(c *checkpointed, due bool) error {
	if w.collector.committedAt = time.Now(); due {
		w.collector.committedAt = time.Time{}
	}
	w.mu.Lock()
	w.current = new(checkpointed)
	w.mu.Unlock()
	err := w.collector.Commit(w.t.Context(), c.Transaction)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.down, w.fault = false, ""
	return err
}

// stored counts the data and the delete files in the table's directory.
func (w *world) stored() (data, deletes int) {
	files, _ := os.ReadDir(strings.TrimPrefix(w.collector.table.DataLocation(""), "file:"))
	for _, f := range files {
		if strings.Contains(f.Name(), "deletes") {
			deletes++
		}
	}
	return len(files) - deletes, deletes
}

// The model is a source that goes back to the last complete checkpoint. After each commit, the table has its rows as of
// the checkpoint that was committed.
func TestCommitIntervalIsExactlyOnce(t *testing.T) {
	for seed := range uint64(prereq.Size(2, 60)) {
		w := newWorld(t, [][]string{{"id"}, nil}[seed%2], [][]string{{"kind"}, nil}[seed/2%2],
			"format-version", fmt.Sprint(2+seed/4%2))
		w.config.CommitInterval = time.Hour
		g := &generator{world: w, Rand: rand.New(rand.NewPCG(seed, 1)), keys: 60}
		var pending, completed []*checkpointed
		var completedRows map[int64][]item
		want, commits := map[*checkpointed][]string{}, 0
		crashes := func(oneIn int) (crashed bool) {
			if crashed = g.IntN(oneIn) == 0; crashed {
				g.start(1 + g.IntN(3))
				g.hold([]int64{0, 3000, maxHeldBytes}[g.IntN(3)])
				pending, g.rows = completed, map[int64][]item{}
				maps.Copy(g.rows, completedRows)
			}
			return crashed
		}
		crashes(1)
		const steps = 60
		for step := 0; step <= steps || len(pending) > 0; step++ {
			for range []int{0, 0, 1, 3, 40}[g.IntN(5)] {
				g.write(g.change())
			}
			g.apply(g.changes)
			for _, c := range g.barrier() {
				pending, want[c] = append(slices.Clip(pending), c), g.want()
			}
			if crashes(15) || g.IntN(8) == 0 { // The checkpoint may also fail.
				continue
			}
			if completed, completedRows = pending, maps.Clone(g.rows); crashes(15) || g.IntN(4) == 0 {
				continue // Its commits may be slower than the next checkpoint.
			}
			for len(pending) > 0 {
				c, due := pending[0], g.IntN(5) == 0 || step >= steps
				if g.IntN(4) == 0 {
					g.fault = faults[g.IntN(len(faults))]
				}
				faulty, restored := g.fault != "", must(decodeTransaction(c.Data)).Run != g.collector.run
				before := g.collector.metrics.commits.Load()
				if err := g.offer(c, due); err != nil && (!faulty || stream.IsPermanent(err)) {
					t.Fatal(err)
				} else if err == nil {
					pending = pending[1:]
				}
				if g.collector.metrics.commits.Load() > before {
					if commits++; !due && !restored {
						t.Fatalf("seed %d: checkpoint %d is committed early", seed, c.Checkpoint)
					}
					icebergtest.Equal(t, fmt.Sprint("Java, with seed ", seed), g.Java(t, g.name), want[c])
				}
				crashes(15)
			}
		}
		for _, c := range g.barrier() {
			check(g.offer(c, true))
		}
		if icebergtest.Equal(t, "Java", g.Java(t, g.name), g.want()); commits < 3 {
			t.Errorf("seed %d made %d commits", seed, commits)
		}
	}
}

func TestSlowTableWritesOneFileOfEachKind(t *testing.T) {
	for _, version := range []string{"2", "3"} {
		w := newWorld(t, []string{"id"}, nil, "format-version", version, CompactionProperty, "false")
		budget := memory.NewBudget(64<<20, 1)
		w.config.CommitInterval, w.ctx = time.Hour, budget.NewScope().Context(t.Context(), "sink", 0)
		w.start(3)
		w.hold(maxHeldBytes / 3)
		r := rand.New(rand.NewPCG(1, 1))
		for commit := range int64(6) {
			data, deletes := w.stored()
			for checkpoint := range int64(4) {
				for _, id := range r.Perm(50)[:4] {
					w.write(append(upserts(int64(id), int64(id+1), 4*commit+checkpoint), deletion(r.Int64N(70)))...)
				}
				w.apply(w.changes)
				check(w.offer(w.barrier()[0], checkpoint == 3))
				wanted := [2]int{data, deletes}
				if checkpoint == 3 {
					wanted = [2]int{data + 1, deletes + min(int(commit), 1)}
				}
				if d, x := w.stored(); [2]int{d, x} != wanted || budget.Used() != 0 {
					t.Fatalf("format %s, commit %d, checkpoint %d: %d data and %d delete files, want %d; the writers "+
						"hold %d bytes", version, commit, checkpoint, d, x, wanted, budget.Used())
				}
			}
			if read := w.collector.index.lastID; w.barrier() != nil || int64(read) > commit+1 {
				t.Fatalf("format %s: the index has read %d files, or an idle checkpoint has a transaction", version, read)
			}
		}
		w.Want(t, w.name, w.want())
	}
}

// Rows that a shared delete file has stay deleted when it is replaced, also in a file whose other rows are gone.
func TestSharedDeletesOutliveTheirFile(t *testing.T) {
	w := newWorld(t, []string{"id"}, nil, CompactionProperty, "false")
	w.start(1)
	w.put(upserts(0, 2, 0)...)
	w.put(upserts(2, manyDeletes+10, 0)...)
	w.put(deletion(0), deletion(2))
	w.Do(t, w.name, "delete", icebergtest.Op{"column": "id", "values": []int{1}})
	delete(w.rows, 1)
	w.put(deletion(3))
	w.put(upserts(4, manyDeletes+5, 1)...) // These are too many to share a file.
	for _, f := range w.files() {
		if len(f.Deletes) > 0 && f.Deletes[0].IsShared() {
			t.Errorf("%s has the deletes %+v", f.File.Path, f.Deletes)
		}
	}
	icebergtest.Equal(t, "Java", w.Java(t, w.name), w.want())
}

// The rows in a checkpoint of this version are committed by a later job, to a table whose columns have changed.
func TestStoredRowsAreCommitted(t *testing.T) {
	w := newWorld(t, []string{"id"}, nil)
	w.start(1)
	w.put(upserts(5, 6, 0)...)
	w.Do(t, w.name, "add-column", icebergtest.Op{"name": "more", "type": "int"})
	w.Do(t, w.name, "partition-by", icebergtest.Op{"name": "more"})
	w.start(1)
	stored := bytes.Replace(must(os.ReadFile("testdata/transaction-v2.json")),
		[]byte("5f1c0c1e-8a53-4a0e-9d43-0c6f1b7e2a11"), []byte(w.table().UUID), 1)
	check(w.offer(&checkpointed{Checkpoint: 2, Data: stored}, false))
	icebergtest.Equal(t, "Java", w.Java(t, w.name), icebergtest.Rows(t, []any{7, "k", 1, nil}, []any{8, nil, 2, nil}))
}

func TestWhatDoesNotWaitForTheCommitInterval(t *testing.T) {
	w := newWorld(t, nil, nil)
	w.config.CommitInterval, w.config.Catalog.Properties["uri"] = time.Hour, w.URI
	w.start(1)
	sink := must(connectortest.OpenSink(t, func(rt *stream.RuntimeContext) (stream.Writer[[]byte], error) {
		c, err := openCommitter(rt, w.config)
		return c.(*collector), err
	}, connectortest.Place{Parallelism: 1}, nil))
	defer sink.Close()
	checkpoint := int64(0)
	// step writes a row, takes a checkpoint, and waits until the engine has offered its transaction.
	step := func(kind operator.BarrierKind, ends bool, want int) {
		t.Helper()
		checkpoint++
		w.write(upserts(checkpoint, checkpoint+1, 0)...)
		check(w.writers[0].Stage(func(encoded []byte) { check(sink.Write(encoded)) }))
		must(sink.Snapshot(checkpoint, kind))
		check(sink.Completed(checkpoint))
		check(sink.Await())
		if ends {
			if check(sink.End()); !sink.Uncommitted() {
				t.Fatal("the task ends without its last row")
			}
			must(sink.Snapshot(checkpoint+1, kind))
			check(sink.Completed(checkpoint + 1))
		}
		if got := len(w.Java(t, w.name)); got != want || ends && sink.Uncommitted() {
			t.Fatalf("after %s %d, the table has %d rows, want %d", kind, checkpoint, got, want)
		}
	}
	step(operator.Checkpoint, false, 1)
	step(operator.Checkpoint, false, 1)
	step(operator.Savepoint, false, 3)
	step(operator.Checkpoint, false, 3)
	step(operator.Stop, false, 5)
	step(operator.Checkpoint, true, 6)
}
