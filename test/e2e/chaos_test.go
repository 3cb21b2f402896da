//go:build e2e

package e2e

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/flink-go/flink-go/internal/testkit/prereq"
	hosts "github.com/flink-go/flink-go/test/chaos/site"
)

// TestChaos plays a short generated history.
//
//ci:always
func TestChaos(t *testing.T) {
	t.Parallel()
	playChaos(t, " begins: ", "-seed", "2", "-rounds", "2")
}

// playChaos runs test/chaos, whose timeline must have an event and checked records.
func playChaos(t *testing.T, event string, flags ...string) {
	t.Helper()
	if err := hosts.Available(); err != nil {
		prereq.Missing(t, err.Error())
	}
	flags = append(flags, "-bin", binDir, "-shorten", "0")
	out, err := exec.CommandContext(t.Context(), filepath.Join(binDir, "chaos"), flags...).CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatal(err)
	}
	if !regexp.MustCompile(`(?s)` + event + `.* [1-9]\d* records checked`).Match(out) {
		t.Errorf("the timeline has no %q, or no output", event)
	}
}
