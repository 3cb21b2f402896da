package servicewire

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/flink-go/flink-go/internal/format/jsonmethods"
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
	mismatch, isMismatch := errors.AsType[*json.UnmarshalTypeError](cause)
	if isOfTime && parsing.Layout == time.RFC3339 || isMismatch && mismatch.Type == reflect.TypeFor[time.Time]() {
		return fmt.Errorf(`%w; write a time as in RFC 3339, such as "2026-05-17T09:30:00Z"`, cause)
	}
	return cause
}

// withField begins an error with the path of its field. encoding/json has none for an unknown field, or for a type that
// decodes itself.
func withField[T any](cause error, record io.Reader) error {
	mismatch, isMismatch := errors.AsType[*json.UnmarshalTypeError](cause)
	if isMismatch && mismatch.Field != "" {
		return fmt.Errorf("field %q: %w", mismatch.Field, &json.UnmarshalTypeError{
			Value: mismatch.Value, Type: mismatch.Type, Err: mismatch.Err,
		})
	}
	if jsonmethods.Unmarshals(reflect.TypeFor[T]()) {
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

var onlyUTF8 = jsonv2.JoinOptions(json.DefaultOptionsV1(), jsontext.AllowInvalidUTF8(false))

// ErrNotUTF8 is an error of Marshal.
var ErrNotUTF8 = errors.New("a string is not valid UTF-8")

// Marshal is like json.Marshal, but refuses a string that is not UTF-8. Replacing its bytes would make one key or ID of
// two.
func Marshal(v any, options ...json.Options) ([]byte, error) {
	text, err := jsonv2.Marshal(v, onlyUTF8, jsonv2.JoinOptions(options...))
	if err == nil {
		return text, nil
	}
	if _, err := json.Marshal(v); err != nil {
		return nil, err
	}
	return nil, ErrNotUTF8
}
