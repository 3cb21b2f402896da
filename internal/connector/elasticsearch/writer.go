package elasticsearch

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/engine/plan"
	"github.com/flink-go/flink-go/internal/sys/memory"
)

// Op says what happens to a document.
type Op uint8

// The operations.
const (
	Put Op = iota
	Remove
	Clear // removes all documents of the index
)

// Document is a row as the server gets it.
type Document struct {
	Op        Op
	Index, ID string
	Source    []byte // one line of JSON, for Put
	// FlinkID is not "" if Flink gives the row another ID. What Flink has written there is removed.
	FlinkID string
}

// Encoder gives access to the rows in records of type T, such as batches of columns.
type Encoder[T any] interface {
	Len(v *T) int
	// Encode completes d, which has the Index of the Target and an empty Source. It sets Op even if it fails.
	Encode(v *T, row int, d *Document) error
	// Rejected returns the error with which a record goes to the dead letters for one of its rows.
	Rejected(row int, cause error) error
}

// Target says what a sink writes.
type Target struct {
	Config
	Index   string
	Dynamic bool // Each document has an index of its own, and Index only describes them.
	Keyed   bool // The documents have IDs.
	Mapping Field
	// Remedy says how to go on without a rejected row. It is "" if each record is one row, to which the error policy
	// can then apply.
	Remedy string

	serial bool // All records must be in order.
	faults []string
}

func (t *Target) failed(err error) error { return fmt.Errorf("index %s: %w", t.Index, err) }

// Sink writes documents at least once, and those of one ID in their order.
func Sink[T any](t *Target, newEncoder func() Encoder[T]) stream.Sink[T] {
	info := stream.SinkInfo{Name: "Elasticsearch " + t.Index, Faults: t.faults}
	if t.serial {
		info.Order = new(plan.KeyOrder)
	}
	return stream.DescribeSink(info, func(rt *stream.RuntimeContext) (stream.Writer[T], error) {
		w, err := openWriter(rt, t)
		if err != nil {
			return nil, t.failed(err)
		}
		return &typedWriter[T]{writer: w, rows: newEncoder()}, nil
	})
}

// writer gathers actions, and sends them when the task is idle, before a checkpoint, or when they fill a request.
type writer struct {
	*Target
	rt       *stream.RuntimeContext
	client   *client
	prepared map[string]bool // indexes
	marks    marks
	version  version
	account  *memory.Account
	timer    *time.Timer // runs only while there are actions, so that an idle job stays idle
	err      error       // of actions that were lost

	actions     []action
	last        []int          // the last action of each document
	places      map[string]int // in last, by action.address
	size, limit int

	warnedOfDuplicate bool
}

// action is one item of a bulk request.
type action struct {
	address  string // the members _index and _id, as JSON
	source   string // "" for a deletion
	previous int    // the action that this one supersedes, or -1
	rivals   int    // how often another writer was faster
	foreign  bool   // It deletes the document unless a writer of ours has written that.
	reject   func(error)
}

func openWriter(rt *stream.RuntimeContext, t *Target) (*writer, error) {
	if t.serial && rt.Parallelism() > 1 {
		return nil, stream.Permanent(fmt.Errorf("parallelism %d would reorder changes: set Parallelism(1) on the sink",
			rt.Parallelism()))
	}
	w := &writer{
		Target: t, rt: rt, client: newClient(&t.Config, rt.SubtaskIndex(), rt.Log()), prepared: map[string]bool{},
		places: map[string]int{},
		marks:  marksOf(fmt.Sprint(rt.JobID(), rt.OperatorID()), rt.SubtaskIndex(), rt.Parallelism()),
	}
	w.version = w.marks.firstVersion()
	if !t.Dynamic {
		if err := w.prepare(t.Index); err != nil {
			w.client.close()
			return nil, err
		}
	}
	w.account = memory.Open(rt.Context(), "documents on their way to a search index")
	return w, nil
}

func (w *writer) prepare(index string) error {
	const remembered = 10_000
	if w.prepared[index] {
		return nil
	}
	if len(w.prepared) == remembered {
		clear(w.prepared)
	}
	w.prepared[strings.Clone(index)] = true // The name may be part of a large string.
	return w.client.prepare(w.rt.Context(), index, w.Mapping, w.Keyed)
}

// typedWriter turns records into actions.
type typedWriter[T any] struct {
	*writer
	rows     Encoder[T]
	document Document
}

// Write implements stream.Writer.
func (w *typedWriter[T]) Write(v *T) error {
	rejectRecord := w.rt.DeferRejection()
	for row := range w.rows.Len(v) {
		var reject func(error)
		if rejectRecord != nil {
			reject = func(err error) { rejectRecord(w.rows.Rejected(row, w.failed(err))) }
		}
		d := &w.document
		*d = Document{Index: w.Index, Source: d.Source[:0]}
		err := w.rows.Encode(v, row, d)
		if err == nil && w.Keyed && d.Op != Clear {
			err = checkID(d.ID)
		}
		switch {
		case w.err != nil:
			return w.err
		case err == nil && d.Op == Clear:
			w.lose(w.removeAll())
		case err == nil:
			w.lose(w.add(d, reject))
		case d.Op == Remove: // A row without a valid address was never written.
		case reject == nil && w.Remedy == "":
			return w.failed(err)
		default:
			w.lose(w.reject(reject, err))
		}
	}
	return w.err
}

func (w *writer) add(d *Document, reject func(error)) error {
	const copies, overhead, minBytes = 4, 200, 64 << 10 // The request and the dead letters have their own copies.
	if err := w.prepare(d.Index); err != nil {
		return err
	}
	if len(w.actions) == 0 {
		w.limit = int(min(int64(w.MaxBytes), max(w.account.Allowance()/copies, minBytes)))
		if w.Interval > 0 {
			w.timer = time.AfterFunc(w.Interval, func() { w.rt.Run(w.onTimer) })
		}
	}
	a := action{address: addressOf(d.Index, d.ID), source: string(d.Source), previous: -1, reject: reject}
	place, ok := w.places[a.address]
	if !ok && d.FlinkID != "" {
		w.last = append(w.last, len(w.actions))
		w.actions = append(w.actions, action{address: addressOf(d.Index, d.FlinkID), previous: -1, foreign: true})
		w.size += len(a.address) + overhead
	}
	if ok {
		a.previous, w.last[place] = w.last[place], len(w.actions)
	} else {
		if w.Keyed {
			w.places[a.address] = len(w.last)
		}
		w.last = append(w.last, len(w.actions))
	}
	w.actions = append(w.actions, a)
	if w.size += len(a.address) + len(a.source) + overhead; w.size < w.limit && len(w.last) < w.MaxActions {
		return nil
	}
	return w.Flush()
}

// removeAll removes the documents one by one, so that they keep their versions.
func (w *writer) removeAll() error {
	if err := w.Flush(); err != nil {
		return err
	}
	return w.Scan(w.rt.Context(), w.Index, w.rt.Log(), func(h Hit) error {
		return w.add(&Document{Op: Remove, Index: w.Index, ID: h.ID}, nil)
	})
}

// Flush implements stream.Writer.
func (w *writer) Flush() error {
	if len(w.actions) == 0 || w.err != nil {
		return w.err
	}
	w.stopTimer()
	w.account.Set(2 * int64(w.size))
	w.lose(w.send(w.rt.Context(), w.last))
	clear(w.actions)
	clear(w.places)
	w.actions, w.last, w.size = w.actions[:0], w.last[:0], 0
	w.account.Set(0)
	return w.err
}

func (w *writer) reject(toDeadLetters func(error), cause error) error {
	if toDeadLetters == nil {
		return fmt.Errorf("%w; to go on without such rows, %s", cause, cmp.Or(w.Remedy, "read the sink's dead letters"))
	}
	toDeadLetters(cause)
	return nil
}

// lose fails the task for actions that the server did not take. Returning the error is not enough: the error policy
// would take it for the fault of one record and continue.
func (w *writer) lose(err error) {
	if err != nil && w.err == nil {
		w.err = w.failed(err)
		w.rt.Run(func() { w.rt.Fail(w.err) })
	}
}

// onTimer does nothing during a Flush, in which the task may take a turn while it waits to emit a dead letter.
func (w *writer) onTimer() {
	if w.timer != nil {
		_ = w.Flush() // An error fails the task.
	}
}

func (w *writer) stopTimer() {
	if w.timer != nil {
		w.timer.Stop()
		w.timer = nil
	}
}

// BorrowsRecords implements stream.BorrowingWriter.
func (*writer) BorrowsRecords() bool { return true }

// Close implements stream.Writer.
func (w *writer) Close() error {
	w.stopTimer()
	w.client.close()
	w.account.Close()
	return nil
}
