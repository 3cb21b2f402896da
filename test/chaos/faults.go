package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/flink-go/flink-go/test/chaos/history"
	"github.com/flink-go/flink-go/test/chaos/model"
	"github.com/flink-go/flink-go/test/chaos/site"
)

// fault is something that goes wrong for a while.
type fault struct {
	weight     int
	victims    func(*run, *rand.Rand) []*node
	inject     injector
	alone      bool // no other fault may use its victims meanwhile
	survivable bool // jobs must make progress while it is the only fault
	diagnosis  diagnosis
}

// injector breaks something, calls meanwhile, and mends it.
type injector func(r *run, victims []*node, rng *rand.Rand, meanwhile func() error) error

var faults = map[string]fault{
	"kill-worker":       {weight: 4, victims: aTaskManager, inject: signalWorker(syscall.SIGKILL)},
	"kill-taskmanager":  {weight: 3, victims: aTaskManager, inject: kill, survivable: true},
	"kill-taskmanagers": {weight: 1, victims: allTaskManagers, inject: kill, diagnosis: noTaskManagers},
	"kill-jobmanager":   {weight: 4, victims: aJobManager, inject: kill, survivable: true},
	"kill-jobmanagers":  {weight: 1, victims: allJobManagers, inject: kill},

	"freeze-worker": {
		weight: 2, victims: aTaskManager, inject: signalWorker(syscall.SIGSTOP), survivable: true, diagnosis: silence,
	},
	"freeze-daemon": {
		weight: 3, victims: aHost, inject: freeze((*node).PID), survivable: true, diagnosis: silence,
	},
	"freeze-host": {
		weight: 2, victims: aHost, inject: freeze((*node).Processes), survivable: true, diagnosis: silence,
	},

	"cut-link":      {weight: 3, victims: twoHosts, inject: cut, diagnosis: network},
	"cut-data-link": {weight: 2, victims: twoTaskManagers, inject: cut, diagnosis: network},
	"cut-host":      {weight: 3, victims: aHostAndTheRest, inject: cut, survivable: true, diagnosis: network},
	"firewall":      {weight: 1, victims: allTaskManagers, inject: closePorts, diagnosis: network},

	"full-disk":        {weight: 3, victims: aHost, inject: fillDisks, survivable: true, diagnosis: noSpace},
	"full-registries":  {weight: 1, victims: allJobManagers, inject: fillDisks, diagnosis: noSpace},
	"full-shared-disk": {weight: 2, victims: allHosts, inject: fillSharedDisk, diagnosis: noSpace},
	"slow-disk":        {weight: 2, victims: aHost, inject: onSync("delay_enter=3s"), diagnosis: slowStorage},
	"failing-disk":     {weight: 2, victims: aHost, inject: onSync("error=EIO"), diagnosis: ioError},
	"flaky-disk":       {weight: 1, victims: aHost, inject: onSync("error=EIO:when=2+2")},
	"missing-mount":    {weight: 3, victims: aHost, inject: hideMount, diagnosis: noMount},

	"power-cut-host": {weight: 2, victims: aHost, inject: cutPower, alone: true, survivable: true},
	"power-cut-site": {weight: 2, victims: allHosts, inject: cutPower, alone: true},

	"slow-service":    {weight: 1, victims: noHost, inject: slowService, diagnosis: waitingFunction},
	"failing-service": {weight: 1, victims: noHost, inject: failingService, diagnosis: failingFunction},
}

func (r *run) withFault(step history.Step, f fault, rng *rand.Rand, meanwhile func() error) error {
	victims := f.victims(r, rng)
	return r.using(victims, f.alone, func() error {
		r.faulty.Store(true)
		return f.inject(r, victims, rng, func() error {
			r.log("%s begins: %v", step, victims)
			defer r.log("%s ends", step)
			return meanwhile()
		})
	})
}

func noHost(*run, *rand.Rand) []*node                { return nil }
func allHosts(r *run, _ *rand.Rand) []*node          { return r.nodes() }
func allJobManagers(r *run, _ *rand.Rand) []*node    { return r.jobManagers }
func allTaskManagers(r *run, _ *rand.Rand) []*node   { return r.taskManagers }
func aTaskManager(r *run, rng *rand.Rand) []*node    { return shuffled(rng, r.taskManagers)[:1] }
func twoTaskManagers(r *run, rng *rand.Rand) []*node { return shuffled(rng, r.taskManagers)[:2] }
func aHost(r *run, rng *rand.Rand) []*node           { return oneOf(rng, aJobManager, aTaskManager)(r, rng) }
func twoHosts(r *run, rng *rand.Rand) []*node        { return aHostAndTheRest(r, rng)[:2] }

// aJobManager mostly chooses the leader. It counts from there, so that a replay hits the same role.
func aJobManager(r *run, rng *rand.Rand) []*node {
	leader := max(0, slices.Index(r.jobManagers, r.leader()))
	return []*node{r.jobManagers[(leader+oneOf(rng, 0, 0, 0, 1, 2))%len(r.jobManagers)]}
}

func aHostAndTheRest(r *run, rng *rand.Rand) []*node {
	first := aHost(r, rng)
	return append(first, slices.DeleteFunc(shuffled(rng, r.nodes()), func(n *node) bool { return n == first[0] })...)
}

func shuffled(rng *rand.Rand, nodes []*node) []*node {
	nodes = slices.Clone(nodes)
	rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes
}

// onEach breaks each of some things, calls meanwhile, and mends them.
func onEach[T any](things []T, damage, mend func(T) error, meanwhile func() error) error {
	for _, thing := range things {
		if err := damage(thing); err != nil {
			return err
		}
	}
	err := meanwhile()
	for _, thing := range things {
		err = errors.Join(err, mend(thing))
	}
	return err
}

func kill(_ *run, victims []*node, _ *rand.Rand, meanwhile func() error) error {
	for _, n := range victims {
		n.Hold(syscall.SIGKILL)
		defer n.Release()
	}
	return meanwhile()
}

func signalWorker(signal syscall.Signal) injector {
	return func(_ *run, victims []*node, rng *rand.Rand, meanwhile func() error) error {
		n := victims[0]
		workers := slices.DeleteFunc(n.Processes(), func(pid int) bool { return slices.Contains(n.PID(), pid) })
		if len(workers) == 0 {
			return errSkipped
		}
		worker := oneOf(rng, workers...)
		site.Signal(signal, worker)
		defer site.Signal(syscall.SIGCONT, worker)
		return meanwhile()
	}
}

func freeze(processes func(*node) []int) injector {
	return func(_ *run, victims []*node, _ *rand.Rand, meanwhile func() error) error {
		pids := processes(victims[0])
		site.Signal(syscall.SIGSTOP, pids...)
		defer site.Signal(syscall.SIGCONT, pids...)
		return meanwhile()
	}
}

// cut loses what the first victim sends to the others, what it receives from them, or both.
func cut(r *run, victims []*node, rng *rand.Rand, meanwhile func() error) error {
	type link struct{ from, to *site.Host }
	var links []link
	direction := oneOf(rng, "to", "from", "to and from")
	for _, other := range victims[1:] {
		if direction != "from" {
			links = append(links, link{victims[0].Host, other.Host})
		}
		if direction != "to" {
			links = append(links, link{other.Host, victims[0].Host})
		}
	}
	r.log("%s loses its packets %s %v", victims[0], direction, victims[1:])
	return onEach(links,
		func(l link) error { return l.from.Cut(l.to) },
		func(l link) error { return l.from.Mend(l.to) }, meanwhile)
}

// closePorts restarts daemons behind a firewall that lets connections only out.
func closePorts(r *run, victims []*node, rng *rand.Rand, meanwhile func() error) error {
	const rule = " INPUT -i eth0 -p tcp --syn -j DROP"
	return onEach(victims,
		func(n *node) error {
			return kill(r, []*node{n}, rng, func() error { return n.Shell("iptables -w -A" + rule) })
		},
		func(n *node) error { return n.Shell("iptables -w -D" + rule) }, meanwhile)
}

func fillDisks(_ *run, victims []*node, _ *rand.Rand, meanwhile func() error) error {
	return onEach(victims,
		func(n *node) error { return n.Disk.Fill() },
		func(n *node) error { return n.Disk.Free() }, meanwhile)
}

func fillSharedDisk(r *run, _ []*node, _ *rand.Rand, meanwhile func() error) error {
	return onEach([]site.Disk{r.site.Shared}, site.Disk.Fill, site.Disk.Free, meanwhile)
}

// hideMount leaves a folder that only this host sees where checkpoints and savepoints should be. Like an empty mount
// point, it is on the disk of its parent. Otherwise the end of the fault would look like the loss of a mount.
func hideMount(_ *run, victims []*node, _ *rand.Rand, meanwhile func() error) error {
	return onEach(victims,
		func(n *node) error { return n.Shell("mount --bind shared/unmounted-" + n.Name + " shared/state") },
		func(n *node) error { return n.Shell("umount --lazy shared/state") }, meanwhile)
}

// onSync has strace tamper with the syncs of a host's processes.
func onSync(injection string) injector {
	return func(r *run, victims []*node, _ *rand.Rand, meanwhile func() error) error {
		const calls = "fsync,fdatasync"
		args := []string{"-f", "-o", os.DevNull, "-e", "trace=" + calls, "-e", "inject=" + calls + ":" + injection}
		for _, pid := range victims[0].Processes() {
			args = append(args, "-p", fmt.Sprint(pid))
		}
		ctx, detach := context.WithCancel(r.ctx)
		defer detach()
		var said strings.Builder
		strace := exec.CommandContext(ctx, "strace", args...)
		strace.Cancel = func() error { return strace.Process.Signal(syscall.SIGTERM) }
		strace.Stderr, strace.WaitDelay = &said, r.scaled(10*time.Second)
		if err := strace.Start(); err != nil {
			return err
		}
		err := meanwhile()
		detach()
		_ = strace.Wait()                                                // It reports the signal.
		if err == nil && !strings.Contains(said.String(), " attached") { // They are dead, or traced already.
			return fmt.Errorf("%w: %s", errSkipped, &said)
		}
		return err
	}
}

func cutPower(r *run, victims []*node, _ *rand.Rand, meanwhile func() error) error {
	var hosts []*site.Host
	for _, n := range victims {
		hosts = append(hosts, n.Host)
		n.Hold(syscall.SIGSTOP)
		defer n.Release()
	}
	if err := r.site.CutPower(hosts...); err != nil {
		return err
	}
	// A daemon that was just starting may have stopped before it entered its host, where CutPower looks for it.
	for _, n := range victims {
		site.Signal(syscall.SIGKILL, n.PID()...)
	}
	err := meanwhile()
	for _, h := range hosts {
		err = errors.Join(err, h.Boot())
	}
	return err
}

func slowService(r *run, _ []*node, _ *rand.Rand, meanwhile func() error) error {
	set := func(on bool) error { return r.outside.change(func(o *model.Outside) { o.Slow = on }) }
	return errors.Join(set(true), meanwhile(), set(false))
}

func failingService(r *run, _ []*node, _ *rand.Rand, meanwhile func() error) error {
	set := func(on bool) error { return r.outside.change(func(o *model.Outside) { o.Failing = on }) }
	return errors.Join(set(true), meanwhile(), set(false))
}
