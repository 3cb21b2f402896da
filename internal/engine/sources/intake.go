package sources

import (
	"slices"
	"sync"
)

// Intake connects an embedded job that resumes with the sources that read values from its program. Those never finish,
// because the next process has new values. Any goroutine may call its methods.
type Intake struct {
	closing, drained chan struct{}
	reportDrained    func()

	mu      sync.Mutex
	reading []bool // by source
}

// NewIntake returns an Intake without sources.
func NewIntake() *Intake {
	in := &Intake{closing: make(chan struct{}), drained: make(chan struct{})}
	in.reportDrained = sync.OnceFunc(func() { close(in.drained) })
	return in
}

// Add adds a source, and returns the function by which it says whether it may emit further records.
func (in *Intake) Add() (setReading func(bool)) {
	in.mu.Lock()
	defer in.mu.Unlock()
	source := len(in.reading)
	in.reading = append(in.reading, true)
	return func(reading bool) {
		in.mu.Lock()
		defer in.mu.Unlock()
		in.reading[source] = reading
		if !slices.Contains(in.reading, true) {
			in.reportDrained()
		}
	}
}

// Sources returns how many were added.
func (in *Intake) Sources() int {
	in.mu.Lock()
	defer in.mu.Unlock()
	return len(in.reading)
}

// Close tells the sources to emit what they have been given, and to take no more. Call it once.
func (in *Intake) Close() { close(in.closing) }

// Closing is closed by Close.
func (in *Intake) Closing() <-chan struct{} { return in.closing }

// Drained is closed when the last source stops reading. The next checkpoint has all their records.
func (in *Intake) Drained() <-chan struct{} { return in.drained }
