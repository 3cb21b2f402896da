package stream

// user marks the operator whose user code runs, see operator.Context.Active.
type user struct {
	active *int32
	index  int32
}

func (c *RuntimeContext) user() user { return user{c.op.Active, c.op.Index} }

func (u *user) enter() { *u.active = u.index }
