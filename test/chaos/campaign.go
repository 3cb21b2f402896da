package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/flink-go/flink-go/test/chaos/history"
	"github.com/flink-go/flink-go/test/chaos/site"
)

const optionsFile, resultFile = "options.json", "result.json"

// result is how a run has ended.
type result struct {
	Check, Detail string        // of the failure, or empty
	Steps         history.Steps // those that found something to act on
}

// campaign plays runs until one fails.
func campaign(ctx context.Context, o options) error {
	scratch, err := os.MkdirTemp("", "chaos-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	if o.Bin, err = programsOf(ctx, o.Bin, o.tree, scratch+"/new"); err != nil {
		return err
	}
	if o.OldBin, err = programsOf(ctx, o.OldBin, o.oldTree, scratch+"/old"); err != nil {
		return err
	}
	for range o.runs {
		dir, err := os.MkdirTemp("", "chaos-")
		if err != nil {
			return err
		}
		fmt.Printf("seed %d, with its timeline and logs in %s\n", o.Seed, dir)
		r, err := playInSandbox(ctx, o, dir, os.Stdout)
		if err != nil {
			return err
		}
		if r.Check != "" {
			fmt.Printf("FAIL: seed %d: %s\nhistory: %s\n", o.Seed, r.Detail, r.Steps)
			return fmt.Errorf("seed %d has failed; see %s, and replay it with\n%s",
				o.Seed, dir, replayCommand(shorten(ctx, o, r, scratch)))
		}
		fmt.Printf("PASS: seed %d\n", o.Seed)
		if !o.keep {
			_ = os.RemoveAll(dir) // What is left is in a temporary folder.
		}
		o.Seed++
	}
	return nil
}

// programsOf returns bin if that is set. Otherwise it builds a tree's flink-go, and today's job with that tree's API.
func programsOf(ctx context.Context, bin, tree, into string) (string, error) {
	if bin != "" {
		return filepath.Abs(bin)
	}
	if tree == "" {
		return "", nil
	}
	here, err := os.Getwd()
	if err != nil {
		return "", err
	}
	overlay := map[string]string{}
	for _, folder := range []string{"test/chaos/generated", "test/chaos/model"} {
		files, err := os.ReadDir(folder)
		if err != nil {
			return "", fmt.Errorf("run this in the root of the repository: %w", err)
		}
		for _, f := range files {
			overlay[filepath.Join(folder, f.Name())] = filepath.Join(here, folder, f.Name())
		}
	}
	if err := writeJSON(into+".json", map[string]any{"Replace": overlay}); err != nil {
		return "", err
	}
	build := exec.CommandContext(ctx, "go", "build", "-buildvcs=false", "-ldflags=-s -w", "-overlay", into+".json",
		"-o", into+"/", "./cmd/flink-go", "./test/chaos/generated")
	build.Dir, build.Env = tree, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build in %s: %w: %s", tree, err, out)
	}
	return into, nil
}

func playInSandbox(ctx context.Context, o options, dir string, out io.Writer) (r result, err error) {
	self, err := os.Executable()
	if err := errors.Join(err, writeJSON(filepath.Join(dir, optionsFile), o)); err != nil {
		return r, err
	}
	timeline, err := os.Create(filepath.Join(dir, "timeline"))
	if err != nil {
		return r, err
	}
	defer timeline.Close()
	if err := site.RunSandbox(ctx, io.MultiWriter(out, timeline), self, dir); err != nil {
		return r, fmt.Errorf("sandbox in %s: %w", dir, err)
	}
	err = readJSON(filepath.Join(dir, resultFile), &r)
	return r, err
}

// shorten replays parts of a history, and returns the shortest that has failed the same check.
func shorten(ctx context.Context, o options, failed result, scratch string) history.Steps {
	// The last two judge a run as a whole.
	if slices.Contains([]string{harnessCheck, explainCheck, levelCheck}, failed.Check) {
		return failed.Steps
	}
	return history.Shorten(failed.Steps, o.shorten, func(steps history.Steps) bool {
		o.Steps = steps
		var r result
		dir, err := os.MkdirTemp(scratch, "")
		if err == nil {
			r, err = playInSandbox(ctx, o, dir, io.Discard)
		}
		if err != nil {
			fmt.Println("no replay:", err)
			return false
		}
		fmt.Printf("fails alike: %-5v  %s\n", r.Check == failed.Check, steps)
		return r.Check == failed.Check
	})
}

func replayCommand(steps history.Steps) string {
	command := "go run ./test/chaos -shorten 0"
	flag.Visit(func(f *flag.Flag) {
		if slices.Contains([]string{"mode", "scale", "tree", "bin", "old-tree", "old-bin"}, f.Name) {
			command += fmt.Sprintf(" -%s %q", f.Name, f.Value)
		}
	})
	return fmt.Sprintf("%s -steps %q", command, steps)
}

func readJSON(path string, v any) error {
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(content, v)
}

// writeJSON replaces a file in one step.
func writeJSON(path string, v any) error {
	content, err := json.Marshal(v)
	if err == nil {
		err = os.WriteFile(path+".next", content, 0o600)
	}
	if err != nil {
		return err
	}
	return os.Rename(path+".next", path)
}
