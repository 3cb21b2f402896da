package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/test/chaos/history"
)

// lastingPrefix makes an operation of the name of a fault: see run.endure.
const lastingPrefix = "lasting-"

// generator yields the rounds of a run.
type generator struct {
	options
	operations, faults, lasting history.Weights
}

func newGenerator(o options) (*generator, error) {
	if !slices.Contains([]string{"faults", "explain", "soak"}, o.Mode) {
		return nil, fmt.Errorf("-mode is faults, explain or soak, not %q", o.Mode)
	}
	for _, step := range o.Steps {
		if operations[step.Kind].do == nil && faults[strings.TrimPrefix(step.Kind, lastingPrefix)].inject == nil {
			return nil, fmt.Errorf("step %s is none of the operations %v or the faults %v",
				step, slices.Sorted(maps.Keys(operations)), slices.Sorted(maps.Keys(faults)))
		}
	}
	only, onlyErr := regexp.Compile(o.Only)
	without, withoutErr := regexp.Compile(cmp.Or(o.Without, "^$"))
	if err := errors.Join(onlyErr, withoutErr); err != nil {
		return nil, err
	}
	g := &generator{o, history.Weights{}, history.Weights{}, history.Weights{}}
	add := func(to history.Weights, kind string, weight int, suitsMode bool) {
		if suitsMode && weight > 0 && only.MatchString(kind) && !without.MatchString(kind) {
			to[kind] = weight
		}
	}
	for kind, op := range operations {
		add(g.operations, kind, op.weight, o.Mode == "faults" || o.Mode == "soak" && op.routine)
	}
	for kind, f := range faults {
		add(g.faults, kind, f.weight, o.Mode == "faults")
		add(g.lasting, lastingPrefix+kind, 1,
			o.Mode == "faults" && f.survivable || o.Mode == "explain" && f.diagnosis.words != "")
	}
	if len(g.operations)+len(g.faults)+len(g.lasting) == 0 {
		return nil, errors.New("-only and -without leave nothing to draw in this mode")
	}
	return g, nil
}

func (g *generator) rounds(yield func(history.Steps) bool) {
	began := time.Now()
	goesOn := func(round int) bool {
		switch {
		case len(g.Steps) > 0:
			return slices.ContainsFunc(g.Steps, func(s history.Step) bool { return s.Round >= round })
		case g.Rounds > 0:
			return round <= g.Rounds
		}
		return time.Since(began) < g.Duration
	}
	for round := 0; goesOn(round); round++ {
		steps := g.draw(round)
		if len(steps) > 0 && !yield(steps) {
			return
		}
	}
}

func (g *generator) draw(round int) history.Steps {
	r := rand.New(rand.NewPCG(g.Seed, uint64(round)))
	one := func(kind string) history.Steps { return history.Weights{kind: 1}.Draw(r, round, 1) }
	switch {
	case len(g.Steps) > 0:
		return slices.DeleteFunc(slices.Clone(g.Steps), func(s history.Step) bool { return s.Round != round })
	case round == 0:
		return one("submit-pipeline")
	case round == 1 && g.OldBin != "":
		return slices.Concat(one("create-table"), g.faults.Draw(r, round, r.IntN(2)), one("upgrade-flink-go"))
	case g.Mode == "soak":
		return slices.Concat(g.operations.Draw(r, round, 6), one("tidy"))
	case g.Mode == "explain" || r.IntN(10) == 0:
		return g.lasting.Draw(r, round, 1)
	}
	var steps history.Steps
	mostFaults := oneOf(r, 0, 2, 2, 3, 3)
	for range 1 + r.IntN(4) {
		steps = slices.Concat(steps, g.faults.Draw(r, round, r.IntN(mostFaults+1)), g.operations.Draw(r, round, 1))
	}
	return steps
}

func oneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func between(r *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(r.Int64N(int64(most-least)))
}

// pick chooses one of the things that suit, or returns errSkipped.
func pick[T fmt.Stringer](r *rand.Rand, all []T, suits func(T) bool) (chosen T, err error) {
	weights, byName := history.Weights{}, map[string]T{}
	for _, thing := range all {
		if suits(thing) {
			weights[thing.String()], byName[thing.String()] = 1, thing
		}
	}
	if len(weights) == 0 {
		return chosen, errSkipped
	}
	return byName[weights.Choose(r.Uint64())], nil
}
