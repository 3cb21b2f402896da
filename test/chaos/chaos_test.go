package main

import (
	"maps"
	"slices"
	"testing"

	"go.uber.org/goleak"

	"github.com/flink-go/flink-go/test/chaos/history"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func historyOf(t *testing.T, o options) history.Steps {
	t.Helper()
	g, err := newGenerator(o)
	if err != nil {
		t.Fatal(err)
	}
	return slices.Concat(slices.Collect(g.rounds)...)
}

func TestEveryKindIsDrawnAndReplayed(t *testing.T) {
	soak := historyOf(t, options{Mode: "soak", Rounds: 50})
	steps := historyOf(t, options{Mode: "faults", Rounds: 300, OldBin: "old"})
	if !slices.Equal(historyOf(t, options{Mode: "faults", Seed: 1, Steps: steps}), steps) {
		t.Error("the replay has other steps")
	}
	for _, kind := range slices.AppendSeq(slices.Collect(maps.Keys(operations)), maps.Keys(faults)) {
		isKind := func(s history.Step) bool { return s.Kind == kind }
		if slices.ContainsFunc(soak, isKind) != operations[kind].routine {
			t.Errorf("a soak must have %s if and only if it is routine", kind)
		}
		if kind != "tidy" && !slices.ContainsFunc(steps, isKind) {
			t.Errorf("%s is never drawn", kind)
		}
	}
}

func TestVerdictsOnExplain(t *testing.T) {
	for _, c := range []struct {
		fault           diagnosis
		cause, sentence string
		behind          bool
		want            verdict
	}{
		{noSpace, "failures", "The job is failing because of: write: no space left on device.", true, named},
		{noSpace, "failures", "The job is failing because of: write …", true, vague},
		{noSpace, "none", "Nothing holds the job back.", false, unaffected},
		{noSpace, "none", "Nothing holds the job back.", true, wrong},
		{noMount, "failures", "The job is failing because of: sync: input/output error.", true, wrong},
		{network, "missing-slots", "Start more TaskManagers.", true, wrong},
		{waitingFunction, "garbage-collection", "GC takes the time, for what callService allocates.", false, wrong},
	} {
		got := c.fault.judge(explanation{Cause: c.cause, Sentence: c.sentence}, c.behind)
		if got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestCommandsAreTakenFromMessages(t *testing.T) {
	for message, want := range map[string][]string{
		"it waits (flink-go registry add jm1@a.example:6124, or replace)": {"registry", "add", "jm1@a.example:6124"},
		"For that, run flink-go registry recover.\nTerm 3":                {"registry", "recover"},
		"see flink-go list, or run flink-go registry recover on jm2":      {"registry", "recover"},
		"the registry waits": nil,
	} {
		got := advisedCommand(message, "registry")
		if !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", message, got, want)
		}
	}
}
