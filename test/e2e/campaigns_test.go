//go:build e2e

package e2e

import (
	"testing"

	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

// The tests of this file wait for hours, so they are a stage of their own, which runs beside the others.

func TestChaosForAnHour(t *testing.T) {
	prereq.From(t, prereq.Release, "it takes an hour")
	t.Parallel()
	playChaos(t, " begins: ", "-seed", "100", "-runs", "6", "-duration", "10m")
}

func TestExplainNamesGeneratedFaults(t *testing.T) {
	prereq.From(t, prereq.Release, "each fault lasts 30 seconds")
	t.Parallel()
	playChaos(t, "verdict on ", "-seed", "1", "-mode", "explain", "-rounds", "30")
}

func TestUsageLevelsOffInASoak(t *testing.T) {
	prereq.From(t, prereq.Release, "it takes two hours")
	t.Parallel()
	playChaos(t, ":tidy:", "-seed", "1", "-mode", "soak", "-duration", "2h")
}
