package parquetfile

import (
	"errors"
	"io"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"
)

// Cursor reads the values of one column. At the end and after an error it yields nulls that start a row.
type Cursor struct {
	*Pages
	Index  int // the column index that its values get
	taken  int // entries of the page that were made ready
	used   int // values among them
	buffer [128]parquet.Value
	ready  []parquet.Value
	ended  bool
	Err    error // the first, without the column's name
}

// NewCursor returns a cursor of a leaf, before its first row group.
func NewCursor(c *Column) *Cursor { return &Cursor{Pages: NewPages(c, nil), ended: true} }

// Begin moves to the start of a row group.
func (c *Cursor) Begin(f *File, group *format.RowGroup) error {
	if err := c.Open(f, group); err != nil {
		return c.Failure(err)
	}
	c.taken, c.ended = 0, false
	return nil
}

// Peek returns the next value. Its bytes are valid until the value after it is requested.
func (c *Cursor) Peek() parquet.Value {
	for len(c.ready) == 0 {
		if c.ended {
			return parquet.Value{}
		}
		if err := c.fill(); err != nil {
			c.ended = true
			if err != io.EOF { //nolint:errorlint // a wrapped one is a truncated page
				c.Err = err
			}
		}
	}
	return c.ready[0]
}

// fill merges the next values of the page with their levels and with the nulls between them.
func (c *Cursor) fill() (err error) {
	if c.taken == c.Entries {
		if _, err := c.Next(0); err != nil {
			c.taken, c.Entries = 0, 0
			return err
		}
		c.taken, c.used = 0, 0
	}
	batch, highest := c.buffer[:min(len(c.buffer), c.Entries-c.taken)], c.Column.MaxDefinitionLevel()
	var indexes []int32
	if c.Indexed {
		if indexes, err = c.Indexes(c.Present(c.taken, c.taken+len(batch))); err != nil {
			return err
		}
	}
	for i := range batch {
		value, repetition, definition := parquet.Value{}, 0, highest
		if len(c.Definitions) > 0 {
			definition = int(c.Definitions[c.taken+i])
		}
		if len(c.Repetitions) > 0 {
			repetition = int(c.Repetitions[c.taken+i])
		}
		switch {
		case definition < highest:
		case !c.Indexed:
			value = c.Values.Value(c.Type.Physical, c.used)
			c.used++
		case indexes[0] < 0 || int(indexes[0]) >= c.DictionarySize:
			return errors.New("a page refers to a value that its dictionary lacks")
		default:
			value, indexes = c.Dictionary.Value(c.Type.Physical, int(indexes[0])), indexes[1:]
		}
		batch[i] = value.Level(repetition, definition, c.Index)
	}
	c.ready, c.taken = batch, c.taken+len(batch)
	return nil
}

// Take is Peek, and moves on.
func (c *Cursor) Take() parquet.Value {
	v := c.Peek()
	if len(c.ready) > 0 {
		c.ready = c.ready[1:]
	} else if c.Err == nil {
		c.Err = errors.New("it has fewer rows than its row group")
	}
	return v
}

// TakeAll takes the values that are decoded, at least one unless there is an error. They are valid until the next call.
func (c *Cursor) TakeAll() (values []parquet.Value) {
	if c.Peek(); len(c.ready) == 0 {
		c.Take() // sets the error
	}
	values, c.ready = c.ready, nil
	return values
}

// Yield makes the cursor return these values next.
func (c *Cursor) Yield(values []parquet.Value) { c.ready = values }

// End returns an error if values are left, after the last row of a group.
func (c *Cursor) End() error {
	if c.Peek(); len(c.ready) > 0 {
		return c.Failure(errors.New("it has more rows than its row group"))
	}
	return nil
}
