package file_test

import (
	"errors"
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

// afterOneFile returns a service that has read in/a, an old file.
func afterOneFile(t *testing.T) *service {
	s := newService(t)
	deliver(t, "in", "a", "a-0\n")
	check(t, os.Chtimes("in/a", time.Time{}, time.Unix(1_700_000_000, 0)))
	s.wantRead([]string{"a-0"})
	return s
}

func (s *service) wantTold(text string) {
	s.runUntil(text, func() bool { return strings.Contains(s.told(), text) })
}

func TestWatchKnowsItsFilesUnderAnotherPath(t *testing.T) {
	for name, respell := range map[string]func() (string, error){
		"link":     func() (string, error) { return "new", os.Symlink("in", "new") },
		"absolute": func() (string, error) { return filepath.Abs("in") },
		"moved":    func() (string, error) { return "new", os.Rename("in", "new") },
		"copied":   func() (string, error) { return "new", os.CopyFS("new", os.DirFS("in")) },
		"deeper":   func() (string, error) { return "new", errors.Join(os.Mkdir("new", 0o700), os.Rename("in", "new/in")) },
	} {
		t.Run(name, func(t *testing.T) {
			s := afterOneFile(t)
			var err error
			s.dir, err = respell()
			check(t, err)
			deliver(t, s.dir, "b", "b-0\n")
			s.runUntil("b", s.hasRead("b-0"))
			check(t, os.Symlink(s.dir, "third"))
			s.dir = "third"
			deliver(t, s.dir, "c", "c-0\n")
			s.runUntil("c", s.hasRead("c-0"))
			if len(s.read()) != 3 || strings.Contains(s.told(), "has changed") {
				t.Errorf("read %q, and was told:\n%s", s.read(), s.told())
			}
		})
	}
}

func TestWatchReadsABacklogThatHasMoved(t *testing.T) {
	s := newService(t)
	for _, name := range []string{"a", "b"} {
		deliver(t, "in", name, name+"-0\n")
	}
	// The source does not read a fresh file before its next listing.
	check(t, os.Chtimes("in/a", time.Time{}, time.Unix(1_700_000_000, 0)))
	s.interval = 24 * time.Hour
	s.wantRead([]string{"a-0"})
	s.dir, s.interval = "new", 0
	check(t, errors.Join(os.Mkdir("new", 0o700), os.Rename("in/a", "new/a"), os.Rename("in/b", "new/b")))
	s.wantRead([]string{"a-0", "b-0"})
}

func TestWatchReadsANewFileAtTheFormerPathOfAnother(t *testing.T) {
	s := newService(t)
	s.dir = "in/today"
	check(t, os.Mkdir(s.dir, 0o700))
	deliver(t, s.dir, "a", "a-0\n")
	s.wantRead([]string{"a-0"})
	s.dir = "in"
	check(t, errors.Join(os.Rename("in/today", "in/done"), os.Mkdir("in/today", 0o700)))
	deliver(t, "in", "b", "b-0\n")
	deliverOnce := sync.OnceFunc(func() { deliver(t, "in/today", "a", "a-1\n") })
	s.runUntil("the new file", func() bool {
		if s.hasRead("b-0")() {
			deliverOnce()
		}
		return s.hasRead("a-1")()
	})
	deliver(t, "in", "c", "c-0\n")
	s.wantRead([]string{"a-0", "b-0", "a-1", "c-0"})
}

func TestWatchReadsNamesakesAndReturnsToItsFormerDirectory(t *testing.T) {
	s := afterOneFile(t)
	s.dir = t.TempDir()
	deliver(t, s.dir, "a", "a-1\n")
	s.wantRead([]string{"a-0", "a-1"})
	s.dir = "in"
	deliver(t, "in", "b", "b-0\n")
	s.wantRead([]string{"a-0", "a-1", "b-0"})
}

func TestWatchRefusesCopiesThatItCannotCompare(t *testing.T) {
	s := afterOneFile(t)
	s.dir = "new"
	check(t, errors.Join(os.CopyFS("new", os.DirFS("in")), os.RemoveAll("in")))
	s.wantTold("seems to have copies")
	check(t, os.Remove("new/a"))
	deliver(t, "new", "b", "b-0\n")
	s.wantRead([]string{"a-0", "b-0"})
}

func TestWatchKnowsACopyOfAMovedDirectory(t *testing.T) {
	s := afterOneFile(t)
	s.dir = "moved"
	check(t, os.Rename("in", s.dir))
	deliver(t, s.dir, "b", "b-0\n")
	s.wantRead([]string{"a-0", "b-0"})
	s.dir = "copy"
	check(t, os.CopyFS(s.dir, os.DirFS("moved")))
	deliver(t, s.dir, "c", "c-0\n")
	s.wantRead([]string{"a-0", "b-0", "c-0"})
}

func TestWatchWarnsOfAFileUnderASecondName(t *testing.T) {
	for name, give := range map[string]func(from, to string) error{"renamed": os.Rename, "linked": os.Link} {
		t.Run(name, func(t *testing.T) {
			s := afterOneFile(t)
			check(t, errors.Join(os.Mkdir("in/done", 0o700), give("in/a", "in/done/a")))
			s.wantTold("is read again")
		})
	}
}

func TestASourceCannotStopWatching(t *testing.T) {
	afterOneFile(t)
	state, err := filepath.Abs("state")
	check(t, err)
	_, err = job.Execute(t.Context(), "watch", func(env *stream.Env) {
		env.Parallelism(1).Checkpointing(stream.Every(time.Hour), stream.CheckpointDir(state))
		stream.ForEach(stream.From(env, file.Lines("in")).UID("in"), func(line string) error {
			t.Errorf("%s is read again", line)
			return nil
		})
	})
	if err == nil || !strings.Contains(err.Error(), "keep watching") {
		t.Errorf("got %v", err)
	}
}

// The runtime forgets a name only at a checkpoint, and the service takes none.
func TestWatchReadsANameThatIsUsedAgain(t *testing.T) {
	s := afterOneFile(t)
	check(t, os.Remove("in/a"))
	deliver(t, "in", "b", "b-0\n")
	reuse := sync.OnceFunc(func() { deliver(t, "in", "a", "a-1\n") })
	s.runUntil("the second file of that name", func() bool {
		if s.hasRead("b-0")() {
			reuse()
		}
		return s.hasRead("a-1")()
	})
	deliver(t, "in", "c", "c-0\n")
	s.wantRead([]string{"a-0", "a-1", "b-0", "c-0"})
}
