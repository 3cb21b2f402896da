package state

import (
	"fmt"
	"log/slog"
	"strings"

	"github.com/flink-go/flink-go/graph/codec"
	"github.com/flink-go/flink-go/graph/snapshot"
)

// The JobManager judges the fields of declared state before a job starts. This file applies the same rules to state
// whose type is known only once its operator runs.

// DroppedFields returns the warning about the fields that a state loses.
func DroppedFields(state string, paths []string) string {
	return fmt.Sprintf("state %q loses the values of %s, which the program does not have", state,
		strings.Join(paths, ", "))
}

// JudgeFields refuses a suspected rename without consent, and otherwise warns of dropped fields. log may be nil.
func JudgeFields(state string, c codec.Compatibility, consent bool, log *slog.Logger) error {
	if len(c.Suspected) > 0 && !consent {
		return unfit(fmt.Errorf("state %q: %v; if the loss is meant, allow it with --allowNonRestoredState",
			state, c.Suspected[0]))
	}
	if len(c.Dropped) > 0 && log != nil {
		log.Warn(DroppedFields(state, c.Dropped))
	}
	return nil
}

// JudgeFieldsAtLoad makes Load call JudgeFields for each state.
func JudgeFieldsAtLoad(b *Backend, log *slog.Logger) { b.fieldLog = log }

func (b *Backend) judgeFields(r *snapshot.Restored) error {
	if b.fieldLog == nil {
		return nil
	}
	var sections []snapshot.Section
	for _, p := range r.Parts {
		sections = append(sections, p.Sections...)
	}
	declared := statesByName(b.Declared())
	for name, was := range statesByName(sections) {
		if declared[name] == nil {
			continue
		}
		if err := JudgeFields(was.Name, Compatible(was, declared[name]), r.AllowNonRestored, b.fieldLog); err != nil {
			return err
		}
	}
	return nil
}

// statesByName returns the keyed states by the name of their part and their own.
func statesByName(sections []snapshot.Section) map[[2]string]*State {
	states := map[[2]string]*State{}
	for _, s := range sections {
		parts, _ := Describe(s) // Loading the section reports the error.
		for _, p := range parts {
			for i := range p.States {
				states[[2]string{p.Name, p.States[i].Name}] = &p.States[i]
			}
		}
	}
	return states
}
