package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"
)

// platform is what a program is built for.
type platform struct {
	name   string // GOOS/GOARCH
	static bool   // without cgo, so that the binary needs no libraries on other machines
}

// thisMachine keeps the user's build settings, so that the build shares its cache with go build and go test.
var thisMachine = platform{name: runtime.GOOS + "/" + runtime.GOARCH}

// build returns a binary of p for a platform, compiling it if p is source. Compiler messages go to errOut.
func (p *program) build(ctx context.Context, to platform, errOut io.Writer) (string, error) {
	if p.binary != "" {
		return p.binary, nil
	}
	if out := p.built[to]; out != "" {
		return out, nil
	}
	source, err := filepath.Abs(filepath.Join(p.dir, p.target))
	if err != nil {
		return "", err
	}
	tmp, err := os.MkdirTemp("", "flink-go-build-")
	if err != nil {
		return "", fmt.Errorf("create a directory for the binary: %w", err)
	}
	p.temporary = append(p.temporary, tmp)
	out := filepath.Join(tmp, strings.TrimSuffix(filepath.Base(source), ".go"))
	// Only linker flags: any compiler flag, such as -trimpath, would compile every dependency again.
	cmd := exec.CommandContext(ctx, "go", "build", "-ldflags=-s -w", "-o", out, p.target)
	goos, goarch, _ := strings.Cut(to.name, "/")
	cmd.Dir, cmd.Env = p.dir, append(os.Environ(), "GOOS="+goos, "GOARCH="+goarch)
	if to.static {
		cmd.Env = append(cmd.Env, "CGO_ENABLED=0")
	}
	var messages bytes.Buffer
	cmd.Stdout, cmd.Stderr = &messages, &messages
	switch err := runCompiler(cmd, source, errOut); {
	case errors.Is(err, exec.ErrNotFound):
		return "", errors.New("the program is given as source, but there is no go command in PATH to build it with")
	case err != nil:
		_, _ = errOut.Write(messages.Bytes())
		return "", fmt.Errorf("the program at %s does not build for %s: %w", filepath.Join(p.dir, p.target), to.name, err)
	}
	if p.built == nil {
		p.built = map[platform]string{}
	}
	p.built[to] = out
	return out, nil
}

// runCompiler tells the user what they wait for, unless the build is quick.
func runCompiler(cmd *exec.Cmd, source string, errOut io.Writer) error {
	done := make(chan error, 1)
	go func() { done <- cmd.Run() }()
	select {
	case err := <-done:
		return err
	case <-time.After(3 * time.Second):
		_, _ = fmt.Fprintf(errOut, "Compiling %s. The first build can take some minutes.\n", source)
		return <-done
	}
}

// cleanup removes the binaries that were built.
func (p *program) cleanup() {
	for _, dir := range p.temporary {
		_ = os.RemoveAll(dir)
	}
}
