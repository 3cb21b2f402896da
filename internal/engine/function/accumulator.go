package function

import (
	"fmt"
	"reflect"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/accumulators"
	"github.com/flink-go/flink-go/internal/engine/serde"
)

// accumulate registers an accumulator in the task; a name in use by another kind fails the attempt.
func accumulate[A operator.Accumulator](c *RuntimeContext, name string, a A) A {
	got, err := c.op.Task.Accumulate(name, a)
	if err != nil {
		c.Fail(err)
	}
	return got.(A)
}

// IntCounter returns the accumulator of this name.
func (c *RuntimeContext) IntCounter(name string) *accumulators.IntCounter {
	return accumulate(c, name, &accumulators.IntCounter{})
}

// LongCounter returns the accumulator of this name.
func (c *RuntimeContext) LongCounter(name string) *accumulators.LongCounter {
	return accumulate(c, name, &accumulators.LongCounter{})
}

// LongSum64 returns the accumulator of this name.
func (c *RuntimeContext) LongSum64(name string) *accumulators.LongSum64 {
	return accumulate(c, name, &accumulators.LongSum64{})
}

// LongMin returns the accumulator of this name.
func (c *RuntimeContext) LongMin(name string) *accumulators.LongMin {
	return accumulate(c, name, &accumulators.LongMin{})
}

// LongMax returns the accumulator of this name.
func (c *RuntimeContext) LongMax(name string) *accumulators.LongMax {
	return accumulate(c, name, &accumulators.LongMax{})
}

// Double returns the accumulator of this name.
func (c *RuntimeContext) Double(name string) *accumulators.Double {
	return accumulate(c, name, &accumulators.Double{})
}

// Histogram returns the accumulator of this name.
func (c *RuntimeContext) Histogram(name string) *accumulators.Histogram {
	return accumulate(c, name, &accumulators.Histogram{})
}

// List returns the accumulator of this name.
func (c *RuntimeContext) List(name string) *accumulators.List {
	return accumulate(c, name, &accumulators.List{})
}

// Collected returns the accumulator of stream.Collect.
func Collected(c *RuntimeContext, name string, record reflect.Type) *accumulators.Collected {
	stored := serde.StoredName(record)
	collected := accumulate(c, accumulators.CollectPrefix+name, &accumulators.Collected{Type: stored})
	if collected.Type != stored {
		c.Fail(fmt.Errorf("the result %q is collected twice, as %s and as %s: use two names", name, collected.Type, record))
	}
	return collected
}
