package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"github.com/flink-go/flink-go/bench/internal/measure"
)

// Variants of ha for Flink. ZooKeeper counts a JobManager as dead when it has heard nothing of it for the length of a session: at most 20 ticks of
// 2 s, which is less than Flink's default of 60 s, and at least 2.
const (
	longSession  = "2 JobManagers, session 40 s"
	shortSession = "2 JobManagers, session 4 s"
)

// flinkKills is how often a run of Flink kills the leader at most: each time takes one and a half minutes with the long session.
const flinkKills = 5

// flinkHA is a cluster of Flink with two JobManagers, and a job.
type flinkHA struct {
	cl       *cluster
	rest     [2]string // addresses: of the JobManager that leads, of the other one
	job      string
	traces   *traces
	random   *rand.Rand
	kills    []time.Time
	served   []time.Duration
	restarts int
}

// flinkHARun kills the leader of two JobManagers of Flink again and again while a job runs, the one that is at least once in haRun.
func flinkHARun(ctx context.Context, s settings, c bcase) ([]line, error) {
	s.interval = time.Second
	jar, err := buildPeer(ctx, s)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(s.work, "zookeeper-")
	if err != nil {
		return nil, fmt.Errorf("make directory of ZooKeeper: %w", err)
	}
	zookeeper, quorum, err := startZooKeeper(ctx, s, dir)
	if err != nil {
		return nil, err
	}
	defer end(zookeeper)
	session := time.Minute
	if c.variant == shortSession {
		session = 4 * time.Second
	}
	sp := c.spec()
	sp.conf = fmt.Sprintf("high-availability.type: zookeeper\nhigh-availability.zookeeper.quorum: %s\nhigh-availability.zookeeper.client.session-timeout: %d\n"+
		"high-availability.storageDir: file://%s\nexecution.checkpointing.mode: AT_LEAST_ONCE\n"+
		"restart-strategy.type: fixed-delay\nrestart-strategy.fixed-delay.attempts: 1000000\nrestart-strategy.fixed-delay.delay: 0 ms\n",
		quorum, session.Milliseconds(), filepath.Join(dir, "jobs"))
	cl, err := startFlink(ctx, s, sp)
	if err != nil {
		return nil, err
	}
	defer cl.stop()
	port, err := freePort()
	if err != nil {
		return nil, err
	}
	out := filepath.Join(cl.dir, "out")
	if err := os.Mkdir(out, 0o700); err != nil {
		return nil, fmt.Errorf("make folder of traces: %w", err)
	}
	f := flinkHA{cl: cl, rest: [2]string{cl.url[len("http://"):], fmt.Sprintf("127.0.0.1:%d", port)}, traces: newTraces(out), random: rand.New(rand.NewPCG(1, 2))}
	if err := f.standBy(ctx); err != nil { // after the other one, which leads therefore
		return nil, err
	}
	busy, begin := measure.Machine(), time.Now()
	t := measure.Watch(os.Getpid())
	before := t.CPU()
	f.job, err = cl.submit(ctx, "-c", "bench.Load", jar, "--job", "state", "--out", out, "--keys", haKeys, "--n", strconv.Itoa(haRate*3600), "--rate", strconv.Itoa(haRate),
		"--parallelism", "2", "--checkpoint", strconv.FormatInt(s.interval.Milliseconds(), 10))
	if err == nil {
		err = f.killAll(ctx, min(s.kills, flinkKills))
	}
	other := measure.Others(busy, t.CPU()-before) / time.Since(begin).Seconds()
	t.End()
	if err != nil {
		return nil, err
	}
	l := line{Engine: flink, Job: c.job, Variant: c.variant, Setup: c.setup, Parallelism: 2, Interval: s.interval.Milliseconds(), OtherCores: other}
	if l.LeaderLost, err = newLeaderLost(f.kills, f.served, f.traces.samples); err != nil {
		return nil, err
	}
	l.LeaderLost.Restarts = f.restarts
	return []line{l}, nil
}

// startZooKeeper starts the server that Flink's distribution has, and returns its address when it listens.
func startZooKeeper(ctx context.Context, s settings, dir string) (server *exec.Cmd, address string, err error) {
	port, err := freePort()
	if err != nil {
		return nil, "", err
	}
	address = fmt.Sprintf("127.0.0.1:%d", port)
	conf := filepath.Join(dir, "zoo.cfg")
	text := fmt.Sprintf("tickTime=2000\ndataDir=%s\nclientPort=%d\nclientPortAddress=127.0.0.1\nadmin.enableServer=false\n", filepath.Join(dir, "data"), port)
	if err := os.WriteFile(conf, []byte(text), 0o600); err != nil {
		return nil, "", fmt.Errorf("configure ZooKeeper: %w", err)
	}
	server = exec.CommandContext(ctx, "java", "-Xmx256m", "-cp", filepath.Join(s.flinkHome, "lib", "*"),
		"org.apache.flink.shaded.zookeeper3.org.apache.zookeeper.server.quorum.QuorumPeerMain", conf)
	if err := launch(server, dir, "zookeeper"); err != nil {
		return nil, "", err
	}
	if err := await(ctx, time.Minute, 20*time.Millisecond, "ZooKeeper at "+address, func() bool {
		c, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
		if err != nil {
			return false
		}
		_ = c.Close()
		return true
	}); err != nil {
		end(server)
		return nil, "", err
	}
	return server, address, nil
}

// standBy starts the JobManager that does not lead, and waits until it answers.
func (f *flinkHA) standBy(ctx context.Context) error {
	_, port, err := net.SplitHostPort(f.rest[1])
	if err != nil {
		return fmt.Errorf("find the port of the JobManager: %w", err)
	}
	jm := f.cl.daemon("jobmanager", "-D", "rest.port="+port, "-D", "rest.bind-port="+port)
	if err := launch(jm, f.cl.dir, fmt.Sprintf("jobmanager-%d", len(f.kills)+1)); err != nil {
		return err
	}
	f.cl.standby = jm
	client := newClient(5 * time.Second)
	return await(ctx, time.Minute, 20*time.Millisecond, "answer of the JobManager at "+f.rest[1], func() bool { return listsJobs(ctx, client, f.rest[1]) })
}

// killAll kills the leader so many times. Between two kills everything is as it was: two JobManagers, and a job that makes new results.
func (f *flinkHA) killAll(ctx context.Context, kills int) error {
	if err := f.settle(ctx); err != nil {
		return err
	}
	// What the other one has asked the dead leader is never answered, so no request waits long.
	client := newClient(time.Second)
	for range kills {
		pause(beforeLeaderKill + time.Duration(f.random.Int64N(int64(time.Second)))) // anywhere between two checkpoints
		killed := time.Now()
		f.kills = append(f.kills, killed)
		if err := f.cl.jm.Process.Kill(); err != nil {
			return fmt.Errorf("kill JobManager: %w", err)
		}
		_ = f.cl.jm.Wait() // "signal: killed"
		f.cl.jm, f.cl.standby = f.cl.standby, nil
		f.rest[0], f.rest[1] = f.rest[1], f.rest[0]
		f.cl.url = "http://" + f.rest[0]
		if err := await(ctx, 5*time.Minute, 2*time.Millisecond, "answer of the other JobManager", func() bool { return listsJobs(ctx, client, f.rest[0]) }); err != nil {
			return err
		}
		f.served = append(f.served, time.Since(killed))
		if err := f.standBy(ctx); err != nil {
			return err
		}
		if err := f.settle(ctx); err != nil {
			return err
		}
		c, err := f.cl.checkpointsOf(ctx, f.job)
		if err != nil {
			return err
		}
		f.restarts += c.Counts.Restored // by this JobMaster: the next one begins with 0
	}
	pause(beforeLeaderKill) // the output after the last kill
	return f.traces.more()
}

// settle waits until the job makes results that it has not made before, and has completed another checkpoint.
func (f *flinkHA) settle(ctx context.Context) error {
	if err := f.traces.more(); err != nil {
		return err
	}
	seen, last := f.traces.last, int64(-1)
	var failed error
	err := f.cl.awaitJob(ctx, f.job, 5*time.Minute, func(j jobState) bool {
		c, err := f.cl.checkpointsOf(ctx, f.job)
		if err != nil || !j.running() || c.Latest.Completed == nil {
			return false
		}
		if last < 0 {
			last = c.Latest.Completed.ID
		}
		failed = f.traces.more()
		return failed != nil || c.Latest.Completed.ID > last && f.traces.last > seen
	})
	return errors.Join(err, failed)
}
