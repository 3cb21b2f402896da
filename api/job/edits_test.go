package job_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/window"
)

func TestOtherKeysNeedConsent(t *testing.T) {
	hours := window.Tumbling(time.Hour)
	for name, count := range map[string]func(*stream.Keyed[uint64, uint64]){
		"count":    func(k *stream.Keyed[uint64, uint64]) { stream.Discard(stream.Count(k).UID("n")) },
		"window":   func(k *stream.Keyed[uint64, uint64]) { stream.Discard(window.Counts(k, hours).UID("n")) },
		"combined": func(k *stream.Keyed[uint64, uint64]) { stream.Discard(window.Counts(k, hours.Combine()).UID("n")) },
	} {
		t.Run(name, func(t *testing.T) {
			by := func(key func(uint64) uint64) func(*stream.Stream[uint64]) {
				return func(s *stream.Stream[uint64]) {
					s = stream.Map(s, func(n uint64) uint64 { return n }).UID("before")
					s = stream.EventTime(s, stream.TimestampsMillis(func(*uint64) int64 { return 1e12 })).UID("time")
					count(stream.KeyBy(s, key))
				}
			}
			retained(t, by(func(n uint64) uint64 { return n % 4 }))
			if err := readNumbers(t, 1, by(func(n uint64) uint64 { return n & 3 })); err != nil {
				t.Errorf("the same keys: %v", err)
			}
			other := by(func(n uint64) uint64 { return n % 5 })
			if err := readNumbers(t, 1, other); !strings.Contains(fmt.Sprint(err), "gives other keys") {
				t.Errorf("other keys: %v", err)
			}
			t.Setenv("FLINKGO_EXECUTION_STATE_RECOVERY_IGNORE_UNCLAIMED_STATE", "true")
			if err := readNumbers(t, 1, other); err != nil {
				t.Errorf("with consent: %v", err)
			}
		})
	}
}

func TestAnotherAggregateIsNoticed(t *testing.T) {
	type keyed = stream.Keyed[uint64, uint64]
	cents, euros := func(n uint64) int64 { return int64(n) }, func(n uint64) int64 { return int64(n) / 100 }
	hours := window.Tumbling(time.Hour)
	sum := func(f func(uint64) int64) func(*keyed) {
		return func(k *keyed) { stream.Discard(stream.Sum(k, f).UID("n")) }
	}
	sums := func(spec window.Spec, f func(uint64) int64) func(*keyed) {
		return func(k *keyed) { stream.Discard(window.Sums(k, spec, f).UID("n")) }
	}
	for i, c := range []struct {
		was, now        func(*keyed)
		refused, warned bool
	}{
		{was: sum(cents), now: sum(cents)},
		{was: sums(hours, cents), now: sums(hours, cents)},
		{was: sum(cents), now: sum(euros), warned: true},
		{was: sums(hours, cents), now: sums(hours, euros), warned: true},
		{was: sums(hours.Combine(), cents), now: sums(hours.Combine(), euros), warned: true},
		{was: sum(cents), now: func(k *keyed) { stream.Discard(stream.Count(k).UID("n")) }, refused: true},
		{was: sums(hours, cents), now: func(k *keyed) { stream.Discard(window.Counts(k, hours).UID("n")) }, refused: true},
		{
			was: func(k *keyed) { stream.Discard(stream.MinBy(k, cents).UID("n")) },
			now: func(k *keyed) { stream.Discard(stream.MaxBy(k, cents).UID("n")) }, refused: true,
		},
	} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			with := func(aggregate func(*keyed)) func(*stream.Stream[uint64]) {
				return func(s *stream.Stream[uint64]) {
					s = stream.Map(s, func(n uint64) uint64 { return n }).UID("before")
					s = stream.EventTime(s, stream.TimestampsMillis(func(*uint64) int64 { return 1e12 })).UID("time")
					aggregate(stream.KeyBy(s, func(n uint64) uint64 { return n % 4 }))
				}
			}
			retained(t, with(c.was))
			var err error
			told := stderrWhile(t, func() error {
				err = readNumbers(t, 1, with(c.now))
				return nil
			})
			if (err != nil) != c.refused || err != nil && !strings.Contains(err.Error(), "would continue from") {
				t.Errorf("got %v", err)
			}
			if strings.Contains(told, "to start anew") != c.warned {
				t.Errorf("it has said: %s", told)
			}
		})
	}
}

func TestConsentIsNotAdvisedWhereItCannotHelp(t *testing.T) {
	retained(t, func(s *stream.Stream[uint64]) {
		keyed := stream.KeyBy(s, func(n uint64) uint64 { return n % 2 })
		stream.Discard(stream.Count(keyed).UID("removed"))
		stream.Discard(stream.Count(keyed).UID("rekeyed"))
	})
	err := readNumbers(t, 1, func(s *stream.Stream[uint64]) {
		stream.Discard(stream.Count(stream.KeyBy(s, func(uint64) string { return "" })).UID("rekeyed"))
	})
	if !strings.Contains(fmt.Sprint(err), "rekeyed") || strings.Contains(fmt.Sprint(err), "allowNonRestored") {
		t.Error(err)
	}
}

type forgetful struct {
	totals, rates map[uint64]int
	cache         map[uint64]int `state:"transient"`
	records       int
}

func (f *forgetful) Open(*stream.RuntimeContext) error {
	f.totals, f.cache, f.rates = map[uint64]int{}, map[uint64]int{}, map[uint64]int{1: 2}
	return nil
}

func (f *forgetful) Process(_ *stream.Context[stream.NoKey, uint64], n uint64) error {
	f.cache[n%2] = f.rates[n%2]
	f.totals[n%2]++
	f.records++
	return nil
}

func TestTotalsOutsideStateAreWarnedOf(t *testing.T) {
	log, err := os.Create(t.TempDir() + "/stderr")
	if err != nil {
		t.Fatal(err)
	}
	defer func(was *os.File) { os.Stderr = was; log.Close() }(os.Stderr)
	os.Stderr = log
	retained(t, func(s *stream.Stream[uint64]) {
		totals := map[uint64]uint64{}
		s = stream.Map(s, func(n uint64) uint64 { totals[n%2]++; return n }).Name("captures")
		s = stream.Map(s, func(n uint64) uint64 { return map[uint64]uint64{n: 1}[0] + totals[2] }).Name("innocent")
		stream.Discard(stream.Process(s, &forgetful{}))
	})
	told, err := os.ReadFile(log.Name())
	for text, want := range map[string]bool{
		"forgetful.totals": true, "forgetful.records": true, `"captures" seems`: true,
		"forgetful.rates": false, "forgetful.cache": false, `"innocent" seems`: false,
	} {
		if strings.Contains(string(told), text) != want {
			t.Errorf("%s: want %v in %s (%v)", text, want, told, err)
		}
	}
}
