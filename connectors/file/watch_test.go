package file_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/file"
)

// service is a job that watches the directory "in", and stops with a savepoint from which its next run resumes.
type service struct {
	t   *testing.T
	log string
	dir string // a test may change it between runs
	// interval is that of its listings, or 0 for a short one.
	interval time.Duration

	mu    sync.Mutex
	lines []string
}

func newService(t *testing.T) *service {
	t.Chdir(t.TempDir())
	check(t, os.Mkdir("in", 0o700))
	t.Setenv("FLINKGO_EXECUTION_STATE_RECOVERY_RESUME", "true")
	log, err := os.Create(t.TempDir() + "/stderr")
	check(t, err)
	was := os.Stderr
	os.Stderr = log
	t.Cleanup(func() { os.Stderr = was; log.Close() })
	return &service{t: t, log: log.Name(), dir: "in"}
}

// runUntil runs the job until a condition holds.
func (s *service) runUntil(what string, condition func() bool) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	state, err := filepath.Abs("state")
	check(s.t, err)
	running.Go(func() {
		defer cancel()
		_, err := job.Execute(ctx, "watch", func(env *stream.Env) {
			env.Parallelism(1).RestartStrategy(stream.FixedDelay(1, time.Millisecond)).
				Checkpointing(stream.Every(time.Hour), stream.CheckpointDir(state))
			watch := file.Watch(cmp.Or(s.interval, 20*time.Millisecond))
			lines := stream.From(env, file.WithPath(file.Lines(s.dir, watch))).UID("in")
			stream.ForEach(lines, func(line file.Record[string]) error {
				name, _, _ := strings.Cut(line.Value, "-")
				if line.Path != s.dir+"/"+name && line.Path != "in/done/"+name && line.Path != "in/today/"+name {
					s.t.Errorf("%s has the path %s", line.Value, line.Path)
				}
				s.mu.Lock()
				s.lines = append(s.lines, line.Value)
				s.mu.Unlock()
				return nil
			})
		})
		if !errors.Is(err, job.ErrStopped) {
			s.t.Error("the job ended: ", err)
		}
	})
	eventually(s.t, what, func() bool { return ctx.Err() != nil || condition() })
}

func (s *service) read() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.lines)
}

func (s *service) hasRead(line string) func() bool {
	return func() bool { return slices.Contains(s.read(), line) }
}

func (s *service) told() string {
	told, err := os.ReadFile(s.log)
	check(s.t, err)
	return string(told)
}

func TestWatchWarnsOfAFileThatWasReplacedWhileTheJobWasDown(t *testing.T) {
	s := newService(t)
	deliver(t, "in", "rates", "rates-1.08\n")
	deliver(t, "in", "kept", "kept-0\n")
	s.runUntil("both files", func() bool { return len(s.read()) == 2 })
	deliver(t, "in", "rates", "rates-1.09\n")
	deliver(t, "in", "later", "later-0\n")
	s.runUntil("the later file", s.hasRead("later-0"))
	told := s.told()
	if strings.Count(told, "has changed") != 1 || !strings.Contains(told, "in/rates") || len(s.read()) != 3 {
		t.Errorf("read %q, and was told:\n%s", s.read(), told)
	}
}

// releasedWatchState restores the savepoint that commit 7a4f52c took of a job like that of service. Of the files, a was
// read, b6 to b9 were waiting, and the others were being read. It returns the lines that were yet to be read.
func releasedWatchState(t *testing.T) (s *service, unread []string) {
	fixture, err := filepath.Abs("testdata/watch-7a4f52c")
	check(t, err)
	s = newService(t)
	t.Setenv("FLINKGO_EXECUTION_STATE_RECOVERY_PATH", fixture)
	lengths := map[string]int{"a": 3}
	read := map[string]int{"a": 3, "b0": 20, "b1": 19, "b2": 18, "b3": 18, "b4": 18, "b5": 18}
	for i := range 20 {
		lengths[fmt.Sprint("b", i)] = 1000
		if i >= 10 {
			read[fmt.Sprint("b", i)] = 19
		}
	}
	for name, length := range lengths {
		var lines []string
		for i := range length {
			lines = append(lines, fmt.Sprint(name, "-", i))
		}
		deliver(t, "in", name, strings.Join(lines, "\n")+"\n")
		check(t, os.Chtimes("in/"+name, time.Time{}, time.Unix(1_700_000_000, 0)))
		unread = append(unread, lines[read[name]:]...)
	}
	deliver(t, "in", "new", "new-0\n")
	return s, append(unread, "new-0")
}

func (s *service) wantRead(want []string) {
	s.runUntil("the lines", func() bool { return len(s.read()) >= len(want) })
	got := s.read()
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		s.t.Errorf("read %d lines that differ from the %d expected; told:\n%s", len(got), len(want), s.told())
	}
}

func TestWatchRestoresReleasedState(t *testing.T) {
	s, unread := releasedWatchState(t)
	s.wantRead(unread)
	if strings.Contains(s.told(), "has changed") {
		t.Error(s.told())
	}
}

func TestWatchGoesOnWithoutAFileThatWasRemovedHalfRead(t *testing.T) {
	s, unread := releasedWatchState(t)
	check(t, os.Remove("in/b0"))
	s.wantRead(slices.DeleteFunc(unread, func(line string) bool { return strings.HasPrefix(line, "b0-") }))
	told := s.told()
	if !strings.Contains(told, "removed before it was read to its end") || !strings.Contains(told, "in/b0") {
		t.Errorf("no report of the loss in:\n%s", told)
	}
}

type throttled interface {
	stream.SubtaskReader[string]
	Full() bool
}

type countingSubtask struct {
	throttled
	opened *atomic.Int64
}

func (s countingSubtask) OpenSplit(split stream.Split) (stream.Reader[string], error) {
	s.opened.Add(1)
	return s.throttled.OpenSplit(split)
}

// The runtime's work for each file grows with the number of open readers.
func TestWatchOpensFewFilesOfABacklog(t *testing.T) {
	const files = 300
	in := t.TempDir()
	for n := range files {
		check(t, os.WriteFile(fmt.Sprint(in, "/", n), []byte("line\n"), 0o600))
	}
	var opened, read, most atomic.Int64
	background(t, func(env *stream.Env) {
		src := file.Lines(in, file.Watch(200*time.Millisecond))
		open := src.OpenSubtask
		src.OpenSubtask = func(ctx *stream.RuntimeContext) (stream.SubtaskReader[string], error) {
			subtask, err := open(ctx)
			return countingSubtask{subtask.(throttled), &opened}, err
		}
		stream.ForEach(stream.From(env.Parallelism(1), src), func(string) error {
			most.Store(max(most.Load(), opened.Load()-read.Add(1)))
			return nil
		})
	})
	eventually(t, "the lines", func() bool { return read.Load() == files })
	if most.Load() > 32 {
		t.Errorf("%d unread files were open", most.Load())
	}
}

func TestWatchReadsAReplacedFileUnderANewName(t *testing.T) {
	s := newService(t)
	deliver(t, "in", "a", "a-0\n")
	s.runUntil("the file", s.hasRead("a-0"))
	deliver(t, "in", "a", "b-replacement\n")
	s.runUntil("the warning", func() bool { return strings.Contains(s.told(), "copy it to a new name") })
	check(t, os.Rename("in/a", "in/b"))
	s.wantRead([]string{"a-0", "b-replacement"})
}

func TestWatchForgetsNothingWithoutItsMount(t *testing.T) {
	s := newService(t)
	deliver(t, "in", "a", "a-0\n")
	refusals := func() int { return strings.Count(s.told(), "not the directory that the job has used") }
	unmount := sync.OnceFunc(func() { check(t, errors.Join(os.Rename("in", "away"), os.Mkdir("in", 0o700))) })
	s.runUntil("the refusal", func() bool {
		if len(s.read()) > 0 {
			unmount()
		}
		return refusals() > 0
	})
	before := refusals()
	s.runUntil("the refusal after a restore", func() bool { return refusals() > before })
	deliver(t, "away", "b", "b-0\n")
	check(t, errors.Join(os.Remove("in"), os.Rename("away", "in")))
	s.wantRead([]string{"a-0", "b-0"})
}
