package file

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"

	"github.com/flink-go/flink-go/internal/format/jsonmethods"
)

const (
	jsonSpace    = " \t\r\n"
	maxJSONDepth = 10_000 // as in encoding/json
)

// jsonLayout is how the records of a JSON file are arranged.
type jsonLayout uint8

const (
	oneValuePerLine  jsonLayout = iota
	valuesInSequence            // indented, or without line breaks between them
	arraysOfRecords
)

// layoutOf decides by the first value of a file. In doubt it is oneValuePerLine, where a bad line affects no other.
func layoutOf(head string, lineEnd byte, record reflect.Type) jsonLayout {
	truncated := len(head) == headSize
	head = strings.TrimLeft(strings.TrimPrefix(head, bom), jsonSpace)
	if head == "" || head[0] != '{' && head[0] != '[' {
		return oneValuePerLine
	}
	decoder := json.NewDecoder(strings.NewReader(head))
	err := decoder.Decode(new(json.RawMessage))
	first, rest := head, ""
	if err == nil {
		first, rest = head[:decoder.InputOffset()], head[decoder.InputOffset():]
	}
	valid := err == nil || truncated && errors.Is(err, io.ErrUnexpectedEOF)
	spansLines := strings.IndexByte(first, lineEnd) >= 0
	sameLine, later, _ := strings.Cut(head, string(lineEnd))
	second, _, _ := strings.Cut(strings.TrimLeft(later, jsonSpace), string(lineEnd))
	if (!valid || !spansLines) && strings.HasPrefix(second, "{") && json.Valid([]byte(second)) && sameLine != "[" {
		return oneValuePerLine
	}

	record = dereference(record)
	isList := record.Kind() == reflect.Slice || record.Kind() == reflect.Array
	takesAnything := record.Kind() == reflect.Interface ||
		jsonmethods.Unmarshals(record)
	elements := strings.TrimLeft(head[1:], jsonSpace)
	switch {
	case head[0] == '[' && takesAnything:
		if valid && spansLines {
			return arraysOfRecords
		}
	case head[0] == '[' && !isList && (valid || strings.HasPrefix(elements, "{")):
		return arraysOfRecords
	}
	rest, _, _ = strings.Cut(rest, string(lineEnd))
	rest = strings.TrimSpace(rest)
	if valid && spansLines || strings.TrimSpace(sameLine) == "{" || rest == "," || strings.HasPrefix(rest, "{") {
		return valuesInSequence
	}
	return oneValuePerLine
}

// valueScanner cuts a text into JSON values, wherever its lines end. It leaves validation to the decoder.
type valueScanner struct {
	*text
	flatten bool // the elements of top-level arrays are the values
	inArray bool
	open    []byte // the brackets around the byte that is being scanned
}

func (s *valueScanner) next() (value string, offset int64, err error) {
	indent, err := s.skipToValue()
	if errors.Is(err, io.EOF) && s.inArray {
		err = errors.New("the array is not closed: the file is cut short")
	}
	if err != nil {
		return "", 0, err
	}
	offset = s.scan.Place()
	n, err := s.measure()
	unread := s.scan.Unread()
	if err == nil {
		s.scan.Skip(n)
		return unread[:n], offset, nil
	}
	if !errors.Is(err, errMalformedJSON) {
		return "", 0, fmt.Errorf("the value at byte %d: %w", offset, err)
	}
	// The next record is taken to begin a line, as far indented as this one.
	for start, from := string(s.lineEnd)+indent+"{", 0; from <= s.limit; unread = s.scan.Unread() {
		if at := strings.Index(unread[from:], start); at >= 0 {
			s.scan.Skip(from + at)
			return "", 0, &recordError{offset, unread[:from+at], err}
		}
		from = max(len(unread)-len(start), 0)
		if s.scan.ReadMore() != nil {
			break
		}
	}
	return "", 0, fmt.Errorf("the value at byte %d: %w", offset, err)
}

// skipToValue consumes what separates values, and returns the spaces with which the line of the next one begins.
func (s *valueScanner) skipToValue() (indent string, err error) {
	var spaces []byte
	for {
		unread := s.scan.Unread()
		for i := range len(unread) {
			switch c := unread[i]; {
			case c == ' ' || c == '\t':
				if len(spaces) < 64 {
					spaces = append(spaces, c)
				}
			case c == '\n' || c == '\r':
				spaces = spaces[:0]
			case c == ',':
			case c == '[' && s.flatten && !s.inArray, c == ']' && s.inArray:
				s.inArray = !s.inArray
			default:
				s.scan.Skip(i)
				return string(spaces), nil
			}
		}
		s.scan.Skip(len(unread))
		if err := s.scan.ReadMore(); err != nil {
			return "", err
		}
	}
}

var errMalformedJSON = errors.New("malformed JSON")

// measure returns the length of the value with which the unread text begins.
func (s *valueScanner) measure() (int, error) {
	s.open = s.open[:0]
	var inString, escaped bool
	var last byte // outside strings and spaces
	for i := 0; ; {
		for unread := s.scan.Unread(); i < len(unread); i++ {
			c, depth := unread[i], len(s.open)
			switch {
			case i >= s.limit:
				return 0, s.limitError(fmt.Errorf("it is longer than %d bytes", s.limit))
			case inString && (c == '\n' || c == '\r'):
				return 0, fmt.Errorf("%w: a string is not closed", errMalformedJSON)
			case inString:
				inString, escaped = escaped || c != '"', !escaped && c == '\\'
				continue
			case depth == 0 && i > 0 && strings.IndexByte(jsonSpace+",]{[", c) >= 0:
				return i, nil // a value without brackets
			case c == ' ' || c == '\t' || c == '\n' || c == '\r':
				continue
			case c == '"':
				inString = true
			case c == '{' || c == '[':
				if depth > 0 && last != ':' && (s.open[depth-1] == '{' || last != '[' && last != ',') {
					return 0, fmt.Errorf("%w: a bracket is not closed", errMalformedJSON)
				}
				s.open = append(s.open, c)
				if depth == maxJSONDepth {
					return 0, fmt.Errorf("it is nested deeper than %d levels", maxJSONDepth)
				}
			case (c == '}' || c == ']') && depth > 0:
				s.open = s.open[:depth-1]
				if depth == 1 {
					return i + 1, nil
				}
			}
			last = c
		}
		switch err := s.scan.ReadMore(); {
		case errors.Is(err, io.EOF) && len(s.open) == 0:
			return i, nil
		case errors.Is(err, io.EOF):
			return 0, fmt.Errorf("%w: it is not closed at the end of the file", errMalformedJSON)
		case err != nil:
			return 0, err
		}
	}
}
