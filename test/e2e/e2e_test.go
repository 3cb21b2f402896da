//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/flink-go/flink-go/internal/testkit/icebergtest"
	"github.com/flink-go/flink-go/internal/testkit/opensearchtest"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
	"github.com/flink-go/flink-go/internal/testkit/programs"
	"github.com/flink-go/flink-go/test/chaos/machine"
)

// mains are built once into a directory that scripts have on their PATH.
var mains = []string{
	"./cmd/flink-go", "./examples/nexmark", "./examples/scale", "./examples/pipeline", "./test/e2e/programs/misbehave",
	"./test/e2e/programs/tally",
}

// furtherMains are those that the smoke test does not need.
var furtherMains = []string{
	"./cmd/jobmanager", "./cmd/taskmanager", "./examples/wordcount", "./test/e2e/programs/faulty",
	"./test/e2e/programs/golden", "./test/e2e/programs/held", "./test/e2e/programs/accounts",
	"./test/e2e/programs/hoard", "./test/e2e/programs/staged", "./test/e2e/programs/wide",
	"./test/e2e/programs/backlog", "./test/e2e/programs/sums", "./test/e2e/programs/renames",
	"./test/chaos", "./test/chaos/audit", "./test/chaos/generated",
	"./test/differential", "./test/e2e/programs/fields",
}

var smoke = flag.Bool("smoke", false, "build only the programs of the smoke test")

var binDir string

func TestMain(m *testing.M) {
	flag.Parse()
	os.Exit(run(m))
}

func run(m *testing.M) int {
	if !*smoke {
		mains = append(mains, furtherMains...)
	}
	var err error
	if binDir, err = programs.Build(context.Background(), mains...); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer icebergtest.Stop()
	defer opensearchtest.Stop()
	return m.Run()
}

// TestSmoke runs the scripts that make test has.
func TestSmoke(t *testing.T) {
	t.Parallel()
	runScripts(t, "testdata/smoke")
}

func TestScripts(t *testing.T) {
	t.Parallel()
	runScripts(t, "testdata")
}

func runScripts(t *testing.T, dir string) {
	t.Helper()
	testscript.Run(t, testscript.Params{
		Dir:                 dir,
		RequireExplicitExec: true,
		Setup:               setup,
		Cmds:                commands,
		Condition: func(cond string) (bool, error) {
			if cond == "long" {
				return prereq.Long(), nil
			}
			holds, known := map[string]bool{"root": os.Getuid() == 0, "fuse": hasFUSE()}[cond]
			if !known {
				return false, fmt.Errorf("unknown condition %s", cond)
			}
			if !holds && prereq.Required() {
				return false, errors.New("this script needs " + cond)
			}
			return holds, nil
		},
	})
}

// patience is how long something may take that takes a moment on an idle machine. No test proves anything by it.
const patience = 5 * time.Minute

func freePort() (int, error) {
	ports, err := machine.FreePorts(1)
	if err != nil {
		return 0, err
	}
	return ports[0], nil
}

// goSettings let scripts compile with the caches of this user.
var goSettings = sync.OnceValues(func() (settings map[string]string, err error) {
	out, err := exec.Command("go", "env", "-json", "GOCACHE", "GOMODCACHE", "GOPATH", "GOPROXY", "GOFLAGS",
		"CGO_ENABLED").Output()
	if err == nil {
		err = json.Unmarshal(out, &settings)
	}
	return settings, err
})

// setup gives a script its own configuration, directories and ports, and ends what it leaves.
func setup(env *testscript.Env) error {
	rest, err := freePort()
	if err != nil {
		return err
	}
	rpc, err := freePort()
	if err != nil {
		return err
	}
	for _, d := range []string{"conf", "log", "pid", "scratch"} {
		if err := os.Mkdir(filepath.Join(env.WorkDir, d), 0o700); err != nil {
			return err
		}
	}
	conf := fmt.Sprintf("jobmanager.rpc.address: 127.0.0.1\njobmanager.rpc.port: %d\nrest.address: 127.0.0.1\nrest.port: %d\nrest.bind-port: %d\n"+
		"io.tmp.dirs: %s\nenv.log.dir: %s\nenv.pid.dir: %s\nheartbeat.interval: 500 ms\nheartbeat.timeout: 30 s\n", rpc, rest, rest,
		filepath.Join(env.WorkDir, "scratch"), filepath.Join(env.WorkDir, "log"), filepath.Join(env.WorkDir, "pid"))
	if err := os.WriteFile(filepath.Join(env.WorkDir, "conf", "flink-conf.yaml"), []byte(conf), 0o600); err != nil {
		return err
	}
	root, err := filepath.Abs("../..")
	if err != nil {
		return err
	}
	env.Setenv("PATH", binDir+string(os.PathListSeparator)+os.Getenv("PATH"))
	env.Setenv("BIN", binDir)
	env.Setenv("REPO", root)
	env.Setenv("FLINK_CONF_DIR", filepath.Join(env.WorkDir, "conf"))
	env.Setenv("REST", fmt.Sprintf("127.0.0.1:%d", rest))
	env.Setenv("RPC", fmt.Sprintf("127.0.0.1:%d", rpc))
	env.Setenv("HOME", env.WorkDir)
	env.Setenv("LONG", prereq.Size("", "1"))
	settings, err := goSettings()
	if err != nil {
		return err
	}
	for name, value := range settings {
		env.Setenv(name, value)
	}
	env.Defer(func() {
		for _, pid := range processesOf(env.WorkDir) {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	})
	return nil
}

// processesOf finds the processes that carry dir in their command line, environment or open working directory.
func processesOf(dir string) []int {
	var pids []int
	named := regexp.MustCompile(regexp.QuoteMeta(dir) + `([^\w-]|$)`) // not of a script whose name begins like this one's
	all, _ := filepath.Glob("/proc/[0-9]*")
	for _, p := range all {
		pid, _ := strconv.Atoi(filepath.Base(p))
		if pid == os.Getpid() {
			continue
		}
		cwd, _ := os.Readlink(filepath.Join(p, "cwd"))
		cmdline, _ := os.ReadFile(filepath.Join(p, "cmdline"))
		environ, _ := os.ReadFile(filepath.Join(p, "environ"))
		if named.MatchString(cwd) || named.Match(cmdline) || named.Match(environ) {
			pids = append(pids, pid)
		}
	}
	return pids
}

// leftover fails if a process of this script lives on. It waits for those that are about to end.
func leftover(ts *testscript.TestScript, neg bool, args []string) {
	dir := ts.MkAbs(".")
	err := poll(patience, func() error {
		if pids := processesOf(dir); len(pids) > 0 {
			var lines []string
			for _, pid := range pids {
				c, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
				lines = append(lines, fmt.Sprintf("%d %s", pid, bytes.ReplaceAll(c, []byte{0}, []byte(" "))))
			}
			return fmt.Errorf("processes are left:\n%s", strings.Join(lines, "\n"))
		}
		return nil
	})
	ts.Check(err)
}

// late is set when something has not come in time. Then the rest is not waited for as long: what has failed is told at the end only.
var late atomic.Bool

func poll(d time.Duration, ok func() error) error {
	if late.Load() {
		d = min(d, time.Minute)
	}
	began := time.Now()
	for {
		err := ok()
		if err == nil {
			return nil
		}
		if time.Since(began) > d {
			late.Store(true)
			return err
		}
		<-time.After(machine.Pause(began))
	}
}

func get(ctx context.Context, method, url string) (int, string, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return 0, "", err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, "", err
	}
	defer func() { _ = resp.Body.Close() }()
	b, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(b), err
}

// httpCmd: http METHOD PATH prints "status\nbody" of an answer of the script's REST server to stdout.
func httpCmd(ts *testscript.TestScript, neg bool, args []string) {
	if len(args) != 2 {
		ts.Fatalf("usage: http METHOD PATH")
	}
	code, body, err := get(context.Background(), args[0], "http://"+ts.Getenv("REST")+os.Expand(args[1], ts.Getenv))
	ts.Check(err)
	_, err = fmt.Fprintf(ts.Stdout(), "%d\n%s\n", code, body)
	ts.Check(err)
}

// postCmd: post PATH FILE sends a SQL script to the REST server, which must accept it.
func postCmd(ts *testscript.TestScript, _ bool, args []string) {
	body, err := json.Marshal(map[string]string{"script": ts.ReadFile(args[1])})
	ts.Check(err)
	resp, err := http.Post("http://"+ts.Getenv("REST")+args[0], "application/json", bytes.NewReader(body))
	ts.Check(err)
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusAccepted {
		answer, _ := io.ReadAll(resp.Body)
		ts.Fatalf("%s: %s", resp.Status, answer)
	}
}

// await: await PATH REGEXP polls the REST server until the answer's body matches.
func await(ts *testscript.TestScript, neg bool, args []string) {
	if len(args) != 2 {
		ts.Fatalf("usage: await PATH REGEXP")
	}
	re, err := regexp.Compile(args[1])
	ts.Check(err)
	ts.Check(poll(patience, func() error {
		_, body, err := get(context.Background(), http.MethodGet, "http://"+ts.Getenv("REST")+args[0])
		if err != nil {
			return err
		}
		if !re.MatchString(body) {
			return fmt.Errorf("%s does not match %s:\n%s", args[0], re, body)
		}
		return nil
	}))
}

// awaitRunning: running JOB waits until all tasks of a job run. The state RUNNING comes earlier, while a job may still
// wait for slots and refuse a savepoint.
func awaitRunning(ts *testscript.TestScript, _ bool, args []string) {
	if len(args) != 1 {
		ts.Fatalf("usage: running JOB")
	}
	ts.Check(poll(patience, func() error {
		_, body, err := get(context.Background(), http.MethodGet, "http://"+ts.Getenv("REST")+"/jobs/"+args[0])
		if err != nil {
			return err
		}
		var job struct {
			State    string
			Vertices []struct {
				Parallelism int
				Tasks       map[string]int
			}
		}
		all := json.Unmarshal([]byte(body), &job) == nil && job.State == "RUNNING" && len(job.Vertices) > 0
		for _, v := range job.Vertices {
			all = all && v.Tasks["RUNNING"]+v.Tasks["FINISHED"] == v.Parallelism
		}
		if !all {
			return fmt.Errorf("not all tasks run:\n%s", body)
		}
		return nil
	}))
}

// jobID: jobid NAME sets $NAME to the job id that the last command printed.
func jobID(ts *testscript.TestScript, neg bool, args []string) {
	id := regexp.MustCompile(`[0-9a-f]{32}`).FindString(ts.ReadFile("stdout"))
	if id == "" {
		ts.Fatalf("no job id in the last output")
	}
	ts.Setenv(args[0], id)
}

// signal: signal SIGNAL jobmanager|taskmanager|worker|client|program [all] sends a signal to one process of that role (the
// first found), or to all of them. Of KILL it waits for the effect: a process that writes to a slow disk ends after that.
func signal(ts *testscript.TestScript, neg bool, args []string) {
	if len(args) != 2 && (len(args) != 3 || args[2] != "all") {
		ts.Fatalf("usage: signal SIGNAL ROLE [all]")
	}
	sig := map[string]syscall.Signal{"KILL": syscall.SIGKILL, "STOP": syscall.SIGSTOP, "CONT": syscall.SIGCONT, "TERM": syscall.SIGTERM, "INT": syscall.SIGINT}[args[0]]
	if sig == 0 {
		ts.Fatalf("unknown signal %s", args[0])
	}
	dir := ts.MkAbs(".")
	var sent []int
	ts.Check(poll(patience, func() error {
		for _, pid := range processesOf(dir) {
			if role(pid) == args[1] && (len(args) == 3 || len(sent) == 0) && syscall.Kill(pid, sig) == nil {
				sent = append(sent, pid)
			}
		}
		if len(sent) == 0 {
			return fmt.Errorf("no process is a %s", args[1])
		}
		return nil
	}))
	ts.Check(poll(patience, func() error {
		for _, pid := range sent {
			if sig == syscall.SIGKILL && !machine.Ended(pid) {
				return fmt.Errorf("process %d does not end", pid)
			}
		}
		return nil
	}))
}

func role(pid int) string {
	cmdline, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	environ, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
	switch {
	case bytes.Contains(environ, []byte("FLINKGO_ROLE=worker")):
		return "worker"
	case bytes.Contains(cmdline, []byte("flink-go\x00run\x00")):
		return "client"
	case bytes.Contains(environ, []byte("FLINKGO_ROLE=submit")):
		return "program"
	case bytes.Contains(cmdline, []byte("taskmanager")):
		return "taskmanager"
	case bytes.Contains(cmdline, []byte("jobmanager")):
		return "jobmanager"
	case bytes.HasPrefix(cmdline, []byte("scale\x00")) || bytes.Contains(cmdline, []byte("/scale\x00")):
		return "embedded"
	}
	return ""
}

// wordSum: wordsum FILE COUNT CHECKSUM compares the JSON line of a workload.
func wordSum(ts *testscript.TestScript, neg bool, args []string) {
	if len(args) != 3 {
		ts.Fatalf("usage: wordsum FILE COUNT CHECKSUM")
	}
	var got struct {
		Count    int64  `json:"count"`
		Checksum string `json:"checksum"`
	}
	text := ts.ReadFile(args[0])
	for l := range strings.Lines(text) {
		if strings.HasPrefix(l, "{") {
			ts.Check(json.Unmarshal([]byte(l), &got))
		}
	}
	if strconv.FormatInt(got.Count, 10) != args[1] || got.Checksum != args[2] {
		ts.Check(errors.New("count and checksum are " + fmt.Sprint(got) + " in " + text))
	}
}
