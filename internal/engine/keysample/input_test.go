package keysample

import (
	"testing"
	"time"
)

func TestEditsOfTimestamps(t *testing.T) {
	type sale struct {
		Placed, Paid int64
		At           time.Time
	}
	trait := func(f any) string { return Input{Timed: true, Timestamps: OfTimestamps(f)}.Trait() }
	was := trait(func(s sale) time.Time { return time.UnixMilli(s.Placed) })
	if CompareInputs(was, was).Edited || CompareInputs("", was).Edited {
		t.Error("a finding without evidence of an edit")
	}
	for differs, functions := range map[bool][]any{
		false: {func(s *sale) int64 { return s.Placed }},
		true: {
			func(s sale) time.Time { return time.UnixMilli(s.Paid) },
			func(s sale) time.Time { return time.Unix(s.Placed, 0) },
			func(s sale) time.Time { return s.At },
			func(s *sale) int64 { return s.Placed / 1000 },
		},
	} {
		for i, f := range functions {
			got := CompareInputs(was, trait(f))
			if got.Differs != differs {
				t.Errorf("function %d: %+v", i, got)
			}
		}
	}
}
