package state

import "slices"

// Hashed is a KeyValue that may keep states otherwise of whose keys nobody asks the order: in tables, which are quicker
// to read and write one key at a time. Of the keys of a table, Scan and DeleteRange are called for whole key groups only,
// and Scan may show them in any order.
type Hashed interface {
	KeyValue
	finder
	// Table says whether what begins with head, which the key group follows in 2 bytes, is to be such a table. It is
	// called before any of these keys is used. What is stored under them already may stay where it is.
	Table(head []byte, is bool) error
	// Visit calls each with about n entries of the state that begins with head, until it returns false, and returns where
	// to go on, nil at the end. at is nil at the beginning. Entries that are there all the time are visited at least once,
	// and only once if none is set or deleted meanwhile. each may set and delete.
	Visit(head, at []byte, n int, each func(key, value []byte) bool) (next []byte, err error)
}

// splitTables is a Hashed whose tables have one part in a log and the rest in key order.
type splitTables interface {
	// Ordered returns the entries that are not in the log.
	Ordered() Ranges
	// EachInLog calls each once with every entry that the log has of a table, until it returns false. each may set and
	// delete the entries that it has seen, and may or may not see those that it adds.
	EachInLog(head []byte, each func(key, value []byte) bool) error
}

// finder is a KeyValue that remembers where it has found a key.
type finder interface {
	// Find is Get, and tells where the key is.
	Find(key, dst []byte) (value []byte, at Place, ok bool, err error)
	// Replace is Set of a key that was at a place when it was read or written last; the zero Place: it is not known. It
	// returns where the key is now.
	Replace(key, value []byte, at Place) (Place, error)
	// Remove is Delete.
	Remove(key []byte, at Place) error
}

// Place is what a Hashed wants to know again of a key that it has found. The zero Place is none.
type Place uint64

// hashedOf returns kv as a Hashed, also if it is wrapped; nil if it is none.
func hashedOf(kv KeyValue) Hashed {
	for kv != nil {
		if h, ok := kv.(Hashed); ok {
			return h
		}
		w, ok := kv.(interface{ Unwrap() KeyValue })
		if !ok {
			return nil
		}
		kv = w.Unwrap()
	}
	return nil
}

func finderOf(kv KeyValue) finder {
	if h := hashedOf(kv); h != nil {
		return h
	}
	return ordered{kv}
}

// visit is Hashed.Visit for any KeyValue.
func visit(kv KeyValue, head, at []byte, n int, each func(key, value []byte) bool) (next []byte, err error) {
	if h := hashedOf(kv); h != nil {
		return h.Visit(head, at, n, each)
	}
	return VisitOrdered(kv, head, at, n, each)
}

// VisitOrdered does what Hashed.Visit says with a KeyValue that has the keys in order. Each key is visited once.
func VisitOrdered(kv Ranges, head, at []byte, n int, each func(key, value []byte) bool) (next []byte, err error) {
	if at == nil {
		at = head
	}
	err = kv.Scan(at, after(head), func(key, value []byte) bool {
		if n == 0 {
			next = slices.Clone(key)
			return false
		}
		n--
		return each(key, value)
	})
	return next, err
}

// ordered is a KeyValue as a finder.
type ordered struct{ KeyValue }

// Find implements finder.
func (o ordered) Find(key, dst []byte) (value []byte, at Place, ok bool, err error) {
	value, ok, err = o.Get(key, dst)
	return value, 0, ok, err
}

// Replace implements finder.
func (o ordered) Replace(key, value []byte, _ Place) (Place, error) {
	return 0, o.Set(key, value)
}

// Remove implements finder.
func (o ordered) Remove(key []byte, _ Place) error { return o.Delete(key) }
