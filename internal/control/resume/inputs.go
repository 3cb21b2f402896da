package resume

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/transport/servicewire"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

// Snapshots are the only copy of what a pushed input has acknowledged. So each input has a folder in the checkpoint
// directory, whose file with the highest number points to them.
const (
	inputFolderPrefix = "_input-"
	pointerFormat     = 1
)

// pointer names the job that has served an input last, or that has continued from there without the input. Its state
// still has the results of the input's records. It is a stored format.
type pointer struct {
	Format  int        `json:"format"`
	Job     core.JobID `json:"job"`
	JobName string     `json:"job-name"`
	// The job has got at least as far as this snapshot. Any later one is in the job's folder.
	Checkpoint int64  `json:"checkpoint"`
	URL        string `json:"url"`
	Removed    bool   `json:"removed,omitempty"` // the job no longer has the input
}

func (p *pointer) isReachedBy(from *checkpoint.Metadata) bool {
	return from != nil && slices.Equal(from.GetJobId(), p.Job.Bytes()) && from.GetCheckpoint() >= p.Checkpoint
}

// InputsOf returns the names of the pushed inputs of a job.
func InputsOf(job *graph.JobGraph) (names []string) {
	for i := range job.Vertices {
		for _, op := range job.Vertices[i].Operators {
			if op.Input != "" {
				names = append(names, op.Input)
			}
		}
	}
	return names
}

// inputsIn returns the names of the pushed inputs of a snapshot, which may be nil.
func inputsIn(from *checkpoint.Metadata) (names []string) {
	if from == nil {
		return nil
	}
	for _, v := range from.GetVertices() {
		for _, op := range v.GetOperators() {
			name, isInput := strings.CutPrefix(op.GetUid(), "input:")
			if isInput && (servicewire.Name{Text: name}).Check() == nil {
				names = append(names, name)
			}
		}
	}
	return names
}

// Inputs keeps a job from leaving behind the records that its pushed inputs have acknowledged.
type Inputs struct {
	Storage *storage.Registry
	Root    string // the checkpoint directory of all jobs
	Job     *graph.JobGraph
	// Unnoted learns why [CheckDirectory] will not recognize the directory. It may be nil.
	Unnoted func(error)
}

// Record points to a complete snapshot, before that acknowledges anything. It must be called for the first one of a
// job, and for each one outside the job's folder. Calls must not overlap.
func (in Inputs) Record(ctx context.Context, s Snapshot) error {
	// If the mount goes in between, the disk below it must not get the directory's ID without a pointer.
	if err := in.noteDirectory(ctx); err != nil && in.Unnoted != nil {
		in.Unnoted(err)
	}
	for _, name := range InputsOf(in.Job) {
		if err := in.write(ctx, name, in.pointerTo(s)); err != nil {
			return err
		}
	}
	return nil
}

// RecordRemoved is Record for the inputs that the job no longer has: those that an upgrade has removed, and those of
// the snapshot that it has started from, which may be nil. Otherwise a later job with such an input would be sent back
// to an old snapshot. After an error, s must not acknowledge anything. An input that cannot be read, and that from does
// not have, may be of an unrelated job, so its error only goes to unreadable.
func (in Inputs) RecordRemoved(
	ctx context.Context, from *checkpoint.Metadata, s Snapshot, unreadable func(error),
) error {
	next := in.pointerTo(s)
	next.Removed = true
	others, err := in.others(ctx)
	if err != nil {
		unreadable(err)
	}
	restored := inputsIn(from)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(append(others, restored...)))) {
		if slices.Contains(InputsOf(in.Job), name) {
			continue
		}
		last, _, err := in.last(ctx, name)
		switch {
		case err != nil && slices.Contains(restored, name):
			return err
		case err != nil:
			unreadable(err)
		case last != nil && (last.Job == in.Job.ID || last.isReachedBy(from)):
			if err := in.write(ctx, name, next); err != nil {
				return err
			}
		}
	}
	return nil
}

func (in Inputs) pointerTo(s Snapshot) pointer {
	return pointer{Format: pointerFormat, Job: in.Job.ID, JobName: in.Job.Name, Checkpoint: s.ID, URL: s.URL}
}

func (in Inputs) write(ctx context.Context, name string, p pointer) error {
	content, err := json.Marshal(p)
	if err != nil {
		return err
	}
	folder, numbers, err := in.open(ctx, name)
	// After a deletion the numbers go on, so that an earlier folder that comes back has lower ones.
	next := slices.Max(append(numbers, in.notedPointer(name))) + 1
	if err == nil {
		err = folder.Put(ctx, strconv.Itoa(next), content)
	}
	if err != nil {
		return fmt.Errorf("record the snapshot of input %q: %w", name, err)
	}
	if err := in.notePointer(ctx, name, next); err != nil && in.Unnoted != nil {
		in.Unnoted(err)
	}
	for _, n := range numbers {
		_ = folder.Delete(ctx, strconv.Itoa(n)) // An outdated file does no harm.
	}
	return nil
}

// Advance is Record for a later checkpoint. It does nothing if the inputs are no longer the job's. A pointer that was
// deleted is written again, because the job still acknowledges records, unless the checkpoint has gone with it.
func (in Inputs) Advance(ctx context.Context, s Snapshot) error {
	for _, name := range InputsOf(in.Job) {
		p, _, err := in.read(ctx, name)
		if err != nil || p != nil && p.Job != in.Job.ID {
			return err
		}
		if p == nil {
			found, err := in.has(ctx, s.URL, checkpoint.MetadataName)
			if !found {
				return err
			}
		}
	}
	return in.Record(ctx, s)
}

func (in Inputs) has(ctx context.Context, url, name string) (bool, error) {
	folder, err := in.Storage.Open(ctx, url)
	if err != nil {
		return false, err
	}
	return hasFile(ctx, folder, name)
}

// Remedy says how to continue from a snapshot of the named job.
type Remedy func(jobName, url string) string

// OutdatedError says that an input has a later snapshot than the one that a job starts from.
type OutdatedError string

func (e OutdatedError) Error() string { return string(e) }

// Check refuses, with an error of kind Invalid, a start from anything but the last snapshot of each input that the job
// or from has. from is nil for a start without state.
func (in Inputs) Check(ctx context.Context, from *checkpoint.Metadata, remedy Remedy) error {
	return in.check(ctx, from, core.JobID{}, remedy)
}

// CheckOthers is Check for a job that runs, and so may have served its inputs itself.
func (in Inputs) CheckOthers(ctx context.Context, from *checkpoint.Metadata, remedy Remedy) error {
	return in.check(ctx, from, in.Job.ID, remedy)
}

func (in Inputs) check(ctx context.Context, from *checkpoint.Metadata, exempt core.JobID, remedy Remedy) error {
	for _, name := range slices.Concat(InputsOf(in.Job), inputsIn(from)) {
		last, folder, err := in.last(ctx, name)
		if err != nil {
			return err
		}
		if last == nil || last.Job == exempt {
			continue
		}
		isLast, err := in.isLast(ctx, last, from)
		if err != nil {
			return fmt.Errorf("compare %s with the last snapshot of input %q: %w", from.URL, name, err)
		}
		if !isLast {
			return core.E("", core.Invalid, "", OutdatedError(in.refusal(ctx, name, folder, last, from, remedy)))
		}
	}
	return nil
}

// Predecessor returns the folder of the job that has taken from, if that is another job which has served one of the
// inputs last, and which did not stop with from. It may still be running. Otherwise the result is "".
func (in Inputs) Predecessor(ctx context.Context, from *checkpoint.Metadata) (string, error) {
	if from == nil || checkpoint.Kind(from.GetKind()) == checkpoint.Stop {
		return "", nil
	}
	for _, name := range slices.Concat(InputsOf(in.Job), inputsIn(from)) {
		last, _, err := in.read(ctx, name)
		if err != nil {
			return "", err
		} else if last != nil && last.Job != in.Job.ID && last.isReachedBy(from) {
			return checkpoint.Below(in.Root, last.Job.String()), nil
		}
	}
	return "", nil
}

// isLast reports whether from is the last snapshot, which may have been moved or copied. The job ID and the number do
// not tell that alone, because an embedded job has the same ID in each checkpoint directory.
func (in Inputs) isLast(ctx context.Context, last *pointer, from *checkpoint.Metadata) (bool, error) {
	if !last.isReachedBy(from) || from.URL == last.URL {
		return last.isReachedBy(from), nil
	}
	own, err := checkpoint.Read(ctx, in.Storage, last.URL, in.Root)
	switch {
	case err == nil:
		return own.GetTimestampMillis() == from.GetTimestampMillis(), nil
	case core.KindOf(err) == core.NotFound, core.KindOf(err) == core.Invalid: // It was moved, or is damaged.
		return true, nil
	}
	return false, err
}

// refusal says why the start from a snapshot or nil is not that of the named input, whose folder has the pointer last.
func (in Inputs) refusal(
	ctx context.Context, name, folder string, last *pointer, from *checkpoint.Metadata, remedy Remedy,
) string {
	start, advice := "without state", in.advise(ctx, last, remedy)
	if from != nil {
		start = "from " + from.URL
	}
	if last.Removed {
		advice += ". If the inputs differ from that job's, you must also allow state that is not restored"
	}
	if from != nil && !slices.Equal(from.GetJobId(), last.Job.Bytes()) {
		advice += ". That gives up any records that are only in " + from.URL + " (none, if that job descends from it)"
	}
	if from != nil {
		advice += ". A copy of that job needs its own execution.checkpointing.dir, at each start"
	}
	lost := fmt.Sprintf("what input %q has acknowledged in job %q (%s)", name, last.JobName, last.Job)
	if last.Removed {
		lost = fmt.Sprintf("the records of job %q (%s), which has renamed or removed the input %q",
			last.JobName, last.Job, name)
	}
	return fmt.Sprintf("a start %s would lose %s. %s. To start as you asked, and accept the loss, delete the "+
		"folder %s once that job has ended", start, lost, advice, folder)
}

// CheckClaim refuses, with an error of kind Invalid, to claim the last snapshot of an input that the job does not have.
// The job would delete it.
func (in Inputs) CheckClaim(ctx context.Context, from *checkpoint.Metadata) error {
	return in.forOthers(ctx, func(name string, last *pointer, folder string) error {
		// An embedded job claims its own checkpoints, so for it this is an upgrade.
		if last.Removed || last.Job == in.Job.ID || !last.isReachedBy(from) {
			return nil
		}
		return core.E("", core.Invalid, "", fmt.Errorf("the job would delete %s, which has the only copy of what "+
			"input %q has acknowledged, and it has no such input. Give the input that name again, or start without "+
			"claiming. To give up the records, delete the folder %s", from.URL, name, folder))
	})
}

// Unclaimed describes the inputs in the directory that the job does not have, each with its last snapshot.
func (in Inputs) Unclaimed(ctx context.Context) (inputs []string, _ error) {
	err := in.forOthers(ctx, func(name string, last *pointer, _ string) error {
		inputs = append(inputs, fmt.Sprintf("input %q of job %q, in %s", name, last.JobName, last.URL))
		return nil
	})
	return inputs, err
}

// forOthers visits the inputs in the directory that the job does not have, with the results of last. It goes on
// after an error, and returns the first.
func (in Inputs) forOthers(ctx context.Context, visit func(name string, last *pointer, folder string) error) error {
	names, first := in.others(ctx)
	for _, name := range names {
		last, folder, err := in.last(ctx, name)
		if last != nil {
			err = visit(name, last, folder)
		}
		first = cmp.Or(first, err)
	}
	return first
}

// others returns the names of the inputs in the directory that the job does not have.
func (in Inputs) others(ctx context.Context) (names []string, _ error) {
	root, err := in.Storage.Open(ctx, in.Root)
	if err != nil {
		return nil, err
	}
	entries, err := root.List(ctx)
	if err != nil && core.KindOf(err) != core.NotFound {
		return nil, err
	}
	for _, e := range entries {
		name, isInput := strings.CutPrefix(e.Name, inputFolderPrefix)
		if isInput && !slices.Contains(InputsOf(in.Job), name) {
			names = append(names, name)
		}
	}
	return names, nil
}

func (in Inputs) advise(ctx context.Context, last *pointer, remedy Remedy) string {
	dir, advice := checkpoint.Below(in.Root, last.Job.String()), remedy(last.JobName, last.URL)
	found, err := in.has(ctx, last.URL, checkpoint.MetadataName)
	if err != nil {
		advice = fmt.Sprintf("Its last snapshot cannot be read (%v). Mend that first. %s", err, advice)
	} else if !found {
		advice = fmt.Sprintf("Neither %s nor a later checkpoint is there with its %s, so copy the last one back",
			last.URL, checkpoint.MetadataName)
	}
	hasOwner, _ := in.has(ctx, dir, ownerName) // The start is refused anyway.
	if last.Job != in.Job.ID && hasOwner {
		advice = "If that job still runs, upgrade it, or stop it first. An unrelated program needs another input " +
			"name. " + advice
	}
	return advice
}

// last returns the last snapshot of an input or nil, and the URL of the input's folder.
func (in Inputs) last(ctx context.Context, name string) (*pointer, string, error) {
	p, folder, err := in.read(ctx, name)
	var latest Snapshot
	if p != nil {
		latest, err = Latest(ctx, in.Storage, checkpoint.Below(in.Root, p.Job.String()))
	}
	if err != nil {
		return nil, "", fmt.Errorf("find the last snapshot of input %q: %w", name, err)
	}
	if p != nil && latest.ID >= p.Checkpoint {
		p.Checkpoint, p.URL = latest.ID, latest.URL
	}
	return p, folder, nil
}

// read returns the pointer of an input or nil, and the URL of its folder.
func (in Inputs) read(ctx context.Context, name string) (*pointer, string, error) {
	folder, numbers, err := in.open(ctx, name)
	if err != nil || len(numbers) == 0 {
		return nil, "", err
	}
	file, err := folder.Open(ctx, strconv.Itoa(slices.Max(numbers)))
	if core.KindOf(err) == core.NotFound { // A running job has just replaced it.
		return nil, "", core.E("", core.Unavailable, "", fmt.Errorf("%s has changed meanwhile", folder.URL()))
	} else if err != nil {
		return nil, "", err
	}
	defer func() { _ = file.Close() }() // It is only read.
	var p pointer
	if err := json.NewDecoder(io.NewSectionReader(file, 0, file.Size())).Decode(&p); err != nil {
		return nil, "", fmt.Errorf("read %s, or delete it to start unchecked: %w", folder.URL(), err)
	} else if p.Format != pointerFormat {
		return nil, "", fmt.Errorf("%s is of a later release: use that, or delete it to start unchecked", folder.URL())
	}
	return &p, folder.URL(), nil
}

// open returns the folder of an input, and the numbers of its files.
func (in Inputs) open(ctx context.Context, name string) (_ *storage.Folder, numbers []int, _ error) {
	folder, err := in.Storage.Open(ctx, in.Root)
	if err == nil {
		folder, err = folder.Sub(inputFolderPrefix + name)
	}
	if err != nil {
		return nil, nil, err
	}
	entries, err := folder.List(ctx)
	if err != nil && core.KindOf(err) != core.NotFound {
		return nil, nil, err
	}
	for _, e := range entries {
		n, err := strconv.Atoi(e.Name)
		if err == nil {
			numbers = append(numbers, n)
		}
	}
	return folder, numbers, nil
}
