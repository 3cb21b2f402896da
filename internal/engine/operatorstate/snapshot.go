package operatorstate

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/codec"
	"github.com/flink-go/flink-go/graph/snapshot"
	backend "github.com/flink-go/flink-go/internal/engine/state"
)

// sectionPrefix begins the names of sections of operator state, so that they meet none of the runtime's own.
const sectionPrefix = "state:"

// operatorFormat is the version of the sections: elements by graph/codec, of a Broadcast the key before the value.
const operatorFormat = 1

// Meta is Section.Meta of operator state.
type Meta struct {
	Format int           `json:"format"`
	Key    *codec.Schema `json:"key,omitempty"`
	Value  *codec.Schema `json:"value"`
	Listed bool          `json:"listed,omitempty"` // a program that does not list it has it no more; any other may just use it
	Late   bool          `json:"late,omitempty"`   // it need not be used before the operator is opened
}

// Bound is a state in a subtask, whatever its type.
type Bound interface {
	// Encode calls block with each element.
	Encode(block func(payload []byte))
	// Decoder returns what adds an element as a checkpoint has it. payload is the state's from now on.
	Decoder(was *Meta) (func(payload []byte) error, error)
}

// restoredState is a state of a checkpoint with the elements that fall to this subtask. Subtasks that have not used a state yet keep it as it
// was, while others may have written it with the types of a later program.
type restoredState struct {
	kind   snapshot.Kind
	name   string // of the sections
	pieces []restoredPiece
	// scattered counts the elements of all subtasks that a rescale has dealt out without a key.
	scattered int

	from  *snapshot.Section // of the last element
	piece int               // that it went to
}

// restoredPiece is elements of one type.
type restoredPiece struct {
	section  snapshot.Section // as of a state that is used late
	elements []restoredElement
}

type restoredElement struct {
	payload []byte
	block   int  // see Routing
	foreign bool // of a union: it is for another subtask to write it again as long as nobody has used the state
}

// keep takes an element that a section has.
func (s *restoredState) keep(from *snapshot.Section, e restoredElement) {
	if from != s.from {
		s.from, s.piece = from, s.pieceOf(from)
	}
	p := &s.pieces[s.piece]
	e.payload = slices.Clone(e.payload)
	p.elements = append(p.elements, e)
}

// pieceOf returns the number of the piece for elements of a section: subtasks may differ in when they use a state, which makes
// no other type of it.
func (s *restoredState) pieceOf(from *snapshot.Section) int {
	section := *from
	var m Meta
	if json.Unmarshal(from.Meta, &m) == nil { // else takePiece says so
		m.Listed, m.Late = false, true
		if b, err := json.Marshal(m); err == nil {
			section.Meta = b
		}
	}
	i := slices.IndexFunc(s.pieces, func(p restoredPiece) bool { return bytes.Equal(p.section.Meta, section.Meta) })
	if i < 0 {
		i = len(s.pieces)
		s.pieces = append(s.pieces, restoredPiece{section: section})
	}
	return i
}

// Restore supplies a subtask's checkpointed state, which handles load on first use. State that is not requested before
// Opened counts as non-restored.
func (o *Operator) Restore(r *snapshot.Restored, subtask, parallelism int) {
	o.from, o.subtask, o.parallelism = r, subtask, parallelism
}

// Opened marks the operator as open. State that need not be requested in Open is kept until its first use.
func (o *Operator) Opened() error {
	o.opened = true
	if o.from == nil {
		return nil
	}
	for i := range o.from.Parts {
		for _, s := range o.from.Parts[i].Sections {
			name, ours := strings.CutPrefix(s.Name, sectionPrefix)
			if !ours || !operatorKind(s.Kind) || o.has(name) || !o.usedLate(name) {
				continue
			}
			st := restoredState{kind: s.Kind, name: s.Name}
			if err := st.read(o); err != nil {
				return fmt.Errorf("state %q: %w", name, err)
			}
			if len(st.pieces) > 1 {
				return fmt.Errorf("state %q is of two types in the checkpoint, as not all subtasks have used it since its type changed: list it in State, or begin with parallelism %d, as it was",
					name, len(o.from.Parts))
			}
			o.kept = append(o.kept, st)
		}
	}
	return nil
}

// usedLate tells whether a checkpoint shows that a subtask may use a state later than in Open, or never: it was so in one, in the
// attempt that took it or before.
func (o *Operator) usedLate(name string) bool {
	if o.from == nil {
		return false
	}
	some, lacking := false, false
	for i := range o.from.Parts {
		p := &o.from.Parts[i]
		at := slices.IndexFunc(p.Sections, func(s snapshot.Section) bool { return operatorKind(s.Kind) && s.Name == sectionPrefix+name })
		if at < 0 {
			lacking = lacking || !p.Finished
			continue
		}
		some = true
		var m Meta
		if err := json.Unmarshal(p.Sections[at].Meta, &m); err != nil || m.Listed {
			return false
		}
		if m.Late {
			return true
		}
	}
	return some && lacking
}

func (o *Operator) has(name string) bool {
	return slices.ContainsFunc(o.states, func(s operatorState) bool { return s.Name == name }) ||
		slices.ContainsFunc(o.kept, func(s restoredState) bool { return s.name == sectionPrefix+name })
}

func operatorKind(k snapshot.Kind) bool {
	return k == snapshot.Split || k == snapshot.Union || k == snapshot.Same
}

// find returns what a checkpoint has of a state, nil if nothing.
func (o *Operator) find(name string) (*restoredState, error) {
	if i := slices.IndexFunc(o.kept, func(s restoredState) bool { return s.name == sectionPrefix+name }); i >= 0 {
		s := o.kept[i]
		o.kept = slices.Delete(o.kept, i, i+1)
		return &s, nil
	}
	if o.opened || o.from == nil {
		return nil, nil
	}
	for i := range o.from.Parts {
		for _, s := range o.from.Parts[i].Sections {
			if s.Name == sectionPrefix+name && operatorKind(s.Kind) {
				st := &restoredState{kind: s.Kind, name: s.Name}
				return st, st.read(o)
			}
		}
	}
	return nil, nil
}

// read takes the elements of the subtask.
func (s *restoredState) read(o *Operator) error {
	if s.kind == snapshot.Split {
		return o.deal(s)
	}
	r, subtask, parallelism := o.from, o.subtask, o.parallelism
	own := r.Own(subtask, parallelism)
	found := false
	read := func(p *snapshot.Part, section int) error {
		found = true
		return p.Read(section, core.KeyGroupRange{}, func(_ int, payload []byte) error {
			foreign := s.kind == snapshot.Union && p.Subtask%parallelism != subtask
			s.keep(&p.Sections[section], restoredElement{payload: payload, foreign: foreign})
			return nil
		})
	}
	return r.Find(s.kind, s.name, func(p *snapshot.Part, section int) error {
		switch {
		case s.kind == snapshot.Union:
			return read(p, section)
		case found, own != nil && p != own && has(own, s):
			return nil // all have the same
		default:
			return read(p, section)
		}
	})
}

func has(p *snapshot.Part, s *restoredState) bool {
	return slices.ContainsFunc(p.Sections, func(o snapshot.Section) bool { return o.Kind == s.kind && o.Name == s.name })
}

// Snapshot writes all states into a checkpoint.
func (o *Operator) Snapshot(op core.OperatorID, w snapshot.Writer) error {
	if o == nil {
		return nil
	}
	for i := range o.states {
		s := &o.states[i]
		meta, err := json.Marshal(Meta{operatorFormat, s.Key, s.Value, s.listed, s.late && !s.listed})
		if err != nil {
			return fmt.Errorf("state %q: %w", s.Name, err)
		}
		n := w.Section(snapshot.Section{Operator: op, Kind: snapshot.Kind(s.Redistribution), Name: sectionPrefix + s.Name, Meta: meta})
		written := 0
		s.bound.Encode(func(payload []byte) {
			w.Block(n, o.blockOf(s, written), payload)
			written++
		})
	}
	for _, s := range o.kept {
		for _, piece := range s.pieces { // one at most, see Opened
			piece.section.Operator = op
			n := w.Section(piece.section)
			for _, e := range piece.elements {
				if !e.foreign {
					w.Block(n, e.block, e.payload)
				}
			}
		}
	}
	return nil
}

// take gives a state that is made what a checkpoint has of it.
func (o *Operator) take(s *operatorState) error {
	r, err := o.find(s.Name)
	if err != nil {
		return fmt.Errorf("state %q: %w", s.Name, err)
	}
	if r == nil {
		return nil
	}
	if r.kind != snapshot.Kind(s.Redistribution) {
		return fmt.Errorf("state %q was %s in the checkpoint and is %s in the program: give it another name", s.Name, r.kind, s.Redistribution)
	}
	o.warnIfScattered(s, r)
	for i := range r.pieces {
		if err := o.takePiece(s, &r.pieces[i]); err != nil {
			return err
		}
	}
	return nil
}

func (o *Operator) takePiece(s *operatorState, r *restoredPiece) error {
	var was Meta
	if err := json.Unmarshal(r.section.Meta, &was); err != nil {
		return fmt.Errorf("state %q: restored description: %w", s.Name, err)
	}
	if was.Format != operatorFormat {
		return fmt.Errorf("state %q: restored in format %d: this release reads format %d", s.Name, was.Format, operatorFormat)
	}
	decode, err := s.bound.Decoder(&was)
	if err != nil {
		return fmt.Errorf("state %q: %w", s.Name, err)
	}
	changes := codec.Compatible(was.Value, s.Value)
	if err := backend.JudgeFields(s.Name, changes, o.from.AllowNonRestored, o.log); err != nil {
		return err
	}
	for _, e := range r.elements {
		if err := decode(e.payload); err != nil {
			return fmt.Errorf("state %q: restored element: %w", s.Name, err)
		}
	}
	return nil
}

var errLongElement = errors.New("it is longer than its type")

// ReadWhole decodes a value that takes all of src.
func ReadWhole(r *backend.Reader, src []byte) (any, error) {
	v, n, err := r.Read(src)
	if err == nil && n != len(src) {
		err = errLongElement
	}
	return v, err
}
