package file

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/state"
	"github.com/flink-go/flink-go/internal/fsync"
)

const (
	bufferSize = 64 << 10
	inProgress = ".inprogress"
	pending    = ".pending"
)

// parts is the sequence of part files of one subtask. It is used by the task's goroutine only, but for Commit and what
// Prepare returns.
//
// In a job with checkpoints a part is in progress until it is full or a checkpoint begins, then pending, under a hidden
// name that is in the checkpoint, and finished when the checkpoint is complete. Hidden names hold job, operator and
// attempt: an attempt that is not the job's any more, but does not know it, writes to files that nobody else has, and a
// job may have several sinks that write to one directory.
type parts struct {
	ctx    *stream.RuntimeContext
	c      *sinkConfig
	header []byte
	sink   string // "<job>-<operator>-", of all attempts
	owner  string // the same with something random
	delay  bool   // parts wait for a checkpoint

	number int // of the next part
	file   *os.File
	name   string // of file
	size   int64  // written to file, without buf
	buf    []byte
	footer io.Closer   // of a bulk format
	timer  *time.Timer // for RollEvery
	err    error       // of a file, see fail

	full     []*fullPart // that wait for the next checkpoint
	prepared []*fullPart // that a checkpoint has, but perhaps not durably

	// What the next parts are called, so that no name is used again though files may have been moved away.
	numbers *state.OperatorList[nextPart]
	others  []nextPart // of subtasks that there are not any more
}

// nextPart is the number of the next part of a subtask.
type nextPart struct{ Subtask, Number int }

// mostOpen bounds the files that wait for a checkpoint to sync them.
const mostOpen = 16

// fullPart is a part to which nothing will be written.
type fullPart struct {
	pendingPart
	path string // where it is until it is durable

	mu   sync.Mutex
	file *os.File // nil: it is durable, or will never be
	err  error    // why not
}

// pendingPart is a transaction of the sink.
type pendingPart struct {
	Dir     string `json:"dir"`
	File    string `json:"file"`    // hidden name
	Subtask int    `json:"subtask"` // whose number it has
	Number  int    `json:"number"`
	Suffix  string `json:"suffix"` // of the final name
	Size    int64  `json:"size"`
}

// openParts prepares the directory and removes what earlier attempts left there that no checkpoint has.
func openParts(ctx *stream.RuntimeContext, c *sinkConfig, header []byte) (*parts, error) {
	if err := os.MkdirAll(c.dir, 0o777); err != nil {
		return nil, fmt.Errorf("output directory: %w", err)
	}
	kept, err := keptParts(ctx)
	if err != nil {
		return nil, err
	}
	sink := fmt.Sprintf("%s-%s-", ctx.JobID(), ctx.OperatorID())
	p := &parts{ctx: ctx, c: c, header: header, sink: sink, owner: sink + strings.ToLower(rand.Text()[:10]), delay: ctx.Checkpointing(),
		numbers: state.NewUnionList[nextPart]("next part")}
	for n := range p.numbers.All(ctx) {
		switch {
		case n.Subtask == ctx.SubtaskIndex():
			p.number = max(p.number, n.Number)
		case n.Subtask >= ctx.Parallelism() && p.mine(n.Subtask):
			p.others = append(p.others, n)
		}
	}
	entries, err := os.ReadDir(c.dir)
	if err != nil {
		return nil, fmt.Errorf("output directory: %w", err)
	}
	final := fmt.Sprintf("part-%d-", ctx.SubtaskIndex())
	for _, e := range entries {
		name := e.Name()
		if p.leftover(name) && !kept[name] {
			if err := os.Remove(filepath.Join(c.dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, fmt.Errorf("discard part of an earlier attempt: %w", err)
			}
			continue
		}
		if rest, ok := strings.CutPrefix(name, final); ok {
			digits, _, _ := strings.Cut(rest, ".")
			if n, err := strconv.Atoi(digits); err == nil && n >= p.number {
				p.number = n + 1
			}
		}
	}
	return p, nil
}

// keptParts are the names of pending parts that will be committed.
func keptParts(ctx *stream.RuntimeContext) (map[string]bool, error) {
	transactions, err := ctx.RestoredTransactions()
	if err != nil {
		return nil, err
	}
	kept := make(map[string]bool, len(transactions))
	for _, t := range transactions {
		part, err := parsePending(t)
		if err != nil {
			return nil, err
		}
		kept[part.File] = true
	}
	return kept, nil
}

func parsePending(t stream.Transaction) (p pendingPart, err error) {
	if err := json.Unmarshal(t.Data, &p); err != nil {
		return p, fmt.Errorf("decode transaction %s: %w", t.ID, err)
	}
	if !strings.HasPrefix(p.File, ".part-") || p.File != filepath.Base(p.File) || !strings.HasSuffix(p.File, pending) ||
		p.Suffix != "" && "x"+p.Suffix != filepath.Base("x"+p.Suffix) || p.Subtask < 0 || p.Number < 0 {
		return p, fmt.Errorf("decode transaction %s: %q is no pending part", t.ID, p.File)
	}
	return p, nil
}

// mine tells whether this subtask is responsible for what another had under another parallelism.
func (p *parts) mine(subtask int) bool {
	return subtask >= 0 && subtask%p.ctx.Parallelism() == p.ctx.SubtaskIndex()
}

// leftover tells whether name is that of an unfinished part of this sink for which this subtask is responsible.
func (p *parts) leftover(name string) bool {
	rest, ok := strings.CutPrefix(name, ".part-")
	if !ok || !strings.HasSuffix(name, inProgress) && !strings.HasSuffix(name, pending) {
		return false
	}
	number, rest, ok := strings.Cut(rest, "-")
	subtask, err := strconv.Atoi(number)
	if !ok || err != nil || !p.mine(subtask) {
		return false
	}
	_, rest, ok = strings.Cut(rest, ".")
	return ok && strings.HasPrefix(rest, p.sink)
}

// begin makes sure that there is a file to append to.
func (p *parts) begin() error {
	if p.file != nil || p.err != nil {
		return p.err
	}
	p.name = filepath.Join(p.c.dir, fmt.Sprintf(".part-%d-%d.%s%s", p.ctx.SubtaskIndex(), p.number, p.owner, inProgress))
	f, err := os.OpenFile(p.name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return p.fail(fmt.Errorf("begin part file: %w", err))
	}
	p.file, p.size = f, 0
	p.buf = append(p.buf[:0], p.header...)
	if p.c.rollEvery > 0 {
		// The task drops the function when it has ended; Close stops the timer.
		p.timer = time.AfterFunc(p.c.rollEvery, func() { p.ctx.Run(func() { p.rollTimed(f) }) })
	}
	return nil
}

// fail ends the attempt with an error of a file, which is that of all calls from now on. It is not the fault of the record that is being
// written, and others may be lost that were accepted: so no policy may go on with the next one.
func (p *parts) fail(err error) error {
	if p.err == nil {
		p.err = err
		p.ctx.Run(func() { p.ctx.Fail(err) })
	}
	return p.err
}

// rollTimed finishes file f if it is still the one in progress.
func (p *parts) rollTimed(f *os.File) {
	if p.file == f && p.err == nil {
		_ = p.roll() // it has ended the attempt if it failed
	}
}

// end follows each record.
func (p *parts) end() error {
	if len(p.buf) >= bufferSize {
		if err := p.flush(); err != nil {
			return err
		}
	}
	if p.size+int64(len(p.buf)) >= p.c.rollSize {
		return p.roll()
	}
	return nil
}

func (p *parts) flush() error {
	n, err := p.file.Write(p.buf)
	p.size += int64(n)
	p.buf = p.buf[:0]
	if err != nil {
		return p.fail(fmt.Errorf("write part file: %w", err))
	}
	return nil
}

// Flush gives what is buffered to the operating system.
func (p *parts) Flush() error {
	if p.err != nil || p.file == nil || len(p.buf) == 0 {
		return p.err
	}
	return p.flush()
}

// roll ends the file in progress: without checkpoints it is finished at once, else by the next one.
func (p *parts) roll() error {
	full, err := p.fill()
	switch {
	case err != nil:
		return err
	case p.delay:
		p.full = append(p.full, full)
		if len(p.full) <= mostOpen {
			return nil
		}
		err = p.full[len(p.full)-1-mostOpen].durable()
	default:
		if err = full.durable(); err == nil {
			err = full.publish()
		}
	}
	if err != nil {
		return p.fail(err)
	}
	return nil
}

// fill ends the file in progress.
func (p *parts) fill() (*fullPart, error) {
	if footer := p.footer; footer != nil {
		p.footer = nil
		if err := footer.Close(); err != nil {
			return nil, p.fail(fmt.Errorf("complete part file: %w", err))
		}
	}
	if err := p.flush(); err != nil {
		return nil, err
	}
	full := &fullPart{path: p.name, file: p.file, pendingPart: pendingPart{
		Dir: p.c.dir, File: strings.TrimSuffix(filepath.Base(p.name), inProgress) + pending,
		Subtask: p.ctx.SubtaskIndex(), Number: p.number, Suffix: p.c.suffix, Size: p.size,
	}}
	p.stop()
	p.number++
	return full, nil
}

// Prepare implements stream.Transactional.
func (p *parts) Prepare() ([]stream.Prepared, error) {
	if p.err != nil {
		return nil, p.err
	}
	if p.file != nil {
		full, err := p.fill()
		if err != nil {
			return nil, err
		}
		p.full = append(p.full, full)
	}
	p.prepared = slices.DeleteFunc(p.prepared, func(f *fullPart) bool { return !f.isOpen() })
	var prepared []stream.Prepared
	for _, full := range p.full {
		data, err := json.Marshal(full.pendingPart)
		if err != nil {
			return nil, err
		}
		prepared = append(prepared, stream.Prepared{Data: data, Durable: func(context.Context) error { return full.durable() }})
	}
	p.prepared = append(p.prepared, p.full...)
	p.full = nil
	return prepared, nil
}

// SnapshotState implements stream.CheckpointedFunction.
func (p *parts) SnapshotState(ctx *stream.SnapshotContext) error {
	p.numbers.Set(ctx, append(slices.Clone(p.others), nextPart{ctx.SubtaskIndex(), p.number}))
	return nil
}

// Commit implements stream.Transactional.
func (p *parts) Commit(_ context.Context, t stream.Transaction) error {
	part, err := parsePending(t)
	if err != nil {
		return err
	}
	if err = part.publish(); errors.Is(err, errLost) {
		p.ctx.Log().Warn("a part file is neither pending nor finished: taken for finished and moved away. If it is on another machine, "+
			"let the sink write to a directory that all machines share", "directory", part.Dir, "file", part.File)
		return nil
	}
	return err
}

// durable makes the part pending: all of it is on disk before it gets that name, and so is the name before durable
// returns. Any goroutine.
func (f *fullPart) durable() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.file == nil {
		return f.err
	}
	err := errors.Join(f.file.Sync(), f.file.Close())
	f.file = nil // after a failed Sync another one would prove nothing
	if err == nil {
		err = os.Rename(f.path, filepath.Join(f.Dir, f.File))
	}
	if err == nil {
		err = fsync.Dir(f.Dir)
	}
	if err != nil {
		f.err = fmt.Errorf("complete part file: %w", err)
	}
	return f.err
}

func (f *fullPart) isOpen() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.file != nil
}

// close gives the part up unless it is durable.
func (f *fullPart) close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.file == nil {
		return nil
	}
	err := f.file.Close()
	f.file, f.err = nil, errors.New("the sink was closed")
	return err
}

var errLost = errors.New("there is no such part")

// publish gives the part its final name, durably. Whoever renames it has committed it: where it is not pending any more
// that was done before. Another job may write into the directory, so the name is the first that is free; nothing is
// ever replaced.
func (p *pendingPart) publish() error {
	from := filepath.Join(p.Dir, p.File)
	info, err := os.Lstat(from)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if _, err := os.Lstat(p.final(p.Number)); errors.Is(err, fs.ErrNotExist) {
			return errLost
		}
		return fsync.Dir(p.Dir)
	case err != nil:
		return fmt.Errorf("finish part file: %w", err)
	case !info.Mode().IsRegular() || info.Size() != p.Size:
		return fmt.Errorf("finish part file %s: it has %d bytes, %d were written", from, info.Size(), p.Size)
	}
	for number := p.Number; ; number++ {
		switch err := publish(from, p.final(number), info); {
		case errors.Is(err, fs.ErrExist):
			continue
		case err != nil && !errors.Is(err, fs.ErrNotExist): // else another attempt was faster
			return fmt.Errorf("finish part file: %w", err)
		}
		return fsync.Dir(p.Dir)
	}
}

// final is the visible name with a number.
func (p *pendingPart) final(number int) string {
	return filepath.Join(p.Dir, fmt.Sprintf("part-%d-%d%s", p.Subtask, number, p.Suffix))
}

// publish renames a file, of which info is known, without replacing another. Where the file system cannot do that a link
// and a removal do; where it has no links either there is a moment in which another job's file of that name could be
// replaced.
func publish(from, to string, info fs.FileInfo) error {
	err := renameNew(from, to)
	if err != nil && !errors.Is(err, fs.ErrExist) && !errors.Is(err, fs.ErrNotExist) {
		if err = os.Link(from, to); err == nil {
			return os.Remove(from)
		}
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return err
	}
	there, statErr := os.Lstat(to)
	switch {
	case statErr == nil && os.SameFile(there, info): // an attempt ended between link and removal
		return os.Remove(from)
	case statErr == nil:
		return fs.ErrExist
	case errors.Is(err, fs.ErrExist):
		return fs.ErrExist // it was there a moment ago
	}
	return os.Rename(from, to)
}

// stop forgets the file in progress.
func (p *parts) stop() {
	if p.timer != nil {
		p.timer.Stop()
		p.timer = nil
	}
	p.file = nil
}

// Close leaves files in progress where they are: the next attempt removes them, and after a cancellation a person may
// want them.
func (p *parts) Close() error {
	var errs []error
	for _, full := range slices.Concat(p.full, p.prepared) {
		errs = append(errs, full.close())
	}
	p.full, p.prepared = nil, nil
	if p.file != nil {
		f := p.file
		p.stop()
		errs = append(errs, f.Close())
	}
	return errors.Join(errs...)
}
