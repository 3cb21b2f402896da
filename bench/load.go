package main

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/bench/internal/measure"
)

// backpressured is what checkpoints do while the sink takes a record per millisecond. Times are milliseconds.
type backpressured struct {
	Seconds   float64 `json:"seconds"`
	Pending   float64 `json:"pending_ms,omitempty"` // age of the one that was not complete in the end
	Persisted int64   `json:"persisted_bytes"`      // records in checkpoints, on average
}

const (
	aligned   = "aligned"
	unaligned = "unaligned"
)

// backpressureRun looks at the checkpoints of a job whose sink is slow.
func backpressureRun(ctx context.Context, s settings, c bcase, engineName string) ([]line, error) {
	s.interval = time.Second
	sp := c.spec()
	sp.conf = fmt.Sprintf("execution.checkpointing.unaligned.enabled: %t\n", c.variant == unaligned)
	start, args := startOurs, []string{filepath.Join(s.work, "backpressure"), "-p", strconv.Itoa(s.parallelism)}
	if engineName == flink {
		jar, err := buildPeer(ctx, s)
		if err != nil {
			return nil, err
		}
		start, args = startFlink, []string{"-c", "bench.Load", jar, "--job", "backpressure", "--sleep", "1", "--out", s.work,
			"--parallelism", strconv.Itoa(s.parallelism), "--checkpoint", strconv.FormatInt(s.interval.Milliseconds(), 10)}
	}
	cl, err := start(ctx, s, sp)
	if err != nil {
		return nil, err
	}
	defer cl.stop()
	id, err := cl.submit(ctx, args...)
	if err != nil {
		return nil, err
	}
	if err := cl.awaitJob(ctx, id, time.Minute, jobState.running); err != nil {
		return nil, err
	}
	begin, busy := time.Now(), measure.Machine()
	t := measure.Watch(cl.pids()...)
	cpu := t.CPU()
	pause(s.under)
	cpu, peak := t.CPU()-cpu, t.End()
	b := &backpressured{Seconds: time.Since(begin).Seconds()}
	r, err := cl.checkpointsOf(ctx, id)
	if err != nil {
		return nil, err
	}
	for _, k := range r.History {
		if k.Class == rest.CheckpointClassInProgress {
			b.Pending = max(b.Pending, float64(time.Since(time.UnixMilli(k.Trigger)).Milliseconds()))
		}
	}
	b.Persisted = r.Summary.Persisted.Avg
	l := line{Engine: engineName, Job: c.job, Variant: c.variant, Setup: c.setup, Parallelism: s.parallelism, Interval: s.interval.Milliseconds(),
		Checkpoints: summarized(r), Backpressure: b, CPU: cpu, PeakRSS: mustJSON(peak), OtherCores: measure.Others(busy, cpu) / time.Since(begin).Seconds()}
	return []line{l}, cl.cancel(ctx, id)
}

func summarized(r rest.Checkpoints) *checkpoints {
	of := func(s rest.CheckpointStat) distribution {
		return distribution{float64(s.Min), float64(s.Avg), float64(s.Max)}
	}
	return &checkpoints{Completed: r.Counts.Completed, Failed: r.Counts.Failed, Duration: of(r.Summary.Duration),
		Written: of(r.Summary.CheckpointedSize), State: of(r.Summary.StateSize)}
}

// stalls are the times that tasks stood still for the snapshots of a job, in milliseconds.
type stalls struct {
	Snapshots int   `json:"snapshots"` // of subtasks, in all complete checkpoints
	P50       int64 `json:"p50_ms"`
	P99       int64 `json:"p99_ms"`
	Max       int64 `json:"max_ms"`
}

// stallsOf reads the sync part of every subtask in every complete checkpoint.
func (cl *cluster) stallsOf(ctx context.Context, id string) (*stalls, error) {
	r, err := cl.checkpointsOf(ctx, id)
	if err != nil {
		return nil, err
	}
	var all []int64
	for _, k := range r.History {
		if k.Class != rest.CheckpointClassCompleted {
			continue
		}
		var one rest.Checkpoint
		path := fmt.Sprintf("/jobs/%s/checkpoints/details/%d", id, k.ID)
		if err := cl.get(ctx, path, &one); err != nil {
			return nil, err
		}
		for v, part := range one.Tasks {
			if part.StateBytes < 1<<20 { // a source, whose snapshot is a number
				continue
			}
			var task rest.CheckpointTaskDetails
			if err := cl.get(ctx, path+"/subtasks/"+v.String(), &task); err != nil {
				return nil, err
			}
			for _, st := range task.SubtaskList {
				if st.CheckpointSubtaskFigures != nil {
					all = append(all, st.Parts.Sync)
				}
			}
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("job %s has no complete checkpoint with state", id)
	}
	slices.Sort(all)
	at := func(q float64) int64 { return all[min(len(all)-1, int(q*float64(len(all))))] }
	return &stalls{len(all), at(0.5), at(0.99), all[len(all)-1]}, nil
}

// syncRun measures how long tasks stand still for snapshots of a million keys each.
func syncRun(ctx context.Context, s settings, c bcase) ([]line, error) {
	s.interval, s.onDisk = time.Second, c.variant == "disk"
	cl, err := startOurs(ctx, s, c.spec())
	if err != nil {
		return nil, err
	}
	defer cl.stop()
	keys := 1_000_000 * s.parallelism
	busy, begin := measure.Machine(), time.Now()
	t := measure.Watch(cl.pids()...)
	id, err := cl.submit(ctx, filepath.Join(s.work, "state"), "-keys", strconv.Itoa(keys), "-seconds", strconv.Itoa(s.seconds+10), "-p", strconv.Itoa(s.parallelism))
	if err == nil {
		err = cl.awaitJob(ctx, id, time.Duration(s.seconds+60)*time.Second, func(j jobState) bool { return j.State == "FINISHED" })
	}
	cpu := t.CPU()
	peak := t.End()
	if err != nil {
		return nil, err
	}
	l := line{Engine: engine, Job: c.job, Variant: c.variant, Setup: c.setup, Parallelism: s.parallelism, Interval: s.interval.Milliseconds(), CPU: cpu,
		PeakRSS: mustJSON(peak), OtherCores: measure.Others(busy, cpu) / time.Since(begin).Seconds()}
	if l.Stalls, err = cl.stallsOf(ctx, id); err != nil {
		return nil, err
	}
	r, err := cl.checkpointsOf(ctx, id)
	l.Checkpoints = summarized(r)
	return []line{l}, err
}

// restored is a restore, and what the disk could have done. Times are seconds.
type restored struct {
	Bytes       int64   `json:"bytes"` // of the files of the checkpoint
	Keys        int64   `json:"keys"`
	Running     float64 `json:"running_s"`      // from the submission until all tasks run
	First       float64 `json:"first_result_s"` // from the submission until the first result
	DiskRead    float64 `json:"disk_read_s"`    // to read the files one after the other
	DiskCopied  float64 `json:"disk_copied_s"`  // to copy them and have the copy on the disk
	FilledInSec float64 `json:"filled_s"`       // how long it took to make the state
}

// bytesPerKey is what a key with its value of 100 bytes takes in a checkpoint, about.
const bytesPerKey = 116

// more is how many updates the restored job makes, each of a key that it has.
const more = 100_000

// restoreRun fills state on disk, takes a checkpoint, cancels, and starts the job from the checkpoint again. The page
// cache does not hold the files then. Each update after the restore finds the value of its key, or the result is wrong.
func restoreRun(ctx context.Context, s settings, c bcase) ([]line, error) {
	s.interval, s.onDisk = 30*time.Second, true
	sp := c.spec()
	sp.conf = "execution.checkpointing.externalized-checkpoint-retention: RETAIN_ON_CANCELLATION\n"
	cl, err := startOurs(ctx, s, sp)
	if err != nil {
		return nil, err
	}
	defer func() {
		cl.stop()
		if !s.keep {
			_ = os.RemoveAll(cl.dir) // gigabytes
		}
	}()
	r := &restored{Keys: s.restore / bytesPerKey}
	path, err := r.fill(ctx, s, cl)
	if err != nil {
		return nil, err
	}
	files, err := regular(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	if r.Bytes, err = evict(files); err != nil {
		return nil, err
	}
	busy, begin := measure.Machine(), time.Now()
	t := measure.Watch(cl.pids()...)
	cpu := t.CPU()
	err = r.restore(ctx, s, cl, path)
	cpu, peak := t.CPU()-cpu, t.End()
	if err != nil {
		return nil, err
	}
	l := line{Engine: engine, Job: c.job, Setup: c.setup, Parallelism: s.parallelism, Restored: r, CPU: cpu, PeakRSS: mustJSON(peak),
		OtherCores: measure.Others(busy, cpu) / time.Since(begin).Seconds()}
	// Each key was counted once before the checkpoint, some a second time after it.
	l.want = &outcome{r.Keys + more, fmt.Sprintf("%016x", uint64(r.Keys)*mix(1)+more*mix(2))}
	if l.Count, l.Checksum, err = sinkResult(filepath.Join(cl.dir, "out")); err != nil {
		return nil, err
	}
	if r.DiskRead, r.DiskCopied, err = diskLimit(files, cl.dir); err != nil {
		return nil, err
	}
	return []line{l}, nil
}

// mix is the hash of the workloads.
func mix(x uint64) uint64 {
	x += 0x9E3779B97F4A7C15
	x = (x ^ x>>30) * 0xBF58476D1CE4E5B9
	x = (x ^ x>>27) * 0x94D049BB133111EB
	return x ^ x>>31
}

func (r *restored) program(s settings, updates int64, more ...string) []string {
	return append([]string{filepath.Join(s.work, "state"), "-sequential", "-keys", strconv.FormatInt(r.Keys, 10), "-updates", strconv.FormatInt(updates, 10),
		"-p", strconv.Itoa(s.parallelism)}, more...)
}

// fill makes the state and returns the path of a checkpoint of all of it.
func (r *restored) fill(ctx context.Context, s settings, cl *cluster) (path string, err error) {
	begin := time.Now()
	id, err := cl.submit(ctx, r.program(s, r.Keys, "-hold")...)
	if err != nil {
		return "", err
	}
	var read int64
	if err := cl.awaitJob(ctx, id, time.Hour, func(j jobState) bool {
		read = 0
		for _, v := range j.Vertices {
			read = max(read, v.Metrics.Read) // those of the source are counted there, too
		}
		return read >= r.Keys
	}); err != nil {
		return "", fmt.Errorf("%d of %d keys: %w", read, r.Keys, err)
	}
	r.FilledInSec = time.Since(begin).Seconds()
	since := time.Now()
	if err := await(ctx, 20*time.Minute, 200*time.Millisecond, "checkpoint of job "+id, func() bool {
		k, err := cl.checkpointsOf(ctx, id)
		if err != nil || k.Latest.Completed == nil || k.Latest.Completed.Path == nil || time.UnixMilli(k.Latest.Completed.Trigger).Before(since) {
			return false
		}
		path = filepath.Clean(strings.TrimPrefix(*k.Latest.Completed.Path, "file:")) // file:/path or file:///path
		return true
	}); err != nil {
		return "", err
	}
	return path, cl.cancel(ctx, id)
}

// restore starts the job from a checkpoint, and lets it make some updates.
func (r *restored) restore(ctx context.Context, s settings, cl *cluster, path string) error {
	out := filepath.Join(cl.dir, "out")
	if err := os.Mkdir(out, 0o700); err != nil {
		return fmt.Errorf("make folder of traces: %w", err)
	}
	begin := time.Now()
	id, err := cl.submit(ctx, append([]string{"-s", path}, r.program(s, r.Keys+more, "-trace", out)...)...)
	if err != nil {
		return err
	}
	tr := newTraces(out)
	var failed error
	if err := cl.awaitJob(ctx, id, time.Hour, func(j jobState) bool {
		if r.Running == 0 && (j.running() || j.State == "FINISHED") {
			r.Running = time.Since(begin).Seconds()
		}
		failed = tr.more()
		return failed != nil || j.State == "FINISHED"
	}); err != nil {
		return err
	}
	if failed == nil && len(tr.samples) > 0 {
		first := slices.MinFunc(tr.samples, func(a, b sample) int { return a.at.Compare(b.at) })
		r.First = first.at.Sub(begin).Seconds()
	}
	return failed
}

// regular are the files below a folder, without the mark of the job that uses it, which goes after its end.
func regular(dir string) (files []string, err error) {
	err = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() && e.Name() != "_owner" {
			files = append(files, path)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("list files of the checkpoint: %w", err)
	}
	return files, nil
}

// evict lets the page cache forget files, and adds up their sizes.
func evict(files []string) (size int64, err error) {
	for _, name := range files {
		f, err := os.Open(name)
		if err != nil {
			return 0, fmt.Errorf("evict: %w", err)
		}
		if st, err := f.Stat(); err == nil {
			size += st.Size()
		}
		_ = f.Sync() // what is not on the disk cannot be forgotten
		err = dropFromPageCache(f)
		_ = f.Close()
		if err != nil {
			return 0, fmt.Errorf("evict %s from the page cache: %w", name, err)
		}
	}
	return size, nil
}

// diskLimit reads files in sequence, and copies them, both without help of the page cache.
func diskLimit(files []string, dir string) (read, copied float64, err error) {
	if _, err := evict(files); err != nil {
		return 0, 0, err
	}
	begin := time.Now()
	for _, name := range files {
		if err := pour(name, ""); err != nil {
			return 0, 0, err
		}
	}
	read = time.Since(begin).Seconds()
	if _, err := evict(files); err != nil {
		return 0, 0, err
	}
	to, err := os.MkdirTemp(dir, "copy-")
	if err != nil {
		return 0, 0, fmt.Errorf("measure the disk: %w", err)
	}
	defer func() { _ = os.RemoveAll(to) }()
	begin = time.Now()
	for i, name := range files {
		if err := pour(name, filepath.Join(to, strconv.Itoa(i))); err != nil {
			return 0, 0, err
		}
	}
	return read, time.Since(begin).Seconds(), nil
}

// pour copies a file to the disk, or reads it if it is to go nowhere.
func pour(from, to string) (err error) {
	src, err := os.Open(from)
	if err != nil {
		return fmt.Errorf("measure the disk: %w", err)
	}
	defer func() { _ = src.Close() }()
	if to == "" {
		if _, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, struct{ io.Reader }{src}, make([]byte, 1<<20)); err != nil {
			return fmt.Errorf("measure the disk: %w", err)
		}
		return nil
	}
	dst, err := os.Create(to)
	if err != nil {
		return fmt.Errorf("measure the disk: %w", err)
	}
	defer func() { _ = dst.Close() }()
	if _, err := io.CopyBuffer(struct{ io.Writer }{dst}, struct{ io.Reader }{src}, make([]byte, 1<<20)); err != nil {
		return fmt.Errorf("measure the disk: %w", err)
	}
	if err := dst.Sync(); err != nil {
		return fmt.Errorf("measure the disk: %w", err)
	}
	return nil
}
