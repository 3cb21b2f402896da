package session

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"slices"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/control/jobfolder"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/sql/identity"
	"github.com/flink-go/flink-go/internal/sql/syntax"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
)

// CheckSnapshots refuses a script whose jobs would share one job's snapshot, or ignore the one that the command names.
// Queries lose the snapshots of INSERTs. It is for a client that is about to run the whole script. A worker must not
// call it, because its job may be older than these rules.
func (p *Plan) CheckSnapshots(ctx context.Context, isEmbedded bool) error {
	var inserts []*Job
	ofInserts := map[sqljob.Setting]bool{}
	for _, j := range p.Jobs() {
		if !j.Query {
			inserts, ofInserts[j.snapshotSetting()] = append(inserts, j), true
		}
	}
	for _, j := range p.Jobs() {
		if j.Query && j.start() != nil && ofInserts[j.snapshotSetting()] {
			j.Settings[conf.ExecutionStateRecoveryPath.Key] = ""
		}
	}
	given := p.snapshotIn(p.initial)
	if given != "" && len(inserts) > 0 && len(p.startingFrom(given, inserts)) == 0 {
		return p.explained(syntax.Errorf(inserts[0].at, "this job would not start from %s, which the command names, "+
			"because a SET of %s replaces that: use a script without that SET, and with only the INSERT of the job "+
			"to resume", given, conf.ExecutionStateRecoveryPath.Key))
	}
	resuming := map[string]bool{} // An embedded job finds its directory by its name.
	for _, j := range inserts {
		if isEmbedded && conf.ExecutionStateRecoveryResume.In(j.Settings) {
			if resuming[j.Name] {
				return p.explained(syntax.Errorf(j.at, "an earlier job is also named %q, and would resume from this "+
					"one's state: use a statement set, or SET 'pipeline.name' before this INSERT", j.Name))
			}
			resuming[j.Name] = true
		}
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
	clean, err := p.storage.Clean(path)
	if err != nil { // The job reports the error.
		return path
	}
	if folder, name, err := p.storage.Split(clean); err == nil && name == checkpoint.MetadataName {
		clean = folder
	}
	if jobfolder.IsPath(clean) {
		if target, err := filepath.EvalSymlinks(jobfolder.Shown(clean)); err == nil {
			return (&url.URL{Scheme: "file", Path: target}).String()
		}
	}
	return clean
}

func (p *Plan) startingFrom(snapshot string, jobs []*Job) []*Job {
	return slices.DeleteFunc(slices.Clone(jobs), func(j *Job) bool { return p.snapshotIn(j.Settings) != snapshot })
}

// checkShared lets several jobs start from a snapshot only if it has all their sinks, as when a statement set is split.
// Any other sink would take over the positions of the sources, and skip or repeat rows.
func (p *Plan) checkShared(ctx context.Context, snapshot string, jobs []*Job) error {
	ctx, cancel := context.WithTimeout(ctx, sqljob.SnapshotPatience)
	defer cancel()
	remedy := fmt.Sprintf("resume each job with a script that has only its INSERT, or SET '%s' before each "+
		"INSERT, to the job's own snapshot or to '' for a new job", conf.ExecutionStateRecoveryPath.Key)
	meta, err := p.readSnapshot(ctx, snapshot)
	if err != nil {
		return syntax.Errorf(jobs[1].at, "%d jobs would start from %s, and it is not known which of them has taken "+
			"it (%v): %s", len(jobs), snapshot, err, remedy)
	}
	var uids identity.UIDs // It numbers the sinks of one table, as for a statement set.
	for _, j := range jobs {
		if !sqljob.HasOperators(meta, j.sinkUIDs(&uids)) {
			return syntax.Errorf(j.at, "%d jobs would start from %s, but not all of them have taken it, so rows "+
				"would be skipped or repeated: %s", len(jobs), snapshot, remedy)
		}
	}
	return nil
}

// Admit is the check of snapshots for a session that gets its statements one by one; see sqljob.Starts.
func (p *Plan) Admit(ctx context.Context, earlier sqljob.Starts) error {
	// After RESET SESSION, the SETs are counted anew.
	maps.DeleteFunc(earlier, func(s sqljob.Setting, _ []string) bool { return s.Number > p.replayedSets })
	for _, j := range p.Jobs() {
		if err := earlier.Admit(ctx, j.start(), j.Settings, p.readSnapshot); err != nil {
			return p.explained(syntax.At(j.at, err))
		}
	}
	return nil
}

func (p *Plan) readSnapshot(ctx context.Context, snapshot string) (*pb.CheckpointMetadata, error) {
	meta, err := checkpoint.Read(ctx, p.storage, snapshot)
	if err != nil {
		return nil, err
	}
	return meta.CheckpointMetadata, nil
}

func (j *Job) snapshotSetting() sqljob.Setting {
	return sqljob.Setting{Snapshot: conf.ExecutionStateRecoveryPath.In(j.Settings), Number: j.snapshotSet}
}

// start returns nil unless the job starts from a snapshot.
func (j *Job) start() *sqljob.Start {
	setting := j.snapshotSetting()
	if setting.Snapshot == "" {
		return nil
	}
	return &sqljob.Start{Setting: setting, Sinks: j.sinkUIDs(new(identity.UIDs)), IsQuery: j.Query}
}

func (j *Job) sinkUIDs(uids *identity.UIDs) (all []string) {
	for _, o := range j.planned.outputs {
		all = append(all, uids.SinkUID(o.Table))
	}
	return all
}

func isSnapshotKey(key string) bool {
	return key == conf.ExecutionStateRecoveryPath.Key || slices.Contains(conf.ExecutionStateRecoveryPath.Older, key)
}
