package servicewire

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Body is a text in memory.
type Body interface {
	io.Reader
	io.ReaderAt
}

// DecodeRecords reads a sequence of JSON values, or the elements of one array. It refuses null and unknown fields,
// which would silently become zero values.
func DecodeRecords[T any](body Body, inArray bool) ([]T, error) {
	d := json.NewDecoder(body)
	d.DisallowUnknownFields()
	bracket := func() (err error) {
		if inArray {
			_, err = d.Token()
		}
		return err
	}
	var records []T
	err := bracket()
	for err == nil && d.More() {
		var record *T
		start := d.InputOffset()
		if err = d.Decode(&record); err == nil && record == nil {
			err = errors.New("it is null")
		} else if err == nil {
			records = append(records, *record)
		} else {
			err = withTimeFormat(withField[T](err, io.NewSectionReader(body, start, d.InputOffset()-start)))
		}
	}
	if err == nil {
		err = bracket()
	}
	if err != nil {
		return nil, Invalid.Because("record %d: %v", len(records)+1, err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return nil, Invalid.Because("there is other text after record %d", len(records))
	}
	return records, nil
}

// withTimeFormat adds an example to an error of time.Time, because a sender need not know Go's layouts.
func withTimeFormat(cause error) error {
	parsing, isOfTime := errors.AsType[*time.ParseError](cause)
	if isOfTime && parsing.Layout == time.RFC3339 || strings.Contains(cause.Error(), "Time.UnmarshalJSON") {
		return fmt.Errorf(`%w; write a time as in RFC 3339, such as "2026-05-17T09:30:00Z"`, cause)
	}
	return cause
}

// withField adds the path that encoding/json leaves out for an unknown field, and for a type that decodes itself.
func withField[T any](cause error, record io.Reader) error {
	_, isNamed := errors.AsType[*json.UnmarshalTypeError](cause)
	_, decodesItself := any(new(T)).(json.Unmarshaler)
	if isNamed || decodesItself {
		return cause
	}
	text, _ := io.ReadAll(record) // It is in memory.
	path := failingPath(bytes.TrimLeft(text, ", \t\r\n"), maxPath, func(part []byte) bool {
		d := json.NewDecoder(bytes.NewReader(part))
		d.DisallowUnknownFields()
		err := d.Decode(new(T))
		return err != nil && err.Error() == cause.Error()
	})
	if len(path) == 0 || len(path) == 1 && strings.HasPrefix(cause.Error(), "json: unknown field") {
		return cause
	}
	return fmt.Errorf("field %q: %w", strings.Join(path, "."), cause)
}

// maxPath bounds how often failingPath parses a deeply nested record.
const maxPath = 8

// failingPath returns at most depth names of fields and indexes of arrays, which lead to a value that fails by itself.
func failingPath(object []byte, depth int, fails func(part []byte) bool) []string {
	var elements []json.RawMessage
	if depth > 0 && json.Unmarshal(object, &elements) == nil && !fails([]byte("[]")) {
		failsAlone := func(value []byte) bool { return fails(fmt.Appendf(nil, "[%s]", value)) }
		for i, element := range elements {
			if failsAlone(element) {
				return append([]string{strconv.Itoa(i)}, failingPath(element, depth-1, failsAlone)...)
			}
		}
	}
	var fields map[string]json.RawMessage
	if depth == 0 || json.Unmarshal(object, &fields) != nil || fails([]byte("{}")) {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		failsAlone := func(value []byte) bool {
			alone, _ := json.Marshal(map[string]json.RawMessage{name: value}) // It was just parsed.
			return fails(alone)
		}
		if failsAlone(fields[name]) {
			return append([]string{name}, failingPath(fields[name], depth-1, failsAlone)...)
		}
	}
	return nil
}

// HasReplacedBytes reports whether encoding/json has met a string that is not UTF-8 while it wrote a text. It replaces
// such bytes, and so would make one key or ID of two.
func HasReplacedBytes(text string) bool {
	return strings.Contains(strings.ReplaceAll(text, `\\`, ""), `\ufffd`)
}
