//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/flink-go/flink-go/internal/testkit/prereq"
	"github.com/flink-go/flink-go/test/chaos/machine"
	hosts "github.com/flink-go/flink-go/test/chaos/site"
)

// site is hosts that an operator sets up by the manual. Each has a mount namespace, in which the folder "local" is its
// own disk. Host 0 is the operator's.
type site struct {
	t       *testing.T
	dir     string
	ports   []int
	hosts   []*hosts.Namespaces
	daemons map[string]*exec.Cmd
}

const siteHosts = 3

func newSite(t *testing.T) *site {
	if err := exec.Command("unshare", "-m", "true").Run(); err != nil {
		prereq.Missing(t, "hosts with their own disks need root and unshare")
	}
	s := &site{t: t, dir: t.TempDir(), daemons: map[string]*exec.Cmd{}}
	var err error
	s.ports, err = machine.FreePorts(3 * siteHosts)
	s.must(err)
	t.Cleanup(s.close)
	for host := range siteHosts + 1 {
		spaces, err := hosts.NewNamespaces(s.dir,
			fmt.Sprintf("mkdir -p local shared conf disk%d/tmp disk%[1]d/certs; mount --bind disk%[1]d local", host))
		s.must(err)
		s.hosts = append(s.hosts, spaces)
	}
	return s
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) path(name string) string { return filepath.Join(s.dir, name) }

func (s *site) close() {
	// The JobManagers come first, so that no job is moved.
	for _, name := range slices.Sorted(maps.Keys(s.daemons)) {
		s.stop(syscall.SIGTERM, name)
	}
	for _, host := range s.hosts {
		host.Close()
	}
	logs, _ := filepath.Glob(s.path("*.log"))
	for _, name := range logs {
		if content, err := os.ReadFile(name); err == nil && s.t.Failed() {
			s.t.Logf("== %s\n%s", name, content[max(0, len(content)-8000):])
		}
	}
}

// configure writes the configuration of all hosts. $SITE stands for their folder.
func (s *site) configure(lines ...string) {
	text := strings.ReplaceAll(strings.Join(lines, "\n"), "$SITE", s.dir)
	s.must(os.WriteFile(s.path("conf/config.yaml"), []byte(text), 0o600))
}

func (s *site) oneJobManager() string {
	return fmt.Sprintf("jobmanager.rpc.port: %d\nrest.port: %d", s.ports[0], s.ports[2])
}

func (s *site) threeJobManagers() string {
	var peers []string
	for i := range siteHosts {
		peers = append(peers, fmt.Sprintf("jm%d@localhost:%d/%d/%d", i+1, s.ports[3*i], s.ports[3*i+1], s.ports[3*i+2]))
	}
	return "high-availability.type: raft\nhigh-availability.raft.peers: " + strings.Join(peers, ";")
}

// command is a line of the shell on a host, where $ID names the host's JobManager.
func (s *site) command(ctx context.Context, host int, line string) *exec.Cmd {
	cmd := s.hosts[host].Command(ctx, "bash", "-ec", "umask 077; "+line)
	cmd.Env = append(os.Environ(), "FLINK_CONF_DIR="+s.path("conf"), "HOME="+s.dir, "BIN="+binDir,
		"PATH="+binDir+":"+os.Getenv("PATH"), fmt.Sprint("HOST=", host),
		fmt.Sprint("ID=-Dhigh-availability.raft.id=jm", host))
	return cmd
}

func (s *site) try(host int, line string) (string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	out, err := s.command(ctx, host, line).CombinedOutput()
	return string(out), err
}

func (s *site) run(host int, line string) string {
	s.t.Helper()
	out, err := s.try(host, line)
	s.t.Logf("host %d: %s\n%s", host, line, out)
	s.must(err)
	return out
}

func (s *site) refused(host int, line, reason string) {
	s.t.Helper()
	if out, err := s.try(host, line); err == nil || !strings.Contains(out, reason) {
		s.t.Fatalf("host %d: %s: want a refusal with %q, got %v: %s", host, line, reason, err, out)
	}
}

// await repeats a command of the operator until it prints a text.
func (s *site) await(line, want string) {
	s.t.Helper()
	for began := time.Now(); ; <-time.After(time.Second / 2) {
		out, _ := s.try(0, line)
		if strings.Contains(out, want) {
			return
		}
		if time.Since(began) > patience {
			s.t.Fatalf("%s does not print %q, but: %s", line, want, out)
		}
	}
}

// start starts daemons with names such as jm1 and tm3.
func (s *site) start(names ...string) {
	for _, name := range names {
		role := map[string]string{"jm": "jobmanager $ID", "tm": "taskmanager"}[name[:2]]
		line := fmt.Sprintf("exec flink-go %s >>%s.log 2>&1", role, name)
		s.daemons[name] = s.command(context.Background(), int(name[2]-'0'), line)
		s.must(s.daemons[name].Start())
	}
}

func (s *site) stop(signal syscall.Signal, names ...string) {
	for _, name := range names {
		_ = s.daemons[name].Process.Signal(signal) // It may have ended.
	}
	for _, name := range names {
		_ = s.daemons[name].Wait()
		delete(s.daemons, name)
	}
}
