package watchstate

import (
	"encoding/binary"
	"encoding/json"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
)

// Root has hashes that identify a watched directory.
type Root struct{ Path, ID, Mount uint32 }

// RootOf returns the entry for a directory.
func RootOf(path string, id uint64, mount string) Root {
	return Root{uint32(xxhash.Sum64String(path)), uint32(id ^ id>>32), uint32(xxhash.Sum64String(mount))}
}

// History is what a source knows besides the files of its latest listing. Release 0.6.0 stores none.
type History struct {
	Roots     []Root    `json:"roots,omitempty"`
	Selection Selection `json:"selection"`
	// Mounts are the paths of those Roots that are mount points below the source's own directories.
	Mounts []string `json:"mounts,omitempty"`
	// Prefixes are its directories as any version of the program has spelled them, the latest first.
	Prefixes []string `json:"prefixes,omitempty"`
	// Deselected has the encoded Fingerprints of the files that went out of sight when Selection changed.
	Deselected []byte `json:"deselected,omitempty"`
	// Gone has the latest files that were deleted or became too old, and Dropped counts those before them.
	Gone    []Gone `json:"gone,omitempty"`
	Dropped int    `json:"dropped,omitempty"`
	// Horizon is the latest modification time of a file that was forgotten for its age.
	Horizon time.Time `json:"horizon,omitzero"`
	TooOld  int       `json:"tooOld,omitempty"` // how many files the latest listing has ignored for their age
	// Pending are splits that the checkpoint may lack, although it has the fingerprints of their files.
	Pending []Split `json:"pending,omitempty"`
}

// Selection has the settings that decide which files a source lists.
type Selection struct {
	Paths  []string      `json:"paths"`
	Flat   bool          `json:"flat,omitempty"`
	MaxAge time.Duration `json:"maxAge,omitempty"`
}

// Equal reports whether two selections have the same settings.
func (s Selection) Equal(other Selection) bool {
	return slices.Equal(s.Paths, other.Paths) && s.Flat == other.Flat && s.MaxAge == other.MaxAge
}

// Gone is a former entry of Fingerprints.
type Gone struct {
	Path    uint64 `json:"p"`
	Content uint32 `json:"c"`
	TooOld  bool   `json:"o,omitempty"`
}

// Split is a file to read. One without a path only makes its ID known.
type Split struct {
	ID       string `json:"i"`
	Path     string `json:"p,omitempty"`
	Size     int64  `json:"s,omitempty"`
	Modified int64  `json:"m,omitempty"` // in Unix nanoseconds
}

// maxStoredGone keeps the state of a directory small whose files come and go.
const maxStoredGone = 256

// AddTo adds the history to the result of Fingerprints.Encode. It comes first, as JSON in the values of entries of
// forgottenKey. The real entry of that key follows and overwrites them in Decode, so that a job can be rolled back to
// a binary of release 0.6.0.
func (h *History) AddTo(state []byte) []byte {
	stored, surplus := *h, max(len(h.Gone)-maxStoredGone, 0)
	stored.Gone, stored.Dropped = h.Gone[surplus:], h.Dropped+surplus
	text, _ := json.Marshal(stored) // Its only time is in the past.
	var entries []byte
	for text = append(text, "   "...); len(text) >= 4; text = text[4:] {
		entries = append(binary.LittleEndian.AppendUint64(entries, forgottenKey), text[:4]...)
	}
	if len(state) == 1 || binary.LittleEndian.Uint64(state[1:]) != forgottenKey {
		entries = append(entries, make([]byte, fingerprintSize)...)
	}
	return slices.Concat(state[:1], entries, state[1:])
}

// HistoryOf returns the history in a stored form.
func HistoryOf(state []byte) (h History, err error) {
	var text []byte
	for at := 1; at+fingerprintSize <= len(state); at += fingerprintSize {
		if binary.LittleEndian.Uint64(state[at:]) != forgottenKey {
			break
		}
		text = append(text, state[at+8:at+fingerprintSize]...)
	}
	if len(text) > 4 {
		err = json.Unmarshal(text[:len(text)-4], &h)
	}
	return h, err
}
