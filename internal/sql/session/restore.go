package session

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/sql/identity"
	"github.com/flink-go/flink-go/internal/sql/syntax"
	"github.com/flink-go/flink-go/runtime/checkpoint"
)

// snapshotPatience limits the reading of a snapshot's metadata.
const snapshotPatience = 10 * time.Second

// CheckSnapshots refuses a script that would start a job from another snapshot than its own. It is for a client that
// is about to run the whole script. A worker must not call it, because its job may be older than these rules.
func (p *Plan) CheckSnapshots(ctx context.Context) error {
	var inserts []*Job
	for _, j := range p.Jobs() {
		if !j.Query {
			inserts = append(inserts, j)
		}
	}
	given := p.snapshotIn(p.initial)
	if given != "" && len(inserts) > 0 && len(p.startingFrom(given, inserts)) == 0 {
		return p.explained(syntax.Errorf(inserts[0].at, "this job would not start from %s, which the command names, "+
			"because a SET of %s replaces that: remove the SET", given, conf.ExecutionStateRecoveryPath.Key))
	}
	for _, j := range inserts {
		snapshot := p.snapshotIn(j.Settings)
		if snapshot == "" {
			continue
		}
		sharing := p.startingFrom(snapshot, inserts)
		if len(sharing) > 1 && sharing[0] == j {
			if err := p.checkShared(ctx, snapshot, sharing); err != nil {
				return p.explained(err)
			}
		}
	}
	return nil
}

// snapshotIn returns the snapshot that some settings name, in one spelling, or "".
func (p *Plan) snapshotIn(settings map[string]string) string {
	path := conf.ExecutionStateRecoveryPath.In(settings)
	if path == "" {
		return ""
	}
	if clean, err := p.storage.Clean(path); err == nil { // Otherwise the job reports the error.
		return clean
	}
	return path
}

func (p *Plan) startingFrom(snapshot string, jobs []*Job) []*Job {
	return slices.DeleteFunc(slices.Clone(jobs), func(j *Job) bool { return p.snapshotIn(j.Settings) != snapshot })
}

// checkShared lets several jobs start from a snapshot only if each continues one of its sinks, as when a statement set
// is split. Any other job would take over the positions of the sources, and skip or repeat rows.
func (p *Plan) checkShared(ctx context.Context, snapshot string, jobs []*Job) error {
	ctx, cancel := context.WithTimeout(ctx, snapshotPatience)
	defer cancel()
	remedy := fmt.Sprintf("resume each job with a script that has only its INSERT, or SET '%s' before each "+
		"INSERT, to the job's own snapshot or to '' for a new job", conf.ExecutionStateRecoveryPath.Key)
	meta, err := checkpoint.Read(ctx, p.storage, snapshot)
	if err != nil {
		return syntax.Errorf(jobs[1].at, "%d jobs would start from %s, and it is not known which of them has taken "+
			"it (%v): %s", len(jobs), snapshot, err, remedy)
	}
	unclaimed := map[string]bool{}
	for _, v := range meta.GetVertices() {
		for _, op := range v.GetOperators() {
			unclaimed[op.GetUid()] = true
		}
	}
	for _, j := range jobs {
		before := len(unclaimed)
		for _, o := range j.planned.outputs {
			delete(unclaimed, new(identity.UIDs).SinkUID(o.Table))
		}
		if len(unclaimed) == before {
			return syntax.Errorf(j.at, "%d jobs would start from %s, but it is not a snapshot of this one, which "+
				"would skip or repeat rows: %s", len(jobs), snapshot, remedy)
		}
	}
	return nil
}
