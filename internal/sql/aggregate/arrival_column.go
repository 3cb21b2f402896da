package aggregate

import (
	"strings"

	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// pickedRow says which row an arrivalColumn keeps.
type pickedRow uint8

const (
	firstRow pickedRow = iota
	lastRow
	onlyRow // a second one is an error
)

// arrivalColumn picks a value by its arrival. Partial results must be merged in the order of their rows.
type arrivalColumn struct {
	cells[bestValue]
	of     types.Type
	picked pickedRow
	text   int64   // bytes of strings
	rows   []int32 // by group: the row of the current batch that it takes, plus one
	taking []int32 // the groups that take one
}

func (p pickedRow) newColumn(c *Call) Column { return &arrivalColumn{of: c.Type, picked: p} }

func (c *arrivalColumn) Reset() {
	clear(c.at)
	c.at, c.text = c.at[:0], 0
}

func (c *arrivalColumn) Size() int64 { return c.cells.Size() + 4*int64(len(c.rows)) + c.text }

func (c *arrivalColumn) Add(groups []int32, arg *vector.Vector) { c.add(groups, arg, nil) }

// add copies one value for each group. A row stands for so many as counts says, if that is not nil.
func (c *arrivalColumn) add(groups []int32, values *vector.Vector, counts []int64) {
	c.rows, c.taking = append(c.rows, make([]int32, max(len(c.at)-len(c.rows), 0))...), c.taking[:0]
	for i, g := range groups {
		n := int64(1)
		if counts != nil {
			n = counts[i]
		}
		if n > 0 && (c.picked == lastRow || c.at[g].n == 0) {
			if c.rows[g] == 0 {
				c.taking = append(c.taking, g)
			}
			c.rows[g] = int32(i) + 1
		}
		c.at[g].n += n
	}
	for _, g := range c.taking {
		if int(g) < len(c.at)-1 {
			v := values.Get(int(c.rows[g]) - 1)
			c.text += int64(len(v.Str) - len(c.at[g].Str))
			v.Str = strings.Clone(v.Str) // else it would hold its input buffer in memory
			c.at[g].Value = v
		}
		c.rows[g] = 0
	}
}

func (c *arrivalColumn) Types() []types.Type { return append(repeated(types.BigInt, 1), c.of) }

func (c *arrivalColumn) Partials(columns []vector.Vector, from, to int) []vector.Vector {
	n := resized(&columns[0].Ints, to-from)
	columns[1].Reset()
	for i := range n {
		n[i] = c.at[from+i].n
		columns[1].Append(c.at[from+i].Value)
	}
	return columns[2:]
}

func (c *arrivalColumn) Merge(groups []int32, columns []vector.Vector) []vector.Vector {
	c.add(groups, &columns[1], columns[0].Ints)
	return columns[2:]
}

func (c *arrivalColumn) Combine(steps []Step) {
	for _, s := range steps {
		kept, later := c.at[s.Earlier], &c.at[s.Later]
		if kept.n == 0 || later.n > 0 && c.picked == lastRow {
			kept.Value = later.Value
		}
		c.at[s.To] = bestValue{kept.Value, kept.n + later.n}
	}
}

func (c *arrivalColumn) Result(group int) (vector.Value, error) {
	switch kept := &c.at[group]; {
	case kept.n == 0:
		return vector.Value{Null: true}, nil
	case kept.n > 1 && c.picked == onlyRow:
		return vector.Value{}, errSeveralRows
	default:
		return kept.Value, nil
	}
}
