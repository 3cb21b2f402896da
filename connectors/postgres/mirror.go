package postgres

import (
	"bytes"
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"github.com/flink-go/flink-go/api/stream"
)

// Mirror applies changes to a table, which then follows the table that [Changes] reads. It writes as [Upsert] does, so
// after a failure rows briefly return to older versions. Truncate deletes all rows.
//
// The changes must arrive in order: the sink needs parallelism 1, and so do the operators between source and sink.
// If the target has another key than the source, the source table needs REPLICA IDENTITY FULL.
func Mirror[T any](dsn, table string, options ...UpsertOption) stream.Sink[Change[T]] {
	record := reflect.TypeFor[T]()
	c := newConfig(record, dsn, table, options)
	return describeSink(c, record, func(w *writer) (stream.Writer[Change[T]], error) {
		if p := w.rt.Parallelism(); p != 1 {
			return nil, refusal("parallelism %d would reorder changes: set Parallelism(1) on the Mirror sink", p)
		}
		u, err := openUpserter(w)
		return mirrorWriter[T]{&mirror{upserter: u}}, err
	})
}

// sequence is the place of a change in the log.
type sequence struct {
	lsn   uint64
	index int64
}

func (s sequence) before(other sequence) bool {
	return cmp.Or(cmp.Compare(s.lsn, other.lsn), cmp.Compare(s.index, other.index)) < 0
}

type mirror struct {
	*upserter
	last sequence
}

// apply queues one change. before is the zero Value if the old row is unknown.
func (m *mirror) apply(op Op, at sequence, record, before reflect.Value) error {
	if at.before(m.last) {
		return m.lose(refusal("changes arrive out of order: set Parallelism(1) on the operators upstream of Mirror"))
	}
	m.last = at
	if op == Truncate {
		return m.queue(deleteAll, nil)
	}
	key, err := m.keyOf(record)
	switch {
	case err != nil:
		return err
	case op == Delete || op == Evict:
		return m.queue(deleteRow, key)
	case op != Insert && op != Update:
		return m.config.failed(fmt.Errorf("%s is not a kind of change", op))
	case before.IsValid(): // the target may have another key than the source
		old, err := m.keyOf(before)
		if err == nil && !slices.EqualFunc(old, key, bytes.Equal) {
			err = m.queue(deleteRow, old)
		}
		if err != nil {
			return err
		}
	}
	return m.upsert(record, key)
}

type mirrorWriter[T any] struct{ *mirror }

func (w mirrorWriter[T]) Write(v *Change[T]) error {
	return w.apply(v.Op, sequence{v.LSN, v.Index}, reflect.ValueOf(&v.Row).Elem(), reflect.ValueOf(v.Before).Elem())
}
