package state

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
)

// eachBatch is how many keys Each takes from the disk at a time.
const eachBatch = 256

// Each makes every key that has something in the state of that name the current one, in turn, and calls each, until
// it returns false. each may change what the current key has. There is no current key afterwards.
func (r *Rows) Each(name string, each func() bool) error {
	number, bit := 0, uint64(1)
	for _, s := range r.backend.states {
		if s.Name == name {
			break
		}
		number++
		if s.Kind != KindStore { // which has no column
			bit <<= 1
		}
	}
	if number == len(r.backend.states) {
		return fmt.Errorf("state %q is not declared: list it in what the State method of the processor returns", name)
	}
	r.NoKey()
	defer r.NoKey()
	if c := r.disk; c != nil {
		if err := c.each(name, each); err != nil {
			panic(fmt.Errorf("state %q: %w", name, err))
		}
		return nil
	}
	for g := range r.table.groups {
		for e := range r.table.groups[g].entries {
			row := r.stateOf(e)
			if row.present&bit == 0 {
				continue
			}
			r.enter(row.row)
			if !each() {
				return nil
			}
		}
	}
	return nil
}

// each is Rows.Each on disk. The entry by which it finds a key also fills the key's cell, so it is not read again.
func (c *rowCache) each(name string, each func() bool) error {
	b := c.sc.backend
	head := stateHead(b.prefix, b.onDisk.numbers[name])
	i := slices.IndexFunc(c.columns, func(col diskColumn) bool { return col.begins(head) })
	if i < 0 {
		return errors.New("the keys of timers and stores cannot be visited on disk")
	}
	c.flush()
	v := keyVisitor{cache: c, column: c.columns[i], name: name, head: head, each: each}
	split, isSplit := hashedOf(c.kv).(splitTables)
	if !isSplit {
		return v.inBatches(func(at []byte, collect func(key, value []byte) bool) ([]byte, error) {
			return visit(c.kv, head, at, eachBatch, collect)
		})
	}
	// The log comes last, because a value that outgrows it moves to the ordered part.
	err := v.inBatches(func(at []byte, collect func(key, value []byte) bool) ([]byte, error) {
		return VisitOrdered(split.Ordered(), head, at, eachBatch, collect)
	})
	if err != nil || v.done {
		return err
	}
	err = split.EachInLog(head, func(key, value []byte) bool {
		if row := v.rowOf(key); row != nil {
			v.enter(row, value)
		}
		return !v.done
	})
	return errors.Join(err, v.err)
}

// keyVisitor enters the keys of one state on disk.
type keyVisitor struct {
	cache  *rowCache
	column diskColumn
	name   string
	head   []byte
	each   func() bool
	done   bool
	err    error
}

// rowOf returns the part of a stored key that names its row. It is nil for chunks of lists and entries of maps.
func (v *keyVisitor) rowOf(key []byte) []byte {
	key = key[len(v.head):]
	n, err := v.cache.keys.parse(key)
	if err != nil {
		v.done, v.err = true, err
	}
	if err != nil || n < len(key) && key[n] != tagHead {
		return nil
	}
	return key[:n]
}

// enter calls each for a row. value is nil if it was not kept.
func (v *keyVisitor) enter(row, value []byte) {
	if v.err = v.cache.keys.enter(row); v.err == nil && value != nil {
		if r := v.cache.take(v.name); r.present&v.column.mask() == 0 {
			v.column.fill(r, value, 0)
		}
	}
	v.done = v.err != nil || !v.each()
}

// inBatches enters the keys that next shows. It collects them first, because each may write.
func (v *keyVisitor) inBatches(next func(at []byte, collect func(key, value []byte) bool) ([]byte, error)) (err error) {
	var batch [][2][]byte
	collect := func(key, value []byte) bool {
		if len(value) >= largeValue {
			value = nil
		}
		if row := v.rowOf(key); row != nil {
			batch = append(batch, [2][]byte{bytes.Clone(row), bytes.Clone(value)})
		}
		return !v.done
	}
	for at, more := []byte(nil), true; more && !v.done; more = at != nil {
		batch = batch[:0]
		if at, err = next(at, collect); err != nil {
			return err
		}
		for i := 0; i < len(batch) && !v.done; i++ {
			v.enter(batch[i][0], batch[i][1])
		}
	}
	return v.err
}
