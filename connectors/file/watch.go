package file

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/engine/drops"
	"github.com/flink-go/flink-go/internal/engine/flush"
	"github.com/flink-go/flink-go/internal/sys/memory"
)

const (
	maxWatchedFiles   = 1_000_000 // whose names checkpoints hold for one source
	maxWatchedReaders = 16        // files that a subtask reads at a time
	maxWatchedQueue   = 32        // files that it reads or waits for; the runtime keeps the others
)

// Watch makes the source unbounded: it lists its paths at this interval and reads each new file once, when the file has
// not changed for one interval. Files are told apart by their paths, so later changes to one are not read; they
// give a warning. A file that is removed before its end was read is reported as a gap.
//
// Checkpoints hold the paths of the files that exist, and forget those that were deleted or are older than MaxAge.
func Watch(interval time.Duration) Option {
	return func(c *config) {
		c.watch = interval
		if interval <= 0 {
			c.faults = append(c.faults, fmt.Sprintf("watch interval %s: want more than 0", interval))
		}
	}
}

// MaxAge makes Watch ignore files that were last modified more than d ago. It bounds the state for a directory that is
// never cleaned up, and must exceed the longest downtime of the job.
func MaxAge(d time.Duration) Option {
	return func(c *config) {
		c.maxAge = d
		if d <= 0 {
			c.faults = append(c.faults, fmt.Sprintf("maximum age %s: want more than 0", d))
		}
	}
}

// watchFiles reports a split for each file, again and again. The runtime drops those that it knows.
func (c *config) watchFiles(ctx *stream.RuntimeContext, found func(...stream.Split)) error {
	noticed := map[string]bool{}
	notice := func(message, path string) {
		if !noticed[message+path] {
			noticed[message+path] = true
			drops.Notice(ctx.Log(), message, "path", path)
		}
	}
	l, err := restoreLedger(c, ctx.DiscoveryState(), func(message, path string) {
		drops.Notice(ctx.Log(), message, "path", path)
	})
	if err != nil {
		return stream.Permanent(err)
	}
	for {
		roots, mounts := l.roots()
		files, err := c.find(ctx.Context(), notice)
		if err != nil && (l.seen == nil || ctx.Context().Err() != nil) {
			return err
		}
		var next *listing
		if err == nil {
			next, err = l.judge(ctx.Context(), files, roots, mounts, time.Now())
		}
		if err != nil { // a partial listing would make the runtime forget files, and read them again
			drops.Notice(ctx.Log(), "listing the input failed and is tried again", "cause", err)
			flush.ListingFailed(ctx.Context(), err)
		} else if err := l.accept(next, ctx.SetDiscoveryState, found); err != nil {
			return err
		}
		if _, err := flush.AwaitListing(ctx.Context(), c.watch); err != nil {
			return err
		}
	}
}

// isOld tells whether a file was last modified more than an interval ago. Times may be whole seconds.
func (c *config) isOld(modified time.Time) bool { return time.Since(modified) > c.watch+time.Second }

// watcher opens the splits of one subtask. Their readers take turns at being among the few that have a file open.
type watcher struct {
	ctx     *stream.RuntimeContext
	c       *config
	format  func(*partReader) splitReader
	spare   *memory.Account // stays empty, and shows the room for another file
	reading int
	queued  int // readers that will finish without help: they are neither paused nor at a file that keeps changing
	// byName has one listing of the input, by the files' base names. It is nil unless a file has moved.
	byName map[string][]part
}

// Full keeps further splits with the runtime, whose work for each record grows with the number of open readers.
func (w *watcher) Full() bool { return w.queued >= maxWatchedQueue }

// Committed implements flush.Source.
func (*watcher) Committed(context.Context) (flush.Reached, error) { return flush.AtEnd, nil }

type typedWatcher[T any] struct{ *watcher }

func (w typedWatcher[T]) OpenSplit(split stream.Split) (stream.Reader[T], error) {
	parts, err := newPartReader(w.ctx, w.c, split)
	if err != nil {
		return nil, err
	}
	if len(parts.parts) > 0 {
		if err := w.followMove(&parts.parts[0]); err != nil {
			return nil, err
		}
	}
	r := &watchedReader{splitReader: w.format(parts), watcher: w.watcher, parts: parts, settled: !parts.awaitsFile()}
	r.queue(true)
	return typedWatchedReader[T]{r}, nil
}

// hasRoom tells whether the subtask can read one more file at the same time.
func (w *watcher) hasRoom() bool {
	return w.reading == 0 || w.reading < maxWatchedReaders && w.spare.Room() >= 2*remoteRead
}

func (w *watcher) Close() error {
	w.spare.Close()
	return nil
}

// watchedReader starts to read a file when it has stopped changing, and the subtask has room for it.
type watchedReader struct {
	splitReader
	watcher  *watcher
	parts    *partReader
	due      time.Time // of the next look at the file; zero: there was none yet
	settled  bool
	admitted bool
	queued   bool
}

func (r *watchedReader) queue(queued bool) {
	switch {
	case queued && !r.queued:
		r.watcher.queued++
	case !queued && r.queued:
		r.watcher.queued--
	}
	r.queued = queued
}

type typedWatchedReader[T any] struct{ *watchedReader }

func (r typedWatchedReader[T]) Next(v *T) (int64, stream.Status, error) { return r.read(v) }

func (r *watchedReader) read(v any) (int64, stream.Status, error) {
	if !r.admitted {
		if !r.watcher.hasRoom() {
			return 0, stream.Waiting, nil // not Idle: the file must hold back the watermark
		}
		if !r.settled {
			if status, err := r.look(); err != nil || status != stream.Record {
				return 0, status, err
			}
		}
		r.settled, r.admitted = true, true
		r.queue(true)
		r.watcher.reading++
	}
	return r.splitReader.read(v)
}

// Pause implements stream.Pauser. Watermark alignment may be waiting for a file that has no room yet.
func (r *watchedReader) Pause() {
	r.queue(false)
	if r.admitted {
		r.admitted = false
		r.watcher.reading--
		r.watcher.ctx.Run(func() {}) // another reader may be waiting
	}
}

// Resume implements stream.Pauser.
func (*watchedReader) Resume() {}

func (r *watchedReader) Close() error {
	r.Pause()
	return r.splitReader.Close()
}

// look returns stream.Record when the file can be read.
func (r *watchedReader) look() (stream.Status, error) {
	ctx, p, interval := r.parts.ctx, &r.parts.parts[0], r.parts.c.watch
	if ctx.Now().Before(r.due) {
		return stream.IdleUntil(r.due), nil
	}
	fs, name, err := resolve(ctx.Context(), p.Path)
	if err != nil {
		return 0, err
	}
	e, err := fs.stat(ctx.Context(), name)
	if isMissing(err) {
		err = p.whyMissing(err)
	}
	if errors.Is(err, errRemoved) {
		ctx.ReportMissing(0, err)
		return stream.End, nil
	}
	if err != nil {
		return 0, err
	}
	first, unchanged := r.due.IsZero(), e.size == p.Size && e.modified.Equal(p.Modified)
	p.To, p.Size, p.Modified = e.size, e.size, e.modified
	if unchanged && (!first || time.Since(p.Listed) >= interval) || first && r.parts.c.isOld(e.modified) {
		return stream.Record, nil
	}
	r.queue(first)
	r.due = ctx.Now().Add(interval)
	return stream.IdleUntil(r.due), nil
}
