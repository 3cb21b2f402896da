package file

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/format/watchstate"
)

// ledger knows which files a watching source has given to the runtime. It vouches for each of them until a listing
// with unchanged settings shows that the file is gone or too old, so no edit makes it forget one. Of the latter it
// keeps the latest, and the time up to which it has forgotten files for their age. A file that it can neither vouch for
// nor tell from all of those gives a warning, or is refused.
type ledger struct {
	c      *config
	notice func(message, path string)
	knowledge
}

// knowledge is the result of a listing. Checkpoints have files and history.
type knowledge struct {
	files      watchstate.Fingerprints
	deselected watchstate.Fingerprints // history.Deselected, decoded
	history    watchstate.History
	gone       map[uint64]int      // the indexes of history.Gone
	seen       map[string]sighting // by path; nil before the attempt's first listing
	tooOld     map[uint64]bool
}

// sighting is what the last listing showed of a file.
type sighting struct {
	splits  []stream.Split
	settled bool // it may have been read, so a change is worth a warning
}

func restoreLedger(c *config, state []byte, notice func(message, path string)) (*ledger, error) {
	files, errFiles := watchstate.Decode(state)
	history, errHistory := watchstate.HistoryOf(state)
	deselected, err := watchstate.Decode(history.Deselected)
	if err := errors.Join(errFiles, errHistory, err); err != nil {
		return nil, fmt.Errorf("decode the watched files: %w", err)
	}
	return &ledger{c, notice, knowledge{files: files, deselected: deselected, history: history}}, nil
}

// accept reports the splits of a listing, and stores what is known after it.
func (l *ledger) accept(n *listing, store func([]byte), found func(...stream.Split)) error {
	if len(n.seen) > maxWatchedFiles {
		return fmt.Errorf("%d files are watched, more than %d: delete old ones or set file.MaxAge",
			len(n.seen), maxWatchedFiles)
	}
	for _, message := range slices.Sorted(maps.Keys(n.warnings)) {
		for _, path := range n.warnings[message] {
			l.notice(message, path)
		}
	}
	var files []byte
	if l.seen == nil || !maps.Equal(l.files, n.files) || !slices.Equal(l.history.Roots, n.history.Roots) ||
		l.history.TooOld != n.history.TooOld {
		files = n.files.Encode()
		store(n.history.AddTo(files)) // The state comes first, so that no checkpoint has a file without its fingerprint.
	}
	found(n.splits...)
	if len(n.history.Pending) > 0 {
		n.history.Pending = nil
		store(n.history.AddTo(files))
	}
	l.knowledge = n.knowledge
	return nil
}

func fingerprint(f part) (key uint64, content uint32) {
	return watchstate.Of(shown(f.Path), f.Size, f.Modified)
}

func toRead(f part) watchstate.Split {
	return watchstate.Split{ID: shown(f.Path), Path: f.Path, Size: f.Size, Modified: f.Modified.UnixNano()}
}

func watchedSplit(s watchstate.Split, roots []directory) stream.Split {
	parts := []part{}
	if s.Path != "" {
		f := part{Path: s.Path, Size: s.Size, Modified: time.Unix(0, s.Modified).UTC(), Watched: true}
		f.Listed, f.Root = time.Now().UTC(), rootOf(f, roots)
		parts = append(parts, f)
	}
	data, _ := json.Marshal(parts) // JSON can express all times that Unix nanoseconds can.
	return stream.Split{ID: s.ID, Data: data}
}
