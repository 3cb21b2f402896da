package measure

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"
)

// Median returns the median of a figure of some runs, or 0 if there is none.
func Median[Run any](runs []Run, figure func(Run) float64) float64 {
	if len(runs) == 0 {
		return 0
	}
	v := make([]float64, len(runs))
	for i, r := range runs {
		v[i] = figure(r)
	}
	slices.Sort(v)
	return (v[(len(v)-1)/2] + v[len(v)/2]) / 2
}

// Histogram counts nanoseconds in 128 steps for each power of two, so its error is below 1 %.
type Histogram struct {
	steps []int64
	count int64
	max   int64
}

// Add counts a value. A negative one counts as 0.
func (h *Histogram) Add(v int64) {
	step := int(max(v, 0))
	if e := bits.Len(uint(step)) - 1; e >= 7 {
		step = (e-6)*128 + step>>(e-7)&127
	}
	h.addSteps(step, 1)
	h.max = max(h.max, v)
}

func (h *Histogram) addSteps(step int, n int64) {
	if step >= len(h.steps) {
		h.steps = append(h.steps, make([]int64, step+1-len(h.steps))...)
	}
	h.steps[step] += n
	h.count += n
}

// Merge adds the values of another histogram, which may be nil.
func (h *Histogram) Merge(other *Histogram) {
	if other == nil {
		return
	}
	for step, n := range other.steps {
		h.addSteps(step, n)
	}
	h.max = max(h.max, other.max)
}

// Micros returns a quantile in microseconds. For 1 it is the exact maximum.
func (h *Histogram) Micros(q float64) float64 {
	left := int64(q * float64(h.count))
	for step, n := range h.steps {
		if left -= n; left >= 0 {
			continue
		}
		v := int64(step)
		if e := step/128 + 6; step >= 128 {
			v = 1<<e + int64(step%128)<<(e-7) + 1<<(e-7)/2
		}
		return float64(min(v, h.max)) / 1e3
	}
	return float64(h.max) / 1e3
}

// MarshalText writes a word "step:count" for each step that has values, as the Java peer does too.
func (h *Histogram) MarshalText() (text []byte, _ error) {
	for step, n := range h.steps {
		if n > 0 {
			text = fmt.Appendf(text, "%d:%d ", step, n)
		}
	}
	return fmt.Appendf(text, "max:%d", h.max), nil
}

// UnmarshalText reads what MarshalText has written.
func (h *Histogram) UnmarshalText(text []byte) error {
	for word := range strings.FieldsSeq(string(text)) {
		if step, n, _ := strings.Cut(word, ":"); step == "max" {
			h.max = int64(number(n))
		} else {
			h.addSteps(int(number(step)), int64(number(n)))
		}
	}
	return nil
}

// Latency is a summary of a Histogram, in microseconds.
type Latency struct {
	P50  float64 `json:"p50_us"`
	P99  float64 `json:"p99_us"`
	P999 float64 `json:"p999_us"`
	Max  float64 `json:"max_us"`
}

// Latency summarizes the values.
func (h *Histogram) Latency() Latency {
	return Latency{h.Micros(.5), h.Micros(.99), h.Micros(.999), h.Micros(1)}
}
