package netty

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/graph/codec"
)

// serverSnapshot is what a checkpoint has of a NettyServer.
type serverSnapshot struct {
	users       *atomic.Int64 // see NettyServer
	waits       bool          // the first subscribers have not come
	awaited     bool          // records wait for this checkpoint
	schema      []byte
	streams     []streamSnapshot
	subscribers []*subscriber
}

type streamSnapshot struct {
	state   journalState
	entries []*entry
}

// attachment is the name under which it is in the checkpoint: a piece of JSON, sinkState, then the entries of all streams.
const attachment = "pipeline"

type sinkState struct {
	Format      int            `json:"format"`
	Waits       bool           `json:"waits,omitempty"`  // no record was sent: the subscribers that were to come first have not
	Schema      []byte         `json:"schema,omitempty"` // of the records of all streams that have none of their own
	Streams     []journalState `json:"streams"`
	Subscribers []*subscriber  `json:"subscribers,omitempty"`
}

const (
	sinkFormat = 2 // 1 had a piece for each entry, and is read as well
	pieceSize  = 128 << 10
)

// SnapshotState implements stream.CheckpointedFunction. What subscribers have not acknowledged is written beside the task.
func (s *NettySink[T]) SnapshotState(ctx *stream.SnapshotContext) error {
	s.seal()
	s.epoch = ctx.CheckpointID()
	snap := s.server.snapshot(s.epoch, ctx.Unbroken())
	s.server.push()
	ctx.Attach(attachment, func(ctx context.Context, add func([]byte) error) error {
		defer snap.release()
		return snap.write(ctx, add)
	})
	return nil
}

func (s *serverSnapshot) write(ctx context.Context, add func([]byte) error) error {
	state := sinkState{Format: sinkFormat, Waits: s.waits, Schema: s.schema, Subscribers: s.subscribers}
	for i := range s.streams {
		state.Streams = append(state.Streams, s.streams[i].state)
	}
	b, err := json.Marshal(&state)
	if err == nil {
		err = add(b)
	}
	b = b[:0]
	calm, begin := !s.awaited && s.size() <= calmMost, time.Now()
	for i := range s.streams {
		for k := range s.streams[i].entries {
			if err == nil {
				b, err = s.streams[i].entries[k].encode(b)
			}
			if err == nil && len(b) >= pieceSize {
				err = cmp.Or(ctx.Err(), add(b))
				b = b[:0]
				if calm && time.Since(begin) < calmTime {
					select {
					case <-time.After(breath):
					case <-ctx.Done():
					}
				}
			}
		}
	}
	if err == nil && len(b) > 0 {
		err = add(b)
	}
	return err
}

// A log is packed and written in some milliseconds, which is long for records that want the same processor. So there are pauses, unless it is
// large, for then records come so fast that it is the rate that counts, or all records wait for the checkpoint.
const (
	breath   = 300 * time.Microsecond
	calmMost = 64 << 20               // bytes
	calmTime = 200 * time.Millisecond // then the checkpoint is what waits
)

func (s *serverSnapshot) size() (bytes int64) {
	for i := range s.streams {
		if all := s.streams[i].entries; len(all) > 0 {
			last := all[len(all)-1]
			bytes += last.begin + int64(last.size) - all[0].begin
		}
	}
	return bytes
}

func (s *serverSnapshot) release() {
	s.users.Add(-1)
	for i := range s.streams {
		for _, e := range s.streams[i].entries {
			if e.file == nil {
				break
			}
			e.file.release()
		}
	}
}

// NotifyCheckpointComplete implements stream.CheckpointListener: what the checkpoint has will never be taken back.
func (s *NettySink[T]) NotifyCheckpointComplete(checkpoint int64) error {
	s.server.complete(checkpoint)
	return nil
}

// mostEnded is how many streams that have ended and have no records any more the subtasks of a sink together remember.
const mostEnded = 200

// restored is what a sink goes on with.
type restored struct {
	journals    []*journal    // that of this subtask first
	subscribers []*subscriber // that are known
	waits       bool          // the first of them have yet to come
	generation  int64         // the latest that there was
}

// restore takes what the checkpoint has for this subtask. If the parallelism or the type of the records has changed, the old journals end; if it was the
// parallelism, the new subtasks share them. At most so many bytes of records stay in memory.
func (s *NettySink[T]) restore(schema *codec.Schema, memory int64) (r restored, err error) {
	ctx := s.ctx
	checkpoint, _ := ctx.RestoredCheckpoint()
	before := ctx.RestoredParallelism()
	rescaled := before > 0 && before != ctx.Parallelism()
	was, era, err := stateBefore(ctx.Attachments(attachment), schema)
	if err != nil {
		return r, err
	}
	seals := rescaled || was != nil
	if seals {
		era = checkpoint
	}
	own := newJournal(streamID{era, ctx.SubtaskIndex()})
	if before == 0 || seals {
		r.journals = append(r.journals, own)
	}
	log := restoredLog{most: memory}
	defer log.close()
	known := map[string]*subscriber{}
	for _, a := range ctx.Attachments(attachment) {
		mine := a.Subtask%ctx.Parallelism() == ctx.SubtaskIndex()
		if !mine && !rescaled {
			continue
		}
		state, old, err := log.read(a, mine)
		if err != nil {
			return r, fmt.Errorf("state of subtask %d: %w", a.Subtask, err)
		}
		r.waits = r.waits || state.Waits
		for _, st := range state.Streams {
			for _, g := range st.Generations {
				r.generation = max(r.generation, g.ID)
			}
		}
		for _, j := range old {
			j.sealed = j.sealed || seals
			switch {
			case len(j.entries) == 0:
				j.schema = nil
			case j.schema == nil:
				j.schema = was
			}
			r.journals = append(r.journals, j)
		}
		for _, x := range state.Subscribers {
			// What it has acknowledged of a stream is known to the subtask that has served it, and to be known to the one that will.
			x.Positions = slices.DeleteFunc(x.Positions, func(p shares) bool {
				return !slices.ContainsFunc(old, func(j *journal) bool { return j.id == p.ID })
			})
			if known[x.Name] == nil {
				known[x.Name] = x
				r.subscribers = append(r.subscribers, x)
				continue
			}
			known[x.Name].Positions = append(known[x.Name].Positions, x.Positions...)
		}
	}
	if len(r.journals) == 0 { // the checkpoint has nothing of this subtask
		r.journals = append(r.journals, own)
	}
	slices.SortFunc(r.journals[1:], func(a, b *journal) int { return b.id.compare(a.id) })
	r.journals = forgetEnded(r.journals, max(mostEnded/ctx.Parallelism(), 10))
	for _, j := range r.journals {
		j.complete(ctx.FinalCheckpoint())
	}
	r.waits = r.waits || before == 0
	return r, nil
}

// forgetEnded keeps the latest of the journals that have ended and have no entries any more: at least so many, and all that ended last, as subscribers have
// yet to hear of their end.
func forgetEnded(all []*journal, most int) []*journal {
	var last int64 // the era that ended last
	for _, j := range all {
		if j.sealed {
			last = max(last, j.id.Era)
		}
	}
	return slices.DeleteFunc(all, func(j *journal) bool {
		if !j.sealed || len(j.entries) > 0 {
			return false
		}
		j.shorten()
		most--
		return most < 0 && j.id.Era < last
	})
}

// stateBefore is about what was written before the checkpoint: its schema, nil if it is encoded as records are now, and the era of the streams. All
// subtasks come to the same.
func stateBefore(all []stream.Attachment, now *codec.Schema) (schema []byte, era int64, err error) {
	if len(all) == 0 {
		return nil, 0, nil
	}
	state, _, err := new(restoredLog).read(all[0], false)
	if err != nil {
		return nil, 0, err
	}
	era = state.Streams[0].ID.Era
	if state.Schema == nil { // an earlier release has not written it
		return nil, era, nil
	}
	var was codec.Schema
	if err := json.Unmarshal(state.Schema, &was); err != nil || codec.SameLayout(&was, now) {
		return nil, era, err
	}
	return state.Schema, era, nil
}

// restoredLog puts on disk what does not fit into memory, the oldest entries, while it is read.
type restoredLog struct {
	most     int64 // bytes to keep in memory
	dir      string
	memory   int64
	journals []*journal // that have entries in memory, in the order in which they are read
	next     int        // the first of those in journals[0]
	spill    *spillFile
}

// add takes the next entry of a journal, the last one that was read.
func (l *restoredLog) add(j *journal, e entry) {
	if n := len(l.journals); n == 0 || l.journals[n-1] != j {
		l.journals = append(l.journals, j)
	}
	e.begin = j.total
	j.total += int64(e.size)
	j.bytes += int64(e.size)
	j.entries = append(j.entries, &e)
	for l.memory += int64(e.size); l.memory > l.most; l.next++ {
		if l.next == len(l.journals[0].entries) {
			l.journals, l.next = l.journals[1:], 0
		}
		if l.toDisk(l.journals[0].entries[l.next]) != nil {
			l.most = math.MaxInt64 // the server tries it again, and says what is wrong
			break
		}
	}
}

func (l *restoredLog) toDisk(e *entry) (err error) {
	if l.spill == nil || l.spill.size >= spillSize {
		l.close()
		if l.spill, err = newSpillFile(l.dir); err != nil {
			return err
		}
	}
	if err := l.spill.write(e); err != nil {
		return err
	}
	l.spill.holds(e)
	l.memory -= int64(e.size)
	return nil
}

// close says that nothing more is read: what was belongs to the journals.
func (l *restoredLog) close() {
	if l.spill != nil {
		l.spill.release()
	}
}

// errHeadOnly ends the reading of an attachment of which the beginning is wanted alone.
var errHeadOnly = errors.New("enough")

// read reads what a subtask had, its journals with their entries only if they are wanted.
func (l *restoredLog) read(a stream.Attachment, entries bool) (state sinkState, journals []*journal, err error) {
	k := -1 // of the journal whose entries come
	err = a.Read(func(piece []byte) error {
		if k < 0 {
			if err := json.Unmarshal(piece, &state); err != nil {
				return err
			}
			if state.Format < 1 || state.Format > sinkFormat {
				return fmt.Errorf("it has format %d, this release reads formats up to %d", state.Format, sinkFormat)
			}
			if !entries {
				return errHeadOnly
			}
			for i := range state.Streams {
				journals = append(journals, state.Streams[i].journal())
			}
			k = 0
			return nil
		}
		for len(piece) > 0 {
			for k < len(journals) && len(journals[k].entries) == state.Streams[k].Entries {
				k++
			}
			if k == len(journals) {
				return errors.New("it has more entries than it says")
			}
			e, rest, err := decodeEntry(piece)
			if err != nil {
				return fmt.Errorf("entry %d of stream %s: %w", len(journals[k].entries), journals[k].id, err)
			}
			l.add(journals[k], e)
			piece = rest
		}
		return nil
	})
	if errors.Is(err, errHeadOnly) {
		err = nil
	}
	return state, journals, err
}
