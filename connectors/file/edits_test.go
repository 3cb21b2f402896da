package file_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/file"
)

// copyUntil runs a job that writes its lines to "out" until that has some number of them, and keeps its state in dir.
func copyUntil(t *testing.T, dir string, lines int, read func(*stream.Env) *stream.Stream[string]) error {
	state, err := filepath.Abs(dir)
	check(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		defer cancel()
		_, err = job.Execute(ctx, "copy", func(env *stream.Env) {
			env.Parallelism(1).Checkpointing(stream.Every(20*time.Millisecond), stream.CheckpointDir(state))
			stream.To(read(env), file.WriteLines[string]("out")).UID("out")
		})
	})
	eventually(t, "the output", func() bool { return ctx.Err() != nil || len(committed(t, "out")) >= lines })
	cancel()
	running.Wait()
	if errors.Is(err, job.ErrStopped) {
		return nil
	}
	return err
}

func watched(env *stream.Env) *stream.Stream[string] {
	return stream.From(env, file.Lines("in", file.Watch(20*time.Millisecond))).UID("in")
}

func TestSinkWarnsOfRepeatedOutput(t *testing.T) {
	s := newService(t)
	deliver(t, "in", "a", "a\n")
	check(t, copyUntil(t, "state", 1, watched))
	check(t, os.CopyFS("older", os.DirFS("state")))
	deliver(t, "in", "b", "b\n")
	check(t, copyUntil(t, "state", 2, watched))
	if strings.Contains(s.told(), "part files") {
		t.Fatal(s.told())
	}
	check(t, errors.Join(os.RemoveAll("state"), os.Rename("older", "state")))
	check(t, copyUntil(t, "state", 3, watched))
	check(t, copyUntil(t, "none", 5, watched))
	for _, want := range []string{"newer than the restored state", "the sink starts without state"} {
		if !strings.Contains(s.told(), want) {
			t.Errorf("no %q in:\n%s", want, s.told())
		}
	}
}

func TestEditedEventTimeNeedsConsent(t *testing.T) {
	newService(t)
	deliver(t, "in", "a", "a\n")
	run := func(of func(string) time.Time) error {
		return copyUntil(t, "state", len(committed(t, "out"))+1, func(env *stream.Env) *stream.Stream[string] {
			return stream.EventTime(watched(env), stream.Timestamps(of))
		})
	}
	check(t, run(func(line string) time.Time { return time.Unix(int64(len(line)), 0) }))
	deliver(t, "in", "b", "b\n")
	err := run(func(line string) time.Time { return time.UnixMilli(int64(len(line))) })
	if !strings.Contains(fmt.Sprint(err), "gives other times") {
		t.Errorf("got %v", err)
	}
}

func TestAFinishedSourceCannotStartWatching(t *testing.T) {
	newService(t)
	deliver(t, "in", "a", "a\n")
	run := func(lines int, opts ...file.Option) error {
		return copyUntil(t, "state", lines, func(env *stream.Env) *stream.Stream[string] {
			stream.Discard(watched(env))
			return stream.From(env, file.Lines("in", opts...)).UID("once")
		})
	}
	check(t, run(1))
	if err := run(2, file.Watch(time.Second)); !strings.Contains(fmt.Sprint(err), "would end without watching") {
		t.Errorf("got %v", err)
	}
}
