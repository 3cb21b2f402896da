package mirror

import (
	"bytes"
	"slices"

	"github.com/flink-go/flink-go/formats/changelog"
	"github.com/flink-go/flink-go/internal/connector/shared/dblog"
)

// placement has the fields of a source that decide whether the target has a row, and under which key.
type placement struct {
	of       *dblog.Definition
	fields   []int
	isLogged bool // The log shows when they change.
}

func (p *Pipeline) placementOf(t *dblog.Definition) *placement {
	in, err := p.bind(t)
	if err != nil { // Its table has failed with this error.
		return &placement{of: t}
	}
	var fields []int
	for _, name := range in.key {
		fields = inputsOf(fields, in.columns[name])
	}
	if in.filter != nil {
		fields = inputsOf(fields, in.filter)
	}
	return &placement{t, fields, in.filter == nil || in.WholeRows}
}

// mayDelete reports whether a change may take a key from the target, as an update of the key does.
func (m *mirror) mayDelete(s *source, e *dblog.Event) bool {
	if e.Op != changelog.Update {
		return e.Op == changelog.Delete
	}
	if s.placement == nil || s.placement.of != s.definition {
		s.placement = m.placementOf(s.definition)
	}
	differs := func(i int) bool {
		return !bytes.Equal(e.Before[i], e.Values[i]) || (e.Before[i] == nil) != (e.Values[i] == nil)
	}
	return !s.placement.isLogged || e.Before != nil && slices.ContainsFunc(s.placement.fields, differs)
}
