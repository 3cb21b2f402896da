// Package history draws the steps of a chaos run from a seed, and shortens a list of steps that fails. Its functions
// are pure.
//
// A step makes its choices from its own seed when it runs, and does nothing if it finds nothing to act on. So any part
// of a history is a history too.
package history

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
)

// Step is an operation or a fault.
type Step struct {
	Round int
	Kind  string
	Seed  uint64
}

func (s Step) String() string { return fmt.Sprintf("%d:%s:%d", s.Round, s.Kind, s.Seed) }

// Rand returns the source of the step's choices.
func (s Step) Rand() *rand.Rand { return rand.New(rand.NewPCG(s.Seed, hash(s.Kind))) }

func hash(parts ...any) uint64 {
	sum := sha256.Sum256(fmt.Appendln(nil, parts...))
	return binary.BigEndian.Uint64(sum[:])
}

// Steps is a history, in the order of its rounds. It is a flag.Value.
type Steps []Step

func (s Steps) String() string { return strings.Trim(fmt.Sprint([]Step(s)), "[]") }

// Set appends the steps of a text that String has returned.
func (s *Steps) Set(text string) error {
	for word := range strings.FieldsSeq(text) {
		var step Step
		if _, err := fmt.Sscan(strings.ReplaceAll(word, ":", " "), &step.Round, &step.Kind, &step.Seed); err != nil {
			return fmt.Errorf("%q is not ROUND:KIND:SEED: %w", word, err)
		}
		*s = append(*s, step)
	}
	return nil
}

// Weights says how often each name is chosen.
type Weights map[string]int

// Choose picks a name by rendezvous hashing, or "" if there is none. Most seeds keep their choice when other names come
// and go, as they do when a history is shortened or a table grows.
func (w Weights) Choose(seed uint64) string {
	chosen, least := "", math.Inf(1)
	for name, weight := range w {
		distance := -math.Log(float64(hash(seed, name))/math.MaxUint64) / float64(weight)
		if distance < least {
			chosen, least = name, distance
		}
	}
	return chosen
}

// Draw returns n steps for a round, or none if there are no kinds.
func (w Weights) Draw(r *rand.Rand, round, n int) (steps Steps) {
	for range n {
		step := Step{round, w.Choose(r.Uint64()), r.Uint64N(10_000)}
		if step.Kind != "" {
			steps = append(steps, step)
		}
	}
	return steps
}

// Shorten removes ever smaller runs of steps while the rest still fails. It calls fails at most tries times.
func Shorten(steps Steps, tries int, fails func(Steps) bool) Steps {
	for size := len(steps); size > 1; {
		size = (min(size, len(steps)) + 1) / 2
		for at := 0; at < len(steps) && size < len(steps) && tries > 0; tries-- {
			rest := slices.Concat(steps[:at], steps[min(at+size, len(steps)):])
			if fails(rest) {
				steps = rest
			} else {
				at += size
			}
		}
	}
	return steps
}
