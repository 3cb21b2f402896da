package json

import (
	"github.com/flink-go/flink-go/internal/format/jsonstruct"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

const (
	// A layout is dropped for layoutPause records once more than about one record in missCost does not fit.
	maxLayoutCredit, missCost, layoutPause = 64, 4, 256
	// maxLaidOut bounds the records that have a layout, and so the memory of a decoder.
	maxLaidOut = 8 << 10
)

// layout is all text of a record but the values of its members. The records of a stream mostly share it, and those
// that do are read with vector instructions, and without checks for unknown and repeated keys.
type layout struct {
	reader *jsonstruct.Reader // nil: there is no layout
	fields []fieldParser      // of each value; without a parser if it is skipped
	fitted bool               // the last record had the layout
	credit int                // rises with each record that fits
	pause  int                // records until the next attempt to learn
}

// parse stores a record in the zero struct at p. If the record does not fit, the struct stays zero.
func (l *layout) parse(s *scanner, p rawmem.Pointer, memory *rawmem.Layout) bool {
	l.fitted = false
	if l.reader == nil || len(s.Text) > maxLaidOut {
		return false
	}
	s.depth = 1
	l.fitted = l.reader.Read(s.Text, p, func(member, i int) int {
		f := &l.fields[member]
		if f.parser == nil {
			return s.Skip(i, s.depth)
		}
		return s.value(f.parser, i, rawmem.Add(p, f.offset))
	})
	if l.fitted {
		l.credit = min(l.credit+1, maxLayoutCredit)
		return true
	}
	memory.Clear(p, 1)
	l.credit -= missCost
	if l.credit < 0 {
		l.reader = nil
	}
	return false
}

// learn takes the layout of the record that o has just parsed, unless there is one or it is too early.
func (l *layout) learn(s *scanner, o *structParser) {
	if l.reader != nil || !jsonstruct.Supported || len(s.Text) > maxLaidOut {
		return
	}
	l.pause--
	if l.pause >= 0 {
		return
	}
	l.fields, l.credit, l.pause = l.fields[:0], maxLayoutCredit, layoutPause
	start := s.Space(0)
	if s.At(start) != '{' {
		return
	}
	var members []jsonstruct.Member
	end := 0 // of the previous value
	for m, i := o.object.Find(&s.Scanner, o.object.Start(), start); m != nil; m, i = o.object.Find(&s.Scanner, m, end) {
		i = s.Space(i)
		f := fieldParser{plain: jsonstruct.Skipped}
		if m.Field >= 0 {
			f = o.fields[m.Field]
		}
		l.fields = append(l.fields, f)
		members = append(members, jsonstruct.Member{Lead: s.Text[end:i], Kind: f.plain, Offset: f.offset})
		end = s.Skip(i, 1)
		if end == declined {
			return
		}
	}
	l.reader = jsonstruct.NewReader(members, s.Text[end:])
}
