package process

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/flink-go/flink-go/internal/sys/proc"
)

// cgroups creates a memory cgroup for each worker below this process's own. That needs cgroup v1, or v2 with a
// delegated memory controller. A nil *cgroups and a nil *cgroup do nothing; the TaskManager then monitors the workers'
// memory itself.
type cgroups struct {
	dir string // parent directory of the workers' cgroups
	v2  bool
	log *slog.Logger
}

type cgroup struct {
	dir string
	v2  bool
	log *slog.Logger
}

// findCgroups returns the first location in which a test cgroup can be created, or nil.
func findCgroups(log *slog.Logger) *cgroups {
	var err error
	for _, group := range proc.MemoryCgroups() {
		p := cgroups{group.Dir, group.V2, log}
		if err = p.delegate(); err == nil {
			err = p.try()
		}
		if err != nil {
			continue
		}
		log.Debug("workers get memory cgroups", "dir", p.dir)
		p.removeStale()
		return &p
	}
	log.Info("workers get no cgroups; the TaskManager enforces their memory limits itself", "cause", err)
	return nil
}

// delegate enables the memory controller for the groups below this process's own. Version 2 allows that only in a group
// without processes, so this one first moves into a leaf. It does not move other processes.
func (p *cgroups) delegate() error {
	own := &cgroup{p.dir, p.v2, p.log}
	if !p.v2 || slices.Contains(own.words("cgroup.subtree_control"), "memory") {
		return nil
	}
	pid := strconv.Itoa(os.Getpid())
	switch {
	case !slices.Contains(own.words("cgroup.controllers"), "memory"):
		return fmt.Errorf("%s has no memory controller", p.dir)
	case !slices.Equal(own.words("cgroup.procs"), []string{pid}):
		return fmt.Errorf("%s holds other processes", p.dir)
	}
	leaf := &cgroup{filepath.Join(p.dir, groupPrefix+pid+"-taskmanager"), p.v2, p.log}
	if err := os.MkdirAll(leaf.dir, 0o755); err != nil {
		return err
	}
	err := leaf.write("cgroup.procs", pid)
	if err == nil {
		err = own.write("cgroup.subtree_control", "+memory")
	}
	if err != nil {
		return errors.Join(err, own.write("cgroup.procs", pid), os.Remove(leaf.dir))
	}
	return nil
}

// words returns the content of a file of the group, nothing if it cannot be read.
func (g *cgroup) words(file string) []string {
	b, _ := os.ReadFile(filepath.Join(g.dir, file))
	return strings.Fields(string(b))
}

// removeStale removes the cgroups of TaskManagers that were killed. It skips recent ones, which may belong to a live
// process in another PID namespace.
func (p *cgroups) removeStale() {
	dirs, err := filepath.Glob(filepath.Join(p.dir, groupPrefix+"*"))
	if err != nil {
		return
	}
	for _, dir := range dirs {
		pid, _, _ := strings.Cut(strings.TrimPrefix(filepath.Base(dir), groupPrefix), "-")
		if _, err := strconv.Atoi(pid); err != nil {
			continue
		}
		if _, err := os.Stat("/proc/" + pid); err == nil {
			continue
		}
		if info, err := os.Stat(dir); err == nil && time.Since(info.ModTime()) > staleAfter {
			_ = os.Remove(dir) // refused while there is a process in it
		}
	}
}

const (
	groupPrefix = "flink-go-"
	staleAfter  = time.Minute
)

func (p *cgroups) try() error {
	dir := filepath.Join(p.dir, fmt.Sprintf("%s%d-try", groupPrefix, os.Getpid()))
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	g := &cgroup{dir, p.v2, p.log}
	defer g.remove()
	return g.limit(1 << 30)
}

// make returns a group with this memory limit, nil if there can be none.
func (p *cgroups) make(name string, memory int64) *cgroup {
	if p == nil || memory <= 0 {
		return nil
	}
	dir := filepath.Join(p.dir, fmt.Sprintf("%s%d-%s", groupPrefix, os.Getpid(), name))
	if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, os.ErrExist) {
		p.log.Warn("making the cgroup of a worker", "dir", dir, "cause", err)
		return nil
	}
	g := &cgroup{dir, p.v2, p.log}
	if err := g.limit(memory); err != nil {
		p.log.Warn("limiting the memory of a worker", "dir", dir, "cause", err)
		g.remove()
		return nil
	}
	return g
}

func (g *cgroup) limit(memory int64) error {
	name := "memory.limit_in_bytes"
	if g.v2 {
		name = "memory.max"
	}
	return g.write(name, strconv.FormatInt(memory, 10))
}

func (g *cgroup) write(file, value string) error {
	return os.WriteFile(filepath.Join(g.dir, file), []byte(value), 0o644)
}

// enter moves the calling thread into the cgroup, so that a process it forks starts there; leave moves it back. In
// cgroup v2 a thread cannot move alone, so enter does nothing and add moves the process after the fork.
func (g *cgroup) enter() (leave func()) {
	tid := strconv.Itoa(unix.Gettid())
	if g == nil || g.v2 || g.write("tasks", tid) != nil {
		return func() {}
	}
	return func() {
		if err := os.WriteFile(filepath.Join(filepath.Dir(g.dir), "tasks"), []byte(tid), 0o644); err != nil {
			g.log.Warn("taking a thread back from the cgroup of a worker", "dir", g.dir, "cause", err)
		}
	}
}

// add moves a newly started process into the cgroup.
func (g *cgroup) add(pid int) {
	if g == nil {
		return
	}
	if err := g.write("cgroup.procs", strconv.Itoa(pid)); err != nil {
		g.log.Warn("moving a worker into its cgroup", "dir", g.dir, "cause", err)
	}
}

// oomKilled reports whether the kernel's OOM killer has killed a process in the cgroup.
func (g *cgroup) oomKilled() bool {
	if g == nil {
		return false
	}
	file := "memory.oom_control"
	if g.v2 {
		file = "memory.events"
	}
	b, err := os.ReadFile(filepath.Join(g.dir, file))
	if err != nil {
		return false
	}
	for line := range bytes.Lines(b) {
		if f := bytes.Fields(line); len(f) == 2 && string(f[0]) == "oom_kill" {
			return string(f[1]) != "0"
		}
	}
	return false
}

// remove kills the processes left in the cgroup, such as a daemon that a program started, and deletes it. It retries,
// because the kernel refuses the deletion for a moment after the last process has exited.
func (g *cgroup) remove() {
	if g == nil {
		return
	}
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	var err error
	for range 40 {
		g.killAll()
		if err = os.Remove(g.dir); err == nil || errors.Is(err, os.ErrNotExist) {
			return
		}
		<-tick.C
	}
	g.log.Warn("removing the cgroup of a worker", "dir", g.dir, "cause", err)
}

func (g *cgroup) killAll() {
	b, err := os.ReadFile(filepath.Join(g.dir, "cgroup.procs"))
	if err != nil {
		return
	}
	for line := range strings.Lines(string(b)) {
		// Skip PID 0 (another PID namespace) and this process, which is listed if a thread could not leave the cgroup.
		if pid, err := strconv.Atoi(strings.TrimSpace(line)); err == nil && pid > 1 && pid != os.Getpid() {
			_ = unix.Kill(pid, unix.SIGKILL)
		}
	}
}

// MachineMemory returns how much memory this process and its children may use, 0 if unknown. container reports that it
// is the limit of a cgroup, not the size of the machine.
func MachineMemory() (total int64, container bool) {
	var info unix.Sysinfo_t
	if unix.Sysinfo(&info) != nil {
		return 0, false
	}
	total = int64(uint64(info.Totalram) * uint64(info.Unit)) //nolint:unconvert // Totalram has 32 bits on machines of 32 bits
	limit := proc.CgroupMemory()
	return min(total, limit), limit < total
}
