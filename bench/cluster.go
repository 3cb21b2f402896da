package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/flink-go/flink-go/api/rest"
)

// cluster is a JobManager and TaskManagers of one engine as children of this process, in a folder of their own.
type cluster struct {
	engine  string
	dir     string
	url     string
	jm      *exec.Cmd
	standby *exec.Cmd      // a JobManager that waits for the other one's end; nil: there is none
	tms     []*taskManager // those that run
	started int            // TaskManagers so far
	client  *http.Client
	slotsMs float64

	daemon func(name string, args ...string) *exec.Cmd                      // jobmanager or taskmanager
	cli    func(ctx context.Context, verb string, args ...string) *exec.Cmd // a subcommand of the client
}

// run is the client's run with a program.
func (cl *cluster) run(ctx context.Context, args ...string) *exec.Cmd {
	return cl.cli(ctx, "run", args...)
}

type taskManager struct {
	id  string
	cmd *exec.Cmd
}

// spec is what a cluster shall be.
type spec struct {
	taskManagers, slots int
	conf                string // further lines of the configuration

	flinkMiB, flinkManagedMiB int // of a TaskManager of Flink; by default 2 GiB, of which none is managed
}

// startOurs starts a cluster of flink-go for a setup, and returns when its slots are there.
func startOurs(ctx context.Context, s settings, sp spec) (*cluster, error) {
	cl, ports, err := newCluster(s.work)
	if err != nil {
		return nil, err
	}
	cl.engine = engine
	conf := fmt.Sprintf("jobmanager.rpc.address: 127.0.0.1\njobmanager.rpc.port: %d\nrest.address: 127.0.0.1\nrest.port: %d\nrest.bind-port: %d\n"+
		"taskmanager.numberOfTaskSlots: %d\nio.tmp.dirs: %s\nenv.log.dir: %s\nenv.pid.dir: %s\n", ports[0], ports[1], ports[1], sp.slots, cl.dir, cl.dir, cl.dir)
	conf += checkpointing(s, cl.dir) + sp.conf
	if s.onDisk {
		conf += fmt.Sprintf("state.backend.type: pebble\ntaskmanager.memory.managed.size: %d mb\n", s.managed)
	}
	if err := os.WriteFile(filepath.Join(cl.dir, "flink-conf.yaml"), lastOfEachKey(conf), 0o600); err != nil {
		return nil, fmt.Errorf("write configuration: %w", err)
	}
	cl.daemon = func(name string, args ...string) *exec.Cmd {
		args = append([]string{name, "--configDir", cl.dir}, args...) // as "cluster start" runs it
		return exec.CommandContext(ctx, filepath.Join(s.work, "flink-go"), args...)
	}
	cl.cli = func(ctx context.Context, verb string, args ...string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, filepath.Join(s.work, "flink-go"), append([]string{verb, "-m", strings.TrimPrefix(cl.url, "http://")}, args...)...)
		cmd.Env = append(os.Environ(), "FLINK_CONF_DIR="+cl.dir)
		return cmd
	}
	return cl, cl.start(ctx, sp)
}

// lastOfEachKey lets a later line of a flat configuration replace an earlier one, since YAML forbids a repeated key.
func lastOfEachKey(conf string) []byte {
	lines := map[string]string{}
	for line := range strings.SplitSeq(conf, "\n") {
		key, _, _ := strings.Cut(line, ":")
		lines[key] = line
	}
	return []byte(strings.Join(slices.Sorted(maps.Values(lines)), "\n") + "\n")
}

// checkpointing is the part of a configuration that both engines understand.
func checkpointing(s settings, dir string) string {
	if s.interval == 0 {
		return ""
	}
	return fmt.Sprintf("execution.checkpointing.interval: %d ms\nexecution.checkpointing.dir: file://%s\nweb.checkpoints.history: 1000\n",
		s.interval.Milliseconds(), filepath.Join(dir, "checkpoints"))
}

// newCluster makes the folder of a cluster, and finds two free ports.
func newCluster(work string) (*cluster, [2]int, error) {
	var ports [2]int
	dir, err := os.MkdirTemp(work, "cluster-")
	if err != nil {
		return nil, ports, fmt.Errorf("make cluster directory: %w", err)
	}
	for i := range ports {
		if ports[i], err = freePort(); err != nil {
			return nil, ports, err
		}
	}
	return &cluster{dir: dir, url: fmt.Sprintf("http://127.0.0.1:%d", ports[1]), client: &http.Client{Timeout: 5 * time.Second}}, ports, nil
}

func freePort() (int, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, fmt.Errorf("find a free port: %w", err)
	}
	defer func() { _ = l.Close() }()
	return l.Addr().(*net.TCPAddr).Port, nil
}

// start starts the processes and waits for the slots.
func (cl *cluster) start(ctx context.Context, sp spec) error {
	begin := time.Now()
	jm := cl.daemon("jobmanager")
	if err := launch(jm, cl.dir, "jobmanager"); err != nil {
		return err
	}
	cl.jm = jm
	for range sp.taskManagers {
		if err := cl.startTaskManager(); err != nil {
			cl.stop()
			return err
		}
	}
	if err := cl.awaitSlots(ctx, sp.taskManagers*sp.slots); err != nil {
		cl.stop()
		return err
	}
	cl.slotsMs = float64(time.Since(begin).Microseconds()) / 1000
	return nil
}

// launch starts a daemon; its output goes to a file.
func launch(cmd *exec.Cmd, dir, name string) error {
	log, err := os.Create(filepath.Join(dir, name+".log"))
	if err != nil {
		return fmt.Errorf("create log: %w", err)
	}
	defer func() { _ = log.Close() }() // the process has its own
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", name, err)
	}
	return nil
}

// startTaskManager starts one and does not wait for it.
func (cl *cluster) startTaskManager() error {
	id := fmt.Sprintf("tm%d", cl.started)
	tm := &taskManager{id, cl.daemon("taskmanager", "-Dtaskmanager.resource-id="+id)}
	if err := launch(tm.cmd, cl.dir, "taskmanager-"+id); err != nil {
		return err
	}
	cl.started++
	cl.tms = append(cl.tms, tm)
	return nil
}

func (cl *cluster) awaitSlots(ctx context.Context, n int) error {
	return await(ctx, 2*time.Minute, 2*time.Millisecond, fmt.Sprintf("%d slots of the cluster in %s", n, cl.dir), func() bool {
		var o struct {
			Slots int `json:"slots-total"`
		}
		return cl.get(ctx, "/overview", &o) == nil && o.Slots == n
	})
}

// await polls until ok.
func await(ctx context.Context, most, every time.Duration, what string, ok func() bool) error {
	for deadline := time.Now().Add(most); !ok(); {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("no %s within %s", what, most)
		}
		pause(every)
	}
	return nil
}

// pause is a poll interval of a measurement.
func pause(d time.Duration) { <-time.After(d) }

// stop ends all processes.
func (cl *cluster) stop() {
	all := []*exec.Cmd{cl.jm}
	if cl.standby != nil {
		all = append(all, cl.standby)
	}
	for _, tm := range cl.tms {
		all = append(all, tm.cmd)
	}
	end(all...)
}

// end ends daemons, and kills those that take longer than 10 s.
func end(all ...*exec.Cmd) {
	for _, c := range all {
		_ = c.Process.Signal(syscall.SIGTERM)
	}
	for _, c := range all {
		t := time.AfterFunc(10*time.Second, func() { _ = c.Process.Kill() })
		_ = c.Wait()
		t.Stop()
	}
}

func (cl *cluster) get(ctx context.Context, path string, into any) error {
	return cl.call(ctx, http.MethodGet, path, into)
}

// call does a request; its answer is read into a value unless that is nil.
func (cl *cluster) call(ctx context.Context, method, path string, into any) error {
	return cl.send(ctx, method, path, nil, into)
}

// send is call with a body of JSON.
func (cl *cluster) send(ctx context.Context, method, path string, body io.Reader, into any) error {
	req, err := http.NewRequestWithContext(ctx, method, cl.url+path, body)
	if err != nil {
		return fmt.Errorf("%s %s: %w", method, path, err)
	}
	client := *cl.client
	if body != nil { // the answer may wait for a rescale
		req.Header.Set("Content-Type", "application/json")
		client.Timeout = 10 * time.Minute
	}
	resp, err := client.Do(req)
	if err != nil {
		return fmt.Errorf("%s %s: %w", method, path, err)
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode >= http.StatusBadRequest {
		return fmt.Errorf("%s %s: %s", method, path, resp.Status)
	}
	if into == nil {
		return nil
	}
	if err := json.NewDecoder(resp.Body).Decode(into); err != nil {
		return fmt.Errorf("%s %s: %w", method, path, err)
	}
	return nil
}

func (cl *cluster) pids() (all []int) {
	all = append(all, cl.jm.Process.Pid)
	for _, t := range cl.tms {
		all = append(all, t.cmd.Process.Pid)
	}
	return all
}

var jobID = regexp.MustCompile(`JobID ([0-9a-f]{32})`)

// submit submits a program and returns the id of its job.
func (cl *cluster) submit(ctx context.Context, args ...string) (id string, err error) {
	cmd := cl.run(ctx, append([]string{"-d"}, args...)...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%w: %s", err, out)
	}
	m := jobID.FindSubmatch(out)
	if m == nil {
		return "", fmt.Errorf("run -d printed no job id: %s", out)
	}
	return string(m[1]), nil
}

// jobState is what REST says of a job. In the status of a vertex, "RUNNING" may be one subtask of many.
type jobState struct {
	State    string `json:"state"`
	Vertices []struct {
		ID          string         `json:"id"`
		Parallelism int            `json:"parallelism"`
		Start       int64          `json:"start-time"`
		Tasks       map[string]int `json:"tasks"`
		Metrics     struct {
			Read int64 `json:"read-records"`
		} `json:"metrics"`
	} `json:"vertices"`
}

// running says whether all tasks do.
func (j jobState) running() bool {
	for _, v := range j.Vertices {
		if v.Tasks["RUNNING"] != v.Parallelism {
			return false
		}
	}
	return j.State == "RUNNING"
}

var errFinished = errors.New("the job has finished")

// awaitJob polls a job until it is as wanted; that it has ended otherwise is an error, errFinished if it has seen all its input.
func (cl *cluster) awaitJob(ctx context.Context, id string, most time.Duration, want func(jobState) bool) error {
	var ended string
	err := await(ctx, most, 20*time.Millisecond, "state of job "+id+" that was waited for", func() bool {
		var j jobState
		if cl.get(ctx, "/jobs/"+id, &j) != nil {
			return false
		}
		if want(j) {
			return true
		}
		switch j.State {
		case "FINISHED", "CANCELED", "FAILED":
			ended = j.State
		}
		return ended != ""
	})
	switch {
	case err != nil:
		return err
	case ended == "FINISHED":
		return errFinished
	case ended != "":
		return fmt.Errorf("job %s is %s; logs are in %s, with -keep", id, ended, cl.dir)
	}
	return nil
}

// cancel cancels a job and waits for its end.
func (cl *cluster) cancel(ctx context.Context, id string) error {
	if err := cl.call(ctx, http.MethodPatch, "/jobs/"+id+"?mode=cancel", nil); err != nil {
		return err
	}
	return cl.awaitJob(ctx, id, 3*time.Minute, func(j jobState) bool { return j.State == "CANCELED" })
}

// checkpointsOf is what REST says of the checkpoints of a job.
func (cl *cluster) checkpointsOf(ctx context.Context, id string) (c rest.Checkpoints, err error) {
	return c, cl.get(ctx, "/jobs/"+id+"/checkpoints", &c)
}

// startFlink is startOurs for Flink.
func startFlink(ctx context.Context, s settings, sp spec) (*cluster, error) {
	cl, ports, err := newCluster(s.work)
	if err != nil {
		return nil, err
	}
	cl.engine = flink
	template, err := os.ReadFile(filepath.Join(s.flinkHome, "conf", "config.yaml"))
	if err != nil {
		return nil, fmt.Errorf("read Flink's configuration: %w", err)
	}
	conf := javaOptions(template) + fmt.Sprintf(`
jobmanager.rpc.address: 127.0.0.1
jobmanager.rpc.port: %d
jobmanager.bind-host: 127.0.0.1
jobmanager.memory.process.size: 1g
rest.address: 127.0.0.1
rest.bind-address: 127.0.0.1
rest.port: %d
rest.bind-port: "%d"
taskmanager.host: 127.0.0.1
taskmanager.bind-host: 127.0.0.1
taskmanager.numberOfTaskSlots: %d
taskmanager.memory.process.size: %dm
taskmanager.memory.managed.size: %dm
io.tmp.dirs: %s
web.refresh-interval: 50
`, ports[0], ports[1], ports[1], sp.slots, cmp.Or(sp.flinkMiB, 2048), sp.flinkManagedMiB, cl.dir) +
		checkpointing(s, cl.dir) + sp.conf
	if err := os.WriteFile(filepath.Join(cl.dir, "config.yaml"), lastOfEachKey(conf), 0o600); err != nil {
		return nil, fmt.Errorf("write configuration: %w", err)
	}
	logging, _ := filepath.Glob(filepath.Join(s.flinkHome, "conf", "log4j*.properties")) // the pattern is right
	for _, f := range logging {
		b, err := os.ReadFile(f)
		if err != nil {
			return nil, fmt.Errorf("read Flink's configuration: %w", err)
		}
		if err := os.WriteFile(filepath.Join(cl.dir, filepath.Base(f)), b, 0o600); err != nil {
			return nil, fmt.Errorf("write configuration: %w", err)
		}
	}
	env := append(os.Environ(), "FLINK_CONF_DIR="+cl.dir, "FLINK_LOG_DIR="+cl.dir, "FLINK_PID_DIR="+cl.dir)
	script := func(ctx context.Context, name string, args ...string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, filepath.Join(s.flinkHome, "bin", name), args...)
		cmd.Env = env
		return cmd
	}
	cl.daemon = func(name string, args ...string) *exec.Cmd {
		return script(ctx, name+".sh", append([]string{"start-foreground"}, args...)...)
	}
	cl.cli = func(ctx context.Context, verb string, args ...string) *exec.Cmd {
		return script(ctx, "flink", append([]string{verb}, args...)...)
	}
	return cl, cl.start(ctx, sp)
}

// javaOptions returns the setting without which Flink does not run on Java 17.
func javaOptions(template []byte) string {
	return "env.java.opts.all: " + string(regexp.MustCompile(`--add-exports.*`).Find(template))
}

// buildPeer compiles the workloads for Flink, once, and returns their jar.
func buildPeer(ctx context.Context, s settings) (jar string, err error) {
	jar = filepath.Join(s.work, "peer.jar")
	if _, err := os.Stat(jar); err == nil {
		return jar, nil
	}
	classes := filepath.Join(s.work, "classes")
	if err := os.MkdirAll(classes, 0o700); err != nil {
		return "", fmt.Errorf("build the peer: %w", err)
	}
	sources, err := filepath.Glob(filepath.Join(s.peer, "src", "*.java"))
	if err != nil || len(sources) == 0 {
		return "", fmt.Errorf("build the peer: no Java sources in %s", filepath.Join(s.peer, "src"))
	}
	javac := []string{"javac", "--release", "17", "-proc:none", "-d", "."} // Flink's scripts do not run on Java 25.
	for _, args := range [][]string{
		append(append(javac, "-cp", filepath.Join(s.flinkHome, "lib", "*")), sources...),
		{"jar", "cf", jar, "bench"},
	} {
		var errs bytes.Buffer
		cmd := exec.CommandContext(ctx, args[0], args[1:]...)
		cmd.Dir, cmd.Stderr = classes, &errs
		if err := cmd.Run(); err != nil {
			return "", fmt.Errorf("build the peer: %s: %w: %s", strings.Join(args, " "), err, errs.String())
		}
	}
	return jar, nil
}
