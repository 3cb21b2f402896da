package avro

import (
	"encoding/binary"
	"fmt"
	"math"
	"unicode/utf8"

	"github.com/flink-go/flink-go/internal/format/avrowire"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// cursor rewrites values from the writer's encoding into the reader's. It serves the schemas of which only some values
// can be read: the library refuses those as a whole. It also checks what the library lets pass: doubles that a float32
// cannot hold, and the text of written values.
type cursor struct {
	avrowire.Cursor
	reader     *schema
	checksText bool // strings and map keys must be valid UTF-8

	out    []byte
	starts []int // in out, of the fields of the records that are being read
}

// rewrite returns the value at the start of data in the reader's encoding, followed by the rest of data. The result is
// valid until the next call.
func (c *cursor) rewrite(r *rule, data []byte) ([]byte, error) {
	c.Reset(rawmem.String(data))
	c.out, c.starts = c.out[:0], c.starts[:0]
	c.value(r, 0)
	c.out, c.In = append(c.out, c.In...), ""
	return c.out, c.Err
}

func (c *cursor) put(v int64)  { c.out = binary.AppendVarint(c.out, v) }
func (c *cursor) copy(n int64) { c.out = append(c.out, c.Take(n)...) }

// copySized copies bytes, a string, or a key of a map.
func (c *cursor) copySized(of *node) {
	text := c.Bytes(of)
	c.out = avrowire.AppendString(c.out, text)
	if c.checksText && of.Kind != "bytes" && !utf8.ValidString(text) {
		c.Fail(fmt.Errorf("avro: %s has text that is not valid UTF-8: use strings.ToValidUTF8, or the type bytes",
			c.reader.where(of)))
	}
}

func (c *cursor) value(r *rule, depth int) {
	switch {
	case c.Err != nil:
	case r.err != nil:
		c.Fail(r.err)
	case depth > avrowire.MaxDepth:
		c.Fail(fmt.Errorf("avro: the value is nested more than %d levels deep", avrowire.MaxDepth))
	case r.writer.Kind == "union":
		if i, ok := c.Index(len(r.parts)); ok {
			c.value(r.parts[i], depth)
		}
	case r.reader.Kind == "union":
		c.put(int64(r.branch))
		c.value(r.parts[0], depth)
	case r.writer.Kind == "record":
		c.record(r, depth+1)
	case r.writer.Kind == "array" || r.writer.Kind == "map":
		c.blocks(r, depth+1)
	default:
		c.scalar(r)
		if r.narrows && c.Err == nil {
			c.checkNarrowing(r.reader)
		}
	}
}

// checkNarrowing checks the double at the end of the output.
func (c *cursor) checkNarrowing(n *node) {
	if f := math.Float64frombits(binary.LittleEndian.Uint64(c.out[len(c.out)-8:])); !fitsFloat32(f) {
		c.Fail(fmt.Errorf("avro: %s: %v does not fit a float32: use a float64", c.reader.where(n), f))
	}
}

func (c *cursor) scalar(r *rule) {
	switch r.writer.Kind {
	case "boolean":
		c.copy(1)
	case "int", "long":
		c.integer(r)
	case "float":
		c.copy(4)
		if c.Err == nil && r.reader.Kind == "double" {
			at := len(c.out) - 4
			v := math.Float32frombits(binary.LittleEndian.Uint32(c.out[at:]))
			c.out = binary.LittleEndian.AppendUint64(c.out[:at], math.Float64bits(float64(v)))
		}
	case "double":
		c.copy(8)
	case "string", "bytes":
		c.copySized(r.writer)
	case "fixed":
		c.copy(int64(r.writer.Size))
	case "enum":
		if i, ok := c.Index(len(r.symbols)); ok && r.symbols[i] >= 0 {
			c.put(int64(r.symbols[i]))
		} else if ok {
			c.Fail(fmt.Errorf("avro: enum %s of the reader schema has no symbol %s and no default",
				nameOf(r.reader), r.writer.Names[i]))
		}
	}
}

func (c *cursor) integer(r *rule) {
	switch v := c.Long(); {
	case r.writer.Kind == "int" && v != int64(int32(v)):
		c.Fail(avrowire.ErrDamaged)
	case r.reader.Kind == "float":
		c.out = binary.LittleEndian.AppendUint32(c.out, math.Float32bits(float32(v)))
	case r.reader.Kind == "double":
		c.out = binary.LittleEndian.AppendUint64(c.out, math.Float64bits(float64(v)))
	default:
		c.put(v)
	}
}

// record writes the fields in the writer's order, appends them in the reader's, and moves those to the front.
func (c *cursor) record(r *rule, depth int) {
	base := len(c.starts)
	for _, field := range r.parts {
		c.starts = append(c.starts, len(c.out))
		c.value(field, depth)
	}
	end := len(c.out)
	c.starts = append(c.starts, end)
	starts := c.starts[base:]
	c.starts = c.starts[:base]
	if r.writer == r.reader {
		return
	}
	for _, from := range r.sources {
		if from.field < 0 {
			c.out = append(c.out, from.fallback...)
		} else {
			c.out = append(c.out, c.out[starts[from.field]:starts[from.field+1]]...)
		}
	}
	c.out = append(c.out[:starts[0]], c.out[end:]...)
}

// blocks rewrites an array or a map.
func (c *cursor) blocks(r *rule, depth int) {
	for {
		count := c.Block()
		c.put(count)
		if count == 0 {
			return
		}
		for ; count > 0 && c.Err == nil; count-- {
			if r.writer.Kind == "map" {
				c.copySized(r.writer)
			}
			c.value(r.parts[0], depth)
		}
	}
}
