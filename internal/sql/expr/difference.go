package expr

import (
	"math"

	"github.com/flink-go/flink-go/internal/sql/calendar"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// Difference describes a call in terms of the integers that represent its values: it is Minuend minus Subtrahend,
// divided by Unit and rounded toward zero.
type Difference struct {
	Minuend, Subtrahend *Expr
	Unit                int64
	Span                int64 // the call may wrap around if its operands are this far apart
}

// AsDifference recognizes the subtraction of exact numbers with one scale, and TIMESTAMPDIFF in units of fixed length.
func (e *Expr) AsDifference() (d Difference, ok bool) {
	isExact := func(t types.Type) bool {
		return t.IsInteger() || t.Kind == types.Decimal && vector.ClassOf(t) == vector.Ints
	}
	isLikeResult := func(arg *Expr) bool { return isExact(arg.Type) && arg.Type.Scale == e.Type.Scale }
	switch {
	case e.Kind != KindCall:
		return d, false
	case e.Name == "-" && len(e.Args) == 2 && isExact(e.Type) && isLikeResult(e.Args[0]) && isLikeResult(e.Args[1]):
		d = Difference{Minuend: e.Args[0], Subtrahend: e.Args[1], Unit: 1}
	case e.Name == "TIMESTAMPDIFF":
		d = Difference{Minuend: e.Args[2], Subtrahend: e.Args[1], Unit: units[e.Args[0].Value.Str].micros}
		if d.Minuend.Type.Kind == types.Date {
			d.Unit /= calendar.Day
		}
	}
	if d.Unit == 0 {
		return d, false
	}
	d.Span = min(math.MaxInt64>>spareBits(e.Type), math.MaxInt64/d.Unit) * d.Unit
	return d, true
}
