package main

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

const keys = 4

// event is the meaning of a record, whatever its Go type. Its methods never change it.
type event struct {
	key   int64
	time  int64     // event time in milliseconds
	local time.Time // a time whose zone matters
	items []int64   // never empty
}

func (e event) String() string {
	return fmt.Sprintf("%d %d %s %v", e.key, e.time, e.local.Format("2006-01-02T15:04:05.999999999-07:00 MST"), e.items)
}

// changed returns another event at the same event time. Adding months crosses changes of daylight saving time, so the
// result is right only if local still has its zone's rules.
func (e event) changed(by int64) event {
	items := append(slices.Clone(e.items[:min(len(e.items), 4)]), by)
	items[0] += by
	return event{(e.key + items[0]) % keys, e.time, e.local.AddDate(0, 5, 0), items}
}

// merged combines two events of one key. It is commutative and associative.
func (e event) merged(other event) event {
	items := make([]int64, max(len(e.items), len(other.items)))
	for _, from := range [][]int64{e.items, other.items} {
		for i, v := range from {
			items[i] += v
		}
	}
	local := e.local
	if cmp.Or(other.local.Compare(local), cmp.Compare(other.local.Location().String(), local.Location().String())) > 0 {
		local = other.local
	}
	return event{e.key, max(e.time, other.time), local, items}
}

func (e event) at(millis int64) event {
	e.time = millis
	return e
}

func (e event) even() bool { return e.items[0]%2 == 0 }
