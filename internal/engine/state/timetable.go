package state

import (
	"reflect"

	"github.com/flink-go/flink-go/graph/codec"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// timeTable is a hash table by time. Its entries begin with the time, an int64.
type timeTable struct{ group }

var timeLayout = rawmem.LayoutOf(reflect.TypeFor[int64]())

func newTimeTable(entry *rawmem.Layout) *timeTable {
	return &timeTable{group{elem: entry}}
}

func hashTime(at int64) uint32 { return uint32(codec.Uint64(uint64(at))) }

// get returns the entry of a time, nil if there is none.
func (t *timeTable) get(at int64) rawmem.Pointer {
	_, e := t.find(&timeLayout, rawmem.Pointer(&at), hashTime(at))
	return e
}

// ref returns the entry of a time, a new one if there was none.
func (t *timeTable) ref(at int64) (e rawmem.Pointer, isNew bool) {
	low := hashTime(at)
	if _, e = t.find(&timeLayout, rawmem.Pointer(&at), low); e != nil {
		return e, false
	}
	_, e = t.insert(low)
	*(*int64)(e) = at
	return e, true
}

// delete removes a time and reports whether it was there.
func (t *timeTable) delete(at int64) bool {
	low := hashTime(at)
	number, e := t.find(&timeLayout, rawmem.Pointer(&at), low)
	if e == nil {
		return false
	}
	t.remove(number, low)
	return true
}

// appendTimes appends all times, unsorted.
func (t *timeTable) appendTimes(dst []int64) []int64 {
	for e := range t.entries {
		dst = append(dst, *(*int64)(e))
	}
	return dst
}
