package serving

import (
	"slices"
	"testing"
	"time"
)

func TestScansGetTheirShareOfABusyTaskAndAllOfAnIdleOne(t *testing.T) {
	const slice, sending = 200 * time.Microsecond, 10 * time.Microsecond
	for _, test := range []struct {
		load        float64
		scans       int
		least, most float64 // of the task's time
	}{{1, 1, 0.035, 0.045}, {1, 20, 0.035, 0.045}, {0.5, 3, 0.1, 0.2}, {0.05, 1, 0.8, 1}, {0, 4, 0.99, 1}} {
		now := time.Unix(1e9, 0)
		p, ready := pace{since: now.Add(-time.Hour)}, slices.Repeat([]time.Time{now}, test.scans)
		idle := time.Duration(float64(time.Hour) * (1 - test.load))
		var scanned time.Duration
		for end := now.Add(10 * time.Second); now.Before(end); scanned += slice {
			next := slices.MinFunc(ready, time.Time.Compare)
			wait := max(next.Sub(now), 0)
			idle, now = idle+time.Duration(float64(wait)*(1-test.load)), now.Add(wait+slice)
			ready[slices.Index(ready, next)] = now.Add(sending + p.after(now.Add(-slice), now, idle))
		}
		if share := scanned.Seconds() / 10; share < test.least || share > test.most+0.001 {
			t.Errorf("%d scans take %.3f of a task with the load %.2f", test.scans, share, test.load)
		}
	}
}
