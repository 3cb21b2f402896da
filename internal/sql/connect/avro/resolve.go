package avro

import (
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/internal/format/avrowire"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// resolver applies the aliases and defaults of a reader's schema. It remembers its results, because schemas have
// cycles.
type resolver map[[2]*node]*node

// resolve returns the writer's type with the reader's names for fields and symbols, and with the defaults of the fields
// that the writer lacks. It reads the same bytes. Whether the types fit is for the columns to decide.
func (done resolver) resolve(writer, reader *node) (_ *node, err error) {
	if writer.Kind != "union" {
		if reader = counterpart(writer, reader); reader == nil {
			return writer, nil
		}
	}
	if n := done[[2]*node{writer, reader}]; n != nil {
		return n, nil
	}
	n := new(*writer)
	n.Names, n.Parts = slices.Clone(n.Names), slices.Clone(n.Parts)
	done[[2]*node{writer, reader}] = n
	switch n.Kind {
	case "record":
		err = done.resolveFields(n, reader)
	case "array", "map":
		n.Parts[0], err = done.resolve(n.Parts[0], reader.Parts[0])
	case "union":
		for i := 0; i < len(n.Parts) && err == nil; i++ {
			n.Parts[i], err = done.resolve(n.Parts[i], reader)
		}
	case "enum":
		fallback := avrowire.Text(reader.Declared, "default")
		for i, symbol := range n.Names {
			if fallback != "" && !slices.Contains(reader.Names, symbol) {
				n.Names[i] = fallback
			}
		}
	}
	return n, err
}

// counterpart returns the reader's type or branch of the writer's kind, and prefers one of its name. It may be nil.
func counterpart(writer, reader *node) (found *node) {
	branches := []*node{reader}
	if reader.Kind == "union" {
		branches = reader.Parts
	}
	for _, b := range branches {
		if b.Kind == writer.Kind && (found == nil || b.Name == writer.Name) {
			found = b
		}
	}
	return found
}

func (done resolver) resolveFields(n, reader *node) (err error) {
	written := slices.Clone(n.Names)
	for i, name := range reader.Names {
		aliases := avrowire.Aliases(reader.Fields[i])
		at := slices.Index(written, name)
		if at < 0 {
			at = slices.IndexFunc(written, func(old string) bool { return slices.Contains(aliases, old) })
		}
		switch {
		case at >= 0:
			n.Names[at] = name
			n.Parts[at], err = done.resolve(n.Parts[at], reader.Parts[i])
		case reader.Fields[i]["default"] != nil: // a missing field is NULL anyway
			var constant []byte
			constant, _, err = reader.Default(i)
			n.Names = append(n.Names, name)
			n.Parts = append(n.Parts, &node{Kind: "default", Parts: reader.Parts[i : i+1], Declared: object{"bytes": string(constant)}})
		}
		if err != nil {
			return fmt.Errorf("field `%s`: %w", name, err)
		}
	}
	return nil
}

// defaultReader reads a field that resolveFields has added, whose bytes are not in the message.
func defaultReader(n *node, t *types.Type) (reader, error) {
	read, err := newReader(n.Parts[0], t)
	if err != nil {
		return nil, err
	}
	var c cursor
	c.Reset(avrowire.Text(n.Declared, "bytes"))
	x := read(&c)
	return func(*cursor) vector.Value { return x }, c.Err
}
