package streaming

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/refill"
	backend "github.com/flink-go/flink-go/internal/engine/state"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// gate is what the operators have in common that a refill puts in front of a sink. A gate lets nothing pass before a
// checkpoint of the new version is complete, so a version that fails its trial has written nothing.
type gate struct {
	*Unit
	phase   refill.Phase
	filling bool
	taken   int64 // the last checkpoint
	since   int64 // the same, when the phase began
	advance func()
	// delayed has the last watermark and the idleness after it, which must not pass rows that are yet to be sent.
	delayed struct {
		watermark *int64
		idle      bool
	}
}

// restorePhase takes the phase from the checkpoint. Without one, the job has come back to this graph after its refill.
func (g *gate) restorePhase() error {
	g.phase = refill.Done
	if g.filling = g.Op.Filling != nil; g.filling {
		g.phase = refill.Holding
	}
	return g.Op.Restored.Find(snapshot.Raw, refill.Section, func(p *snapshot.Part, section int) error {
		meta := p.Sections[section].Meta
		if len(meta) != 1 || meta[0] < byte(refill.Holding) || meta[0] > byte(refill.Done) {
			return fmt.Errorf("the state of a refill has the phase %x: use a newer release", meta)
		}
		g.phase = min(g.phase, refill.Phase(meta[0])) // repeating a phase does no harm
		return nil
	})
}

// AfterRestore implements operator.Restorer.
func (g *gate) AfterRestore() error {
	switch {
	case g.filling || g.phase == refill.Done:
	case !g.Op.Checkpointing:
		return errors.New("a refill needs checkpoints: set execution.checkpointing.interval")
	case g.phase != refill.Holding: // otherwise the trial asks for one
		g.Runtime.RequestCheckpoint(0)
	}
	return nil
}

func (g *gate) enter(phase refill.Phase) {
	g.phase, g.since = phase, g.taken
	g.Runtime.RequestCheckpoint(g.taken)
}

// finish follows the last row that the sink needs.
func (g *gate) finish() {
	g.enter(refill.Done)
	if g.delayed.watermark != nil {
		g.Pass(*g.delayed.watermark)
	}
	if g.delayed.idle {
		g.PassIdle()
	}
}

// Watermark implements operators.Control.
func (g *gate) Watermark(ts int64) {
	if g.phase == refill.Done {
		g.Pass(ts)
	} else {
		g.delayed.watermark, g.delayed.idle = new(ts), false
	}
}

// Idle implements operators.Control.
func (g *gate) Idle() {
	g.delayed.idle = true
	if g.phase == refill.Done {
		g.PassIdle()
	}
}

func (g *gate) section(w snapshot.Writer) int {
	return w.Section(snapshot.Section{
		Operator: g.Op.Operator, Kind: snapshot.Raw, Name: refill.Section, Meta: []byte{byte(g.phase)},
	})
}

// CheckpointCompleted implements operator.Committer.
func (g *gate) CheckpointCompleted(checkpoint int64) error {
	if g.phase != refill.Done { // Its phases advance with checkpoints.
		g.Op.Services.Changed()
	}
	if phase := g.phase; !g.filling && phase != refill.Done && checkpoint > g.since && g.taken > g.since {
		g.Op.Task.Run(func() {
			if g.phase == phase {
				g.Enter()
				g.advance()
			}
		})
	}
	return nil
}

// Uncommitted implements operator.Committer.
func (*gate) Uncommitted() bool { return false }

// latestRowsState is the state of a normalizer, and rowsOfKeyState that of a materializer.
const (
	latestRowsState = "latest rows"
	rowsOfKeyState  = "rows of a key"
)

// keyedOnly returns a keyed with its state and its output, for an operator that takes the records itself.
func keyedOnly(u *Unit, rows *logical.Node) (k *keyed, err error) {
	k = &keyed{Unit: u, out: newBuilder(rows.Types())}
	k.rows, err = backend.NewRows(u.Op.KeyedState(), RowKey.Type)
	return k, err
}

// differences is the gate of a keyed sink. Its first input has the upserts of the query, and its second the rows that
// the target has. When those have ended, it sends what makes the target equal to the query's result.
//
// It may send the current row of a key at any time, and delete a key that has none. So the target can be read while
// changes are written to it.
type differences struct {
	gate
	Differences
	k       *keyed
	result  *normalizer
	present valueState[presentRow]
	due     valueState[bool] // the keys whose differences are yet to be sent
	read    bool             // the second input has ended
	sending bool             // the keys that are not due are right in the target
}

const presentState = "rows of the target"

// presentRow is a row that the target has.
type presentRow struct {
	Packed string
	Exact  bool
}

// Differences describes the gate of a keyed sink.
type Differences struct {
	Rows *logical.Node
	// Snapshots, if not nil, are the requests of the sink. The gate serves them, and so keeps its rows.
	Snapshots *connect.Snapshots
	// DeletesFirst is for a target that may take two keys for one, as PostgreSQL does with 'a' and 'a ' in a char(2).
	// There, the deletion of one must be committed before the other is written.
	DeletesFirst bool
}

// New returns the operator of one subtask.
func (d Differences) New(u *Unit) operators.Operator {
	o := &differences{Unit: u, Differences: d}
	o.advance = o.next
	return o
}

// Open implements operator.Lifecycle.
func (d *differences) Open() error {
	if err := d.register(); err != nil {
		return err
	}
	if d.Snapshots != nil {
		d.Snapshots.OnRequest(d.Op.Subtask, func() { d.Op.Task.Run(d.k.serveSnapshot) })
		d.k.openReads()
	}
	d.Op.Task.OnIdle(d.k.flush)
	return d.restorePhase()
}

func (d *differences) register() (err error) {
	if d.k, err = keyedOnly(d.Unit, d.Rows); err != nil {
		return err
	}
	d.result = &normalizer{d.k, newValue[string](d.k, latestRowsState)}
	d.k.logic, d.k.snapshots, d.present = d.result, d.Snapshots, newValue[presentRow](d.k, presentState)
	d.due = newValue[bool](d.k, "differences")
	return d.k.err
}

// Declare implements operator.Declarer.
func (d *differences) Declare(w snapshot.Writer) error {
	d.section(w)
	return d.register()
}

// Snapshot implements operator.Snapshotter.
func (d *differences) Snapshot(w snapshot.Writer, b *operator.Barrier) error {
	d.taken = b.ID
	d.section(w)
	if d.k.reads != nil { // the gate has the whole new result in every phase
		d.k.reads.Barrier(b)
		d.k.reads.Reconciles = d.phase != refill.Done
	}
	return nil
}

// CheckpointCompleted implements operator.Committer.
func (d *differences) CheckpointCompleted(checkpoint int64) error {
	if d.k.reads != nil {
		d.k.reads.Final(checkpoint)
	}
	return d.gate.CheckpointCompleted(checkpoint)
}

// Close implements operator.Lifecycle.
func (d *differences) Close() error {
	if d.k == nil {
		return nil
	}
	return d.k.Close()
}

// First implements operators.TwoInputs.
func (d *differences) First(v any, _ int64) {
	r := v.(*keyedRow)
	d.Enter()
	if d.phase != refill.Done || d.Snapshots != nil {
		d.k.setKey(r.key())
		d.k.beforeChange()
		if r.Op.Retracts() {
			d.result.state.Clear()
		} else {
			row, _ := d.result.state.ref()
			*row = strings.Clone(r.payload())
		}
		if d.sending {
			d.settle()
		} else if r.Op.Retracts() && d.phase != refill.Holding {
			d.present.Clear()
		}
	}
	if d.phase != refill.Holding {
		d.k.emitRow(r.Op, r.payload())
	}
}

// Second implements operators.TwoInputs. The filling job reads the target only to find out early that it cannot.
func (d *differences) Second(v any, _ int64) {
	r := v.(*keyedRow)
	if d.filling || d.phase == refill.Done {
		return
	}
	d.Enter()
	d.k.setKey(r.key())
	if r.Op.Retracts() {
		d.present.Clear()
		return
	}
	row, _ := d.present.ref()
	*row = presentRow{strings.Clone(r.payload()), r.Op != connect.Differs}
}

// EndInput implements operators.InputEnder.
func (d *differences) EndInput(input int) {
	d.read = d.read || input == 1
	if d.phase == refill.Comparing {
		d.Enter()
		d.next()
	}
}

// next does what a checkpoint, or the end of the target's rows, allows.
func (d *differences) next() {
	switch {
	case d.sending:
	case d.phase == refill.Deleted:
		d.compare()
	case !d.read:
		d.phase = refill.Comparing
	case d.DeletesFirst:
		d.delete()
		d.enter(refill.Deleted)
	default:
		d.phase = refill.Comparing
		d.compare()
	}
	d.k.emitBatch()
}

// delete lets no checkpoint in, because other subtasks take the next one for the end of all deletions.
func (d *differences) delete() {
	d.present.each(d.k, func(row *presentRow) {
		if current, _ := d.result.state.Get().(*string); current == nil {
			d.k.emitRow(vector.Delete, row.Packed)
			d.present.Clear()
		}
	})
}

// compare finds the keys that are due, and begins to send them.
func (d *differences) compare() {
	d.k.eachKey(d.present.name, func() {
		if d.result.state.get() == nil {
			d.due.ref()
		}
	})
	d.k.eachKey(d.result.state.name, func() {
		if row := d.present.get(); row != nil && row.Exact && row.Packed == *d.result.state.get() {
			d.settle()
		} else {
			d.due.ref()
		}
	})
	d.sending = true
	d.send()
}

// send sends some differences. The task has its turn before the next ones, so that checkpoints divide them among
// transactions.
func (d *differences) send() {
	const batches = 16
	left := batches * d.Config.BatchRows
	d.Enter()
	d.k.eachKeyWhile(d.due.name, func() bool {
		switch current, row := d.result.state.get(), d.present.get(); {
		case current != nil && row == nil:
			d.k.emitRow(vector.Insert, *current)
		case current != nil:
			d.k.emitRow(vector.UpdateAfter, *current)
		case row != nil:
			d.k.emitRow(vector.Delete, row.Packed)
		}
		d.settle()
		left--
		return left > 0
	})
	d.k.emitBatch()
	if left == 0 {
		d.Op.Task.Run(d.send)
		return
	}
	d.sending = false
	d.finish()
}

// settle forgets the current key, which is right in the target.
func (d *differences) settle() {
	d.due.Clear()
	d.present.Clear()
	if d.Snapshots == nil {
		d.result.state.Clear()
	}
}

// BeforeBarrier implements operator.Forwarder.
func (d *differences) BeforeBarrier() { d.k.flush() }

// Watermark implements operators.Control.
func (d *differences) Watermark(ts int64) {
	d.k.flush()
	d.gate.Watermark(ts)
}

// Idle implements operators.Control.
func (d *differences) Idle() {
	d.k.flush()
	d.gate.Idle()
}

// End implements operators.Control.
func (d *differences) End() {
	if d.phase != refill.Done {
		d.Fail(errInputEnded)
	}
	d.k.End()
}

var errInputEnded = errors.New("the input has ended before the refill was complete")

// FormerRows describes the operator that gets the state from which the old version has served a keyed topic. It emits
// those rows when its input ends.
type FormerRows struct {
	Rows *logical.Node
	Keys []int
	// OtherColumns says that only the keys have the layout of Rows.
	OtherColumns bool
}

// New returns the operator of one subtask.
func (f FormerRows) New(u *Unit) operators.Operator { return &formerRows{Unit: u, FormerRows: f} }

type formerRows struct {
	*Unit
	FormerRows
	k       *keyed
	keepers []rowKeeper            // one of them has the rows
	unsent  valueState[presentRow] // what a refill that has not finished was yet to replace or delete
}

// Open implements operator.Lifecycle.
func (f *formerRows) Open() (err error) {
	if f.k, err = keyedOnly(f.Unit, f.Rows); err != nil {
		return err
	}
	f.keepers = []rowKeeper{
		&normalizer{f.k, newValue[string](f.k, latestRowsState)},
		newMaterializer(f.k),
	}
	f.unsent = newValue[presentRow](f.k, presentState)
	return f.k.err
}

// Declare implements operator.Declarer.
func (f *formerRows) Declare(snapshot.Writer) error { return f.Open() }

// Record implements operators.Receiver.
func (*formerRows) Record(any, int64) {}

// End implements operators.Control.
func (f *formerRows) End() {
	f.Enter()
	for _, keeper := range f.keepers {
		keeper.eachRow(f.emit)
	}
	f.unsent.each(f.k, func(row *presentRow) { f.emit(row.Packed) })
	f.k.emitBatch()
	f.PassEnd()
}

func (f *formerRows) emit(row string) {
	if !f.OtherColumns {
		f.k.emitRow(vector.Insert, row)
		return
	}
	for i, c := range f.Rows.Columns {
		x := vector.Value{Null: !c.Type.NotNull}
		if place := slices.Index(f.Keys, i); place >= 0 {
			x = valueAt(f.k.key, place)
		}
		f.k.out.Columns[i].Append(x)
	}
	f.k.endRow(connect.Differs)
}
