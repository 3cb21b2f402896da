package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/flink-go/flink-go/bench/internal/measure"
)

// bars are how many times Flink's events per CPU second, and per second, a query should reach on one TaskManager.
// Over TCP two thirds of it are asked for.
var bars = map[string]float64{
	"q3": 1.6, "q5": 7, "q5panes": 7, "q7": 1.8, "q8": 1.1, "q11": 4, "q18": 6, "q20": 3.5, "state": 2,
}

// memoryBar is how many times our peak of resident memory Flink's should be, in every query.
const memoryBar = 8

func barOf(job, setup string) (bar float64, ok bool) {
	bar, ok = bars[job]
	if n, _ := (bcase{setup: setup}).taskManagers(); n > 1 {
		bar = bar * 2 / 3
	}
	return bar, ok
}

// compare prints, for each case that both engines ran, the ratios of their medians beside the bars.
func compare(w io.Writer, all []line) {
	order, byCase := grouped(all)
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	defer func() { _ = tw.Flush() }()
	header := false
	for _, k := range order {
		ours, peer := byCase[k][engine], byCase[k][flink]
		bar, ok := barOf(k.job, k.setup)
		if len(ours) == 0 || len(peer) == 0 || !ok {
			continue
		}
		if !header {
			header = true
			_, _ = fmt.Fprintln(tw, "\njob\tsetup\tp\tevents/s\tevents/cpu-s\tbar\tRSS\tbar")
		}
		ratio := func(f func(line) float64) float64 { return measure.Median(ours, f) / measure.Median(peer, f) }
		wall := ratio(func(l line) float64 { return l.EventsPerS })
		cpu := ratio(func(l line) float64 { return l.Events / l.CPU })
		memory := 1 / ratio(line.rss)
		if k.interval > 0 && k.job != "state" {
			continue // the bars are of runs without
		}
		held := []string{verdict(memory, memoryBar), strconv.Itoa(memoryBar)}
		if k.job == "state" { // both have as much as they were given
			held = []string{fmt.Sprintf("%.2fx", memory), ""}
		}
		_, _ = fmt.Fprintf(tw, "%s\t%s\t%d\t%s\t%s\t%.1f\t%s\t%s\n", k.job, k.setup, k.p, verdict(wall, bar), verdict(cpu, bar), bar, held[0], held[1])
	}
}

// overheadBar is how many times the CPU time of its bare loop a query may take.
const overheadBar = 2

// overheads prints what the engine costs above a bare loop.
func overheads(w io.Writer, all []line) {
	order, byCase := grouped(all)
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	defer func() { _ = tw.Flush() }()
	header := "\njob\tCPU ns per event: bare loop\tflink-go\tabove\tratio\tat most\n"
	perEvent := func(l line) float64 { return l.CPU / l.Events * 1e9 }
	for _, k := range order {
		if len(byCase[k][engine]) == 0 || len(byCase[k][bare]) == 0 {
			continue
		}
		ours, loop, missed := measure.Median(byCase[k][engine], perEvent), measure.Median(byCase[k][bare], perEvent), ""
		if ours > overheadBar*loop {
			missed = " MISSED"
		}
		_, _ = fmt.Fprintf(tw, "%s%s\t%.0f\t%.0f\t%.0f\t%.2fx%s\t%d\n",
			header, k.job, loop, ours, ours-loop, ours/loop, missed, overheadBar)
		header = ""
	}
}

// lossBar is the share of its rate that a query may lose to checkpoints.
const lossBar = 0.05

// losses prints what checkpoints cost the runs that were done with and without them.
func losses(w io.Writer, all []line) {
	order, byCase := grouped(all)
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	defer func() { _ = tw.Flush() }()
	header := false
	for _, k := range order {
		for _, e := range slices.Sorted(maps.Keys(byCase[k])) {
			without := k
			without.interval = 0
			base := byCase[without][e]
			if k.interval == 0 || len(base) == 0 {
				continue
			}
			if !header {
				header = true
				_, _ = fmt.Fprintln(tw, "\njob\tsetup\tp\tengine\tcheckpoints\tless events/s\tmore CPU\tbar")
			}
			with := byCase[k][e]
			rate := 1 - measure.Median(with, func(l line) float64 { return l.EventsPerS })/measure.Median(base, func(l line) float64 { return l.EventsPerS })
			cpu := measure.Median(with, func(l line) float64 { return l.CPU })/measure.Median(base, func(l line) float64 { return l.CPU }) - 1
			missed := ""
			if e == engine && rate > lossBar {
				missed = " MISSED"
			}
			taken := fmt.Sprintf("every %d ms", k.interval)
			if c := with[len(with)-1].Checkpoints; c != nil {
				taken = fmt.Sprintf("%d, %s", c.Completed, taken)
			}
			_, _ = fmt.Fprintf(tw, "%s\t%s\t%d\t%s\t%s\t%.1f %%%s\t%.1f %%\t%.0f %%\n", k.job, k.setup, k.p, e, taken, rate*100, missed, cpu*100,
				lossBar*100)
		}
	}
}

// limit is what a figure of flink-go shall not exceed, whatever Flink does. All are milliseconds.
type limit struct {
	job, name string
	of        func(line) (ms float64, ok bool)
	most      float64
}

func limits() []limit {
	of := func(get func(*failover) float64) func(line) (float64, bool) {
		return func(l line) (float64, bool) {
			if l.Failover == nil {
				return 0, false
			}
			return get(l.Failover), true
		}
	}
	lost := func(get func(*leaderLost) float64) func(line) (float64, bool) {
		return func(l line) (float64, bool) {
			if l.LeaderLost == nil {
				return 0, false
			}
			return get(l.LeaderLost), true
		}
	}
	return []limit{
		{"ha", "REST served again, p99", lost(func(l *leaderLost) float64 { return l.RESTP99 }), 3000},
		{"ha", "sinks silent, max", lost(func(l *leaderLost) float64 { return l.SilentMax }), 200},
		{"ha", "no commit, max", lost(func(l *leaderLost) float64 { return l.CommittedMax }), 1500}, // an interval and 0.5 s
		{"ha", "restarts", lost(func(l *leaderLost) float64 { return float64(l.Restarts) }), 0},
		{"failover-state", "silence p50", of(func(f *failover) float64 { return f.SilentP50 }), 500},
		{"failover-state", "silence p99", of(func(f *failover) float64 { return f.SilentP99 }), 3000},
		{"upgrade", "silence p50", of(func(f *failover) float64 { return f.SilentP50 }), 300},
		{"upgrade", "silence max", of(func(f *failover) float64 { return f.SilentMax }), 1000},
		{"sync", "tasks stand still, p99", func(l line) (float64, bool) {
			if l.Stalls == nil {
				return 0, false
			}
			return float64(l.Stalls.P99), true
		}, 5},
		{"state", "longest checkpoint", func(l line) (float64, bool) {
			if l.Checkpoints == nil {
				return 0, false
			}
			return l.Checkpoints.Duration.Max, true
		}, 2000},
	}
}

// judge prints the figures that have limits, each the median of its runs.
func judge(w io.Writer, all []line) {
	order, byCase := grouped(all)
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	defer func() { _ = tw.Flush() }()
	header := false
	for _, k := range order {
		for _, limit := range limits() {
			if limit.job != k.job {
				continue
			}
			var with []line
			for _, l := range byCase[k][engine] {
				if _, ok := limit.of(l); ok {
					with = append(with, l)
				}
			}
			if len(with) == 0 {
				continue
			}
			if !header {
				header = true
				_, _ = fmt.Fprintln(tw, "\njob\tsetup\tfigure of flink-go\tms\tat most")
			}
			ms, missed := measure.Median(with, func(l line) float64 { v, _ := limit.of(l); return v }), ""
			if ms > limit.most {
				missed = " MISSED"
			}
			_, _ = fmt.Fprintf(tw, "%s\t%s\t%s\t%.0f%s\t%.0f\n", k.job, strings.TrimSpace(k.setup+" "+k.variant), limit.name, ms, missed, limit.most)
		}
	}
}

// verdict is a ratio, marked if it misses its bar.
func verdict(ratio, bar float64) string {
	if ratio < bar {
		return fmt.Sprintf("%.2fx MISSED", ratio)
	}
	return fmt.Sprintf("%.2fx", ratio)
}

// caseKey is what runs must have in common to be compared.
type caseKey struct {
	job, setup, variant string
	p                   int
	events              float64
	interval            int64
}

// grouped returns the runs by case and engine, and the cases in the order in which they first ran.
func grouped(all []line) (order []caseKey, byCase map[caseKey]map[string][]line) {
	byCase = map[caseKey]map[string][]line{}
	for _, l := range all {
		k := caseKey{l.Job, l.Setup, l.Variant, l.Parallelism, l.Events, l.Interval}
		switch l.Job {
		case "state", "failover", "failover-state", "upgrade":
			k.events = 0 // as many as there were time for
		}
		if byCase[k] == nil {
			byCase[k] = map[string][]line{}
			order = append(order, k)
		}
		byCase[k][l.Engine] = append(byCase[k][l.Engine], l)
	}
	return order, byCase
}
