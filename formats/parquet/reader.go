package parquet

import (
	"errors"
	"fmt"
	"io"
	"reflect"

	"github.com/parquet-go/parquet-go"

	"github.com/flink-go/flink-go/api/stream"
)

// readBuffer is the size of the requests for each column.
const readBuffer = 512 << 10

type reader struct {
	root   *assembler
	groups []parquet.RowGroup // that are not open yet
	left   int64              // rows of the open group
	skip   int64              // rows before the first one to return
}

func openReader(record reflect.Type, input io.ReaderAt, size, row int64) (r *reader, err error) {
	defer recoverDamage(&err)
	file, err := parquet.OpenFile(input, size,
		parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true), parquet.ReadBufferSize(readBuffer))
	if err != nil {
		return nil, fmt.Errorf("not a complete Parquet file: %s", err.Error()) // an io.EOF must not end the file
	}
	r = &reader{groups: file.RowGroups(), skip: row}
	for len(r.groups) > 0 && r.skip >= r.groups[0].NumRows() {
		r.groups, r.skip = r.groups[1:], r.skip-r.groups[0].NumRows()
	}
	if r.root, err = newAssembler(record, file.Root(), true); err != nil {
		return nil, err
	}
	r.root.nullable = false // some writers declare the root optional
	return r, nil
}

// recoverDamage turns a panic of the library, which does not check all that it reads, into an error.
func recoverDamage(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("damaged Parquet file: %v", p)
	}
}

func (r *reader) read(record reflect.Value) (err error) {
	defer recoverDamage(&err)
	for {
		for r.left <= 0 {
			if len(r.groups) == 0 {
				return io.EOF
			}
			for _, c := range r.root.cursors {
				c.open(r.groups[0].ColumnChunks()[c.column])
			}
			r.groups, r.left = r.groups[1:], r.groups[0].NumRows()
		}
		r.left--
		var bad error
		record.SetZero()
		r.root.assemble(record, &bad)
		for _, c := range r.root.cursors {
			if c.err != nil {
				return c.err
			}
		}
		switch {
		case r.skip > 0:
			r.skip--
		case bad != nil:
			return &stream.BadRecord{Err: bad}
		default:
			return nil
		}
	}
}

// Close implements file.BulkReader.
func (r *reader) Close() error {
	for _, c := range r.root.cursors {
		c.close()
	}
	return nil
}

// cursor reads the values of one column. At the end and after an error it yields nulls that start a row.
type cursor struct {
	column int
	pages  parquet.Pages
	page   parquet.Page
	values parquet.ValueReader // of the page; nil when it is used up
	buffer [128]parquet.Value
	ready  []parquet.Value
	ended  bool
	err    error
}

func (c *cursor) open(chunk parquet.ColumnChunk) {
	c.close()
	c.pages, c.values, c.ready, c.ended = chunk.Pages(), nil, nil, false
}

func (c *cursor) close() {
	parquet.Release(c.page)
	if c.page = nil; c.pages != nil {
		_ = c.pages.Close() // only frees buffers
		c.pages = nil
	}
}

// peek returns the next value. Its bytes are valid until the value after it is requested.
func (c *cursor) peek() parquet.Value {
	for len(c.ready) == 0 {
		if c.ended {
			return parquet.Value{}
		}
		if err := c.fill(); err != nil {
			c.ended = true
			if err != io.EOF { //nolint:errorlint // a wrapped one is a truncated page
				c.err = err
			}
		}
	}
	return c.ready[0]
}

func (c *cursor) fill() (err error) {
	if c.values == nil {
		parquet.Release(c.page)
		if c.page, err = c.pages.ReadPage(); err != nil {
			c.page = nil
			return err
		}
		c.values = c.page.Values()
	}
	n, err := c.values.ReadValues(c.buffer[:])
	if c.ready = c.buffer[:n]; errors.Is(err, io.EOF) {
		c.values = nil
		return nil
	}
	if n == 0 && err == nil {
		return io.ErrNoProgress
	}
	return err
}

func (c *cursor) take() parquet.Value {
	v := c.peek()
	if len(c.ready) > 0 {
		c.ready = c.ready[1:]
	} else if c.err == nil {
		c.err = errors.New("damaged Parquet file: a column has fewer rows than its row group")
	}
	return v
}
