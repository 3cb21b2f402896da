package main

import (
	"fmt"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/internal/control/contract"
	"github.com/flink-go/flink-go/test/chaos/model"
)

// The soak lasts two hours and gets faster, as on a machine whose other tests end.
func TestASoakTellsLeakedEntriesFromThoseThatExpire(t *testing.T) {
	const forever = 1000
	for _, c := range []struct {
		what, prefix string
		minutes      int
		grows        bool
	}{
		{"operations", "job/", 5, false},
		{"subscriptions of dropped tables", "table-leftovers/", 10, false},
		{"contracts", "flink/" + contract.EntryOf("topic"), forever, false},
		{"operations that are never deleted", "job/", forever, true},
		{"topics that are never deleted", "flink/topic", forever, true},
	} {
		seen, series := firstSeen{}, []int64(nil)
		for now := range 120 {
			var entries []rest.RegistryEntry
			for born := max(0, now-c.minutes); born <= now; born++ {
				for i := range 1 + born/10 {
					entries = append(entries, rest.RegistryEntry{Name: fmt.Sprint(c.prefix, born, "-", i)})
				}
			}
			series = append(series, seen.countOld(entries, time.Unix(int64(now)*60, 0)))
		}
		minima, grows := model.Grows(series, noise["old entries"])
		if grows != c.grows {
			t.Errorf("%s: the minima are %v, so grows is %v", c.what, minima, grows)
		}
	}
}
