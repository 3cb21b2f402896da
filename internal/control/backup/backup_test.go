package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
	"github.com/flink-go/flink-go/runtime/registry"
)

var writeFixture = flag.String("write-fixture", "", "write a backup in the current format to this file")

const (
	keyText = "0123456789abcdef0123456789abcdef"
	secret  = "password=hunter2"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func keyOf(t *testing.T, text string) (Key, error) {
	path := filepath.Join(t.TempDir(), "key")
	must(0, os.WriteFile(path, []byte(text), 0o600))
	return ReadKey(must(conf.Load("", nil, []string{conf.RegistryBackupKeyFile.Key + "=" + path})))
}

func putJob(r registry.Registry, value string) {
	cmd := registry.NewCommand(0)
	cmd.Operations = append(cmd.Operations, registry.PutBytes(registry.JobKey(core.JobID{1}), []byte(value)))
	must(r.Commit(context.Background(), cmd))
}

func backupOf(r *registry.Memory, program string) Backup {
	return Backup{
		Cluster: "orders", Taken: time.Now(), State: r.Snapshot(),
		Programs: []core.BlobKey{sha256.Sum256([]byte(program))},
		Open: func(context.Context, core.BlobKey) (io.ReadCloser, error) {
			return io.NopCloser(strings.NewReader(program)), nil
		},
	}
}

func written(key Key) []byte {
	r := registry.NewMemory()
	r.Lead(&pb.RegistryLead{})
	putJob(r, secret)
	b := backupOf(r, "binary")
	b.Key = key
	var content bytes.Buffer
	must(0, b.Write(context.Background(), &content))
	return content.Bytes()
}

// contentAt returns the cluster, the job's entry and the program.
func contentAt(schemes *storage.Registry, location string, key Key) (string, error) {
	f, err := Open(context.Background(), schemes, location)
	if err != nil {
		return "", err
	}
	defer f.Close()
	state, err := f.State(key)
	if err := errors.Join(err, f.Verify()); err != nil {
		return "", err
	}
	program, err := f.Program(context.Background(), f.Programs[0])
	if err != nil {
		return "", err
	}
	defer program.Close()
	binary, err := io.ReadAll(program)
	return f.Cluster + " " + string(state.Entry(registry.JobKey(core.JobID{1})).GetValue()) + " " + string(binary), err
}

func TestVersion1OpensOnlyWithItsKey(t *testing.T) {
	const fixture = "testdata/v1.zip"
	content := written(must(keyOf(t, keyText)))
	if *writeFixture != "" {
		must(0, os.WriteFile(*writeFixture, content, 0o600))
	}
	if bytes.Contains(content, []byte(secret)) {
		t.Error("an encrypted backup shows a secret")
	}
	for _, text := range []string{keyText, "\uFEFF" + keyText + " \r\n"} {
		if got, err := contentAt(nil, fixture, must(keyOf(t, text))); err != nil || got != "orders "+secret+" binary" {
			t.Errorf("with the key %q: %q, %v", text, got, err)
		}
	}
	for _, key := range []Key{nil, must(keyOf(t, keyText+"x"))} {
		if _, err := contentAt(nil, fixture, key); err == nil || !strings.Contains(err.Error(), "key-file") {
			t.Errorf("with another key: %v", err)
		}
	}
	if _, err := keyOf(t, "\n"); err == nil {
		t.Error("an empty key is accepted")
	}
}

func TestDamageIsNeverReadAsContent(t *testing.T) {
	content, path := written(nil), filepath.Join(t.TempDir(), "at 12:00.zip")
	read := func(content []byte) (string, error) {
		must(0, os.WriteFile(path, content, 0o600))
		return contentAt(nil, path, nil)
	}
	want := must(read(content))
	for i := 0; i < len(content); i += prereq.Size(5, 1) {
		if _, err := read(content[:i]); err == nil {
			t.Fatalf("%d of %d bytes are accepted", i, len(content))
		}
		flipped := slices.Clone(content)
		flipped[i] ^= 1 << (i % 8)
		if got, err := read(flipped); err == nil && got != want {
			t.Fatalf("with a flipped bit in byte %d: %q", i, got)
		}
	}
}

func TestPeriodicBackupsFollowChangesAndLevelOff(t *testing.T) {
	c := must(conf.Load("", nil, []string{
		"high-availability.backup.interval=1 h", "high-availability.backup.dir=mem://bucket/backups",
	}))
	synctest.Test(t, func(t *testing.T) {
		ctx, r := t.Context(), registry.NewMemory()
		schemes := storage.NewRegistry(map[string]storage.Scheme{"mem": &storage.Memory{}})
		program, taken, failure := "", 0, error(nil)
		p := &Periodic{
			Conf: c, Storage: schemes, Registry: r, Epoch: r.Lead(&pb.RegistryLead{}).GetEpoch(),
			Log:  slog.New(slog.DiscardHandler),
			Take: func(context.Context) (Backup, error) { taken++; return backupOf(r, program), failure },
		}
		after := func(pause time.Duration, want int) Status {
			t.Helper()
			time.Sleep(pause)
			if err := p.step(ctx, ctx); !errors.Is(err, failure) || taken != want {
				t.Fatalf("%d backups, want %d: %v", taken, want, err)
			}
			return must(ReadStatus(ctx, r))
		}
		for i, name := range strings.Fields("a b c d e") {
			program = name
			putJob(r, name)
			after(time.Second, i+1)
			got := must(contentAt(schemes, must(Newest(ctx, c, schemes))[0], nil))
			if got != "orders "+name+" "+name {
				t.Fatalf("after change %s, the newest backup has %q", name, got)
			}
		}
		backups, programs := must(names(ctx, p.series, isBackup)), must(storedPrograms(ctx, p.series))
		if len(backups) != 3 || len(programs) != 3 {
			t.Errorf("kept are %v and %v", backups, programs)
		}
		after(59*time.Minute, 5)
		must(0, p.series.Delete(ctx, after(time.Minute, 6).File))
		failure = errors.New("the disk is full")
		if after(time.Minute, 7).Failure != "the disk is full" {
			t.Error("the failure is not shown")
		}
		failure = nil
		if after(time.Second, 8).Failure != "" {
			t.Error("the failure is still shown")
		}
	})
}

func TestNoPeriodicBackupIsWrittenWhileTheMountIsMissing(t *testing.T) {
	ctx, dir, r := t.Context(), filepath.Join(t.TempDir(), "mount"), registry.NewMemory()
	p := &Periodic{
		Conf:     must(conf.Load("", nil, []string{"high-availability.backup.dir=" + dir})),
		Registry: r, Epoch: r.Lead(&pb.RegistryLead{}).GetEpoch(), Log: slog.New(slog.DiscardHandler),
		Take: func(context.Context) (Backup, error) { return backupOf(r, "binary"), nil },
	}
	must(0, errors.Join(p.step(ctx, ctx), os.Rename(dir, dir+".away"), os.Mkdir(dir, 0o700)))
	if p.step(ctx, ctx) == nil || !strings.Contains(must(ReadStatus(ctx, r)).Failure, "mount the storage") {
		t.Error("a backup on the leader's own disk counts")
	}
	if err := errors.Join(os.Remove(dir), os.Rename(dir+".away", dir), p.step(ctx, ctx)); err != nil {
		t.Errorf("with the mount back: %v", err)
	}
}
