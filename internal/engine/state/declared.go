package state

import (
	"fmt"

	"github.com/flink-go/flink-go/graph/codec"
	"github.com/flink-go/flink-go/graph/snapshot"
)

// Declared returns the sections that a canonical snapshot of what is registered has, without blocks.
func (b *Backend) Declared() []snapshot.Section {
	var sections []snapshot.Section
	for _, p := range b.parts {
		name, m := p.section()
		sections = append(sections, snapshot.Section{Kind: snapshot.Keyed, Name: name, Meta: m.encode()})
	}
	return sections
}

// Described is the rows or a store, as a section describes it.
type Described struct {
	Name string // of the section in a canonical snapshot
	*Meta
}

// Describe reads what a section says of keyed state: one of kind snapshot.Keyed, or the one of kind snapshot.Disk by
// which files of a store are read. Of other sections it returns nothing.
func Describe(s snapshot.Section) ([]Described, error) {
	switch {
	case s.Kind == snapshot.Keyed:
		m, err := ParseMeta(s.Meta)
		if err != nil {
			return nil, err
		}
		return []Described{{s.Name, m}}, nil
	case s.Kind == snapshot.Disk && s.Name == filesSection:
		var m diskMeta
		if err := m.parse(s.Meta); err != nil {
			return nil, err
		}
		parts := make([]Described, len(m.Parts))
		for i := range m.Parts {
			parts[i] = Described{m.Parts[i].Name, &m.Parts[i].Meta}
		}
		return parts, nil
	default:
		return nil, nil
	}
}

// Compatible tells what becomes of a state that was written as was in a program that declares it as now.
func Compatible(was, now *State) codec.Compatibility {
	if was.Kind != now.Kind {
		return codec.Compatibility{Refused: []codec.Change{{Path: "state " + was.Name, What: fmt.Sprintf("it was a %s and is a %s now", was.Kind, now.Kind)}}}
	}
	var all codec.Compatibility
	add := func(c codec.Compatibility) {
		all.Changes = append(all.Changes, c.Changes...)
		all.Refused = append(all.Refused, c.Refused...)
		all.Dropped = append(all.Dropped, c.Dropped...)
		all.Suspected = append(all.Suspected, c.Suspected...)
	}
	if was.Entry != nil || now.Entry != nil {
		add(codec.CompatibleKey(was.Entry, now.Entry))
	}
	if was.Value != nil || now.Value != nil {
		add(codec.Compatible(was.Value, now.Value))
	}
	return all
}

// OptionalPrefix begins the name of a state that is of no use to an operator which does not declare it. A restore then
// drops it without consent.
const OptionalPrefix = "flink-go.optional/"
