package avrowire

import (
	"cmp"
	"encoding/binary"
	"errors"

	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

const (
	// MaxDepth bounds the nesting of a value, and so the stack.
	MaxDepth = 1000
	// maxEmptyItems bounds the values that take no bytes, such as nulls in an array, whose count alone could be any.
	maxEmptyItems = 1 << 20
)

// ErrDamaged is the error for bytes that are no value of their schema.
var ErrDamaged = errors.New("the Avro data is truncated, or was written with another schema")

// Cursor reads values. After its first error it is at the end.
type Cursor struct {
	In    string
	Err   error
	Items int64 // how many more there may be
}

// Reset begins to read in.
func (c *Cursor) Reset(in string) { *c = Cursor{In: in, Items: 16*int64(len(in)) + maxEmptyItems} }

// Fail records an error, unless there is one already.
func (c *Cursor) Fail(err error) { c.Err, c.In = cmp.Or(c.Err, err), "" }

// Long reads an int or a long.
func (c *Cursor) Long() int64 {
	v, n := binary.Varint(rawmem.Bytes(c.In))
	if n <= 0 {
		c.Fail(ErrDamaged)
		return 0
	}
	c.In = c.In[n:]
	return v
}

// Take reads n bytes. If there are fewer it returns eight zeros, so that a number can be decoded without a check.
func (c *Cursor) Take(n int64) (s string) {
	if n < 0 || n > int64(len(c.In)) {
		c.Fail(ErrDamaged)
		return "\x00\x00\x00\x00\x00\x00\x00\x00"
	}
	s, c.In = c.In[:n], c.In[n:]
	return s
}

// Index reads the branch of a union or the symbol of an enum, which has count of them.
func (c *Cursor) Index(count int) (int, bool) {
	i := c.Long()
	if i < 0 || i >= int64(count) {
		c.Fail(ErrDamaged)
	}
	return int(i), c.Err == nil
}

// Bytes reads bytes, a string or a fixed.
func (c *Cursor) Bytes(n *Node) string {
	if n.Kind == "fixed" {
		return c.Take(int64(n.Size))
	}
	return c.Take(c.Long())
}

// Block reads how many items of an array or map follow before the next Block. It returns 0 at their end.
func (c *Cursor) Block() int64 {
	count := c.Long()
	if count < 0 { // The size in bytes follows.
		count = -count
		c.Long()
	}
	if count < 0 || count > c.Items || c.Err != nil {
		c.Fail(ErrDamaged)
		return 0
	}
	c.Items -= count
	return count
}

// Each calls item for the items of an array or map.
func (c *Cursor) Each(item func()) {
	for count := c.Block(); count > 0; count = c.Block() {
		for ; count > 0 && c.Err == nil; count-- {
			item()
		}
	}
}

// Skip reads a value at the given depth, and discards it.
func (c *Cursor) Skip(n *Node, depth int) {
	if c.Items--; depth > MaxDepth || c.Items < 0 {
		c.Fail(errors.New("the Avro value is nested too deeply"))
	}
	if c.Err != nil {
		return
	}
	switch n.Kind {
	case "boolean":
		c.Take(1)
	case "int", "long", "enum":
		c.Long()
	case "float":
		c.Take(4)
	case "double":
		c.Take(8)
	case "bytes", "string", "fixed":
		c.Bytes(n)
	case "union":
		if i, ok := c.Index(len(n.Parts)); ok {
			c.Skip(n.Parts[i], depth+1)
		}
	case "record":
		for _, part := range n.Parts {
			c.Skip(part, depth+1)
		}
	case "array", "map":
		c.Each(func() {
			if n.Kind == "map" {
				c.Take(c.Long())
			}
			c.Skip(n.Parts[0], depth+1)
		})
	}
}

// AppendString appends a string or bytes.
func AppendString(dst []byte, s string) []byte {
	return append(binary.AppendVarint(dst, int64(len(s))), s...)
}
