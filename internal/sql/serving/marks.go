package serving

import (
	"context"
	"encoding/json"
	"time"

	epochs "github.com/flink-go/flink-go/internal/control/epoch"
	"github.com/flink-go/flink-go/internal/transport/tablewire"
)

// This file lets a client choose among the checkpoints of a table, so that it can read several tables together.

var errGone = &failure{tablewire.Gone, "its job has restarted, or too many of its rows have changed"}

// AwaitMarks makes checkpoints readable by Publish instead of Final, because some of them are within an epoch.
func (t *Table) AwaitMarks() { t.awaitsMarks = true }

// Publish makes a final checkpoint the one that new reads get.
func (t *Table) Publish(m epochs.Mark) {
	if e := t.versions.epoch(m.Checkpoint); e != nil {
		e.mark, e.publishedAt = &m, t.task.Now()
	}
	t.versions.finalize(m.Checkpoint)
	t.wake()
}

// listMarks adds a row with the marks from the pinned checkpoint on.
func (s *session) listMarks(ctx context.Context) error {
	var marks []epochs.Mark
	err := s.inTask(ctx, func() {
		for _, e := range s.table.versions.epochs {
			if e.mark != nil && e.checkpoint >= s.pinned {
				marks = append(marks, *e.mark)
			}
		}
	})
	if err != nil {
		return err
	}
	text, err := json.Marshal(marks)
	s.rows = tablewire.AppendRow(s.rows, string(text))
	return err
}

// exactlyAt is like atFinal, for a checkpoint that is kept.
func (s *session) exactlyAt(ctx context.Context, checkpoint int64, read func(checkpoint int64)) (int64, error) {
	kept := false
	err := s.inTask(ctx, func() {
		e := s.table.versions.epoch(checkpoint)
		if kept = e != nil && e.mark != nil; kept {
			s.reveal(checkpoint)
			read(checkpoint)
		}
	})
	if err == nil && !kept {
		err = errGone
	}
	return checkpoint, err
}

// reveal notes that the client reads a checkpoint, and tells it the mark once.
func (s *session) reveal(checkpoint int64) {
	e := s.table.versions.epoch(checkpoint)
	if e.readAt.IsZero() {
		e.readAt = s.table.task.Now()
	}
	if checkpoint > s.revealed {
		s.revealed, s.news = checkpoint, e.mark.Stamp
	}
}

// recall answers a tablewire.Recall.
func (s *session) recall(ctx context.Context, age time.Duration) (latest int64, _ error) {
	then := time.Now().Add(-age)
	_, err := s.awaitFinal(ctx, 0, func(int64) {
		var oldest int64
		for _, e := range s.table.versions.epochs {
			if e.mark != nil && (oldest == 0 || !e.readAt.IsZero() && e.readAt.Before(then)) {
				oldest = e.checkpoint
			}
			if e.mark != nil && (latest == 0 || e.publishedAt.Before(then)) {
				latest = e.checkpoint
			}
		}
		s.pin(oldest)
	})
	if err != nil {
		return 0, err
	}
	return latest, nil
}

func (t *Table) demandEpochs() {
	if t.Port != nil && t.awaitsMarks {
		t.Port.Send(epochs.Message{Demand: true, ByReader: true})
	}
}
