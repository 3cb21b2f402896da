package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/flink-go/flink-go/test/chaos/model"
)

func (r *run) drain(rng *rand.Rand) error {
	n := oneOf(rng, r.taskManagers...)
	for _, j := range r.jobs {
		if j.Publish && !j.stoppedInCalm { // Its subscribers may be unable to move.
			if err := r.resume(j); err != nil {
				return err
			}
		}
	}
	if err := r.insist(r.trying("drain", n.Name), nil); err != nil {
		return err
	}
	return r.insist(r.trying("drain", "--undo", n.Name), nil)
}

func (r *run) moveLeader(rng *rand.Rand) error {
	n := oneOf(rng, r.jobManagers...)
	return r.insist(r.trying("registry", "lead", n.Name), func() (bool, error) { return r.leader() == n, nil })
}

func (r *run) restartDaemon(rng *rand.Rand) error { return r.restart(oneOf(rng, r.nodes()...)) }

func (r *run) restart(n *node) error {
	return r.whileStopped([]*node{n}, syscall.SIGTERM, func() error { return nil })
}

// upgradeCluster replaces the old release on one host after the other, checks the jobs with their old binaries, and
// then rebuilds them. The manual asks for that before a rescale, in which the old ones lose the order of a key.
func (r *run) upgradeCluster(rng *rand.Rand) error {
	if r.programs == r.Bin {
		return errSkipped
	}
	for _, n := range r.nodes() {
		n.upgraded.Store(true)
		if err := errors.Join(r.restart(n), r.awaitCluster()); err != nil {
			return err
		}
	}
	if err := r.settle(); err != nil {
		return err
	}
	r.programs = r.Bin
	for _, j := range r.jobs {
		next := edited(j.Job, rng)
		if err := r.switchTo(j, next, r.tryingUpgrade(j, next)); err != nil {
			return err
		}
		j.previous = nil
	}
	return nil
}

func wipe(nodes []*node, joins bool) (err error) {
	for _, n := range nodes {
		n.joins.Store(joins)
		err = errors.Join(err, n.Shell("rm -rf local/work; sync local"))
	}
	return err
}

// rejoin gives a JobManager an empty disk, and repeats the advised command until it is a member again.
func (r *run) rejoin(n *node, words string, question ...string) error {
	nodes := []*node{n}
	if err := r.whileStopped(nodes, syscall.SIGKILL, func() error { return wipe(nodes, true) }); err != nil {
		return err
	}
	args, err := r.awaitAdvice(words, question...)
	if err != nil {
		return err
	}
	return r.await("remedy", func() error {
		_, err := r.command(args...)
		if err == nil {
			return r.awaitCluster()
		}
		if r.clusterIsWhole() == nil { // Only the answer was lost.
			return nil
		}
		return err
	})
}

func (r *run) replaceMember(rng *rand.Rand) error {
	nodes := shuffled(rng, r.jobManagers)
	return r.rejoin(nodes[0], "registry replace", "registry", "members", "-m", nodes[1].Name+":8081")
}

func (r *run) readmitMember(rng *rand.Rand) error {
	n := oneOf(rng, r.jobManagers...)
	err := r.await("operation", func() error {
		_, removeErr := r.command("registry", "remove", n.Name)
		leader := r.leader()
		if removeErr == nil || leader == nil {
			return removeErr
		}
		members, err := r.members(leader)
		if slices.ContainsFunc(members, func(m member) bool { return m.ID == n.Name }) {
			return removeErr
		}
		return err
	})
	if err != nil {
		return err
	}
	return r.rejoin(n, "registry add", statusOn(n)...)
}

// recoverQuorum loses the disks of two JobManagers. It settles first, because the manual lets a survivor that has
// missed changes of jobs refuse to continue them.
func (r *run) recoverQuorum(rng *rand.Rand) error {
	if err := r.settle(); err != nil {
		return err
	}
	survivor := oneOf(rng, r.jobManagers...)
	lost := slices.DeleteFunc(slices.Clone(r.jobManagers), func(n *node) bool { return n == survivor })
	return r.rebuildRegistry(lost, survivor, "registry recover")
}

// restoreBackup loses the disks of all JobManagers, some checkpoints after a backup.
func (r *run) restoreBackup(rng *rand.Rand) error {
	const backup = "backup.zip"
	defer os.Remove(backup)
	if err := r.settle(); err != nil {
		return err
	}
	if err := r.insist(r.trying("registry", "backup", backup), nil); err != nil {
		return err
	}
	r.pause(between(rng, 0, 6*time.Second))
	return r.rebuildRegistry(r.jobManagers, oneOf(rng, r.jobManagers...), "registry restore", backup)
}

// rebuildRegistry starts JobManagers with empty disks. Each must advise the command that then runs on one of them.
func (r *run) rebuildRegistry(lost []*node, on *node, words string, files ...string) error {
	var args []string
	err := r.whileStopped(r.jobManagers, syscall.SIGKILL, func() error { return wipe(lost, false) })
	for _, n := range r.jobManagers {
		if err == nil {
			args, err = r.awaitAdvice(words, statusOn(n)...)
		}
	}
	if err != nil {
		return err
	}
	args = append(args, files...)
	err = r.whileStopped(r.jobManagers, syscall.SIGTERM, func() error {
		ctx, cancel := context.WithTimeout(r.ctx, r.scaled(patience))
		defer cancel()
		out, err := r.commandOn(ctx, on, args...).CombinedOutput()
		r.log("%s$ flink-go %s\n%s", on, strings.Join(args, " "), out)
		if err != nil {
			return model.Violated("remedy", "%v: %v: %s", args, err, out)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return r.awaitCluster()
}
