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
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// serverSnapshot is the state of a NettyServer at a checkpoint barrier.
type serverSnapshot struct {
	users       *atomic.Int64 // see NettyServer.users
	waits       bool          // the sink still waits for its first subscribers
	awaited     bool          // records are waiting for this checkpoint, so it is written without pauses
	schema      []byte
	streams     []streamSnapshot
	subscribers []*subscriber
}

type streamSnapshot struct {
	state   journalState
	entries []*entry
}

// attachment names the sink's checkpoint data: a sinkState in JSON, followed by the entries of all streams.
const attachment = "pipeline"

type sinkState struct {
	Format      int            `json:"format"`
	Waits       bool           `json:"waits,omitempty"`  // the sink still waits for its first subscribers
	Schema      []byte         `json:"schema,omitempty"` // default for streams without their own schema
	Streams     []journalState `json:"streams"`
	Subscribers []*subscriber  `json:"subscribers,omitempty"`
}

const (
	sinkFormat = 2 // format 1 stored one entry per piece, and is still readable
	pieceSize  = 128 << 10
)

// SnapshotState implements stream.CheckpointedFunction. Unacknowledged records are written asynchronously.
func (s *NettySink[T]) SnapshotState(ctx *stream.SnapshotContext) error {
	s.seal()
	s.epoch = ctx.CheckpointID()
	snap := s.server.snapshot(s.epoch, ctx.Unbroken())
	if s.epochs != nil {
		s.server.openMark(s.epochs.Reconciles(s.ctx.SubtaskIndex()))
	}
	s.server.push()
	ctx.Attach(attachment, func(ctx context.Context, add func([]byte) error) error {
		defer snap.release()
		return snap.write(ctx, add)
	})
	return nil
}

// NeedsCheckpoint implements stream.OnDemandCheckpointer. Acknowledgements need none, since a restored
// sink gets them again.
func (s *NettySink[T]) NeedsCheckpoint() bool {
	server := s.server
	server.mu.Lock()
	defer server.mu.Unlock()
	return server.changed || len(server.departures) > 0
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
	paced, begin := !s.awaited && s.size() <= maxPacedSize, time.Now()
	for i := range s.streams {
		for k := range s.streams[i].entries {
			if err == nil {
				b, err = s.streams[i].entries[k].encode(b)
			}
			if err == nil && len(b) >= pieceSize {
				err = cmp.Or(ctx.Err(), add(b))
				b = b[:0]
				if paced && time.Since(begin) < maxPacedTime {
					select {
					case <-time.After(writePause):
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

// Writing the log takes milliseconds of CPU time, which delays records, so the writer pauses between pieces. It does
// not pause if records wait for the checkpoint, or if the log is large, because throughput then matters more.
const (
	writePause   = 300 * time.Microsecond
	maxPacedSize = 64 << 20               // bytes
	maxPacedTime = 200 * time.Millisecond // longer pacing would delay the checkpoint too much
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

// NotifyCheckpointComplete implements stream.CheckpointListener. The checkpoint's records are now final.
func (s *NettySink[T]) NotifyCheckpointComplete(checkpoint int64) error {
	s.server.complete(checkpoint)
	if s.epochs != nil {
		for _, m := range s.server.offerMarks(checkpoint) {
			s.epochs.Publish(s.ctx.SubtaskIndex(), m)
		}
	}
	return nil
}

// maxEnded is how many sealed, empty streams all subtasks of a sink remember in total.
const maxEnded = 200

// restored is the state from which a sink subtask resumes.
type restored struct {
	journals    []*journal // this subtask's own journal comes first
	subscribers []*subscriber
	waits       bool        // the sink still waits for its first subscribers
	schema      []byte      // of the records in the checkpoint; nil if it is unknown
	generation  int64       // highest generation in the checkpoint
	sealed      []eventTime // of the streams that end with this restore
}

// restore loads this subtask's state, keeping at most memory bytes of records in memory. A change of parallelism or
// record type seals the old journals, and a rescale also redistributes them among the new subtasks.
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
	own := newJournal(topicwire.StreamID{Era: era, Subtask: ctx.SubtaskIndex()})
	if before == 0 || seals {
		r.journals = append(r.journals, own)
	}
	log := restoredLog{maxMemory: memory}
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
		r.waits, r.schema = r.waits || state.Waits, state.Schema
		if seals {
			r.sealed = append(r.sealed, state.Streams[0].journal().eventTime)
		}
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
			// Keep only the subscriber's positions in the streams that this subtask takes over.
			x.Positions = slices.DeleteFunc(x.Positions, func(p topicwire.Shares) bool {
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
	if len(r.journals) == 0 { // the checkpoint has no state for this subtask
		r.journals = append(r.journals, own)
	}
	slices.SortFunc(r.journals[1:], func(a, b *journal) int { return b.id.Compare(a.id) })
	r.journals = forgetEnded(r.journals, max(maxEnded/ctx.Parallelism(), 10))
	for _, j := range r.journals {
		j.complete(ctx.FinalCheckpoint())
	}
	r.waits = r.waits || before == 0
	return r, nil
}

// forgetEnded removes the journals that have ended and hold no records, except for the `most` newest of them.
// It also keeps those that the latest rescale ended, because subscribers have yet to learn their last positions.
func forgetEnded(all []*journal, most int) []*journal {
	var last int64 // the most recently sealed era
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

// stateBefore returns the record schema and the stream era in the restored checkpoint. The schema is nil if its layout
// equals the current one. All subtasks get the same result.
func stateBefore(all []stream.Attachment, now *codec.Schema) (schema []byte, era int64, err error) {
	if len(all) == 0 {
		return nil, 0, nil
	}
	state, _, err := new(restoredLog).read(all[0], false)
	if err != nil {
		return nil, 0, err
	}
	era = state.Streams[0].ID.Era
	if state.Schema == nil { // earlier releases did not store the schema
		return nil, era, nil
	}
	var was codec.Schema
	if err := json.Unmarshal(state.Schema, &was); err != nil || codec.SameLayout(&was, now) {
		return nil, era, err
	}
	return state.Schema, era, nil
}

// restoredLog reads journals from a checkpoint, and spills the oldest entries if they do not fit in memory.
type restoredLog struct {
	maxMemory int64 // bytes to keep in memory
	dir       string
	memory    int64
	journals  []*journal // journals with entries in memory, in read order
	next      int        // index of the first in-memory entry of journals[0]
	spill     *spillFile
}

// add appends an entry to j, the journal that is being read.
func (l *restoredLog) add(j *journal, e entry) {
	if n := len(l.journals); n == 0 || l.journals[n-1] != j {
		l.journals = append(l.journals, j)
	}
	e.begin = j.total
	j.total += int64(e.size)
	j.bytes += int64(e.size)
	j.entries = append(j.entries, &e)
	for l.memory += int64(e.size); l.memory > l.maxMemory; l.next++ {
		if l.next == len(l.journals[0].entries) {
			l.journals, l.next = l.journals[1:], 0
		}
		if l.toDisk(l.journals[0].entries[l.next]) != nil {
			l.maxMemory = math.MaxInt64 // stop spilling; the server will retry and log the error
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
	l.spill.adopt(e)
	l.memory -= int64(e.size)
	return nil
}

// close releases the writer's reference to the spill file. The journals' entries keep theirs.
func (l *restoredLog) close() {
	if l.spill != nil {
		l.spill.release()
	}
}

// errHeadOnly stops reading an attachment after its JSON header.
var errHeadOnly = errors.New("enough")

// read returns the stored state of one subtask, and also its journals if entries is true.
func (l *restoredLog) read(a stream.Attachment, entries bool) (state sinkState, journals []*journal, err error) {
	k := -1 // index of the journal being filled; -1 before the header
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
