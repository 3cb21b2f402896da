package resume

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/jobfolder"
	"github.com/flink-go/flink-go/internal/sys/fsync"
)

// A checkpoint directory without its mount looks like a new one. So a directory with pushed records has a file with a
// random ID, and each machine that has used the directory keeps that ID in a note elsewhere.
const (
	idName = "_directory-id"
	// The note of a directory for experiments is a hard link to that file. Its count of links tells that the directory
	// was deleted, which needs no further consent. A move to another disk looks the same, so other notes are copies.
	linkSuffix = ".link"
	copySuffix = ".copy"
)

// note is what this machine remembers of a checkpoint directory.
type note struct {
	path string
	id   []byte
	info fs.FileInfo
}

// isOfDeleted reports whether the directory was deleted. A copy of it may come back all the same.
func (n *note) isOfDeleted() bool { return isLastLink(n.info) }

// notePrefix returns the path of the note for a directory, without its suffix.
func notePrefix(dir string) (string, error) {
	state := os.Getenv("XDG_STATE_HOME")
	if !filepath.IsAbs(state) {
		home, err := homeDir()
		if err != nil {
			return "", err
		}
		state = filepath.Join(home, ".local", "state")
	}
	sum := sha256.Sum256([]byte(dir))
	return filepath.Join(state, "flink-go", "checkpoint-directories", fmt.Sprintf("%x", sum[:12])), nil
}

// homeDir also works without the variable HOME, which systemd does not set for every service.
func homeDir() (string, error) {
	home, err := os.UserHomeDir()
	if err != nil {
		me, err := user.Current()
		if err != nil {
			return "", err
		}
		home = me.HomeDir
	}
	_, err = os.Stat(home)
	return home, err
}

// readNote returns nil if there is no note. A folder that this user may not enter has none, because none could be
// written there.
func readNote(prefix string) (*note, error) {
	for _, path := range []string{prefix + linkSuffix, prefix + copySuffix} {
		info, err := os.Stat(path)
		switch {
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR), errors.Is(err, fs.ErrPermission):
		case err != nil:
			return nil, err
		default:
			id, err := os.ReadFile(path)
			return &note{path, id, info}, err
		}
	}
	return nil, nil
}

func isLastLink(info fs.FileInfo) bool {
	return strings.HasSuffix(info.Name(), linkSuffix) && info.Sys().(*syscall.Stat_t).Nlink == 1
}

// CheckDirectory refuses, with an error of kind Invalid, a checkpoint directory that is not the one in which this
// machine has stored pushed records. It creates nothing, so the directory can be moved back afterwards.
//
// Another machine may have started anew there. So another directory is accepted if it has all of chosen, which are the
// inputs of a job whose user has named its snapshot. [Inputs.Check] compares that with their last one.
func CheckDirectory(root string, chosen ...string) error {
	if !jobfolder.IsPath(root) {
		return nil
	}
	dir := jobfolder.Shown(root)
	prefix, err := notePrefix(dir)
	if err != nil {
		return nil //nolint:nilerr // No note could be written either, and the job warns of that.
	}
	n, err := readNote(prefix)
	if err != nil {
		return core.E("", core.Invalid, "", fmt.Errorf("the note of the checkpoint directory %s cannot be read: %w. "+
			"Repair it, or delete it if that directory is the right one", dir, err))
	} else if n == nil {
		return nil
	}
	isMissing := func(input string) bool { return lastPointer(dir, input) == 0 }
	id, err := os.ReadFile(filepath.Join(dir, idName))
	switch {
	case err == nil && bytes.Equal(id, n.id):
		return n.checkPointers(dir)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return core.E("", core.Invalid, "", fmt.Errorf("the checkpoint directory cannot be read: %w", err))
	case n.isOfDeleted(), err == nil && len(chosen) > 0 && !slices.ContainsFunc(chosen, isMissing):
		return nil
	}
	return core.E("", core.Invalid, "", fmt.Errorf("the checkpoint directory %s is missing, or is not the one in "+
		"which host %s has stored pushed records, so a start would lose them. Mount it, or move it back. If it was "+
		"deleted or replaced on purpose, delete the file %s on that host", dir, jobfolder.Host(), n.path))
}

// noteDirectory lets CheckDirectory recognize the checkpoint directory.
func (in Inputs) noteDirectory(ctx context.Context) error {
	if !jobfolder.IsPath(in.Root) {
		return nil
	}
	dir := jobfolder.Shown(in.Root)
	if err := in.writeNote(ctx, dir); err != nil && !isTemporary(dir) {
		return err
	}
	return nil
}

func (in Inputs) writeNote(ctx context.Context, dir string) error {
	prefix, err := notePrefix(dir)
	if err != nil {
		return err
	}
	n, err := readNote(prefix)
	if err != nil {
		return err
	}
	idFile := filepath.Join(dir, idName)
	id, err := os.ReadFile(idFile)
	if errors.Is(err, fs.ErrNotExist) {
		id, err = in.createID(ctx, idFile, n)
	}
	if err != nil || n.describes(idFile, id) {
		return err
	}
	notes := filepath.Dir(prefix)
	if err := os.MkdirAll(notes, 0o700); err != nil {
		return err
	}
	removeLastLinks(notes, prefix+linkSuffix)
	if n == nil || !bytes.Equal(n.id, id) {
		removeNotedPointers(prefix)
	}
	draft, wanted, outdated := prefix+"."+rand.Text(), prefix+linkSuffix, prefix+copySuffix
	defer func() { _ = os.Remove(draft) }() // It is gone after a success.
	switch {
	case isForExperiments(dir) && os.Link(idFile, draft) == nil:
	case isTemporary(dir): // A copy would outlive it, and then refuse the start after each reboot.
		return nil
	default:
		wanted, outdated = outdated, wanted
		if err := writeDurably(draft, id); err != nil {
			return err
		}
	}
	if err := os.Rename(draft, wanted); err != nil {
		return err
	}
	if err := os.Remove(outdated); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return fsync.Dir(notes)
}

// describes reports whether a note, which may be nil, is up to date.
func (n *note) describes(idFile string, id []byte) bool {
	if n == nil || strings.HasSuffix(n.path, copySuffix) {
		return n != nil && bytes.Equal(n.id, id)
	}
	info, err := os.Stat(idFile)
	return err == nil && os.SameFile(info, n.info)
}

// createID returns the ID that the directory has afterwards. A running job that writes its state into a new directory
// keeps the ID of the earlier note, because other machines have noted that too.
func (in Inputs) createID(ctx context.Context, idFile string, earlier *note) ([]byte, error) {
	id := []byte(rand.Text() + "\n")
	if earlier != nil && !earlier.isOfDeleted() {
		id = earlier.id
	}
	if err := in.createFile(ctx, idName, id); err != nil {
		return nil, err
	}
	return os.ReadFile(idFile)
}

// createFile writes a file into the checkpoint directory, unless another job has just done so.
func (in Inputs) createFile(ctx context.Context, name string, content []byte) error {
	root, err := in.Storage.Open(ctx, in.Root)
	if err == nil {
		err = root.Put(ctx, name, content)
	}
	if core.KindOf(err) == core.AlreadyExists {
		return nil
	}
	return err
}

func writeDurably(path string, content []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	return errors.Join(err, fsync.Close(f))
}

// removeLastLinks deletes the notes of deleted directories, such as those of tests. One that stays does no harm.
func removeLastLinks(notes, except string) {
	entries, _ := os.ReadDir(notes)
	for _, e := range entries {
		if info, err := e.Info(); err == nil && isLastLink(info) && e.Name() != filepath.Base(except) {
			removeNotedPointers(filepath.Join(notes, strings.TrimSuffix(e.Name(), linkSuffix)))
			_ = os.Remove(filepath.Join(notes, e.Name()))
		}
	}
}

func isForExperiments(dir string) bool {
	home, err := homeDir()
	return isBelow(dir, "/tmp") || isBelow(dir, os.TempDir()) || err == nil && isBelow(dir, home)
}

// isTemporary reports whether a directory is in /tmp, and not on a volume that is mounted there. TMPDIR does not count,
// because it may be a volume itself.
func isTemporary(dir string) bool {
	outer, outerErr := os.Stat("/tmp")
	inner, innerErr := os.Stat(dir)
	return isBelow(dir, "/tmp") && outerErr == nil && innerErr == nil &&
		outer.Sys().(*syscall.Stat_t).Dev == inner.Sys().(*syscall.Stat_t).Dev
}

func isBelow(dir, parent string) bool { return strings.HasPrefix(dir, filepath.Clean(parent)+"/") }
