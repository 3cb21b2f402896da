//go:build e2e

package service

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/service"
	"github.com/flink-go/flink-go/internal/testkit/programs"
	"github.com/flink-go/flink-go/test/chaos/machine"
)

// site is a folder with a configuration, in which the example and flink-go run.
type site struct {
	t                 *testing.T
	dir, bin, example string
	ports             []int
}

func newSite(t *testing.T) *site {
	s := &site{t: t, dir: t.TempDir(), ports: must(machine.FreePorts(3))}
	s.bin = must(programs.Build(t.Context(), "./cmd/flink-go", "./examples/leaderboard"))
	s.example = filepath.Join(s.bin, "leaderboard")
	s.write("config.yaml", "")
	return s
}

func (s *site) address(port int) string { return fmt.Sprint("localhost:", s.ports[port]) }

func (s *site) write(name, text string) {
	wantError(s.t, os.WriteFile(filepath.Join(s.dir, name), []byte(strings.ReplaceAll(text, "$SITE", s.dir)), 0o600), nil)
}

func (s *site) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join(s.bin, program), args...)
	cmd.Dir, cmd.Env = s.dir, append(os.Environ(), "FLINK_CONF_DIR="+s.dir, "HOME="+s.dir)
	return cmd
}

func (s *site) try(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	out, err := s.command(ctx, "flink-go", args...).CombinedOutput()
	s.t.Logf("flink-go %v\n%s", args, out)
	return string(out), err
}

func (s *site) run(args ...string) string {
	s.t.Helper()
	out, err := s.try(args...)
	wantError(s.t, err, nil)
	return out
}

// serve starts the example, and returns the function that ends it.
func (s *site) serve(args ...string) (end func(os.Signal)) {
	cmd := s.command(s.t.Context(), "leaderboard", append(args, "-listen", s.address(0))...)
	cmd.Stderr = s.t.Output()
	wantError(s.t, cmd.Start(), nil)
	s.t.Cleanup(func() { _ = cmd.Wait() })
	return func(signal os.Signal) {
		wantError(s.t, cmd.Process.Signal(signal), nil)
		_ = cmd.Wait()
	}
}

// startCluster returns the processes of the TaskManagers.
func (s *site) startCluster(settings string, args ...string) []int {
	ports := fmt.Sprintf("jobmanager.rpc.port: %d\nrest.port: %d\n", s.ports[1], s.ports[2])
	s.write("config.yaml", ports+"io.tmp.dirs: $SITE\nenv.pid.dir: $SITE\nenv.log.dir: $SITE\n"+
		"execution.checkpointing.dir: $SITE/checkpoints\n"+settings)
	s.t.Cleanup(func() { s.run("cluster", "stop") })
	var started struct{ TaskManagers []int }
	cmd := s.command(s.t.Context(), "flink-go", append([]string{"cluster", "start", "--json", "--slots", "3"}, args...)...)
	cmd.Stderr = s.t.Output()
	out, err := cmd.Output()
	wantError(s.t, err, nil)
	wantError(s.t, json.Unmarshal(out, &started), nil)
	return started.TaskManagers
}

// findWorker returns one of the job's workers, and its TaskManager.
func (s *site) findWorker(taskManagers []int) (worker, parent int) {
	for _, parent := range taskManagers {
		out, _ := exec.Command("pgrep", "--newest", "--parent", strconv.Itoa(parent)).Output()
		if worker, err := strconv.Atoi(strings.TrimSpace(string(out))); err == nil {
			return worker, parent
		}
	}
	s.t.Fatal("no TaskManager has a worker")
	return 0, 0
}

func TestLeaderboardAsOneBinaryIsLinearizable(t *testing.T) {
	s, alerts := newSite(t), receive(t, accept)
	end := s.serve("-alerts", alerts.URL)
	h := record(t, s.address(0))
	h.progress()
	for i, signal := range []os.Signal{os.Kill, os.Kill, syscall.SIGTERM, os.Kill} {
		end(signal)
		s.write("config.yaml", fmt.Sprint("parallelism.default: ", 1+i%3))
		end = s.serve("-alerts", alerts.URL)
		h.progress()
	}
	h.check(alerts)
}

//ci:always
func TestLeaderboardOnAClusterIsLinearizable(t *testing.T) {
	s, alerts := newSite(t), receive(t, accept)
	taskManagers := s.startCluster("", "--jobmanagers", "3", "--taskmanagers", "2")
	addresses := regexp.MustCompile(`http://[\w.]+:\d+`).FindAllString(s.run("cluster", "status"), -1)
	s.run("run", "-d", "-p", "2", s.example, "-alerts", alerts.URL)
	s.serve("-cluster", strings.Join(addresses, ","))
	h := record(t, s.address(0))
	kill := func(pid int) { wantError(t, syscall.Kill(pid, syscall.SIGKILL), nil) }
	for _, step := range []func(){
		func() { worker, _ := s.findWorker(taskManagers); kill(worker) },
		func() { s.run("rescale", "-p", "3", "leaderboard") },
		func() { s.run("upgrade", "leaderboard", s.example, "-alerts", alerts.URL+"/second") },
		func() { _, parent := s.findWorker(taskManagers); kill(parent) },
		func() { s.run("rollback", "leaderboard") },
		func() {
			leader := regexp.MustCompile(`pid (\d+)\), leads`).FindStringSubmatch(s.run("cluster", "status"))
			kill(must(strconv.Atoi(leader[1])))
		},
		func() {
			s.run("stop", "-p", s.dir+"/stopped", "leaderboard")
			s.run("run", "-d", "-s", must(filepath.Glob(s.dir + "/stopped/*"))[0], s.example, "-alerts", alerts.URL)
		},
	} {
		h.progress()
		step()
	}
	h.progress()
	h.check(alerts)
}

// The new version takes orders and adds them up wrongly. No client may see that, and no order may be lost with it.
func TestRevertedUpgradeAndRefusedRefillLeaveNoTrace(t *testing.T) {
	s, alerts := newSite(t), receive(t, accept)
	doomed := filepath.Join(must(programs.Build(t.Context(), "./test/e2e/programs/doomed")), "doomed")
	s.startCluster("")
	s.run("run", "-d", "-p", "2", s.example, "-alerts", alerts.URL)
	s.serve("-cluster", s.address(2))
	h := record(t, s.address(0))
	h.progress()
	out, err := s.try("upgrade", "leaderboard", doomed, "-alerts", alerts.URL)
	wantText(t, err, "exit status")
	wantText(t, out, "the new version has taken an order")
	h.progress()
	s.write("new.sql", `CREATE TABLE a (n INT) WITH ('connector' = 'datagen');
		CREATE TABLE b (n INT) WITH ('connector' = 'blackhole'); INSERT INTO b SELECT n FROM a;`)
	for program, want := range map[string]string{s.example: "SQL script", "new.sql": "cannot be refilled"} {
		out, err = s.try("upgrade", "--refill", "leaderboard", program)
		wantText(t, err, "exit status")
		wantText(t, out, want)
	}
	h.progress()
	h.check(alerts)
}

func TestServiceOfASecuredCluster(t *testing.T) {
	const reader, writer = "reader-0123456789", "writer-0123456789"
	s, ctx := newSite(t), t.Context()
	s.run("certs", "--dir", s.dir+"/certs")
	s.write("certs/rest.token", "admin-0123456789\nservice view:spent "+reader+"\nservice input:orders "+writer+"\n")
	s.startCluster(`nettyconnector.ssl.enabled: true
security.ssl.internal.enabled: true
security.ssl.internal.keystore: $SITE/certs
security.ssl.rest.enabled: true
rest.auth.type: token
rest.auth.token-file: $SITE/certs/rest.token`)
	trusted := &tls.Config{RootCAs: x509.NewCertPool()}
	trusted.RootCAs.AppendCertsFromPEM(must(os.ReadFile(s.dir + "/certs/ca.pem")))
	as := func(token string) *service.Client {
		c := must(service.Connect(s.address(2), service.Options{TLS: trusted, BearerToken: func() string { return token }}))
		t.Cleanup(c.Close)
		return c
	}
	wantError(t, errorOf(service.OpenView[string, int](ctx, as(reader), "spent")), service.ErrNotFound)
	s.run("run", "-d", "-p", "2", s.example)
	orders := must(service.OpenInput[order](ctx, as(writer), "orders"))
	spent := must(service.OpenView[string, int](ctx, as(reader), "spent"))
	wantError(t, errorOf(service.OpenInput[order](ctx, as(reader), "orders")), service.ErrDenied)
	wantError(t, errorOf(service.OpenView[string, int](ctx, as(writer), "spent")), service.ErrDenied)
	kept := must(orders.Send(ctx, order{"1", "ann", 7}))
	wantSpent(t, spent, "ann", 7, kept)

	wantText(t, s.run("views"), "spent\n")
	wantText(t, s.run("views", "spent", "ann", "--after", kept.String()), `{"key":"ann","value":7}`)
	wantText(t, fmt.Sprint(s.try("views", "spent", "bob")), `has no key "bob"`)
	if strings.Contains(s.run("topics"), "spent") {
		t.Error("a view is listed as a topic")
	}
	wantText(t, fmt.Sprint(s.try("run", "-d", s.example)), `is running, and has the input "orders"`)

	s.run("savepoint", "leaderboard", s.dir+"/older")
	wantSpent(t, spent, "ann", 8, must(orders.Send(ctx, order{"2", "ann", 1})))
	wantText(t, s.run("cancel", "leaderboard"), "flink-go run -s")
	if len(must(filepath.Glob(s.dir+"/checkpoints/*/chk-*/_metadata"))) == 0 {
		t.Error("the cancellation has deleted acknowledged records")
	}
	older := must(filepath.Glob(s.dir + "/older/*"))[0]
	wantText(t, fmt.Sprint(s.try("run", "-d", s.example)), "with the same options, and with -s file:")
	wantText(t, fmt.Sprint(s.try("run", "-d", "-n", "-s", older, s.example)), "with the same options, and with -s file:")
	wantError(t, os.RemoveAll(s.dir+"/checkpoints/_input-orders"), nil)
	s.run("run", "-d", "-s", older, s.example)
	wantError(t, errorOf(spent.Get(ctx, "ann")), service.ErrLost)
	wantSpent(t, must(service.OpenView[string, int](ctx, as(reader), "spent")), "ann", 7, kept, must(orders.Send(ctx)))
	wantText(t, s.run("explain", "leaderboard"), "acknowledged in between are lost")
}

func TestDrainPostsWhatIsLeft(t *testing.T) {
	s := newSite(t)
	alerts := receive(t, func(order, http.Header) int { <-time.After(100 * time.Millisecond); return http.StatusOK })
	s.startCluster("")
	s.run("run", "-d", s.example, "-alerts", alerts.URL)
	client := must(service.Connect(s.address(2), service.Options{}))
	defer client.Close()
	orders, _ := openShop(t, client)
	var batch []order
	for i := range 40 {
		batch = append(batch, order{fmt.Sprint(i), "ann", 100})
	}
	must(orders.Send(t.Context(), batch...))
	s.run("stop", "--drain", "-p", s.dir+"/stopped", "leaderboard")
	wantText(t, alerts.await(t, len(batch)), fmt.Sprint(batch))
}

// Both jobs start from the last savepoint, and the second gets its slots when the first has acknowledged more. They run
// on two clusters with one checkpoint directory, because one cluster would refuse the second at its submission.
func TestJobThatHasWaitedForItsSlotsIsCheckedAgain(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	s.startCluster("")
	s.run("run", "-d", s.example)
	client := must(service.Connect(s.address(2), service.Options{}))
	defer client.Close()
	orders, spent := openShop(t, client)
	must(orders.Send(ctx, order{"1", "ann", 1}))
	s.run("stop", "-p", s.dir+"/stopped", "leaderboard")
	run := func(on *site, args ...string) string {
		flags := []string{"run", "-d", "-p", "3", "-Dexecution.checkpointing.dir=file://" + s.dir + "/checkpoints"}
		return regexp.MustCompile(`JobID (\w+)`).FindStringSubmatch(on.run(append(flags, args...)...))[1]
	}
	other := newSite(t)
	other.startCluster("")
	occupant := run(other, filepath.Join(must(programs.Build(ctx, "./test/e2e/programs/renamed")), "renamed"))
	other.awaitViews("seen")
	stopped := must(filepath.Glob(s.dir + "/stopped/*"))[0]
	second, first := run(other, "-s", stopped, s.example), run(s, "-s", stopped, s.example)
	must(orders.Send(ctx, order{"2", "ann", 1}))
	last := regexp.MustCompile(`run -s (\S+)`).FindStringSubmatch(s.run("cancel", first))[1]
	other.run("cancel", occupant)
	hasFailed := func() bool { return strings.Contains(other.run("list", "-a"), "FAILED") }
	for deadline := time.Now().Add(patience); !hasFailed(); <-time.After(time.Second) {
		if time.Now().After(deadline) {
			t.Fatal("the second job runs: ", other.run("explain", second))
		}
	}
	run(s, "-s", last, s.example)
	wantSpent(t, spent, "ann", 3, must(orders.Send(ctx, order{"3", "ann", 1})))
}
