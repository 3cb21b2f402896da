package resume

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

// lastingDir returns a directory that is not for experiments.
func lastingDir(t *testing.T) string {
	dir, err := os.MkdirTemp("/var/tmp", "note") //nolint:usetesting // It must be outside the temporary directory.
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func TestDirectoryIsRefusedOnlyWhileItsRecordsMayBeElsewhere(t *testing.T) {
	for seed := range uint64(40) {
		random, base, isLinked := rand.New(rand.NewPCG(seed, 0)), lastingDir(t), seed%2 == 0
		notes, dir := base+"/notes", base+"/data/a b"
		t.Setenv("XDG_STATE_HOME", notes)
		t.Setenv("TMPDIR", "/tmp")
		t.Setenv("HOME", map[bool]string{true: base, false: "/tmp"}[isLinked])
		must := func(errs ...error) {
			t.Helper()
			if err := errors.Join(errs...); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		l := new(lineage)
		l.Storage, l.Unnoted = storage.RegistryOf(t.Context()), func(err error) { must(err) }
		root, err := l.Storage.Clean(dir)
		must(err)
		l.Root = root
		refusal := func() error {
			err := CheckDirectory(root)
			if core.KindOf(err) != core.Invalid {
				t.Fatalf("seed %d: a directory without the records is accepted: %v", seed, err)
			}
			return err
		}
		record := func() error { return l.with(core.NewJobID(), "orders").Record(t.Context(), Snapshot{ID: 1}) }
		consent := func() error {
			return os.Remove(regexp.MustCompile(`delete the file (\S+)`).FindStringSubmatch(refusal().Error())[1])
		}
		for step := range 8 {
			must(CheckDirectory(root), record())
			away := fmt.Sprint(base, "/away", step)
			switch random.IntN(9) {
			case 0: // It is moved away and back.
				must(os.Rename(dir, away))
				_ = refusal()
				must(os.Rename(away, dir))
			case 1: // An empty mount point takes its place, and then another deployment's directory.
				must(os.Rename(dir, away), os.Mkdir(dir, 0o700))
				_ = refusal()
				must(os.WriteFile(filepath.Join(dir, idName), []byte("other"), 0o600))
				_ = refusal()
				must(os.RemoveAll(dir), os.Rename(away, dir))
			case 2: // It is restored from a copy.
				must(os.CopyFS(away, os.DirFS(dir)), os.RemoveAll(dir), os.Rename(away, dir))
			case 3: // It is given up as the error says.
				must(os.Rename(dir, away))
				must(consent())
			case 4: // It is deleted, or moved to another disk.
				must(os.RemoveAll(dir))
				if !isLinked {
					must(consent())
				}
			case 5: // The job goes on in a new directory, and then the earlier one takes its place again.
				must(os.Rename(dir, away), record(), os.Rename(dir, away+".newer"), os.Rename(away, dir))
				must(consent())
			case 6: // It is replaced by a backup from before a record, or from before another input.
				must(os.CopyFS(away, os.DirFS(dir)))
				input := []string{"orders", fmt.Sprint("other", step)}[random.IntN(2)]
				must(l.with(core.NewJobID(), input).Record(t.Context(), Snapshot{ID: 1}))
				must(os.RemoveAll(dir), os.Rename(away, dir))
				must(consent())
			case 7: // The input is given up.
				must(os.RemoveAll(filepath.Join(dir, inputFolderPrefix+"orders")))
			case 8: // Another machine has started anew, and the user names a snapshot of that job.
				must(os.Rename(dir, away))
				t.Setenv("XDG_STATE_HOME", away+".notes")
				must(record(), os.RemoveAll(away+".notes")) // That machine has no link on this disk.
				t.Setenv("XDG_STATE_HOME", notes)
				_ = refusal()
				if CheckDirectory(root, "orders", "absent") == nil {
					t.Fatalf("seed %d: a directory without one of the inputs is accepted", seed)
				}
				must(CheckDirectory(root, "orders"), record())
			}
		}
	}
}

func TestNotesOfDeletedDirectoriesDoNotPileUp(t *testing.T) {
	notes := t.TempDir()
	t.Setenv("XDG_STATE_HOME", notes)
	for range 3 {
		l, dir := new(lineage), t.TempDir()
		l.Storage, l.Root = storage.RegistryOf(t.Context()), "file://"+dir
		l.stop(t, l.with(core.NewJobID(), "orders"))
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
	}
	if left, err := filepath.Glob(notes + "/*/*/*"); err != nil || len(left) != 2 {
		t.Errorf("want only the last note and its pointers, got %v, %v", left, err)
	}
}

func TestUnreadableNoteIsNotTakenForNone(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	prefix, err := notePrefix("/state")
	if err != nil {
		t.Fatal(err)
	}
	unreadable(t, prefix+copySuffix)
	if err := CheckDirectory("file:///state"); core.KindOf(err) != core.Invalid {
		t.Errorf("got %v, want a refusal", err)
	}
}
