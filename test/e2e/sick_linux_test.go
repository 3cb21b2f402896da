//go:build e2e

package e2e

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

// One of three TaskManagers falls sick for good. The job goes on without it, and commits each record once. The log has
// the times for docs/benchmarks.md; the release size uses the default heartbeat timeout.
func TestSickTaskManagerIsAvoided(t *testing.T) {
	for _, c := range []struct {
		name, reason string
		sicken       func(*running)
	}{
		{"full disk", "no space left", (*running).fillDiskOfTaskManager},
		{"cut from a peer", "data connections", func(r *running) { r.cutFromPeers(1) }},
		{"cut from both peers", "data connections", func(r *running) { r.cutFromPeers(2) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			o, timeout := apart(t), strconv.Itoa(prereq.Size(20, 50))+" s"
			o.JobManagers = 1
			o.Settings = append(o.Settings, "heartbeat.timeout="+timeout, "restart-strategy.type=exponential-delay")
			r := startOn(t, o)
			began, before := time.Now(), r.m.Restarts(t.Context(), r.job)
			c.sicken(r)
			r.await("restart", func(ctx context.Context) (bool, error) {
				return r.m.Restarts(ctx, r.job) > max(before, 0), nil
			})
			restarted := time.Since(began)
			r.progress()
			t.Logf("heartbeat timeout %s: restarted after %.1f s, committed again after %.1f s",
				timeout, restarted.Seconds(), time.Since(began).Seconds())
			for _, args := range [][]string{{"list", "--taskmanagers"}, {"explain", r.job}} {
				out, err := r.m.FlinkGo(t.Context(), args...)
				if !strings.Contains(out, "blocked") || !strings.Contains(out, c.reason) {
					t.Errorf("%s does not show the block: %s %v", args[0], out, err)
				}
			}
			from := r.savepoint()
			r.a.Records = uint64(time.Since(r.began).Seconds()+1) * uint64(r.a.Rate) // The rest is short.
			r.rest(from)
		})
	}
}

func (r *running) cutFromPeers(n int) {
	sick, peers := r.m.TaskManagers[:1], r.m.TaskManagers[1:1+n]
	r.cut(true, sick, peers...)
	r.cut(true, peers, sick...)
}

// fillDiskOfTaskManager covers a working directory with a full file system. It also kills the worker there, because a
// job with heap state would not notice before its next restart.
func (r *running) fillDiskOfTaskManager() {
	pid := r.m.TaskManagers[0].Pid()
	locks, _ := filepath.Glob(r.m.Path("work", "*", "lock")) // The pattern is well-formed.
	own := slices.IndexFunc(locks, func(lock string) bool {
		owner, err := os.ReadFile(lock)
		return err == nil && strings.TrimSpace(string(owner)) == strconv.Itoa(pid)
	})
	if own < 0 {
		r.t.Fatalf("none of %v belongs to process %d", locks, pid)
	}
	dir := filepath.Dir(locks[own])
	if err := syscall.Mount("full", dir, "tmpfs", 0, "size=64k"); err != nil {
		prereq.Missing(r.t, "mount a tmpfs: "+err.Error())
	}
	r.t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) }) // The removal of the folder reports an error.
	if err := os.WriteFile(filepath.Join(dir, "ballast"), make([]byte, 1<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		r.t.Fatalf("fill the disk: %v", err)
	}
	for _, worker := range r.m.TaskManagers[0].Workers() {
		_ = syscall.Kill(worker, syscall.SIGKILL) // The caller waits for the restart.
	}
}
