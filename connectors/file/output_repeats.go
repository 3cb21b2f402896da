package file

import (
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/flink-go/flink-go/internal/engine/drops"
	"github.com/flink-go/flink-go/internal/engine/function"
)

// maxRepeatSearch bounds how long the listing of a large output delays the start of a job.
const maxRepeatSearch = 2 * time.Second

// warnOfRepeatedOutput looks, when a job starts, for finished parts that its state does not account for.
func (o *output) warnOfRepeatedOutput() {
	recovers := slices.Contains(o.predecessors, o.owner.job) &&
		!slices.ContainsFunc(o.used, func(d usedDirectory) bool { return d.Job == "" })
	if recovers || o.ctx.SubtaskIndex() != 0 || !o.ctx.Checkpointing() || function.CommitsAtEnd(o.ctx) {
		return
	}
	next := map[int]int{}
	for n := range o.numbers.All(o.ctx) {
		next[n.Subtask] = max(next[n.Subtask], n.Number)
	}
	ctx, cancel := context.WithTimeout(o.ctx.Context(), maxRepeatSearch)
	defer cancel()
	f := finder{ctx: ctx, fs: o.fs, flat: o.c.partitions == nil, notice: func(_, _ string) {}, seen: map[string]bool{}}
	_ = f.walk(o.dir) // A part of the files is enough for a warning.

	var known, other part // the latest of each kind
	for _, p := range f.files {
		var subtask, number int
		if _, err := fmt.Sscanf(path.Base(shown(p.Path)), "part-%d-%d", &subtask, &number); err != nil {
			continue
		}
		latest := &other
		if number < next[subtask] {
			latest = &known
		}
		if p.Modified.After(latest.Modified) {
			*latest = p
		}
	}
	switch {
	case other.Path == "" || other.Modified.Before(known.Modified):
	case len(next) == 0:
		drops.Notice(o.ctx.Log(), "the sink starts without state in a directory that has part files: if the job reads "+
			"their input again, the directory gets those records twice, and if it starts at a later position, the "+
			"records in between are missing", "latest", shown(other.Path))
	default:
		drops.Notice(o.ctx.Log(), "the directory has part files that are newer than the restored state. If another "+
			"sink or INSERT writes here too, they may be its files: keep them. Otherwise their records are written "+
			"again: once that has happened, remove the files from between the snapshot and this start",
			"latest", shown(other.Path))
	}
}
