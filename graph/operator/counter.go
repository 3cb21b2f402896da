package operator

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"sync/atomic"
)

// Counter counts events of one subtask, on the task's goroutine. Add costs as little as an addition can: what others
// see is what the task has published last, at most some milliseconds ago. The zero value is ready.
type Counter struct {
	n     int64
	shown atomic.Int64
	_     [48]byte // fills the cache line, which would otherwise hold counters of other tasks
}

// Add adds n. Only the task's goroutine calls it.
func (c *Counter) Add(n int64) { c.n += n }

// Variable returns what Add adds to, for code in which Add is not inlined. Only the task's goroutine uses it.
func (c *Counter) Variable() *int64 { return &c.n }

// Value returns the count. Only the task's goroutine calls it.
func (c *Counter) Value() int64 { return c.n }

// Publish makes the count known to other goroutines. The task does it for what was registered with it.
func (c *Counter) Publish() {
	if c.n != c.shown.Load() {
		c.shown.Store(c.n)
	}
}

// Shown returns the count as it was published last. Any goroutine.
func (c *Counter) Shown() int64 { return c.shown.Load() }

// latest is how many values of a histogram its distribution is about, unless it was made for others.
const latest = 1024

// Histogram tells how values of one subtask are distributed: the latest 1024 of them. Update is called on the task's
// goroutine and takes no lock. The zero value is ready.
type Histogram struct {
	count int64
	sum   float64
	last  []int64 // in turn; nil: none yet
	next  int     // in last

	wanted atomic.Bool // somebody has looked since the last Publish

	mu    sync.Mutex
	shown shownValues
}

type shownValues struct {
	count  int64
	sum    float64
	values []int64
}

// NewHistogram returns a histogram of so many latest values.
func NewHistogram(latest int) *Histogram { return &Histogram{last: make([]int64, latest)} }

// Update adds a value.
func (h *Histogram) Update(v int64) {
	if h.last == nil {
		h.last = make([]int64, latest)
	}
	h.last[h.next] = v
	if h.next++; h.next == len(h.last) {
		h.next = 0
	}
	h.count++
	h.sum += float64(v)
}

// Count returns how many values were added. Only the task's goroutine calls it.
func (h *Histogram) Count() int64 { return h.count }

// Publish makes the values known to other goroutines, if any has asked since it was called last. The task does it for
// what was registered with it.
func (h *Histogram) Publish() {
	if !h.wanted.Load() {
		return
	}
	h.wanted.Store(false)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.shown.count, h.shown.sum = h.count, h.sum
	h.shown.values = append(h.shown.values[:0], h.last[:min(h.count, int64(len(h.last)))]...)
}

// Want makes the next Publish tell the values though nobody has asked. Any goroutine.
func (h *Histogram) Want() { h.wanted.Store(true) }

// Distribution tells of the values as they were published last; a later call will know of later ones. Any goroutine.
func (h *Histogram) Distribution() Distribution {
	h.mu.Lock()
	s := shownValues{h.shown.count, h.shown.sum, slices.Clone(h.shown.values)}
	h.mu.Unlock()
	h.Want()
	return distributionOf(s)
}

// Distribution is how the latest values of a Histogram are distributed. All is 0 if there are none.
type Distribution struct {
	Count        int64   // of all values
	Sum          float64 // of all values
	Min, Max     float64
	Mean, StdDev float64
	sorted       []int64
}

func distributionOf(s shownValues) Distribution {
	d := Distribution{Count: s.count, Sum: s.sum, sorted: s.values}
	n := float64(len(s.values))
	if n == 0 {
		return d
	}
	slices.SortFunc(d.sorted, cmp.Compare[int64])
	d.Min, d.Max = float64(d.sorted[0]), float64(d.sorted[len(d.sorted)-1])
	for _, v := range d.sorted {
		d.Mean += float64(v) / n
	}
	for _, v := range d.sorted {
		d.StdDev += (float64(v) - d.Mean) * (float64(v) - d.Mean) / n
	}
	d.StdDev = math.Sqrt(d.StdDev)
	return d
}

// Quantile is the value below which a share q, 0 to 1, of the values lies, between two of them by proportion.
func (d *Distribution) Quantile(q float64) float64 {
	n := len(d.sorted)
	if n == 0 {
		return 0
	}
	at := min(max(q, 0), 1) * float64(n-1)
	i := int(at)
	if i+1 >= n {
		return float64(d.sorted[n-1])
	}
	return float64(d.sorted[i]) + (at-float64(i))*float64(d.sorted[i+1]-d.sorted[i])
}
