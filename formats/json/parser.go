package json

import (
	"encoding"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"reflect"
	"time"

	"github.com/flink-go/flink-go/internal/format/jsonfields"
	"github.com/flink-go/flink-go/internal/format/jsonscan"
	"github.com/flink-go/flink-go/internal/format/jsonstruct"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// declined is the offset that stands for input which is left to encoding/json.
const declined = jsonscan.Failed

// recordParser decodes the records of one type. It belongs to one goroutine.
type recordParser struct {
	scanner
	pointer reflect.Type
	memory  rawmem.Layout
	root    *parser       // nil if the type is left to encoding/json
	members *structParser // nil unless that is what root uses
	layout  layout
}

func newRecordParser(pointer reflect.Type) *recordParser {
	r := &recordParser{pointer: pointer, memory: rawmem.LayoutOf(pointer.Elem())}
	c := parserCompiler{known: map[reflect.Type]*parser{}, structs: map[reflect.Type]*structParser{}}
	if root := c.parserOf(pointer.Elem()); !c.unusual && pointer.Name() == "" {
		r.root, r.members, r.Lenient = root, c.structs[pointer.Elem()], true
	}
	return r
}

func (r *recordParser) takes(v any) bool {
	return reflect.TypeOf(v) == r.pointer && rawmem.Address(v) != nil
}

// decode reports whether it has decoded all of data.
func (r *recordParser) decode(data []byte, v any) bool {
	r.memory.Clear(rawmem.Address(v), 1)
	return r.fill(data, rawmem.Address(v))
}

// fill is decode for the zero record at p.
func (r *recordParser) fill(data []byte, p rawmem.Pointer) bool {
	r.Text = rawmem.String(data)
	done := r.layout.parse(&r.scanner, p, &r.memory)
	if !done && r.root != nil {
		r.depth = 0
		done = r.Space(r.value(r.root, 0, p)) == len(data)
		if done && r.members != nil {
			r.layout.learn(&r.scanner, r.members)
		}
	}
	r.Text = ""
	return done
}

// scanner adds to the tokens what the parsers of a record share.
type scanner struct {
	jsonscan.Scanner
	rawmem.Strings
	depth int
}

// A parseFunc stores the JSON value at offset i in the zero value at p, and returns the offset after it, or declined.
// It declines all that is invalid or needs a special rule of encoding/json, such as a duplicate key.
type parseFunc func(s *scanner, i int, p rawmem.Pointer) int

type parser struct {
	parse     parseFunc
	takesNull bool // otherwise null leaves the zero value
}

func (s *scanner) value(of *parser, i int, p rawmem.Pointer) int {
	if i = s.Space(i); s.At(i) == 'n' && !of.takesNull {
		return s.Word(i, "null")
	}
	return of.parse(s, i, p)
}

type parserCompiler struct {
	known   map[reflect.Type]*parser
	structs map[reflect.Type]*structParser
	unusual bool // a type needs rules that only encoding/json has
}

func (c *parserCompiler) parserOf(t reflect.Type) *parser {
	p := c.known[t]
	if p == nil {
		p = &parser{takesNull: reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]())}
		c.known[t] = p
		if p.parse = c.compile(t); p.parse == nil {
			c.unusual = true
		}
	}
	return p
}

func (c *parserCompiler) compile(t reflect.Type) parseFunc {
	switch kind := t.Kind(); {
	case t == reflect.TypeFor[time.Time]():
		return parseTime
	case t == reflect.TypeFor[json.Number]():
		return parseNumber
	case hasOwnRules(t) && t.Name() == "", kind == reflect.Pointer && t.Name() != "":
		return nil // whether the methods count depends on where the value is
	case reflect.PointerTo(t).Implements(reflect.TypeFor[jsonv2.UnmarshalerFrom]()):
		return nil // the method reads from a decoder of that package
	case hasOwnRules(t):
		return unmarshalerParser(t)
	case kind == reflect.Struct:
		return c.structParser(t)
	case kind == reflect.Slice:
		return c.sliceParser(t)
	case kind == reflect.Array:
		return arrayParser(c.parserOf(t.Elem()), t)
	case kind == reflect.Map:
		return c.mapParser(t)
	case kind == reflect.Pointer:
		target, memory := c.parserOf(t.Elem()), rawmem.NewValues(t.Elem())
		return func(s *scanner, i int, p rawmem.Pointer) int {
			*(*rawmem.Pointer)(p) = memory.Take(1)
			return target.parse(s, i, *(*rawmem.Pointer)(p))
		}
	case kind == reflect.Interface && t.NumMethod() == 0:
		return parseAny
	}
	return scalarParsers[t.Kind()]
}

// unmarshalerParser passes copies of the input, in case a method keeps them.
func unmarshalerParser(t reflect.Type) parseFunc {
	layout := rawmem.LayoutOf(t)
	return func(s *scanner, i int, p rawmem.Pointer) int {
		switch v := layout.Box(p).(type) {
		case json.Unmarshaler:
			if end := s.Skip(i, s.depth); end != declined && v.UnmarshalJSON([]byte(s.Text[i:end])) == nil {
				return end
			}
		case encoding.TextUnmarshaler:
			if s.At(i) == '"' {
				if text, end, _ := s.String(i); end != declined && v.UnmarshalText([]byte(text)) == nil {
					return end
				}
			}
		}
		return declined
	}
}

type structParser struct {
	object *jsonscan.Object
	fields []fieldParser
}

type fieldParser struct {
	*parser
	offset uintptr
	plain  jsonstruct.Kind // lets the usual values of the field be stored without a call
}

const maxFields = 256

func (c *parserCompiler) structParser(t reflect.Type) parseFunc {
	fields, usual := fieldsOf(t)
	if !usual || len(fields) > maxFields {
		return nil
	}
	o := new(structParser)
	for _, f := range fields {
		of := fieldParser{parser: c.parserOf(f.typ), offset: f.offset, plain: plainKind(f.typ, hasOwnRules)}
		if f.behind != nil {
			of = fieldParser{parser: embeddedParser(f, of.parser)}
		}
		o.fields = append(o.fields, of)
	}
	o.object, c.structs[t] = jsonscan.NewObject(jsonfields.Of(t).Find), o
	return o.parse
}

// plainKind returns the memory of a type, or Other if it or its elements have their own rules.
func plainKind(t reflect.Type, hasRules func(reflect.Type) bool) jsonstruct.Kind {
	switch {
	case hasRules(t):
	case t.Kind() == reflect.String:
		return jsonstruct.String
	case t.Kind() == reflect.Int64 || t.Kind() == reflect.Int && t.Size() == 8:
		return jsonstruct.Int64
	case t.Kind() == reflect.Float64:
		return jsonstruct.Float64
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.String && !hasRules(t.Elem()):
		return jsonstruct.Strings
	}
	return jsonstruct.Other
}

// embeddedParser takes the address of the outermost struct, and allocates those between it and the field.
func embeddedParser(f field, of *parser) *parser {
	return &parser{takesNull: true, parse: func(s *scanner, i int, p rawmem.Pointer) int {
		for _, e := range f.behind {
			pointer := (*rawmem.Pointer)(rawmem.Add(p, e.offset))
			if *pointer == nil {
				*pointer = reflect.New(e.target).UnsafePointer()
			}
			p = *pointer
		}
		return s.value(of, i, rawmem.Add(p, f.offset))
	}}
}

func (o *structParser) parse(s *scanner, i int, p rawmem.Pointer) int {
	if s.depth++; s.depth > jsonscan.MaxDepth {
		return declined
	}
	var seen [maxFields / 64]uint64
	for m, text := o.object.Start(), s.Text; ; {
		if next := m.Next; next.IsAt(text, i) {
			m, i = next, i+len(next.Lead)
		} else if m, i = o.object.Find(&s.Scanner, m, i); m == nil {
			s.depth--
			return i
		}
		k := uint(m.Field)
		if k >= uint(len(o.fields)) {
			i = s.Skip(i, s.depth)
			continue
		}
		word, bit := &seen[k%maxFields/64], uint64(1)<<(k%64)
		if *word&bit != 0 {
			return declined
		}
		*word |= bit
		f := &o.fields[k]
		to := rawmem.Add(p, f.offset)
		switch {
		case f.plain == jsonstruct.String && s.At(i) == '"':
			if end := jsonscan.PlainEnd(text, i+1); s.At(end) == '"' {
				*(*string)(to), i = s.Keep(text[i+1:end]), end+1
				continue
			}
		case f.plain == jsonstruct.Int64:
			if n, end := s.Natural(i); end > i {
				*(*int64)(to), i = n, end
				continue
			}
		}
		i = s.value(f.parser, i, rawmem.Add(p, f.offset))
	}
}
