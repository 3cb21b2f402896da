//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

// TestFlinkCLI: the command line of an unmodified Apache Flink, of the distribution that FLINK_HOME names or servers/flink.sh
// installed, works against a cluster: it lists, takes checkpoints and savepoints, removes them, stops and cancels, with its own
// words and exit codes.
func TestFlinkCLI(t *testing.T) {
	t.Parallel()
	ask := func(command string) string {
		var why strings.Builder
		cmd := exec.Command("servers/flink.sh", command)
		cmd.Stderr = &why
		out, err := cmd.Output()
		if err != nil {
			prereq.Missing(t, strings.TrimSpace(why.String()))
		}
		return strings.TrimSpace(string(out))
	}
	home, javaHome := os.Getenv("FLINK_HOME"), ask("java-home")
	if home == "" {
		home = ask("home")
	}
	c := startSession(t)
	flink := func(wantOK bool, pattern string, args ...string) string {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		cmd := exec.CommandContext(ctx, filepath.Join(home, "bin", "flink"), append(args[:1:1], append([]string{"-m", strings.TrimPrefix(c.rest, "http://")}, args[1:]...)...)...)
		cmd.Env = append(os.Environ(), "FLINK_LOG_DIR="+c.dir, "JAVA_HOME="+javaHome,
			"JVM_ARGS=-XX:TieredStopAtLevel=1 -XX:+UseSerialGC")
		b, err := cmd.CombinedOutput()
		out := string(b)
		if (err == nil) != wantOK {
			t.Fatalf("flink %v: %v\n%s", args, err, out)
		}
		found := regexp.MustCompile(pattern).FindStringSubmatch(out)
		if found == nil {
			t.Fatalf("flink %v: want %s in\n%s", args, pattern, out)
		}
		return found[len(found)-1]
	}
	flink(true, `: `+c.job+` : nexmark-q5 \(RUNNING\)`, "list")
	savepoint := flink(true, `Savepoint completed\. Path: (\S+)`, "savepoint", c.job)
	if !prereq.Long() { // Each call starts three JVMs.
		flink(true, `Cancelled job `+c.job, "cancel", c.job)
		c.await("CANCELED")
		return
	}
	flink(true, `Checkpoint \d+ for job `+c.job+` completed\.`, "checkpoint", c.job)
	flink(true, `Savepoint '.*' disposed\.`, "savepoint", "-d", savepoint)
	flink(true, `Savepoint completed\. Path: (\S+)`, "stop", c.job)
	c.await("FINISHED") // which is stored after the savepoint
	flink(true, `: `+c.job+` : nexmark-q5 \(FINISHED\)`, "list", "-a")
	flink(false, `already reached another terminal state`, "cancel", c.job)
	flink(false, `Job 0{31}1 not found`, "cancel", strings.Repeat("0", 31)+"1")

	c.startJob()
	flink(true, `Cancelled job `+c.job, "cancel", c.job)
	c.await("CANCELED")
}

// await waits for a state of the job.
func (c *sessionCluster) await(state string) {
	c.t.Helper()
	if err := poll(patience, func() error {
		var j struct{ State string }
		if err := c.read("/jobs/"+c.job, &j); err != nil {
			return err
		}
		if j.State != state {
			return fmt.Errorf("%s is %s, not %s", c.job, j.State, state)
		}
		return nil
	}); err != nil {
		c.t.Error(err)
	}
}
