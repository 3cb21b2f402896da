package jobmaster

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/scheduler"
)

// discovered passes splits to the assigner, and tells the scheduler when they are the last ones.
func (m *JobMaster) discovered(op core.OperatorID, s *source, found *pb.SplitsDiscovered) {
	m.sendSourceEvents(op, s, s.splits.Discover(found))
	if found.GetComplete() && m.cfg.Job.Config.Staged() {
		m.apply(m.exec.SplitsKnown(time.Now(), s.vertex))
	}
}

// countSplits adds the numbers of known and read splits to the status of a staged job.
func (m *JobMaster) countSplits(job *scheduler.ArchivedJob) {
	if !m.cfg.Job.Config.Staged() {
		return
	}
	for _, s := range m.sources {
		v := &job.Vertices[m.checkpoints.vertices[s.vertex]]
		v.Splits = len(s.splits.Known())
		for i := range v.Subtasks {
			v.SplitsRead += s.splits.Read(i, v.Subtasks[i].Current.State == core.ExecutionFinished)
		}
	}
}

// unreadSplits returns an error if the takeover of a staged job finds a finished source that has unassigned splits.
func (m *JobMaster) unreadSplits() error {
	for op, s := range m.sources {
		if n := s.splits.Pending(); n > 0 && m.cfg.Job.Config.Staged() && m.exec.Finished(s.vertex) {
			return core.E("take over source", core.Conflict, op.String(),
				fmt.Errorf("no reported reader has %d splits", n))
		}
	}
	return nil
}

// storeCommit stores the decision to commit, so that a later leader completes the commit and does not rerun the job.
func (m *JobMaster) storeCommit(commits scheduler.Commits) {
	stored := func() {
		m.applySeat(m.seat.Committing())
		m.apply(m.exec.CommitStored(time.Now()))
	}
	if m.cfg.Journal == nil {
		stored()
		return
	}
	j := &m.checkpoints.journal
	if m.checkpoints.core.Storing() { // the write in progress could overwrite this one
		m.ep.After(storePoll, func() { m.storeCommit(commits) })
		return
	}
	for _, v := range m.cfg.Job.Vertices {
		if transactions := commits[v.ID]; len(transactions) > 0 {
			m.checkpoints.extras.commits = append(m.checkpoints.extras.commits,
				&pb.VertexCommit{Vertex: v.ID.Bytes(), Transactions: transactions})
		}
	}
	pointers := &pb.CheckpointPointers{Next: reserved(&m.cfg)}
	if j.stored != nil {
		pointers = proto.CloneOf(j.stored)
	}
	pointers.Commits = m.checkpoints.extras.commits
	rpc.Await(m.ep, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, m.cfg.Journal.StorePointers(ctx, pointers, func(error) {})
	}, func(_ struct{}, err error) {
		if err == nil {
			stored()
		} else if !m.isEnded() {
			m.retire(fmt.Errorf("store the transactions to commit: %w", err))
		}
	})
}

const storePoll = 10 * time.Millisecond

func commitsFromProto(stored []*pb.VertexCommit) (scheduler.Commits, error) {
	var commits scheduler.Commits
	for _, c := range stored {
		id, err := core.VertexIDFromBytes(c.GetVertex())
		if err != nil {
			return nil, err
		}
		if commits == nil {
			commits = scheduler.Commits{}
		}
		commits[id] = c.GetTransactions()
	}
	return commits, nil
}

func resultFromProto(r *pb.TaskResult) *scheduler.TaskResult {
	if r == nil {
		return nil
	}
	return &scheduler.TaskResult{
		Lineage: r.GetLineage(), Parallelism: int(r.GetParallelism()), OutputBytes: r.GetOutputBytes(),
		Transactions: r.GetTransactions(),
	}
}

func lossFromProto(l *pb.PartitionLoss) *scheduler.PartitionLoss {
	vertex, err := core.VertexIDFromBytes(l.GetVertex())
	if err != nil {
		return nil
	}
	return &scheduler.PartitionLoss{Vertex: vertex, Subtask: int(l.GetSubtask()), Damaged: l.GetDamaged()}
}
