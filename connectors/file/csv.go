package file

import (
	"bufio"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/internal/lines"
)

// CSV reads files of comma-separated values (RFC 4180) into structs. The first record of each file names the
// columns; a column goes into the field whose tag names it, `csv:"name"`, or whose name it has, whatever the case.
// Columns without a field are left out; a field without a column is a fault of the file unless its tag says
// `csv:"name,omitempty"`. Fields are strings, numbers, bools, time.Duration and what has the methods of
// encoding.TextMarshaler and TextUnmarshaler, time.Time among them.
//
// A record may go over several lines, so a file cannot be cut: one subtask reads all of it. Paths are as for Lines.
func CSV[T any](path string, opts ...Option) stream.Source[T] {
	c := newConfig(path, opts)
	c.checkUTF8, c.whole = true, true
	columns, err := columnsOf(reflect.TypeFor[T]())
	if err != nil {
		c.faults = append(c.faults, err.Error())
	}
	return sourceOf[T](c, "CSV", func(parts partReader) splitReader {
		return &csvReader{partReader: parts, columns: columns}
	})
}

// csvReader reads the records of the files of a split.
type csvReader struct {
	partReader
	columns []column
	src     *budget
	csv     *csv.Reader // of the open part
	fields  []*column   // by column of the open part, nil for one that is left out
}

// budget limits how much one record may take from the source: an open quote would otherwise read all of it.
type budget struct {
	src   io.Reader
	left  int64
	read  int64
	limit int
}

func (b *budget) Read(p []byte) (int, error) {
	if b.left <= 0 {
		return 0, &lines.TooLongError{Limit: b.limit}
	}
	n, err := b.src.Read(p)
	b.left -= int64(n)
	b.read += int64(n)
	return n, err
}

func (b *budget) renew() { b.left = int64(b.limit) }

// read reads the next record that fits *v.
func (r *csvReader) read(v any) (int64, stream.Status, error) {
	for {
		var err error
		if r.csv == nil {
			err = r.nextFile()
			if errors.Is(err, errNoMoreParts) {
				return 0, stream.End, nil
			}
		} else {
			err = r.record(v)
			switch {
			case err == nil:
				return stream.NoTimestamp, stream.Record, nil
			case errors.Is(err, io.EOF):
				r.csv = nil
				if err = r.open.ended(r.src.read); err == nil {
					continue
				}
				err = r.open.fault(r.src.read, err)
			case r.csv != nil:
				if err = r.badRecord(err, ""); err != nil {
					return 0, 0, err
				}
			}
		}
		if err != nil {
			if err = r.bad(err); err != nil {
				return 0, 0, err
			}
		}
	}
}

// nextFile opens the next file and reads its header.
func (r *csvReader) nextFile() error {
	if err := r.next(); err != nil {
		return err
	}
	r.src = &budget{src: r.open.src, limit: r.c.lineLimit}
	r.src.renew()
	in := bufio.NewReaderSize(r.src, 64<<10)
	if b, err := in.Peek(len(bom)); err == nil && string(b) == bom {
		_, _ = in.Discard(len(bom)) // what Peek has shown
	}
	r.csv = csv.NewReader(in)
	r.csv.Comma, r.csv.ReuseRecord = r.c.comma, true
	header, err := r.csv.Read()
	if err == nil {
		err = r.match(header)
	}
	begin := r.resumed()
	switch {
	case err == nil:
		return r.skipTo(begin)
	case errors.Is(err, io.EOF):
		r.csv = nil // an empty file
		return nil
	default:
		r.csv = nil
		return r.open.fault(0, fmt.Errorf("header: %w", err))
	}
}

// Position implements stream.Positioner: the start of the next record.
func (r *csvReader) Position() ([]byte, error) {
	if r.csv == nil {
		return r.position(false, 0)
	}
	return r.position(true, r.csv.InputOffset())
}

// skipTo reads again what comes before a place, so that lines are counted.
func (r *csvReader) skipTo(place int64) error {
	for r.csv.InputOffset() < place {
		r.src.renew()
		if _, err := r.csv.Read(); err != nil {
			if _, ok := errors.AsType[*csv.ParseError](err); !ok {
				err = r.open.fault(r.csv.InputOffset(), err)
				r.csv = nil
				return err
			}
		}
	}
	return nil
}

// match finds the fields of the columns.
func (r *csvReader) match(header []string) error {
	r.fields = make([]*column, len(header))
	for i := range r.columns {
		c := &r.columns[i]
		at := slices.Index(header, c.name)
		if at < 0 {
			at = slices.IndexFunc(header, func(name string) bool { return strings.EqualFold(strings.TrimSpace(name), c.name) })
		}
		switch {
		case at >= 0:
			r.fields[at] = c
		case !c.optional:
			return fmt.Errorf("no column %q among %q", c.name, header)
		}
	}
	return nil
}

// record reads one record into *v.
func (r *csvReader) record(v any) error {
	start := r.csv.InputOffset()
	r.src.renew()
	cells, err := r.csv.Read()
	if errors.Is(err, io.EOF) {
		return err
	}
	if err != nil {
		if p, ok := errors.AsType[*csv.ParseError](err); !ok {
			r.csv = nil // the rest of the file cannot be read
		} else {
			err = fmt.Errorf("line %d, column %d: %w", p.Line, p.Column, p.Err)
		}
		return r.open.fault(start, err)
	}
	to := reflect.ValueOf(v).Elem()
	to.SetZero() // nothing of the record before may show through
	for i, cell := range cells {
		c := r.fields[i]
		switch {
		case c == nil, cell == "" && c.optional:
			continue
		case !utf8.ValidString(cell):
			err = fmt.Errorf("column %q: not valid UTF-8", c.name)
		default:
			field := to.FieldByIndex(c.index)
			if err = c.set(field, cell); err != nil {
				err = cellError(c.name, cell, field.Type(), err)
			}
		}
		if err != nil {
			line, _ := r.csv.FieldPos(i)
			return r.open.fault(start, fmt.Errorf("line %d: %w", line, err))
		}
	}
	return nil
}
