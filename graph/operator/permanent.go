package operator

// PermanentError is an error of user code that a retry or a restart cannot cure. It fails the job.
type PermanentError struct{ Err error }

func (e *PermanentError) Error() string { return e.Err.Error() }

func (e *PermanentError) Unwrap() error { return e.Err }
