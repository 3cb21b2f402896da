package serving

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	epochs "github.com/flink-go/flink-go/internal/control/epoch"
	"github.com/flink-go/flink-go/internal/sys/memory"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/internal/transport/frame"
	"github.com/flink-go/flink-go/internal/transport/tablewire"
)

// checkpointWait is how long a request waits for a checkpoint before the client is told to repeat it.
const checkpointWait = 5 * time.Second

// failure is an error that the client is told.
type failure struct {
	kind uint8
	text string
}

func (f *failure) Error() string { return f.text }

var (
	earlierLimit = fmt.Sprintf("an eighth of the worker's heap, or %d MiB in one subtask", maxEarlierRows>>20)

	errStarting = &failure{tablewire.Unavailable, "the task that has its rows is not running, or chaining is off"}
	errNoFinal  = &failure{tablewire.Unavailable, "its publisher has no final checkpoint to read: see " +
		"whether its inputs run, whether an open transaction in PostgreSQL delays a new replication slot, " +
		"whether its checkpoints succeed, and " +
		"whether the rows that change in each take less than " + earlierLimit}
	errUnaligned = &failure{tablewire.Refused, "its publisher takes unaligned checkpoints, whose rows are not " +
		"consistent: set execution.checkpointing.unaligned.enabled to false for that job"}
	errInexact = &failure{tablewire.Refused, "the checkpoints of its publisher are not known to be consistent: set " +
		"execution.checkpointing.mode to EXACTLY_ONCE for that job"}
	errGivenUp = &failure{tablewire.Unavailable, "the rows that have changed since the scan began take more than " +
		earlierLimit + ": read faster, raise the publisher's parallelism, or " + memory.MoreMemory}
	errOtherKey = &failure{tablewire.Unavailable, "another subtask has the key"}
)

// Refuse tells a client that the topic cannot be read.
func Refuse(conn io.ReadWriter, w *tablewire.Welcome, why string) error {
	return refuse(conn, w, &failure{tablewire.Refused, why})
}

// refuse welcomes a client and refuses its first request. So a client that expects an earlier owner of the port does
// not take the refusal for one of its own topic.
func refuse(conn io.ReadWriter, w *tablewire.Welcome, f *failure) error {
	err := welcome(conn, w)
	if err == nil {
		_, _, err = readRequest(conn)
	}
	if err == nil {
		return report(conn, f)
	} else if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func welcome(conn io.Writer, w *tablewire.Welcome) error {
	payload, err := json.Marshal(w)
	if err == nil {
		_, err = conn.Write(frame.Append(nil, frame.Header{Kind: frame.Answer}, payload))
	}
	return err
}

func readRequest(conn io.Reader) (frame.Header, []byte, error) {
	var head [frame.HeaderSize]byte
	return frame.Read(conn, &head, frame.MaxControl, func(h *frame.Header) []byte { return make([]byte, h.Length) })
}

func report(conn io.Writer, f *failure) error {
	_, err := conn.Write(frame.Append(nil, frame.Header{Kind: frame.Close, Flags: f.kind}, []byte(f.text)))
	return err
}

// session is one connection.
type session struct {
	table   *Table
	conn    io.ReadWriter
	classes []uint8 // of the columns
	out     []byte
	rows    []byte
	pinned  int64 // 0 if nothing is; it belongs to the task's goroutine

	revealed    int64        // the latest checkpoint that was read
	news        epochs.Stamp // its stamp, until that is sent
	awaitsFlush int64        // or 0
}

// Serve answers a client that has sent its preface, until it leaves or a request fails. The Table may be nil.
func (t *Table) Serve(ctx context.Context, conn io.ReadWriter, w *tablewire.Welcome) error {
	if t == nil {
		return report(conn, errStarting)
	}
	if !t.exactlyOnce {
		return refuse(conn, w, errInexact)
	}
	s := &session{table: t, conn: conn, classes: w.Classes}
	defer t.task.Run(s.unpin)
	w.Versions, w.Recalls, w.Flushes = true, t.awaitsMarks, t.awaitsMarks
	err := welcome(conn, w)
	for err == nil {
		err = s.answer(ctx)
	}
	if f, ok := errors.AsType[*failure](err); ok {
		return report(conn, f)
	} else if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func (s *session) answer(ctx context.Context) error {
	h, key, err := readRequest(s.conn)
	if err != nil {
		return err
	}
	var checkpoint int64
	switch floor := int64(h.Epoch); h.Flags {
	case tablewire.Lookup:
		checkpoint, err = s.lookup(ctx, s.atFinal, floor, string(key))
	case tablewire.LookupAt:
		checkpoint, err = s.lookup(ctx, s.exactlyAt, floor, string(key))
	case tablewire.Pin:
		checkpoint, err = s.atFinal(ctx, floor, s.pin)
	case tablewire.PinAt:
		checkpoint, err = s.exactlyAt(ctx, floor, s.pin)
	case tablewire.Recall:
		checkpoint, err = s.recall(ctx, time.Duration(floor))
	case tablewire.Flush:
		checkpoint, err = s.flushSources(ctx)
	case tablewire.Hurry:
		err = s.hurry(ctx, floor)
	case tablewire.Marks:
		err = s.listMarks(ctx)
	case tablewire.Demand:
		s.table.demandEpochs()
	case tablewire.Scan:
		checkpoint, err = s.scan(ctx, func(_, rows []string) {
			for _, row := range rows {
				s.rows = tablewire.AppendRow(s.rows, row)
			}
		})
	case tablewire.Select:
		checkpoint, err = floor, s.selectRows(ctx, floor, key)
	case tablewire.Unpin:
		err = s.inTask(ctx, s.unpin)
	default:
		err = &failure{tablewire.Refused, fmt.Sprintf("its publisher does not know request %d: upgrade it", h.Flags)}
	}
	if err != nil {
		return err
	}
	return s.flush(true, checkpoint)
}

// flush sends the rows that were added, and the end of the reply with them if last is set.
func (s *session) flush(last bool, checkpoint int64) error {
	s.out = s.out[:0]
	if len(s.rows) > 0 || !last { // an empty frame shows that a scan is alive
		s.out = frame.Append(s.out, frame.Header{Kind: frame.Data}, s.rows)
	}
	if s.rows = s.rows[:0]; last {
		var stamp []byte
		if s.news != nil {
			stamp, _ = json.Marshal(s.news) // It has only strings and numbers.
		}
		s.out, s.news = frame.Append(s.out, frame.Header{Kind: frame.End, Epoch: uint64(checkpoint)}, stamp), nil
	}
	_, err := s.conn.Write(s.out)
	return err
}

func (s *session) pin(checkpoint int64) {
	s.table.versions.pin(checkpoint, 1)
	s.unpin()
	s.pinned = checkpoint
}

func (s *session) unpin() {
	s.table.versions.pin(s.pinned, -1)
	s.pinned = 0
}

// inTask runs fn between two records. After an error fn may yet run, so the caller must not use what it writes.
func (s *session) inTask(ctx context.Context, fn func()) error {
	done := make(chan struct{})
	s.table.task.Run(func() {
		fn()
		close(done)
	})
	select {
	case <-done:
		return nil
	case <-ctx.Done():
	case <-s.table.task.Context().Done():
	}
	return errStarting
}

// atFinal runs read in the task as soon as the latest final checkpoint is at least floor, and returns that one.
func (s *session) atFinal(ctx context.Context, floor int64, read func(final int64)) (int64, error) {
	return s.awaitFinal(ctx, floor, func(final int64) {
		s.reveal(final)
		read(final)
	})
}

// awaitFinal is atFinal for a client that may not read that checkpoint.
func (s *session) awaitFinal(ctx context.Context, floor int64, read func(final int64)) (int64, error) {
	t := s.table
	var timeout <-chan time.Time
	for {
		var final int64
		var unaligned bool
		var finalized chan struct{}
		err := s.inTask(ctx, func() {
			t.noteRead()
			if unaligned, finalized = t.unaligned, t.finalized; t.versions.final >= max(floor, t.awaited, 1) {
				final = t.versions.final
				read(final)
			} else if t.versions.final == 0 && !unaligned {
				t.task.RequestCheckpoint(t.taken)
			} else if t.versions.final < t.awaited && !unaligned {
				t.task.RequestCheckpoint(t.awaited - 1)
			}
		})
		switch {
		case err != nil:
			return 0, err
		case final != 0:
			return final, nil
		case unaligned:
			return 0, errUnaligned
		case timeout == nil:
			timeout = time.After(checkpointWait)
		}
		select {
		case <-finalized:
		case <-timeout:
			return 0, errNoFinal
		case <-ctx.Done():
			return 0, errStarting
		}
	}
}

// chooser is atFinal or exactlyAt.
type chooser func(ctx context.Context, floor int64, read func(checkpoint int64)) (int64, error)

func (s *session) lookup(ctx context.Context, at chooser, floor int64, key string) (int64, error) {
	var row string
	var owns, exists bool
	checkpoint, err := at(ctx, floor, func(final int64) {
		if owns = s.table.rows.Owns(key); owns {
			row, exists = s.table.get(final, key)
		}
	})
	switch {
	case err != nil:
		return 0, err
	case !owns:
		return 0, errOtherKey
	case exists:
		s.rows = tablewire.AppendRow(s.rows, row)
	}
	return checkpoint, nil
}

// scan sends the current rows that have not changed since the pinned checkpoint, and then the earlier rows of the
// others. A key may change after its row was sent, so the sent keys are logged. add puts a slice into the reply, and
// gets no keys with earlier rows.
func (s *session) scan(ctx context.Context, add func(keys, rows []string)) (int64, error) {
	t, pass := s.table, new(scan)
	defer t.task.Run(func() {
		t.endScan(pass)
		s.unpin()
	})
	var sent keyLog
	defer sent.close()
	for !pass.last {
		kept := false
		err := s.inTask(ctx, func() {
			pass.checkpoint = s.pinned
			kept = t.advance(pass)
		})
		if err != nil {
			return 0, err
		} else if !kept {
			return 0, errGivenUp
		}
		add(pass.keys, pass.rows)
		if err := errors.Join(sent.add(pass.keys), s.flush(false, 0)); err != nil {
			return 0, err
		}
		if pass.pause > 0 && !pass.last && retry.Sleep(ctx, pass.pause) != nil {
			return 0, errStarting
		}
	}
	return pass.checkpoint, s.sendChanged(pass.changed, &sent, add)
}

func (s *session) sendChanged(changed [][]*version, sent *keyLog, add func(keys, rows []string)) error {
	earliest := map[string]*version{}
	for _, all := range changed {
		for _, v := range all {
			if earliest[v.key] == nil {
				earliest[v.key] = v
			}
		}
	}
	if len(earliest) == 0 {
		return nil
	}
	if err := sent.each(func(key []byte) { delete(earliest, string(key)) }); err != nil {
		return err
	}
	var rows []string
	bytes := 0
	for _, v := range earliest {
		if v.exists {
			rows, bytes = append(rows, v.row), bytes+len(v.row)
		}
		if len(rows) >= sliceRows || bytes >= sliceBytes {
			add(nil, rows)
			if err := s.flush(false, 0); err != nil {
				return err
			}
			rows, bytes = rows[:0], 0
		}
	}
	add(nil, rows)
	return nil
}
