package windowing

import (
	"fmt"
	"reflect"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	backend "github.com/flink-go/flink-go/internal/engine/state"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

func (e *generalOperator) registerRows() (err error) {
	t := e.def.RowKey
	if e.rows, err = backend.NewRows(e.Op.KeyedState(), t); err != nil {
		return err
	}
	key := rawmem.FieldOf(t, "Key")
	start, end := rawmem.FieldOf(t, "Window", "Start"), rawmem.FieldOf(t, "Window", "End")
	e.rows.HashBy(func(k any) uint64 {
		return Window{*start.Of(k).(*int64), *end.Of(k).(*int64)}.hash(e.Hash(key.Of(k)))
	})
	e.rows.SetClock(e.now)
	e.rowKey = windowedOf(e.rows.Key())
	return nil
}

func (e *generalOperator) registerStates() (err error) {
	if err := e.registerRows(); err != nil {
		return err
	}
	sc := &e.rows.Scope
	if e.windowStates, err = bindFunctionStates(sc, e.object); err != nil {
		return err
	}
	if e.contents, err = newContents(e); err != nil {
		return err
	}
	if e.event, err = backend.NewTimers(sc, "window-event-timers"); err != nil {
		return err
	}
	if e.processing, err = backend.NewTimers(sc, "window-processing-timers"); err != nil {
		return err
	}
	if e.merges {
		if e.windows, err = backend.NewValue(sc, "windows", reflect.TypeFor[[]merging]()); err != nil {
			return err
		}
	}
	if e.trigger, err = e.def.Spec.triggerOrDefault().bind(sc, triggerPrefix); err != nil {
		return fmt.Errorf("trigger: %w", err)
	}
	return e.trackUnfired()
}

// openSection is Raw and empty. Its settings say of which kind the open windows are.
const openSection = "open-windows"

// kind is what windows have to stay while they are open: their timers are found by it.
func (e *generalOperator) kind() string {
	switch {
	case !e.merges:
		return "windows that do not merge"
	case e.plain:
		return "windows that merge, with the default trigger"
	default:
		return "windows that merge, with another trigger than the default"
	}
}

// sameKind fails if a checkpoint has open windows of another kind.
func (e *generalOperator) sameKind() error {
	return e.Op.Restored.Find(snapshot.Raw, openSection, func(p *snapshot.Part, section int) error {
		if was := snapshot.SettingsOf(p.Sections[section]); was != "" && was != e.kind() {
			return otherWindows(was, e.kind())
		}
		return nil
	})
}

// Snapshot implements operator.Snapshotter.
func (e *generalOperator) Snapshot(w snapshot.Writer, b *operator.Barrier) error {
	section := snapshot.Section{Operator: e.Op.Operator, Kind: snapshot.Raw, Name: openSection}
	_, inEventTime := e.event.Next()
	_, inProcessingTime := e.processing.Next()
	if !e.endless && (inEventTime || inProcessingTime) { // else windows may be others now
		section.Meta = snapshot.SettingsMeta(e.kind())
	}
	w.Section(section)
	return e.subtask.Snapshot(w, b)
}

// AfterRestore implements operator.Restorer.
func (e *generalOperator) AfterRestore() error {
	e.arm()
	return nil
}

// Declare implements operator.Declarer.
func (e *generalOperator) Declare(w snapshot.Writer) error {
	w.Section(snapshot.Section{Kind: snapshot.Raw, Name: openSection, Meta: snapshot.SettingsMeta(e.kind())})
	return e.Open()
}

func otherWindows(was, now string) error {
	return fmt.Errorf("the checkpoint has open %s, and they are %s now: to drop them, give the operator another uid, "+
		"and allow state that is not restored", was, now)
}
