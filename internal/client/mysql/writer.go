package mysql

import (
	"fmt"
	"slices"
	"time"

	"github.com/flink-go/flink-go/api/stream"
)

// Encoder gives access to the rows in records of type T, such as batches of columns.
type Encoder[T any] interface {
	Len(v *T) int
	Op(v *T, row int) Op
	// Append appends a value to dst, which is not nil. It returns nil for NULL.
	Append(dst []byte, v *T, row, column int, c *Column) ([]byte, error)
	// Rejected returns the error with which a record goes to the dead letters for one of its rows.
	Rejected(row int, cause error) error
}

// Writing says how a sink treats its rows.
type Writing struct {
	Upserts bool
	// Deletes says that there may be rows with Remove.
	Deletes bool
	// Regrouped says that the changes of two spellings of a key, such as 'a' and 'A', may have overtaken each other. The
	// deletion of one then leaves a row that has the other.
	Regrouped bool
	// Serial, unless it is "", is the remedy for a parallelism above 1, which the sink refuses.
	Serial string
}

// Sink writes rows at least once, in their order. It reads *how when it opens.
func Sink[T any](r *Relation, how *Writing, newEncoder func() Encoder[T]) stream.Sink[T] {
	info := stream.SinkInfo{Name: "MySQL " + r.Table, Faults: r.faults}
	return stream.DescribeSink(info, func(rt *stream.RuntimeContext) (stream.Writer[T], error) {
		w := &writer{session: sinkSession{rt: rt, relation: r, upserts: how.Upserts}, Writing: *how, rt: rt}
		if err := w.open(); err != nil {
			w.session.Close()
			return nil, r.failed(err)
		}
		return &typedWriter[T]{w, newEncoder(), make([]byte, 0, 256), make([][]byte, len(w.sql.columns))}, nil
	})
}

// writer gathers edits in batches, each of which is one transaction.
type writer struct {
	Writing
	rt      *stream.RuntimeContext
	session sinkSession
	sql     *statements
	batch   []edit
	size    int
	line    []byte
	err     error // of a batch that was lost

	// An update can arrive as a deletion and an upsert, which would reset the columns that are not written. If there are
	// such, deletions are held for one or two ticks, though not past a checkpoint, and an upsert of the key cancels them.
	holds bool
	held  [2][]*heldRemoval       // of the last tick, and of this one
	byKey map[string]*heldRemoval // those that are not canceled, by their condition
	timer *time.Timer             // nil while nothing is held
	puts  int
}

type heldRemoval struct {
	edit
	spelling string
	puts     int // of the writer, when it was held
}

const (
	holdTick = 500 * time.Millisecond
	mostHeld = 1 << 16
)

func (w *writer) open() error {
	if w.Serial != "" && w.rt.Parallelism() > 1 {
		return refusal("parallelism %d would reorder changes: %s", w.rt.Parallelism(), w.Serial)
	}
	if err := w.session.connect(w.rt.Context()); err != nil {
		return err
	}
	d := w.session.described
	key, err := w.keyOf(d.Table)
	if err != nil {
		return err
	}
	for _, c := range d.at(key) {
		if w.Deletes && w.rt.Parallelism() > 1 && (c.HasSpellings() || c.Type == "char" || c.Kind == Enum) {
			return refusal("key column %s takes different texts for the same, so parallel subtasks could delete each "+
				"other's rows: remove 'sink.parallelism', or use a VARCHAR with the collation utf8mb4_0900_bin "+
				"(utf8mb4_nopad_bin in MariaDB)", c.Quoted())
		}
	}
	// With a further unique index that is written, an upsert must not overtake the deletion that makes room for it.
	w.holds = w.Deletes && d.unmapped() != nil && !slices.ContainsFunc(d.UniqueKeys, func(unique []int) bool {
		return slices.ContainsFunc(unique, func(i int) bool {
			return i < 0 || !slices.Contains(key, i) && (d.Columns[i].Generated || slices.Contains(d.mapped, d.Columns[i]))
		})
	})
	w.byKey = map[string]*heldRemoval{}
	w.sql, err = newStatements(d, key)
	return err
}

func (w *writer) keyOf(t *Table) (key []int, err error) {
	if !w.Upserts {
		return nil, nil
	}
	if key = t.Key; w.session.relation.Key != nil {
		key, err = t.indexes(w.session.relation.Key)
	}
	switch covered := func(unique []int) bool {
		return !slices.ContainsFunc(unique, func(i int) bool { return !slices.Contains(key, i) })
	}; {
	case err != nil:
	case key == nil:
		err = refusal("it has no primary key: add one, or name the columns of a unique index with Key")
	case !slices.ContainsFunc(t.UniqueKeys, covered):
		err = stream.Refused(fmt.Errorf("no unique index has just the key (%s), so upserts would repeat rows: add "+
			"one, or use the table's own key", list(t.at(key), (*Column).Quoted)))
	}
	return key, err
}

// typedWriter turns records into edits.
type typedWriter[T any] struct {
	*writer
	rows   Encoder[T]
	text   []byte
	values [][]byte
}

// Write implements stream.Writer. A row without a dead letter fails the task if it is one of several, because an error
// policy could only drop them all.
func (w *typedWriter[T]) Write(v *T) error {
	rejectRecord := w.rt.DeferRejection()
	for row := range w.rows.Len(v) {
		e := edit{op: w.rows.Op(v, row)}
		if e.op == Remove && w.isReplaced(v, row) {
			continue
		}
		if rejectRecord != nil {
			e.reject = func(err error) { rejectRecord(w.rows.Rejected(row, w.session.relation.failed(err))) }
		}
		err := w.load(v, row, e.op)
		if err == nil {
			err = w.apply(e, w.values)
		}
		switch {
		case err == nil:
		case w.err != nil:
			return w.err
		case e.reject != nil:
			e.reject(err)
		case w.session.relation.record != nil:
			return w.session.relation.failed(err)
		default:
			return w.lose(w.withRemedy(err))
		}
	}
	return nil
}

// isReplaced reports whether the next row is an upsert of the same key.
func (w *typedWriter[T]) isReplaced(v *T, row int) bool {
	key := func(row int) (key string) {
		if w.load(v, row, Remove) == nil {
			key, _ = w.sql.conditions(w.values)
		}
		return key
	}
	return row+1 < w.rows.Len(v) && w.rows.Op(v, row+1) == Put && key(row) == key(row+1)
}

func (w *typedWriter[T]) load(v *T, row int, op Op) error {
	w.text = w.text[:0]
	for _, i := range [...][]int{Put: w.sql.written, Remove: w.sql.key, Clear: nil}[op] {
		c, start := &w.sql.columns[i], len(w.text)
		text, err := w.rows.Append(w.text, v, row, i, c)
		switch w.values[i] = nil; {
		case err != nil:
			return fmt.Errorf("column %s: %w", c.Quoted(), err)
		case text != nil:
			w.text, w.values[i] = text, text[start:]
		case slices.Contains(w.sql.key, i): // which would never conflict, so each repeat would add a row
			return fmt.Errorf("key column %s is NULL", c.Quoted())
		}
	}
	return nil
}

func (w *writer) apply(e edit, values [][]byte) error {
	switch e.op {
	case Put:
		if w.puts++; w.timer != nil {
			key, _ := w.sql.conditions(values)
			delete(w.byKey, key)
		}
		w.line = w.sql.appendRow(w.line[:0], values)
		e.sql = string(w.line)
	case Remove:
		key, spelling := w.sql.conditions(values)
		if e.sql = key; w.holds {
			return w.hold(&heldRemoval{e, spelling, w.puts})
		}
		if w.Regrouped {
			e.sql += spelling
		}
	case Clear:
		e.sql = "TRUE"
	}
	return w.queue(e)
}

func (w *writer) hold(r *heldRemoval) error {
	if w.byKey[r.sql], w.held[1] = r, append(w.held[1], r); w.timer == nil {
		w.timer = time.AfterFunc(holdTick, func() { w.rt.Run(w.tick) })
	}
	if len(w.held[1]) < mostHeld {
		return nil
	}
	return w.release()
}

func (w *writer) tick() {
	if w.release() != nil || w.Flush() != nil { // the task fails
		return
	}
	if len(w.held[0]) == 0 {
		w.timer = nil
	} else {
		w.timer.Reset(holdTick)
	}
}

// release queues the older deletions. One that an upsert has overtaken must spare another spelling of its key. They may
// be written during a checkpoint, when no dead letter can be emitted, so that is left to the task's next turn.
func (w *writer) release() error {
	due := w.held[0]
	w.held = [2][]*heldRemoval{w.held[1], nil}
	for _, r := range due {
		if w.byKey[r.sql] != r {
			continue
		}
		delete(w.byKey, r.sql)
		if w.Regrouped || r.puts != w.puts {
			r.sql += r.spelling
		}
		if reject := r.reject; reject != nil {
			r.reject = func(err error) { w.rt.Run(func() { reject(err) }) }
		}
		if err := w.queue(r.edit); err != nil {
			return w.lose(err)
		}
	}
	return nil
}

// SnapshotState implements stream.CheckpointedFunction.
func (w *writer) SnapshotState(*stream.SnapshotContext) error { return w.Finish() }

// Finish implements stream.Finisher.
func (w *writer) Finish() error {
	for range w.held {
		if err := w.release(); err != nil {
			return err
		}
	}
	return w.Flush()
}

// queue keeps a transaction within the largest packet that the server takes. A table without transactions could not
// take back the rows before a rejected one, so with dead letters it gets one at a time.
func (w *writer) queue(e edit) error {
	room := w.session.maxPacket - len(w.sql.begin) - len("; COMMIT") - 2
	if w.sql.cost(e, false) > room {
		return fmt.Errorf("a row of %d bytes is too large: raise the server's max_allowed_packet, which is %d",
			len(e.sql), w.session.maxPacket)
	}
	continues := func() bool { return len(w.batch) > 0 && w.batch[len(w.batch)-1].op == e.op }
	alone := e.reject != nil && !w.session.isView() && w.session.Engine != "InnoDB"
	if alone || len(w.batch) == chunkRows || w.size+w.sql.cost(e, continues()) > min(room, chunkBytes) {
		if err := w.Flush(); err != nil {
			return err
		}
	}
	w.size += w.sql.cost(e, continues())
	w.batch = append(w.batch, e)
	return nil
}

// Flush implements stream.Writer.
func (w *writer) Flush() error {
	if len(w.batch) == 0 || w.err != nil {
		return w.err
	}
	err := w.send(w.batch)
	clear(w.batch)
	w.batch, w.size = w.batch[:0], 0
	return w.lose(err)
}

// send halves edits that the server rejects until it finds those at fault.
func (w *writer) send(edits []edit) error {
	err := w.session.commit(w.rt.Context(), w.sql.transaction(edits))
	switch {
	case !rejectsRow(err):
		return err
	case len(edits) > 1:
		if err := w.send(edits[:len(edits)/2]); err != nil {
			return err
		}
		return w.send(edits[len(edits)/2:])
	case isOtherKey(err):
		err = fmt.Errorf("the row %.200s conflicts in a unique index with a row that has another key: change "+
			"either, or drop that index", edits[0].sql)
	}
	if edits[0].reject == nil {
		return w.withRemedy(err)
	}
	edits[0].reject(err)
	return nil
}

func (w *writer) withRemedy(rejection error) error {
	if w.session.relation.record != nil {
		return rejection
	}
	return fmt.Errorf("%w; to go on without such rows, set 'table.exec.dead-letter-table'", rejection)
}

// lose fails the task for a batch that the server did not take. Returning the error is not enough: the error policy
// would take it for the fault of one record and continue.
func (w *writer) lose(err error) error {
	if err != nil && w.err == nil {
		w.err = w.session.relation.failed(err)
		w.rt.Run(func() { w.rt.Fail(w.err) })
	}
	return w.err
}

// BorrowsRecords implements stream.BorrowingWriter.
func (*writer) BorrowsRecords() bool { return true }

// Close implements stream.Writer.
func (w *writer) Close() error {
	if w.timer != nil {
		w.timer.Stop()
	}
	w.session.Close()
	return nil
}
