package release

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"

	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

// programs has the main package of each program that tests run. The early releases lack some.
var programs = map[string]string{
	"flink-go": "./cmd/flink-go",
	"pipeline": "./examples/pipeline",
	"golden":   "./test/e2e/programs/golden",
	"tally":    "./test/e2e/programs/tally",
	"counter":  "./test/kafka/counter",
}

// build builds those of the programs that do not exist yet, and returns their folder. Long tests get the programs as
// they were released, and others a build that costs much less.
func (r Release) build(ctx context.Context, names []string) (string, error) {
	bin := filepath.Join(r.Dir, "bin", "quick")
	if prereq.Long() {
		bin = filepath.Join(r.Dir, "bin", "exact")
	}
	if missing, err := missingPackages(bin, names); len(missing) == 0 {
		return bin, err
	}
	if err := os.MkdirAll(bin, 0o755); err != nil {
		return "", err
	}
	lock, err := os.Open(bin)
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", fmt.Errorf("lock %s: %w", bin, err)
	}
	missing, err := missingPackages(bin, names) // Another process may have built them meanwhile.
	if len(missing) == 0 {
		return bin, err
	}
	return bin, r.compile(ctx, bin, missing)
}

func missingPackages(bin string, names []string) (packages []string, err error) {
	for _, name := range names {
		source, ok := programs[name]
		if !ok {
			return nil, fmt.Errorf("the table of released programs lacks %q", name)
		}
		if _, err := os.Stat(filepath.Join(bin, name)); err != nil {
			packages = append(packages, source)
		}
	}
	return packages, nil
}

// compile moves only whole binaries into bin, because readers take no lock.
func (r Release) compile(ctx context.Context, bin string, packages []string) error {
	work, err := os.MkdirTemp(filepath.Dir(bin), "partial")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	args := []string{"build", "-buildvcs=false", "-o", work + "/"}
	if !prereq.Long() {
		modfile, err := r.withTodaysDependencies(work)
		if err != nil {
			return err
		}
		// GOFLAGS still applies to the dependencies, so the build cache has them from today's code.
		args = append(args, "-mod=mod", "-modfile="+modfile, "-ldflags=-s -w",
			"-gcflags=github.com/flink-go/flink-go/...=-N -l -dwarf=false")
	}
	build := exec.CommandContext(ctx, "go", append(args, packages...)...)
	build.Dir = r.Dir
	if prereq.Long() {
		toolchain, err := r.toolchain()
		if err != nil {
			return err
		}
		build.Env = append(os.Environ(), "CGO_ENABLED=0", "GOTOOLCHAIN="+toolchain)
	}
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build release %s: %w\n%s", r.Commit, err, out)
	}
	for _, source := range packages {
		name := filepath.Base(source)
		if err := os.Rename(filepath.Join(work, name), filepath.Join(bin, name)); err != nil {
			return err
		}
	}
	return nil
}

// toolchain returns the release of Go with which users built the programs. The go command downloads it as a module.
func (r Release) toolchain() (string, error) {
	mod, err := os.ReadFile(filepath.Join(r.Dir, "go.mod"))
	if bytes.Contains(mod, []byte("\ngo 1.26")) {
		return "go1.26.8", nil
	}
	return "local", err
}

var (
	requirement = regexp.MustCompile(`(?m)^(?:require |\t)(\S+) (v\S+).*$`)
	// The modules of Raft and its log write the registry, so a release keeps its own versions. They are small.
	writesRegistry = regexp.MustCompile(`^(github\.com/hashicorp/|go\.etcd\.io/bbolt$)`)
)

// withTodaysDependencies writes the release's go.mod and go.sum into dir, with today's versions of its modules.
func (r Release) withTodaysDependencies(dir string) (modfile string, err error) {
	read := func(path ...string) []byte {
		data, readErr := os.ReadFile(filepath.Join(path...))
		err = errors.Join(err, readErr)
		return data
	}
	root, versions := filepath.Join(r.Dir, "..", ".."), map[string]string{}
	own, sum := string(read(r.Dir, "go.mod")), slices.Concat(read(root, "go.sum"), read(r.Dir, "go.sum"))
	for _, module := range requirement.FindAllStringSubmatch(own, -1) {
		versions[module[1]] = module[2]
	}
	for _, module := range requirement.FindAllStringSubmatch(string(read(root, "go.mod")), -1) {
		if !writesRegistry.MatchString(module[1]) {
			versions[module[1]] = module[2]
		}
	}
	mod := []byte(requirement.ReplaceAllString(own, ""))
	for _, module := range slices.Sorted(maps.Keys(versions)) {
		mod = fmt.Appendf(mod, "require %s %s\n", module, versions[module])
	}
	modfile = filepath.Join(dir, "go.mod")
	return modfile, errors.Join(err, os.WriteFile(modfile, mod, 0o644),
		os.WriteFile(filepath.Join(dir, "go.sum"), sum, 0o644))
}
