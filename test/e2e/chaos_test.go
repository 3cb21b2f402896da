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

// TestChaos plays a short generated history. `make chaos` plays long ones.
//
//ci:always
func TestChaos(t *testing.T) {
	t.Parallel()
	if err := hosts.Available(); err != nil {
		prereq.Missing(t, err.Error())
	}
	out, err := exec.CommandContext(t.Context(), filepath.Join(binDir, "chaos"),
		"-bin", binDir, "-seed", "2", "-rounds", "2", "-shorten", "0").CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatal(err)
	}
	if !regexp.MustCompile(`(?s) begins: .* [1-9]\d* records checked`).Match(out) {
		t.Error("the history has no fault, or no output")
	}
}
