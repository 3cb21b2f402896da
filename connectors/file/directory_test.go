package file

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/connector/shared/connectortest"
	"github.com/flink-go/flink-go/internal/format/watchstate"
)

// unmount leaves an empty directory in the place of dir. It must still be empty when dir comes back.
func unmount(t *testing.T, dir string) (mount func()) {
	must(t, errors.Join(os.Rename(dir, dir+".away"), os.Mkdir(dir, 0o700)))
	return func() { must(t, errors.Join(os.Remove(dir), os.Rename(dir+".away", dir))) }
}

func wantOutOfSight(t *testing.T, dir string, err error) {
	t.Helper()
	if err == nil || stream.IsPermanent(err) || !strings.Contains(err.Error(), dir+"/"+confirmationFile) {
		t.Fatalf("got %v, want a restartable error with the remedy", err)
	}
}

// leavePending ends an attempt with the record "a" pending.
func leavePending(t *testing.T, dir string, at connectortest.Place) *snapshot.Memory {
	w := openLines(t, dir, at, nil)
	must(t, w.Write("a"))
	m, err := w.Snapshot(1, operator.Checkpoint)
	must(t, errors.Join(err, w.Close()))
	return m
}

func wantRefused(t *testing.T, dir string, from ...*snapshot.Memory) {
	t.Helper()
	_, err := connectortest.OpenSink(t, WriteLines[string](dir), connectortest.Place{Attempt: 1}, restore(1, from...))
	wantOutOfSight(t, dir, err)
}

// wantResumed restores a sink and commits the record "b".
func wantResumed(t *testing.T, dir, want string, from ...*snapshot.Memory) {
	t.Helper()
	w := openLines(t, dir, connectortest.Place{Attempt: 2}, restore(1, from...))
	must(t, w.Write("b"))
	_, err := w.Snapshot(2, operator.Checkpoint)
	must(t, errors.Join(err, w.End(), w.Completed(2), w.Close()))
	got := fmt.Sprint(visible(t, dir))
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestASinkRestartsOnlyWithItsMount(t *testing.T) {
	for _, below := range []string{"", "/deep/out"} {
		top := t.TempDir()
		m := leavePending(t, top+below, connectortest.Place{})
		mount := unmount(t, top)
		wantRefused(t, top+below, m)
		mount()
		wantResumed(t, top+below, "[a b]", m)
	}
}

func TestASinkWritesAndCommitsOnlyWithItsMount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		w := openLines(t, dir, connectortest.Place{}, nil)
		idle := openLines(t, dir, connectortest.Place{Other: true}, nil)
		must(t, w.Write("a"))
		m, err := w.Snapshot(1, operator.Checkpoint)
		must(t, errors.Join(err, w.End()))
		mount := unmount(t, dir)
		wantOutOfSight(t, dir, idle.Write("x"))
		wantOutOfSight(t, dir, w.Completed(1))
		must(t, errors.Join(w.Close(), idle.Close()))
		mount()
		wantResumed(t, dir, "[a b]", m)
	})
}

func TestSubtasksThatWroteToDifferentDisks(t *testing.T) {
	dir := t.TempDir()
	first := leavePending(t, dir, connectortest.Place{Parallelism: 2})
	unmount(t, dir)
	second := leavePending(t, dir, connectortest.Place{Subtask: 1, Parallelism: 2})
	wantRefused(t, dir, first, second)
	must(t, errors.Join(os.CopyFS(dir, os.DirFS(dir+".away")), os.WriteFile(dir+"/"+confirmationFile, nil, 0o600)))
	wantResumed(t, dir, "[a a b]", first, second)
}

func TestARestoreOnPurposeTakesANewDirectory(t *testing.T) {
	defer func(id core.JobID) { connectortest.JobID = id }(connectortest.JobID)
	dir := t.TempDir()
	w := openLines(t, dir, connectortest.Place{}, nil)
	savepoint, err := w.Snapshot(1, operator.Savepoint)
	must(t, errors.Join(err, w.Close(), os.Rename(dir, dir+".1")))
	wantResumed(t, dir, "[b]", savepoint)

	checkpoint := leavePending(t, dir, connectortest.Place{})
	must(t, os.Rename(dir, dir+".2"))
	wantResumed(t, t.TempDir(), "[b]", checkpoint)
	connectortest.JobID = core.JobID{42}
	wantResumed(t, dir, "[b]", checkpoint)
}

func TestASavepointIsNotRestoredOntoABareMountPoint(t *testing.T) {
	top := t.TempDir()
	o := output{dir: top + "/out", owner: owner{job: "new"}}
	o.used = []usedDirectory{{Path: o.dir, ID: 1, Mount: top}}
	wantOutOfSight(t, o.dir, o.checkRestored(o.dir))
	must(t, os.Remove(top))
	wantOutOfSight(t, o.dir, o.checkRestored(o.dir))
}

func TestAWatchedFileIsOnlyRemovedFromADirectoryInSight(t *testing.T) {
	dir := t.TempDir()
	p := part{Path: dir + "/a"}
	p.Root = rootOf(p, (&config{paths: []string{dir + "/{a,b}*"}}).roots())
	mount := unmount(t, dir)
	wantOutOfSight(t, dir, p.whyMissing(os.ErrNotExist))
	mount()
	if err := p.whyMissing(os.ErrNotExist); !errors.Is(err, errRemoved) {
		t.Error(err)
	}
	unmount(t, dir)
	must(t, os.WriteFile(dir+"/b", nil, 0o600))
	if err := p.whyMissing(os.ErrNotExist); !errors.Is(err, errRemoved) {
		t.Errorf("in a directory that the listing accepts: %v", err)
	}
}

func TestListingsOfAReplacedDirectory(t *testing.T) {
	root := identify(t.TempDir())
	old, fresh := part{Path: root.Path + "/old"}, part{Path: root.Path + "/fresh"}
	path, content := watchstate.Of(old.Path, 0, time.Time{})
	for name, c := range map[string]struct {
		id       uint64
		mount    string
		files    []part
		believed bool
	}{
		"emptied":                    {root.ID, root.Mount, nil, true},
		"moved away":                 {root.ID + 1, root.Mount, nil, false},
		"rotated":                    {root.ID + 1, root.Mount, []part{fresh}, true},
		"written to without a mount": {root.ID + 1, "/other", []part{fresh}, false},
		"copied to other storage":    {root.ID + 1, "/other", []part{fresh, old}, true},
	} {
		before := []watchstate.Root{watchstate.RootOf(root.Path, c.id, c.mount)}
		_, err := checkListing(c.files, []directory{root}, before, watchstate.Fingerprints{path: content})
		if (err == nil) != c.believed {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Decode is the reader of release 0.6.0.
func TestStoredRootsDoNotCountAsFiles(t *testing.T) {
	roots := []watchstate.Root{{Path: 1, ID: 2, Mount: 3}, {Path: 4, ID: 5, Mount: 6}}
	all := watchstate.Fingerprints{7: 8}
	for changed := range 2 {
		state := (&watchstate.History{Roots: roots}).AddTo(all.Encode())
		history, err := watchstate.HistoryOf(state)
		must(t, err)
		got, err := watchstate.Decode(state)
		must(t, err)
		if got[7] != 8 || got.Missing(all) != changed || !slices.Equal(history.Roots, roots) {
			t.Errorf("%d changed: %v, %v", changed, got, history.Roots)
		}
		all.CountChanged()
	}
}
