package serving

import (
	"context"
	"time"

	epochs "github.com/flink-go/flink-go/internal/control/epoch"
	"github.com/flink-go/flink-go/internal/engine/flush"
	"github.com/flink-go/flink-go/internal/transport/tablewire"
)

// flushWait is how long a request of a flush waits. Its repetition makes up for any message that was lost.
const flushWait = 300 * time.Millisecond

// flushes are those of a table's sources. One runs at a time, and serves all clients that had asked before it began.
type flushes struct {
	begun int64 // the ID of the latest
	ended flush.Message
}

// flushSources answers a tablewire.Flush.
func (s *session) flushSources(ctx context.Context) (checkpoint int64, _ error) {
	t, f := s.table, &s.table.flushes
	var ended flush.Message
	err := s.await(ctx, func() bool {
		if f.begun == 0 {
			f.begun = time.Now().UnixMicro() // The JobMaster may remember those of an earlier attempt.
			f.ended.ID = f.begun
			t.Port.Listen(func(m *epochs.Message) {
				if m.Flush != nil {
					t.task.Run(func() { t.endFlush(m.Flush) })
				}
			})
		}
		if s.awaitsFlush == 0 {
			s.awaitsFlush = f.begun + 1
		}
		if f.ended.ID >= s.awaitsFlush {
			ended, s.awaitsFlush = f.ended, 0
			return true
		}
		f.begun = f.ended.ID + 1
		t.Port.Send(epochs.Message{Flush: &flush.Message{ID: f.begun}})
		return false
	})
	if err != nil {
		return 0, err
	} else if ended.Refusal != "" {
		return 0, &failure{tablewire.Refused, ended.Refusal}
	}
	return ended.Checkpoint, nil
}

func (t *Table) endFlush(m *flush.Message) {
	if m.ID > t.flushes.ended.ID && m.ID == t.flushes.begun {
		t.flushes.ended = *m
		t.wake()
	}
}

// hurry answers a tablewire.Hurry.
func (s *session) hurry(ctx context.Context, checkpoint int64) error {
	t, asked := s.table, false
	return s.await(ctx, func() bool {
		if t.noteRead(); t.versions.final < checkpoint && !asked {
			asked = true
			t.task.RequestCheckpoint(checkpoint - 1)
		}
		return t.versions.final >= checkpoint
	})
}

// await runs done in the task whenever the table has news, until it returns true or flushWait has passed.
func (s *session) await(ctx context.Context, done func() bool) error {
	for timeout := time.After(flushWait); ; {
		var news chan struct{}
		err := s.inTask(ctx, func() {
			if !done() {
				news = s.table.finalized
			}
		})
		if err != nil || news == nil {
			return err
		}
		select {
		case <-news:
		case <-timeout:
			return nil
		}
	}
}
