package web

import (
	"context"
	"fmt"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/history"
	"github.com/flink-go/flink-go/scheduler"
)

// snapshotPatience is short, because flink-go cancel waits only two seconds for the command that resumes its job.
const snapshotPatience = 500 * time.Millisecond

// adviseResume adds to an explanation how an ended job continues.
func (s *Server) adviseResume(ctx context.Context, j *scheduler.ArchivedJob, out *rest.Explanation) {
	out.ResumeFrom = history.ResumeFrom(j)
	if out.ResumeFrom == "" {
		return
	}
	client, _ := ctx.Value(clientKey{}).(Token)
	if j.Graph != nil && client.Role.includes(Submitter) {
		out.ResumeProgram = new(programView(j.Graph))
		out.ResumeProgram.Env = append(out.ResumeProgram.Env, j.Graph.Program.EnvNames...)
	}
	if s.isMissing(ctx, out.ResumeFrom) {
		text := fmt.Sprintf("the JobManager no longer finds %s. If a later job has continued from it, resume that "+
			"job instead. Otherwise mount it, or move it back. If the whole checkpoint directory has moved, change "+
			"both this path and execution.checkpointing.dir", out.ResumeFrom)
		out.Warnings = new(append(warningsView(j), rest.Warning{Reason: "snapshot", Count: 1, Text: text}))
	}
}

// isMissing reports false if the storage does not answer in time.
func (s *Server) isMissing(ctx context.Context, snapshot string) bool {
	if s.cfg.ReadCheckpoint == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, snapshotPatience)
	defer cancel()
	_, err := s.cfg.ReadCheckpoint(ctx, snapshot)
	return core.KindOf(err) == core.NotFound
}
