package aggregate

import "github.com/flink-go/flink-go/internal/sql/vector"

// Step sets the group To of a Column to the rows of the group Earlier, followed by those of Later. Window functions
// compute their frames from such steps, so a function need not be able to retract a row.
type Step struct{ To, Earlier, Later int32 }

func (c *cells[T]) Clear(from, to int) { clear(c.at[from:to]) }

func (c *countColumn) Combine(steps []Step) {
	at := c.at
	for _, s := range steps {
		at[s.To] = at[s.Earlier] + at[s.Later]
	}
}

func (c *floatSumColumn) Combine(steps []Step) {
	at := c.at
	for _, s := range steps {
		sum, later := at[s.Earlier], &at[s.Later]
		sum.add(later.total)
		at[s.To] = compensatedSum{sum.n + later.n, sum.total, sum.lost + later.lost, sum.special + later.special}
	}
}

func (c *intExtremeColumn) Combine(steps []Step) {
	at := c.at
	for _, s := range steps {
		best, later := at[s.Earlier], at[s.Later]
		if best.n == 0 {
			best.value = later.value
		} else if later.n > 0 {
			best.value = max(best.value, later.value)
		}
		at[s.To] = greatestInt{best.value, best.n + later.n}
	}
}

func (c *extremeColumn) Combine(steps []Step) {
	class := vector.ClassOf(c.of)
	for _, s := range steps {
		best, later := c.at[s.Earlier], &c.at[s.Later]
		if best.n == 0 || later.n > 0 && vector.Compare(class, later.Value, best.Value) == c.sign {
			best.Value = later.Value
		}
		c.at[s.To] = bestValue{best.Value, best.n + later.n}
	}
}
