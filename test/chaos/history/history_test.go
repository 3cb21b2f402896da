package history

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func draw(seed uint64, n int) Steps {
	return Weights{"kill": 1, "cut-link": 3}.Draw(rand.New(rand.NewPCG(seed, 0)), 1, n)
}

func TestSeedAndTextRepeatAHistory(t *testing.T) {
	var parsed Steps
	if err := parsed.Set(draw(1, 20).String()); err != nil || !slices.Equal(parsed, draw(1, 20)) {
		t.Errorf("got %v and %v, want %v", parsed, err, draw(1, 20))
	}
	if parsed.Set("1:kill") == nil {
		t.Error("a step without a seed is accepted")
	}
}

func TestKindsAreDrawnByWeight(t *testing.T) {
	kills := len(slices.DeleteFunc(draw(1, 4000), func(s Step) bool { return s.Kind != "kill" }))
	if kills < 900 || kills > 1100 {
		t.Errorf("%d of 4000 steps are kills, want a quarter", kills)
	}
}

func TestShortenKeepsOnlyTheCauses(t *testing.T) {
	for seed := range uint64(20) {
		steps := draw(seed, 41)
		causes, calls := Steps{steps[seed], steps[2*seed+1]}, 0
		fails := func(s Steps) bool {
			calls++
			return slices.Contains(s, causes[0]) && slices.Contains(s, causes[1])
		}
		short := Shorten(steps, 3, fails)
		if calls != 3 || !fails(short) {
			t.Errorf("seed %d: %d calls have left %v", seed, calls, short)
		}
		short = Shorten(steps, 100, fails)
		if !slices.Equal(short, causes) {
			t.Errorf("seed %d: got %v, want %v", seed, short, causes)
		}
	}
}
