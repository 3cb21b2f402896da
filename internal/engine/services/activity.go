package services

// Activity lets an operator say whether its task has changed since the last checkpoint. A job whose tasks are all
// unchanged takes no periodic checkpoints; see docs/design/checkpoints.md.
//
// Records, watermarks, timers and mailbox actions count as changes unless an operator says otherwise. So an operator
// that ignores this service costs at worst a checkpoint that was not needed.
type Activity interface {
	// Changed says that the job needs another checkpoint.
	Changed()
	// Watch is called during a snapshot, and holds until the next one. needsCheckpoint must be free of side effects.
	// The operator's timers and actions then no longer count as changes: the task asks the function after them.
	Watch(needsCheckpoint func() bool)
	// RunUnchanged is operator.Task.Run for an action that only reads. It is safe from any goroutine.
	RunUnchanged(fn func())
}

// Changed calls that method of the Activity, if there is one.
func (s *Set) Changed() {
	if s.Activity != nil {
		s.Activity.Changed()
	}
}

// Watch calls that method of the Activity, if there is one.
func (s *Set) Watch(needsCheckpoint func() bool) {
	if s.Activity != nil {
		s.Activity.Watch(needsCheckpoint)
	}
}
