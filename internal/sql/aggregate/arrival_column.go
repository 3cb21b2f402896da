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

func (p pickedRow) newColumn(c *Call) Column {
	base := arrivals{of: c.Type, picked: p}
	switch vector.ClassOf(c.Type) {
	case vector.Ints:
		return &arrivalColumn[int64]{arrivals: base, values: func(v *vector.Vector) []int64 { return v.Ints }}
	case vector.Floats:
		return &arrivalColumn[float64]{arrivals: base, values: func(v *vector.Vector) []float64 { return v.Floats }}
	case vector.Wide:
		var pairs []wideSum
		return &arrivalColumn[wideSum]{arrivals: base, values: func(v *vector.Vector) []wideSum {
			for i := range resized(&pairs, len(v.Ints)) {
				pairs[i] = wideSum{low: v.Ints[i], high: v.High[i]}
			}
			return pairs
		}}
	default:
		texts := &arrivalColumn[string]{arrivals: base, values: func(v *vector.Vector) []string { return v.Strs }}
		texts.keep = func(s *string, replaced string) {
			*s, texts.text = strings.Clone(*s), texts.text+int64(len(*s)-len(replaced))
		}
		return texts
	}
}

type arrivals struct {
	of     types.Type
	picked pickedRow
	text   int64 // bytes of strings
}

// arrival is the value that a group keeps.
type arrival[T any] struct {
	value  T
	rows   uint8 // 0, 1, or 2 for more
	isNull bool
	taken  bool // from the current batch
}

// arrivalColumn picks a value by its arrival. Partial results must be merged in the order of their rows.
type arrivalColumn[T any] struct {
	cells[arrival[T]]
	arrivals
	values func(*vector.Vector) []T
	// keep, if it is set, copies a value, which would otherwise hold its input buffer in memory.
	keep   func(value *T, replaced T)
	taking []replacement[T]
}

type replacement[T any] struct {
	group    int32
	replaced T
}

func (c *arrivalColumn[T]) Reset() {
	clear(c.at)
	c.at, c.text = c.at[:0], 0
}

func (c *arrivalColumn[T]) Size() int64 { return c.cells.Size() + c.text }

func (c *arrivalColumn[T]) Add(groups []int32, arg *vector.Vector) { c.add(groups, arg, nil) }

// add takes each value for so many rows as counts says, or for one if that is nil.
func (c *arrivalColumn[T]) add(groups []int32, arg *vector.Vector, counts []int64) {
	values, spare := c.values(arg), int32(len(c.at)-1)
	for i, g := range groups {
		a, rows := &c.at[g], uint8(1)
		if counts != nil {
			rows = uint8(counts[i])
		}
		if rows > 0 && g != spare && (c.picked == lastRow || a.rows == 0) {
			if c.keep != nil && !a.taken {
				c.taking, a.taken = append(c.taking, replacement[T]{g, a.value}), true
			}
			a.value, a.isNull = values[i], arg.IsNull(i)
		}
		a.rows = min(a.rows+rows, 2)
	}
	for _, r := range c.taking {
		c.keep(&c.at[r.group].value, r.replaced)
		c.at[r.group].taken = false
	}
	c.taking = c.taking[:0]
}

func (c *arrivalColumn[T]) Types() []types.Type { return append(repeated(types.BigInt, 1), c.of) }

func (c *arrivalColumn[T]) Partials(columns []vector.Vector, from, to int) []vector.Vector {
	rows := resized(&columns[0].Ints, to-from)
	columns[1].Reset()
	for i := range rows {
		rows[i] = int64(c.at[from+i].rows)
		columns[1].Append(c.at[from+i].get())
	}
	return columns[2:]
}

func (a *arrival[T]) get() vector.Value {
	if a.isNull || a.rows == 0 {
		return vector.Value{Null: true}
	}
	switch x := any(&a.value).(type) {
	case *int64:
		return vector.Value{Int: *x}
	case *float64:
		return vector.Value{Float: *x}
	case *wideSum:
		return vector.Value{Int: x.low, High: x.high}
	default:
		return vector.Value{Str: *x.(*string)}
	}
}

func (c *arrivalColumn[T]) Merge(groups []int32, columns []vector.Vector) []vector.Vector {
	c.add(groups, &columns[1], columns[0].Ints)
	return columns[2:]
}

func (c *arrivalColumn[T]) Combine(steps []Step) {
	for _, s := range steps {
		kept, later := c.at[s.Earlier], c.at[s.Later]
		rows := min(kept.rows+later.rows, 2)
		if kept.rows == 0 || later.rows > 0 && c.picked == lastRow {
			kept = later
		}
		kept.rows = rows
		c.at[s.To] = kept
	}
}

func (c *arrivalColumn[T]) Result(group int) (vector.Value, error) {
	if c.at[group].rows > 1 && c.picked == onlyRow {
		return vector.Value{}, errSeveralRows
	}
	return c.at[group].get(), nil
}
