package stream

import (
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/operators"
)

// pass hands on what is not a record.
type pass[U any] struct{ out operator.Node[U] }

func (p *pass[U]) Watermark(ts int64) { p.out.Watermark(ts) }

func (p *pass[U]) Idle() { p.out.Idle() }

func (p *pass[U]) End() { p.out.End() }

// user marks the operator whose user code runs, see operator.Context.Active.
type user struct {
	active *int32
	index  int32
}

func (c *RuntimeContext) user() user { return user{c.op.Active, c.op.Index} }

func (u *user) enter() { *u.active = u.index }

// control is the part of a Node that does not depend on its record type.
type control = operators.Control
