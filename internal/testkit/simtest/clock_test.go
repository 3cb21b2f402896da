package simtest

import (
	"testing"
	"time"
)

func TestClocksJumpAndDiffer(t *testing.T) {
	if !Seeded {
		t.Skip("make sim runs this test with the seeded runtime")
	}
	Run(t, 1, func(t *testing.T) {
		var clock Clock
		seen := make(chan time.Time)
		restore := clock.Use()
		began := time.Now()
		time.AfterFunc(time.Second, func() {
			go func() { seen <- time.Now() }()
		})
		restore()
		clock.Jump(-time.Hour)
		there := <-seen
		elapsed, behind := there.Sub(began), time.Now().Unix()-there.Unix()
		if elapsed != time.Second || behind != 3600 {
			t.Errorf("%s have passed on a clock that is %d s behind, want 1s and 3600", elapsed, behind)
		}
	})
}
