package streamtest

import (
	"testing"
	"time"
)

func TestTimesAreComparedByInstantAtAnyDepth(t *testing.T) {
	type day time.Time
	type hidden struct {
		at   time.Time
		next *hidden
	}
	type embedded struct {
		time.Time
		N int
	}
	now := time.Now() // has a monotonic reading
	elsewhere := now.In(time.FixedZone("east", 3600))
	for name, wrap := range map[string]func(time.Time) any{
		"plain":      func(at time.Time) any { return at },
		"named":      func(at time.Time) any { return day(at) },
		"pointer":    func(at time.Time) any { return &at },
		"unexported": func(at time.Time) any { return []hidden{{at: at}} },
		"cycle": func(at time.Time) any {
			h := &hidden{at: at}
			h.next = h
			return h
		},
		"embedded":  func(at time.Time) any { return embedded{at, 1} },
		"map value": func(at time.Time) any { return map[string]any{"at": at, "none": nil} },
		"map key":   func(at time.Time) any { return map[time.Time]int{at: 1, at.Add(time.Hour): 2} },
	} {
		if !equal(wrap(now), wrap(elsewhere)) {
			t.Errorf("%s: one instant in two zones differs", name)
		}
		if equal(wrap(now), wrap(elsewhere.Add(1))) {
			t.Errorf("%s: two instants are equal", name)
		}
	}
	for _, pair := range [][2]any{
		{embedded{now, 1}, embedded{now, 2}},
		{hidden{now, nil}, hidden{now, &hidden{}}},
		{map[time.Time]int{now: 1}, map[time.Time]int{elsewhere: 2}},
		{[]int(nil), []int{}},
		{now, day(now)},
	} {
		if equal(pair[0], pair[1]) {
			t.Errorf("%v equals %v", pair[0], pair[1])
		}
	}
	later := now.Add(time.Minute).UTC()
	if text := difference([]any{now.UTC(), later}, []any{later, elsewhere}, false); text != "" {
		t.Errorf("the same instants in another order differ: %s", text)
	}
}
