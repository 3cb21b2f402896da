package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/flink-go/flink-go/test/chaos/model"
	"github.com/flink-go/flink-go/test/chaos/site"
)

const (
	heartbeatTimeout = 8 * time.Second
	// Two TaskManagers have the slots for all of these, so one may be drained or broken.
	maxJobs, maxTables, maxParallelism = 4, 2, model.Partitions
)

const configuration = `high-availability.type: raft
high-availability.cluster-id: chaos
high-availability.raft.peers: jm1@jm1;jm2@jm2;jm3@jm3
high-availability.raft.snapshot-threshold: 64
jobmanager.bind-host: 0.0.0.0
taskmanager.bind-host: 0.0.0.0
rest.bind-address: 0.0.0.0
nettyconnector.ssl.enabled: true
security.ssl.internal.enabled: true
security.ssl.internal.keystore: $SITE/local/certs
security.ssl.rest.enabled: true
rest.auth.type: token
rest.auth.token-file: $SITE/local/certs/rest.token
rest.retry.delay: 1 s
process.working-dir: $SITE/local/work
io.tmp.dirs: $SITE/local/tmp
taskmanager.numberOfTaskSlots: 9
taskmanager.memory.managed.size: 72 mb
execution.checkpointing.dir: $SITE/shared/state/checkpoints
execution.checkpointing.savepoint-dir: $SITE/shared/state/savepoints
restart-strategy.type: fixed-delay
restart-strategy.fixed-delay.attempts: 1000000
restart-strategy.fixed-delay.delay: 2 s
jobstore.max-capacity: 10
metrics.reporter.prom.factory.class: prometheus
`

// node is a host with its one daemon.
type node struct {
	*site.Host
	*site.Daemon
	// use is shared by most faults. Power cuts and the operator's work on the host have it alone.
	use      sync.RWMutex
	upgraded atomic.Bool // has the flink-go under test, and not the old one
	joins    atomic.Bool // is a JobManager that must wait to be added
}

func (n *node) String() string     { return n.Name }
func (n *node) isJobManager() bool { return strings.HasPrefix(n.Name, "jm") }

func (r *run) nodes() []*node { return slices.Concat(r.jobManagers, r.taskManagers) }

// using runs a function while it has the use of some nodes. It takes them in one order, which avoids deadlocks.
func (r *run) using(nodes []*node, alone bool, do func() error) error {
	for _, n := range r.nodes() {
		if !slices.Contains(nodes, n) {
			continue
		}
		lock := n.use.RLocker()
		if alone {
			lock = &n.use
		}
		lock.Lock()
		defer lock.Unlock()
	}
	return do()
}

func (r *run) startCluster() (err error) {
	syscall.Umask(0o077)
	if r.site, err = site.New(r.dir, "jm1", "jm2", "jm3", "tm1", "tm2", "tm3"); err != nil {
		return err
	}
	err = r.site.Shell("mkdir conf logs local/certs local/tmp shared/state shared/output; sync shared")
	text := strings.ReplaceAll(configuration, "$SITE", r.dir)
	if r.Mode != "explain" { // With short timeouts, jobs would leave most faults behind before the question.
		text += fmt.Sprintf("heartbeat.interval: 2 s\nheartbeat.timeout: %d ms\n",
			r.scaled(heartbeatTimeout).Milliseconds())
	}
	err = errors.Join(err, os.WriteFile("conf/config.yaml", []byte(text), 0o600))
	for _, host := range r.site.Hosts {
		err = errors.Join(err, r.addNode(host))
	}
	if err != nil {
		return err
	}
	if err := r.installFirstSecrets(); err != nil {
		return err
	}
	for _, n := range r.nodes() {
		n.Release()
	}
	return r.awaitCluster()
}

func (r *run) addNode(host *site.Host) error {
	log, err := os.OpenFile("logs/"+host.Name+".log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	n, role := &node{Host: host}, "taskmanager"
	if n.isJobManager() {
		r.jobManagers, role = append(r.jobManagers, n), "jobmanager"
	} else {
		r.taskManagers = append(r.taskManagers, n)
	}
	n.upgraded.Store(r.OldBin == "")
	n.Daemon = site.NewDaemon(func(ctx context.Context) *exec.Cmd {
		cmd := r.commandOn(ctx, n, role, "-Denv.log.dir="+filepath.Join(r.dir, "logs", n.Name),
			fmt.Sprint("-Dhigh-availability.raft.join=", n.joins.Load()))
		cmd.Stdout, cmd.Stderr = log, log
		return cmd
	}, func(err error) {
		r.log("%s has ended by itself: %v", n, err)
		if !r.faulty.Load() {
			r.fail(model.Violated("crash", "%s has ended without a fault: %v", n, err))
		}
	})
	return n.Shell("mkdir local/certs local/tmp shared/unmounted-" + n.Name + "; sync local shared")
}

// commandOn runs a node's flink-go with the settings of its daemon.
func (r *run) commandOn(ctx context.Context, n *node, args ...string) *exec.Cmd {
	programs, identity := r.OldBin, "-Dtaskmanager.host="
	if n.upgraded.Load() {
		programs = r.Bin
	}
	if n.isJobManager() {
		identity = "-Dhigh-availability.raft.id="
	}
	cmd := n.Command(ctx, slices.Concat([]string{programs + "/flink-go"}, args, []string{identity + n.Name})...)
	cmd.Env = r.environ()
	return cmd
}

func (r *run) environ() []string {
	return []string{
		"PATH=" + os.Getenv("PATH"), "FLINK_CONF_DIR=" + r.dir + "/conf", "HOME=" + r.dir + "/local",
		"TMPDIR=" + r.dir + "/local/tmp",
	}
}

// whileStopped ends daemons, lets the operator work on their hosts, and starts them again.
func (r *run) whileStopped(nodes []*node, signal syscall.Signal, work func() error) error {
	return r.using(nodes, true, func() error {
		for _, n := range nodes {
			r.log("%s: %v", n, signal)
			defer n.Release()
			select {
			case <-n.Hold(signal):
			case <-time.After(r.scaled(patience)):
				return model.Violated("operation", "%s does not end", n)
			}
		}
		return work()
	})
}

func (r *run) awaitCluster() error { return r.await("cluster", r.clusterIsWhole) }

// clusterIsWhole returns nil if all daemons are members, and each JobManager serves or forwards requests.
func (r *run) clusterIsWhole() error {
	for _, n := range r.jobManagers {
		var overview struct{ TaskManagers int }
		members, err := r.members(n)
		if err := errors.Join(err, r.getFrom(n, "/overview", &overview)); err != nil {
			return err
		}
		if len(members) != len(r.jobManagers) || overview.TaskManagers != len(r.taskManagers) ||
			slices.ContainsFunc(members, func(m member) bool { return !m.Voter || !m.Reached }) {
			return fmt.Errorf("%s knows %d TaskManagers and the members %+v", n, overview.TaskManagers, members)
		}
	}
	return nil
}

type member struct {
	ID             string
	Voter, Reached bool
}

func (r *run) members(asked *node) ([]member, error) {
	var registry struct{ Members []member }
	err := r.getFrom(asked, "/registry/members", &registry)
	return registry.Members, err
}

// leader returns nil if none is known.
func (r *run) leader() *node {
	for _, n := range r.jobManagers {
		var registry struct{ Leader struct{ Member string } }
		if r.getFrom(n, "/registry", &registry) == nil && registry.Leader.Member == n.Name {
			return n
		}
	}
	return nil
}

// describeCluster ends the timeline of a failure with what an operator would look at.
func (r *run) describeCluster() {
	commands := [][]string{{"registry", "status"}, {"list", "-a"}, {"topics"}}
	for _, j := range r.jobs {
		commands = append(commands, []string{"explain", j.Name})
	}
	for _, t := range r.tables {
		commands = append(commands, []string{"explain", t.name})
	}
	for _, args := range commands {
		out, err := r.query(args...)
		if err != nil {
			r.log("%v", err)
			return
		}
		r.log("$ flink-go %s\n%s", strings.Join(args, " "), out)
	}
}
