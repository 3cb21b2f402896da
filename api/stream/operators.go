package stream

import "github.com/flink-go/flink-go/internal/operators"

// user marks the operator whose user code runs, see operator.Context.Active.
type user struct {
	active *int32
	index  int32
}

func (c *RuntimeContext) user() user { return user{c.op.Active, c.op.Index} }

func (u *user) enter() { *u.active = u.index }

// control is the part of a Node that does not depend on its record type.
type control = operators.Control
