package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// releaseTree is where tools/release-source.sh unpacks 0.6.0.
const releaseTree = ".cache/release-c47ba1d4"

// workspace builds each program once, when a search first needs it.
type workspace struct {
	root, dir string

	mu    sync.Mutex
	built map[string]error
}

// overlay is the file of go's flag -overlay.
type overlay struct{ Replace map[string]string }

func newWorkspace() (*workspace, error) {
	root, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	if _, err := os.Stat("test/chaos/proof"); err != nil {
		return nil, fmt.Errorf("run this in the root of the repository: %w", err)
	}
	w := &workspace{root: root, dir: filepath.Join(root, ".cache/chaos-proof"), built: map[string]error{}}
	return w, os.MkdirAll(w.dir, 0o750)
}

// once returns the path of a file or folder, which build makes at the first call.
func (w *workspace) once(name string, build func(path string) error) (string, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	path := filepath.Join(w.dir, name)
	_, tried := w.built[name]
	if !tried {
		w.built[name] = build(path)
	}
	return path, w.built[name]
}

// buildChaos returns the generator, and the folder for its flag -bin.
func (w *workspace) buildChaos(ctx context.Context, v variant) (chaos, programs string, err error) {
	chaos, err = w.once("chaos", func(path string) error {
		return command(ctx, ".", "go", "build", "-o", path, "./test/chaos")
	})
	if err != nil {
		return "", "", err
	}
	if v.release {
		programs, err = w.once("release", func(path string) error { return w.buildRelease(ctx, path) })
	} else {
		programs, err = w.buildReverted(ctx, v.undone)
	}
	return chaos, programs, err
}

// buildRelease builds the release's flink-go, and today's job with the release's API.
func (w *workspace) buildRelease(ctx context.Context, into string) error {
	if err := command(ctx, ".", "tools/release-source.sh"); err != nil {
		return err
	}
	o := overlay{map[string]string{}}
	for _, folder := range []string{"generated", "model"} {
		files, _ := filepath.Glob("test/chaos/" + folder + "/*.go") // The pattern is valid.
		for _, file := range files {
			o.Replace[file] = filepath.Join(w.root, file)
		}
	}
	return buildPrograms(ctx, releaseTree, o, into)
}

// switchScript stands in for flink-go, because the sandbox of a run passes no variables on.
const switchScript = `#!/bin/sh
export %[1]s=%[2]s FLINKGO_WORKER_ENV=+%[1]s
exec "${0%%/*}/../reverted/flink-go" "$@"
`

func (w *workspace) buildReverted(ctx context.Context, undone string) (string, error) {
	programs, err := w.once("reverted", func(path string) error {
		o := overlay{map[string]string{}}
		// The other faults would only make more packages compile again.
		simulated := func(f fault) bool { _, ok := f.searches[0].(simulation); return ok }
		if err := w.addEdits(o, slices.DeleteFunc(slices.Clone(reverted), simulated)); err != nil {
			return err
		}
		return buildPrograms(ctx, ".", o, path)
	})
	if err != nil || undone == "" {
		return programs, err
	}
	return w.once(undone, func(path string) error {
		return errors.Join(os.RemoveAll(path), os.Mkdir(path, 0o750), os.Link(programs+"/generated", path+"/generated"),
			os.WriteFile(path+"/flink-go", fmt.Appendf(nil, switchScript, switchVariable, undone), 0o700))
	})
}

// buildSimulation builds a package's tests with the seeded runtime, so that a seed repeats its run.
func (w *workspace) buildSimulation(ctx context.Context, pkg string) (string, error) {
	return w.once(filepath.Base(pkg)+".test", func(path string) error {
		if err := command(ctx, ".", "go", "run", "./internal/testkit/simtest/seeded"); err != nil {
			return err
		}
		var o overlay
		content, err := os.ReadFile(".cache/seeded/overlay.json")
		if err := errors.Join(err, json.Unmarshal(content, &o)); err != nil {
			return err
		}
		if err := errors.Join(w.addEdits(o, reverted), o.write(path+".json")); err != nil {
			return err
		}
		return command(ctx, ".", "go", "test", "-c", "-vet=off", "-tags=seeded", "-overlay", path+".json",
			"-o", path, pkg)
	})
}

func (w *workspace) addEdits(o overlay, faults []fault) error {
	files, err := editedFiles(w.root, faults)
	for file, text := range files {
		o.Replace[file] = filepath.Join(w.dir, strings.ReplaceAll(file, "/", "_")+".txt")
		err = errors.Join(err, os.WriteFile(o.Replace[file], []byte(text), 0o600))
	}
	return err
}

func (o overlay) write(path string) error {
	content, _ := json.Marshal(o) // It has only strings.
	return os.WriteFile(path, content, 0o600)
}

func buildPrograms(ctx context.Context, tree string, o overlay, into string) error {
	if err := o.write(into + ".json"); err != nil {
		return err
	}
	return command(ctx, tree, "go", "build", "-buildvcs=false", "-ldflags=-s -w", "-overlay", into+".json",
		"-o", into+"/", "./cmd/flink-go", "./test/chaos/generated")
}

func command(ctx context.Context, dir, program string, args ...string) error {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", cmd, err, out)
	}
	return nil
}
