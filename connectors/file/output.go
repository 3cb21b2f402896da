package file

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/state"
	"github.com/flink-go/flink-go/internal/engine/drops"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/sys/fileaccess"
	"github.com/flink-go/flink-go/internal/sys/memory"
)

// How many full parts may wait for a checkpoint to make them durable. Those for remote storage take temporary space.
const (
	maxWaitingLocal  = 16
	maxWaitingRemote = 2
)

// output is the part files of one subtask. It is used by the task's goroutine only, but for Commit and what Prepare
// returns.
//
// In a job with checkpoints a part is in progress until it is full or a checkpoint begins, then pending, under a hidden
// name that is in the checkpoint, and finished when the checkpoint is complete. Hidden names hold job, operator and
// attempt: an attempt that is not the job's any more, but does not know it, writes to files that nobody else has, and a
// job may have several sinks that write to one directory. All hidden files are in the top directory, so that one
// listing finds what an attempt has left.
type output struct {
	ctx   *stream.RuntimeContext
	c     *sinkConfig
	fs    fileSystem
	dir   string // in fs
	owner owner
	held  *heldDirectory
	used  []usedDirectory // by the subtasks of the restored checkpoint

	active map[string]*activePart // by partition: "" or a path that ends with a slash
	latest *activePart            // that was written to, nil if it has ended
	key    []byte                 // the partition of the current record
	uses   int64                  // of parts, to tell which was written to least recently
	spare  []byte                 // the buffer of a part that has ended
	err    error                  // of a file, see fail

	full     []*fullPart // that wait for the next checkpoint
	prepared []*fullPart // that a checkpoint has, but perhaps not durably

	hasPrepared  bool
	committing   []stream.Transaction // all of the job, in the attempt that completes a batch job
	hasPublished atomic.Bool          // a part, without Prepare

	// What the next parts are called, so that no name is used again though files may have been moved away.
	number  int
	numbers *state.OperatorList[nextPart]
	others  []nextPart // of subtasks that there are not any more

	schedule successSchedule
	resources
	leftovers
}

// nextPart is the number of the next part of a subtask.
type nextPart struct{ Subtask, Number int }

// openOutput prepares the directory and removes what earlier attempts left there that no checkpoint has.
func openOutput(ctx *stream.RuntimeContext, c *sinkConfig) (_ *output, err error) {
	o := &output{
		ctx: ctx, c: c, active: map[string]*activePart{}, numbers: state.NewUnionList[nextPart]("next part"),
		owner: owner{ctx.JobID().String(), ctx.OperatorID().String(), strings.ToLower(rand.Text()[:10]), ctx.AttemptOrder()},
	}
	o.limitsParts, o.share = c.limitsParts, memory.Open(ctx.Context(), "rows for files")
	o.count()
	if err := o.checkCanOverwrite(); err != nil {
		return nil, err
	}
	o.committing = function.FinalTransactions(function.Operator(ctx))
	o.writers = state.NewUnionList[string]("writing jobs")
	if err := o.restoreWriters(); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			o.held.close()
		}
	}()
	if err := o.makeDirectory(); err != nil {
		return nil, fmt.Errorf("output directory: %w", err)
	}
	if err := o.restoreNumber(); err != nil {
		return nil, fmt.Errorf("output directory: %w", err)
	}
	o.warnOfRepeatedOutput()
	o.restoreSchedule()
	return o, o.findLeftovers()
}

func (o *output) makeDirectory() (err error) {
	if o.fs, o.dir, err = resolve(o.ctx.Context(), o.c.dir); err != nil {
		return err
	}
	if !isRemote(o.c.dir) {
		// Transactions name the directory, and may be committed by a process with another working directory.
		if o.dir, err = absolute(o.dir); err != nil {
			return err
		}
		if err := checkOutlivesWorker(o.dir); err != nil {
			return stream.Permanent(err)
		}
	}
	if o.c.overwrites {
		if err := fileaccess.CheckTree(o.fs.location(o.dir)); err != nil {
			return refusal(err)
		}
	}
	if err := o.checkHidesNothing(); err != nil {
		return err
	}
	if o.c.suffix == ".parquet" {
		if err := refuseEnclosingTable(o.ctx.Context(), o.fs, o.dir, map[string]bool{}); err != nil {
			return err
		}
	}
	if isRemote(o.c.dir) {
		return o.fs.mkdirAll(o.ctx.Context(), o.dir)
	}
	return o.holdDirectory()
}

// checkHidesNothing refuses to create a directory with the name of a pattern that matches files, because readers of
// that pattern would then find only the directory.
func (o *output) checkHidesNothing() error {
	if !isPattern(o.dir) || isDirectory(o.ctx.Context(), o.fs, o.dir) {
		return nil
	}
	f := finder{ctx: o.ctx.Context(), fs: o.fs, notice: func(_, _ string) {}, seen: map[string]bool{}}
	if f.addPath(o.dir) == nil && !isDirectory(o.ctx.Context(), o.fs, o.dir) { // another subtask may have made it
		return stream.Permanent(fmt.Errorf("%s is a pattern, which can only be read: name a directory", shown(o.c.dir)))
	}
	return nil
}

// hasUniqueNames tells whether final names have a random part. Otherwise they are only numbered, which takes a listing
// of the directory and a rename that replaces nothing.
func (o *output) hasUniqueNames() bool {
	return isRemote(o.c.dir) || o.c.partitions != nil || o.c.overwrites
}

func (o *output) restoreNumber() error {
	for n := range o.numbers.All(o.ctx) {
		switch {
		case n.Subtask == o.ctx.SubtaskIndex():
			o.number = max(o.number, n.Number)
		case n.Subtask >= o.ctx.Parallelism() && o.mine(n.Subtask):
			o.others = append(o.others, n)
		}
	}
	if o.hasUniqueNames() {
		return nil
	}
	prefix := fmt.Sprintf("part-%d-", o.ctx.SubtaskIndex())
	entries, err := o.fs.list(o.ctx.Context(), o.dir, prefix)
	for _, e := range entries {
		digits, _, _ := strings.Cut(e.name[len(prefix):], ".")
		if n, err := strconv.Atoi(digits); err == nil {
			o.number = max(o.number, n+1)
		}
	}
	return err
}

// mine tells whether this subtask is responsible for what another had under another parallelism.
func (o *output) mine(subtask int) bool {
	return subtask >= 0 && subtask%o.ctx.Parallelism() == o.ctx.SubtaskIndex()
}

// partOf returns the part in progress of a partition, and begins one if there is none.
func (o *output) partOf(partition []byte) (*activePart, error) {
	if o.err != nil {
		return nil, o.err
	}
	p := o.active[string(partition)]
	if p == nil {
		var err error
		if p, err = o.begin(string(partition)); err != nil {
			return nil, o.fail(err)
		}
	}
	o.uses++
	o.latest, p.used = p, o.uses
	return p, nil
}

func (o *output) begin(partition string) (*activePart, error) {
	if o.limitsParts {
		if err := o.makeRoom(); err != nil {
			return nil, err
		}
	}
	p := &activePart{partition: partition, number: o.number, buf: append(o.spare, o.c.header...)}
	o.spare, o.active[partition] = nil, p
	o.number++
	if o.schedule.stored != nil {
		o.scheduleSuccess(waitingPartition{o.fs.location(o.dir), partition, time.Now().UnixMilli()})
	}
	if len(o.open) < o.c.maxOpen {
		if err := o.openFile(p); err != nil {
			return nil, err
		}
	}
	if o.c.rollEvery > 0 {
		// The task drops the function when it has ended; Close stops the timer.
		p.timer = time.AfterFunc(o.c.rollEvery, func() {
			o.ctx.Run(func() {
				if o.active[partition] == p && o.err == nil {
					_ = o.roll(p) // it has ended the attempt if it failed
				}
			})
		})
	}
	return p, nil
}

// fail ends the attempt with an error of a file, which is that of all calls from now on. It is not the fault of the
// record that is being written, and others may be lost that were accepted: so no policy may go on with the next one.
func (o *output) fail(err error) error {
	if o.err == nil {
		o.err, o.latest = err, nil
		o.ctx.Run(func() { o.ctx.Fail(err) })
	}
	return o.err
}

// wrote follows each record.
func (o *output) wrote(p *activePart) error {
	if len(p.buf) >= bufferSize && o.canWrite(p) {
		if err := o.writeBuffer(p); err != nil {
			return o.fail(err)
		}
	}
	if p.size+int64(len(p.buf)) >= o.c.rollSize {
		return o.roll(p)
	}
	o.account(p)
	if o.memory > o.nextCount || o.memory < o.nextCount-4*countStep { // A writer may end a row group by itself.
		return o.keepBudget(p)
	}
	return nil
}

// Flush gives what is buffered to the operating system, unless there are partitions: nobody reads parts in progress.
func (o *output) Flush() error {
	if p := o.active[""]; p != nil && o.err == nil {
		if err := o.writeBuffer(p); err != nil {
			return o.fail(err)
		}
	}
	return o.err
}

// roll ends a part in progress. It is finished by the next checkpoint or the end of a batch job, or else at once.
func (o *output) roll(p *activePart) error {
	full, err := o.end(p)
	if err != nil {
		return err
	}
	ctx, maxWaiting := o.ctx.Context(), maxWaitingLocal
	if isRemote(o.c.dir) {
		maxWaiting = maxWaitingRemote
	}
	if o.ctx.Checkpointing() || function.CommitsAtEnd(o.ctx) {
		if o.full = append(o.full, full); len(o.full) > maxWaiting {
			err = o.full[len(o.full)-1-maxWaiting].durable(ctx)
		}
	} else if err = errors.Join(full.durable(ctx), full.close()); err == nil {
		if err = o.held.do(func() error { return o.fs.publish(ctx, o.dir, &full.pendingPart) }); err == nil {
			err = errors.Join(o.markPublished(ctx, &full.pendingPart), o.markDue(ctx))
		}
		o.hasPublished.Store(true)
	}
	if err != nil {
		return o.fail(err)
	}
	return nil
}

// PublishesEarly tells the engine whether files appear in a job without checkpoints, or soon will.
func (o *output) PublishesEarly() bool {
	return o.hasPublished.Load() || o.c.rollEvery > 0 && o.c.rollEvery <= time.Minute
}

// end completes the content of a part in progress.
func (o *output) end(p *activePart) (*fullPart, error) {
	if err := o.complete(p); err != nil {
		return nil, o.fail(err)
	}
	subtask := o.ctx.SubtaskIndex()
	full := &fullPart{
		fs: o.fs, dir: o.dir, held: o.held, file: p.stop(),
		Dir: o.fs.location(o.dir), File: o.owner.hiddenName(subtask, p.number) + pending,
		Subtask: subtask, Number: p.number, Suffix: o.c.suffix, Size: p.size,
	}
	if o.hasUniqueNames() {
		full.Name = fmt.Sprintf("%spart-%d-%d-%s%s", p.partition, subtask, p.number, o.owner.random, o.c.suffix)
	}
	delete(o.active, p.partition)
	o.latest, o.open, o.memory = nil, without(o.open, p), o.memory-p.memory
	if cap(p.buf) <= 2*bufferSize {
		o.spare = p.buf[:0]
	}
	p.buf, o.kept = nil, 0
	o.count()
	return full, nil
}

// complete writes all that is buffered, and what ends the file.
func (o *output) complete(p *activePart) error {
	err := o.openFile(p)
	if footer := p.footer; err == nil && footer != nil {
		p.footer, p.buffering, err = nil, nil, footer.Close()
	}
	if err == nil {
		err = o.writeBuffer(p)
	}
	if err == nil && o.c.compression != 0 && p.size == 0 && p.compressor == nil {
		err = o.lendCompressor(p) // an empty file would be no valid archive
	}
	if err == nil {
		err = o.returnCompressor(p)
	}
	if err != nil {
		return fmt.Errorf("complete part file: %w", err)
	}
	return nil
}

// Prepare implements stream.Transactional.
func (o *output) Prepare() ([]stream.Prepared, error) {
	if o.err != nil {
		return nil, o.err
	}
	for _, p := range slices.SortedFunc(maps.Values(o.active), byUse) {
		if err := context.Cause(o.ctx.Context()); err != nil { // Hundreds of wide parts take long.
			return nil, o.fail(err)
		}
		full, err := o.end(p)
		if err != nil {
			return nil, err
		}
		// A part keeps its file open until it is durable.
		if o.full = append(o.full, full); len(o.full)-maxWaitingLocal > o.c.maxOpen {
			if err := o.full[len(o.full)-1-maxWaitingLocal-o.c.maxOpen].durable(o.ctx.Context()); err != nil {
				return nil, o.fail(err)
			}
		}
	}
	o.smallParts, o.hasPrepared = 0, true
	o.prepared = slices.DeleteFunc(o.prepared, func(f *fullPart) bool { return f.closed.Load() })
	var prepared []stream.Prepared
	for _, full := range o.full {
		data, err := json.Marshal(full.pendingPart)
		if err != nil {
			return nil, err
		}
		prepared = append(prepared, stream.Prepared{Data: data, Durable: full.durable})
	}
	o.prepared = append(o.prepared, o.full...)
	o.schedule.unpublished.Add(int64(len(o.full)))
	o.full = nil
	if (o.c.overwrites || o.c.successFile != "" && function.CommitsAtEnd(o.ctx)) && o.ctx.SubtaskIndex() == 0 {
		prepared = append(prepared, stream.Prepared{Data: []byte(finalMarker)})
	}
	return append(prepared, o.prepareSuccess()...), nil
}

// SnapshotState implements stream.CheckpointedFunction.
func (o *output) SnapshotState(ctx *stream.SnapshotContext) error {
	o.numbers.Set(ctx, append(slices.Clone(o.others), nextPart{ctx.SubtaskIndex(), o.number}))
	o.schedule.snapshot(ctx)
	return o.snapshotWriters(ctx)
}

// Commit implements stream.Transactional.
func (o *output) Commit(ctx context.Context, t stream.Transaction) error {
	if isSuccess(t) {
		return o.held.do(func() error { return commitSuccess(ctx, t) })
	}
	if string(t.Data) != finalMarker {
		if err := o.publish(ctx, t); err != nil {
			return err
		}
	}
	if err := o.finishOverwrite(ctx, t); err != nil {
		return err
	}
	return o.markFinished(ctx, t)
}

func (o *output) publish(ctx context.Context, t stream.Transaction) error {
	part, err := parsePending(t)
	if err != nil {
		return err
	}
	fs, dir := fileSystem(checkedFiles{localFiles{}}), part.Dir
	if part.Name != "" { // a part without one is local, whatever its directory is called
		if fs, dir, err = resolve(ctx, part.Dir); err != nil {
			return err
		}
	}
	of, _, _ := parseHiddenName(part.File)
	if of == o.owner && part.Name == "" { // Access was checked when this attempt made the file, in the same directory.
		fs = localFiles{}
	}
	if err = o.held.do(func() error { return fs.publish(ctx, dir, &part) }); err == nil {
		if of == o.owner {
			o.schedule.unpublished.Add(-1)
		}
		return o.markPublished(ctx, &part)
	}
	if !errors.Is(err, errLost) {
		return err
	}
	if function.CommitsAtEnd(o.ctx) && t.Checkpoint == 0 {
		return stream.Permanent(fmt.Errorf("the pending part %s is not in %s: it was deleted, or is on another "+
			"machine; write to a directory that all machines share", part.File, shown(part.Dir)))
	}
	if of == o.owner {
		return stream.Permanent(fmt.Errorf("the pending part %s was deleted from %s before it was committed: its "+
			"records are lost, unless the job is restored from an earlier checkpoint", part.File, shown(part.Dir)))
	}
	if err := o.checkRestored(dir); err != nil {
		return err
	}
	//nolint:contextcheck // a log record needs no deadline
	drops.Notice(o.ctx.Log(), "a part file is neither pending nor finished: taken for finished and moved away. If it is "+
		"on another machine, let the sink write to a directory that all machines share",
		"directory", shown(part.Dir), "file", part.File)
	return nil
}

// Close leaves files in progress where they are: the next attempt removes them, and after a cancellation a person may
// want them. A batch job deletes them.
func (o *output) Close() error {
	var errs []error
	for _, full := range slices.Concat(o.full, o.prepared) {
		errs = append(errs, full.close())
	}
	for _, p := range o.active {
		if f := p.stop(); f != nil {
			errs = append(errs, f.Close())
		}
	}
	o.full, o.prepared, o.latest = nil, nil, nil
	clear(o.active)
	o.share.Close()
	o.held.close()
	switch {
	case function.CommitsAtEnd(o.ctx) && !o.hasPrepared:
		o.discard(o.owner.order) // there may be no next attempt to do it
	case o.ctx.Context().Err() == nil:
		o.discard(o.owner.order - 1) // an attempt that hung may have made files after this one began
	}
	return errors.Join(errs...)
}
