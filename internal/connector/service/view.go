package service

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/plan"
	"github.com/flink-go/flink-go/internal/engine/serde"
	"github.com/flink-go/flink-go/internal/engine/state"
	"github.com/flink-go/flink-go/internal/sys/memory"
	"github.com/flink-go/flink-go/internal/transport/servicewire"
)

// The names of a view's keyed state, and of its section with the history.
const rowsState, historySection = "rows", "history"

// View describes a view without type parameters.
type View struct {
	Name string
	// Row is the type of the state of a key: a struct of the key and the value. The state has the program's types, so
	// that upgrades check and migrate it as any other.
	Row reflect.Type
	// KeyFunction is that of the program, or nil.
	KeyFunction any
	// Key returns the text of the key of *record.
	Key func(keys *servicewire.Keys, record any) (string, error)
	// Fill sets *row from *record, or returns false for a deletion.
	Fill func(row, record any) bool

	keys  *servicewire.Keys
	value servicewire.Shape
	codec *serde.Type
}

func (v *View) name() servicewire.Name { return servicewire.Name{Kind: servicewire.View, Text: v.Name} }

// Sink returns the description of the view's sink.
func (v *View) Sink() stream.SinkInfo {
	var badKey, badValue, badRow error
	v.keys, badKey = servicewire.KeysOf(v.Row.Field(0).Type)
	v.value, badValue = servicewire.ShapeOf(v.Row.Field(1).Type)
	v.codec, badRow = serde.Of(v.Row)
	key := &operators.Key{Type: reflect.TypeFor[string](), Function: v.KeyFunction, Select: func(key, record any) {
		text, err := v.Key(v.keys, record)
		if err != nil {
			panic(err) // A selector has no other way to fail.
		}
		*key.(*string) = text
	}}
	add := func(n *plan.Node) func(*operators.Base) operators.Operator {
		n.ServeView(v.Name)
		host := n.Plan().Host()
		return func(b *operators.Base) operators.Operator { return &viewOperator{View: v, base: b, host: host} }
	}
	return stream.SinkInfo{
		Name: "View " + v.Name, Faults: faults(v.name().Check(), badKey, badValue, badRow),
		Operator: &plan.KeyedOperator{Key: key, Add: add},
	}
}

func faults(errs ...error) (texts []string) {
	for _, err := range errs {
		if err != nil {
			texts = append(texts, err.Error())
		}
	}
	return texts
}

// viewOperator keeps the latest row of each key as state, and passes the changes to the table at each barrier.
type viewOperator struct {
	*View
	base *operators.Base
	host any

	store   *state.Store
	key     string
	row     reflect.Value     // points to the row of the current record
	changed map[string]string // since the last barrier
	reads   *reads            // nil before Open
	account *memory.Account
}

// Declare implements operator.Declarer.
func (o *viewOperator) Declare(w snapshot.Writer) error {
	o.section(w)
	return o.openStore()
}

func (o *viewOperator) section(w snapshot.Writer) int {
	return w.Section(snapshot.Section{Operator: o.base.Op.Operator, Kind: snapshot.Raw, Name: historySection})
}

func (o *viewOperator) openStore() (err error) {
	o.store, err = state.NewStore(o.base.Op.KeyedState(), rowsState, reflect.TypeFor[string](), o.Row)
	return err
}

func (o *viewOperator) Open() error {
	op := o.base.Op
	o.row, o.changed, o.reads = reflect.New(o.Row), map[string]string{}, newReads(newEndpoint(op), o.keys)
	o.account = memory.Track(op.Task.Context(), "the rows of "+o.name().String(),
		"delete keys, or raise the parallelism")
	if err := errors.Join(o.openStore(), o.restoreHistory()); err != nil {
		return err
	}
	return o.reads.open(o.host, o.name(), servicewire.Description{Key: o.keys.Shape, Value: o.value}, o.reads)
}

// restoreHistory reads that of one subtask. All have seen the same final checkpoints.
func (o *viewOperator) restoreHistory() error {
	op, h := o.base.Op, &o.reads.table.history
	err := op.Restored.Find(snapshot.Raw, historySection, func(p *snapshot.Part, section int) error {
		if h.Spans != nil {
			return nil
		}
		return p.Read(section, core.KeyGroupRange{}, func(_ int, stored []byte) (err error) {
			*h, err = parseHistory(stored)
			return err
		})
	})
	if err == nil && h.Spans == nil && op.Checkpoint != nil && op.Subtask == 0 {
		op.Log.Warn("the view is new to a job with state, so it lacks each key until its next record", "view", o.Name)
	}
	return err
}

// AfterRestore implements operator.Restorer. Until it returns, the table has no final checkpoint, and reads wait.
func (o *viewOperator) AfterRestore() (err error) {
	if o.reads.table.history.Spans == nil {
		return nil
	}
	rows := map[string]string{}
	o.store.Each(func(key, row any) bool {
		text := strings.Clone(*key.(*string))
		rows[text], err = o.encodeRestored(text, reflect.ValueOf(row))
		return err == nil
	})
	if err != nil {
		return stream.Permanent(fmt.Errorf("%s: %w", o.name(), err))
	}
	at := o.reads.table.history.last()
	o.reads.update(func(t *table) { t.stage(at, rows) })
	if o.base.Op.Restored.Final() < at.Checkpoint {
		return nil
	}
	return o.CheckpointCompleted(at.Checkpoint)
}

func (o *viewOperator) encodeRestored(key string, row reflect.Value) (string, error) {
	now, err := o.keys.Text(row.Elem().Field(0).Addr().Interface())
	if err != nil {
		return "", err
	} else if now != key {
		return "", fmt.Errorf("the stored key %.100s is now written as %.100s, so no read would find it: keep the "+
			"JSON of keys as it was, or give the view another name", key, now)
	}
	return encode(row)
}

// encode returns the JSON of the value in *row.
func encode(row reflect.Value) (string, error) {
	text, err := json.Marshal(row.Elem().Field(1).Addr().Interface())
	if err == nil && len(text) > servicewire.MaxValue {
		err = fmt.Errorf("the value has %d bytes of JSON, and the limit is %d", len(text), servicewire.MaxValue)
	}
	return string(text), err
}

// Record encodes the value at once, so that one without JSON, such as NaN, is a matter for the error policy.
func (o *viewOperator) Record(record any, ts int64) {
	o.base.Begin(ts)
	o.base.Inputs[0].Key.Select(&o.key, record)
	if len(o.key) > servicewire.MaxSend {
		o.base.Fail(fmt.Errorf("a key has %d bytes, and the limit is %d", len(o.key), servicewire.MaxSend))
	}
	o.key = strings.Clone(o.key) // It may point into a network frame.
	o.base.About(&o.key)
	hash := o.base.Hash(&o.key)
	if !o.Fill(o.row.Interface(), record) {
		o.store.Delete(&o.key, hash)
		o.changed[o.key] = ""
		return
	}
	value, err := encode(o.row)
	if err != nil {
		o.base.Fail(o.base.Op.AtKey(err))
	}
	o.codec.Detach(o.row.Interface())
	stored, _ := o.store.Ref(&o.key, hash)
	reflect.ValueOf(stored).Elem().Set(o.row.Elem())
	o.changed[o.key] = value
}

func (*viewOperator) Watermark(int64) {}
func (*viewOperator) Idle()           {}
func (*viewOperator) End()            {}

// Snapshot implements operator.Snapshotter.
func (o *viewOperator) Snapshot(w snapshot.Writer, b *operator.Barrier) error {
	at := o.reads.tokenOf(b)
	o.reads.update(func(t *table) {
		t.history.add(at)
		t.stage(at, o.changed)
	})
	o.changed = map[string]string{}
	stored, err := json.Marshal(o.reads.table.history) // Only this goroutine changes the table.
	w.Block(o.section(w), 0, stored)
	return err
}

// CheckpointCompleted implements operator.Committer.
func (o *viewOperator) CheckpointCompleted(checkpoint int64) error {
	o.reads.renewLease()
	o.reads.update(func(t *table) {
		t.commit(checkpoint)
		o.account.Set(int64(t.bytes + t.logBytes))
	})
	return nil
}

// Uncommitted implements operator.Committer.
func (*viewOperator) Uncommitted() bool { return false }

func (o *viewOperator) Close() error {
	if o.reads != nil {
		o.reads.close()
		o.reads.update(func(t *table) { *t = table{history: t.history} }) // Embedded clients still refer to it.
		o.account.Close()
	}
	return nil
}
