package state

import "time"

// TTL makes a value expire d after its last write, in processing time and with millisecond precision. List elements and
// Map entries expire individually.
//
// An expired value is not returned, and is removed when found. Each access also examines a few entries of other keys,
// so memory is released as long as records arrive.
func TTL(d time.Duration, how ...TTLOption) Option {
	t := &ttl{life: d.Milliseconds(), given: d, entries: DefaultCleanup}
	for _, h := range how {
		h(t)
	}
	return t
}

// DefaultCleanup is how many entries an access examines for expired ones.
const DefaultCleanup = 5

// TTLOption changes how TTL works.
type TTLOption func(*ttl)

// OnRead makes reading a value renew its time to live as writing does.
func OnRead() TTLOption { return func(t *ttl) { t.onRead = true } }

// ReturnExpired makes a read return an expired value that is still there, which is then removed.
func ReturnExpired() TTLOption { return func(t *ttl) { t.returnExpired = true } }

// Cleanup makes each access examine n entries for expiry. With 0, an entry is removed only when its key is accessed
// again. The default is DefaultCleanup.
func Cleanup(n int) TTLOption { return func(t *ttl) { t.entries = n } }

// ttl is what TTL was given.
type ttl struct {
	given         time.Duration
	life          int64 // milliseconds
	onRead        bool
	returnExpired bool
	entries       int
}

func (t *ttl) apply(o *options) { o.ttl = t }

func (t *ttl) expired(at, now int64) bool { return now-at >= t.life }

// timed is a value with the time of its last write, or read if that counts.
type timed[V any] struct {
	V  V
	At int64
}

// sweeper decides when it is worth to look for expired values: in a pass over all of them it learns which is the
// oldest, and it begins the next pass when that one expires.
type sweeper struct {
	*ttl
	oldest int64 // of those that the pass left
	begun  int64 // when the pass began: what it does not see is not older
	next   int64 // when the next pass begins
	active bool
}

// due tells whether to go on with a pass.
func (s *sweeper) due(now int64) bool {
	if s.entries <= 0 {
		return false
	}
	if !s.active && now >= s.next {
		s.active, s.begun, s.oldest = true, now, now
	}
	return s.active
}

// seen tells whether a value is to be removed.
func (s *sweeper) seen(at, now int64) (expired bool) {
	if s.expired(at, now) {
		return true
	}
	s.oldest = min(s.oldest, at)
	return false
}

// done ends a pass.
func (s *sweeper) done() {
	s.active = false
	s.next = s.oldest + s.life
}
