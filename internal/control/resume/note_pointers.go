package resume

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/jobfolder"
)

// An older copy of a checkpoint directory has the same ID. So a folder beside the note has a file for each input, with
// the number of the last pointer that this machine has written. It is not synced, since a lost number only weakens the
// check.
const pointersSuffix = ".pointers"

// hadPrefix begins the name of an empty file in the checkpoint directory, which stays when an input's folder is
// deleted. A directory without either is from before that input.
const hadPrefix = "_had-input-"

// pointersFolder returns that folder, or "" if the directory has no note.
func (in Inputs) pointersFolder() string {
	if !jobfolder.IsPath(in.Root) {
		return ""
	}
	prefix, err := notePrefix(jobfolder.Shown(in.Root))
	if err != nil {
		return ""
	}
	n, _ := readNote(prefix) // noteDirectory has reported an error.
	if n == nil {
		return ""
	}
	return prefix + pointersSuffix
}

// notedPointer returns 0 if no number is known.
func (in Inputs) notedPointer(input string) int {
	folder := in.pointersFolder()
	if folder == "" {
		return 0
	}
	return readNumber(filepath.Join(folder, input))
}

func (in Inputs) notePointer(ctx context.Context, input string, number int) error {
	folder := in.pointersFolder()
	if folder == "" {
		return nil
	}
	if !hasHad(jobfolder.Shown(in.Root), input) {
		if err := in.createFile(ctx, hadPrefix+input, nil); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(folder, input), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "%020d", number) // With a fixed width, the file is never truncated.
	return errors.Join(err, f.Close())
}

func readNumber(path string) int {
	text, _ := os.ReadFile(path)
	number, _ := strconv.Atoi(string(text))
	return number
}

// removeNotedPointers forgets the inputs of an earlier directory. What stays can only cause a refusal with a remedy.
func removeNotedPointers(prefix string) { _ = os.RemoveAll(prefix + pointersSuffix) }

// checkPointers refuses a directory in which an input has gone back. A deleted folder is the consent to lose an input.
func (n *note) checkPointers(dir string) error {
	folder := strings.TrimSuffix(n.path, filepath.Ext(n.path)) + pointersSuffix
	inputs, err := os.ReadDir(folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return core.E("", core.Invalid, "", fmt.Errorf("read the note of the checkpoint directory %s: %w", dir, err))
	}
	var behind []string
	for _, input := range inputs {
		name := input.Name()
		noted := readNumber(filepath.Join(folder, name)) // It is read first, because a running job raises both.
		found := lastPointer(dir, name)
		if found < noted && (found > 0 || !hasHad(dir, name)) {
			behind = append(behind, name)
		}
	}
	if behind == nil {
		return nil
	}
	return core.E("", core.Invalid, "", fmt.Errorf("the checkpoint directory %s is older than when host %s used it "+
		"last. A start would lose what the inputs %q have acknowledged since then. If it was restored from a backup, "+
		"put the newer directory back. If its mount was away for a while, the newer one is hidden below the mount. To "+
		"accept the loss, delete the file %s on that host", dir, jobfolder.Host(), behind, n.path))
}

// lastPointer returns the number of an input's pointer, or 0. A job with that input reports an unreadable folder.
func lastPointer(dir, input string) (last int) {
	pointers, _ := os.ReadDir(filepath.Join(dir, inputFolderPrefix+input))
	for _, p := range pointers {
		number, _ := strconv.Atoi(p.Name())
		last = max(last, number)
	}
	return last
}

func hasHad(dir, input string) bool {
	_, err := os.Stat(filepath.Join(dir, hadPrefix+input))
	return err == nil
}
