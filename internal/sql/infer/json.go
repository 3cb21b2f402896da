package infer

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/flink-go/flink-go/internal/sql/types"
)

const (
	maxDepth  = 100
	maxFields = 200 // of a nested object; one with more has data as its names, and is read as text
)

// shape is the type of the values at one place of some JSON documents.
type shape struct {
	values
	elem   *shape
	names  []string
	fields map[string]*shape

	objects  int  // how many were read
	seenIn   int  // the last object of the parent that has this member
	repeated bool // an object has this member twice
}

// add reads the value that begins with a token.
func (s *shape) add(d *json.Decoder, token json.Token, depth int) error {
	if depth > maxDepth {
		return fmt.Errorf("values are nested deeper than %d levels", maxDepth)
	}
	switch v := token.(type) {
	case bool:
		s.values.add(types.Boolean, "")
	case json.Number:
		s.values.add(kindOfNumber(string(v)), string(v))
	case string:
		s.values.add(kindOfText(v), v)
	case json.Delim:
		return s.addParts(d, v == '{', depth)
	}
	return nil
}

func (s *shape) addParts(d *json.Decoder, isObject bool, depth int) error {
	if s.fields == nil {
		s.fields, s.elem = map[string]*shape{}, new(shape)
	}
	kind := types.Array
	if isObject {
		kind = types.Row
		s.objects++
	}
	for s.values.add(kind, ""); d.More(); {
		part := s.elem
		token, err := d.Token()
		name, _ := token.(string)
		if isObject && err == nil {
			if part = s.fields[name]; part == nil {
				part = new(shape)
				s.fields[name], s.names = part, append(s.names, name)
			}
			part.repeated, part.seenIn = part.repeated || part.seenIn == s.objects, s.objects
			token, err = d.Token()
		}
		if err == nil {
			err = part.add(d, token, depth+1)
		}
		if err != nil {
			return err
		}
	}
	_, err := d.Token()
	return err
}

func (s *shape) columns(prefix string, warn func(string)) (fields []types.Field) {
	for _, name := range s.names {
		if s.fields[name].repeated {
			warn(fmt.Sprintf("an object has the member %s%s more than once, and only the last is read", prefix, name))
		}
		fields = append(fields, types.Field{Name: name, Type: s.fields[name].columnType(prefix+name, warn)})
	}
	return fields
}

func (s *shape) columnType(name string, warn func(string)) types.Type {
	switch {
	case s.only(types.Array):
		return types.ArrayOf(s.elem.columnType(name, warn))
	case !s.only(types.Row):
		s.check(name, warn)
		return s.sqlType()
	case len(s.names) == 0 || len(s.names) > maxFields || s.fields[""] != nil:
		return types.String()
	default:
		return types.RowOf(s.columns(name+".", warn)...)
	}
}

// jsonSample is what some JSON files hold: objects, or arrays of objects.
type jsonSample struct {
	row       shape
	multiline bool // records are not one in each line, or are in a large array
}

// add takes the start of a file. With skipBad, it leaves out the lines that the table will.
func (s *jsonSample) add(text []byte, whole, skipBad bool) error {
	text = bytes.ReplaceAll(text, []byte("\t"), []byte(" ")) // package json refuses a tab in a string
	if !skipBad || new(jsonSample).addRecords(text, whole) == nil {
		return s.addRecords(text, whole)
	}
	for line := range bytes.Lines(text) {
		if new(jsonSample).addRecords(line, true) == nil {
			_ = s.addRecords(line, true) // it has just been read
		}
	}
	return nil
}

func (s *jsonSample) addRecords(text []byte, whole bool) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	for end := int64(0); ; end = d.InputOffset() {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			return nil
		}
		start := d.InputOffset()
		if err == nil {
			err = s.addRecord(d, token)
		}
		s.multiline = s.multiline || bytes.ContainsAny(text[start:d.InputOffset()], "\r\n") ||
			end > 0 && !bytes.ContainsAny(text[end:start], "\r\n")
		switch {
		case isCut(err) && !whole:
			s.multiline = s.multiline || end == 0 && token == json.Delim('[') // only so can a huge array be read
			return nil
		case isCut(err):
			return errors.New("the file ends within a record")
		case err != nil:
			return fmt.Errorf("line %d: %w", 1+bytes.Count(text[:d.InputOffset()], []byte("\n")), err)
		}
	}
}

// isCut reports whether a decoder has met the end of its input. After More, only the text of the error says so.
func isCut(err error) bool {
	syntax, isSyntax := errors.AsType[*json.SyntaxError](err)
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		isSyntax && syntax.Error() == "unexpected end of JSON input"
}

func (s *jsonSample) addRecord(d *json.Decoder, token json.Token) error {
	addObject := func(token json.Token) error {
		if token != json.Delim('{') {
			return errors.New("a row must be an object")
		}
		return s.row.add(d, token, 0)
	}
	if token != json.Delim('[') {
		return addObject(token)
	}
	for d.More() {
		token, err := d.Token()
		if err == nil {
			err = addObject(token)
		}
		if err != nil {
			return err
		}
	}
	_, err := d.Token()
	return err
}

func (s *jsonSample) finish(options map[string]string, warn func(string)) []types.Field {
	options["json.strict"] = "true"
	if s.multiline {
		options["json.multiline"] = "true"
	}
	return s.row.columns("", warn)
}
