//go:build e2e

package storage_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage/hdfs"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage/s3"
)

var servers = []server{{"s3", startS3}, {"hdfs", startHDFS}}

// running holds the addresses of the started servers, by script name.
var running struct {
	mu      sync.Mutex
	address map[string]string
}

func TestMain(m *testing.M) {
	lock, err := lockServers()
	if err != nil {
		fmt.Println("lock the servers:", err)
		os.Exit(1)
	}
	code := m.Run()
	for name := range running.address {
		if out, err := exec.Command("bash", script(name), "stop").CombinedOutput(); err != nil {
			fmt.Printf("stop %s: %v\n%s", name, err, out)
			code = 1
		}
	}
	runtime.KeepAlive(lock) // The garbage collector would close the file, which ends the lock.
	os.Exit(code)
}

// lockServers waits until no other run of this package uses the servers. They have fixed ports, so all checkouts of a
// machine share them, and the run that ends first would stop them for the others.
func lockServers() (*os.File, error) {
	lock, err := os.OpenFile(filepath.Join(os.TempDir(), "flink-go-storage-tests.lock"), os.O_CREATE|os.O_RDONLY, 0o644)
	if err != nil {
		return nil, err
	}
	if syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil {
		return lock, nil
	}
	fmt.Println("waiting for another run of these tests, which holds", lock.Name())
	return lock, syscall.Flock(int(lock.Fd()), syscall.LOCK_EX)
}

func script(name string) string {
	return filepath.Join("..", "e2e", "servers", name+".sh")
}

// address starts a server, once. If it is not installed the test is skipped, or fails where CI is set.
func address(t *testing.T, name string) string {
	t.Helper()
	running.mu.Lock()
	defer running.mu.Unlock()
	if a := running.address[name]; a != "" {
		return a
	}
	ctx, cancel := context.WithTimeout(t.Context(), 6*time.Minute) // longer than the scripts' own timeouts
	defer cancel()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, "bash", script(name), "start")
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 3 {
		prereq.Missing(t, strings.TrimSpace(stderr.String()))
	}
	if err != nil {
		t.Fatalf("start %s: %v\n%s", name, err, &stderr)
	}
	if running.address == nil {
		running.address = map[string]string{}
	}
	running.address[name] = strings.TrimSpace(string(out))
	return running.address[name]
}

func startS3(t *testing.T) (r *storage.Registry, location string) {
	endpoint := address(t, "s3")
	for k, v := range map[string]string{"AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "testtest", "AWS_REGION": "us-east-1"} {
		t.Setenv(k, v)
	}
	r = storage.NewRegistry(map[string]storage.Scheme{"s3": s3.Scheme()})
	t.Cleanup(func() {
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	})
	return r, "s3://checkpoints/" + rand.Text() + "?use_path_style=true&endpoint=" + url.QueryEscape(endpoint)
}

func startHDFS(t *testing.T) (r *storage.Registry, location string) {
	return storage.NewRegistry(map[string]storage.Scheme{"hdfs": hdfs.Scheme()}), address(t, "hdfs") + "/" + rand.Text()
}

// A file larger than an S3 part, an HDFS block and any buffer is stored intact, and can be read at any offset.
func TestLongFiles(t *testing.T) {
	each(t, func(t *testing.T, r *storage.Registry, location string) {
		f := open(t, r, location)
		w, err := f.Create(t.Context(), "long")
		if err != nil {
			t.Fatal(err)
		}
		const length = 150 << 20
		piece := make([]byte, 1<<20)
		for i := range length >> 20 {
			for j := range piece {
				piece[j] = byte(i + j>>8)
			}
			if _, err := w.Write(piece); err != nil {
				t.Fatal(err)
			}
		}
		start := time.Now()
		if err := w.Commit(); err != nil {
			t.Fatal(err)
		}
		t.Logf("the commit took %v", time.Since(start))
		in, err := f.Open(t.Context(), "long")
		if err != nil {
			t.Fatal(err)
		}
		if in.Size() != length {
			t.Fatalf("%d bytes", in.Size())
		}
		var wg sync.WaitGroup
		for _, off := range []int64{0, 1, 8<<20 - 5, 127<<20 + 77, 128<<20 - 1, length - 100_000} {
			wg.Go(func() {
				b := make([]byte, 100_000)
				n, err := in.ReadAt(b, off)
				if want := min(int64(len(b)), length-off); int64(n) != want || err != nil && !errors.Is(err, io.EOF) {
					t.Errorf("at %d: %d bytes, %v", off, n, err)
				}
				for i := range b[:n] {
					at := off + int64(i)
					if b[i] != byte(at>>20+at&(1<<20-1)>>8) {
						t.Errorf("byte %d is %d", at, b[i])
						break
					}
				}
			})
		}
		wg.Wait()
		if err := errors.Join(in.Close(), f.Delete(t.Context(), "long")); err != nil {
			t.Error(err)
		}
	})
}

// Operations fail in time if the server accepts connections but never replies, or refuses them.
func TestServersThatDoNotAnswer(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	silent := l.Addr().String()
	const refuses = "127.0.0.1:1" // never assigned as an ephemeral port
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "testtest")
	t.Setenv("AWS_REGION", "us-east-1")
	r := storage.NewRegistry(map[string]storage.Scheme{"hdfs": hdfs.Scheme(), "s3": s3.Scheme()})
	defer r.Close()
	var all sync.WaitGroup
	for _, addr := range []string{silent, refuses} {
		for _, location := range []string{"hdfs://" + addr + "/x", "s3://b/x?use_path_style=true&endpoint=http://" + addr} {
			f := open(t, r, location)
			for what, do := range map[string]func(ctx context.Context) error{
				"put":    func(ctx context.Context) error { return f.Put(ctx, "a", []byte("x")) },
				"open":   func(ctx context.Context) error { _, err := f.Open(ctx, "a"); return err },
				"list":   func(ctx context.Context) error { _, err := f.List(ctx); return err },
				"delete": func(ctx context.Context) error { return f.Delete(ctx, "a") },
			} {
				all.Go(func() {
					ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
					defer cancel()
					start := time.Now()
					if err := do(ctx); err == nil || core.KindOf(err) != core.Unavailable || !strings.Contains(err.Error(), addr) {
						t.Errorf("%s %s: %v", what, location, err)
					}
					if d := time.Since(start); d > time.Minute {
						t.Errorf("%s %s took %v", what, location, d)
					}
				})
			}
		}
	}
	all.Wait()
}
