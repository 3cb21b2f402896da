// Package watchstate is the stored state of a source that watches files.
package watchstate

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
)

// Fingerprints has a hash of the size and modification time of each watched file, by a hash of its path. In checkpoints
// it lets a restored job notice the files that were replaced while it was down.
type Fingerprints map[uint64]uint32

const (
	fingerprintsVersion = 1
	fingerprintSize     = 8 + 4
)

// forgottenKey is the entry that counts the files which were listed once and are gone or have changed.
const forgottenKey = 0

// CountForgotten adds the count of the listing before, and the files that have gone since.
func (all Fingerprints) CountForgotten(before Fingerprints) {
	n := before[forgottenKey] + all[forgottenKey]
	for path := range before {
		if _, listed := all[path]; !listed && path != forgottenKey {
			n = max(n+1, n)
		}
	}
	if n > 0 {
		all[forgottenKey] = n
	}
}

// Missing returns how many files were listed once, and are gone or have changed in a later listing. It goes by their
// sizes and times, because that listing may spell the directory in another way.
func (all Fingerprints) Missing(later Fingerprints) int {
	left, missing := map[uint32]int{}, int(all[forgottenKey])
	for _, content := range later {
		left[content]++
	}
	for path, content := range all {
		if path == forgottenKey {
			continue
		}
		if left[content]--; left[content] < 0 {
			missing++
		}
	}
	return missing
}

// CountChanged counts a file whose earlier content is gone.
func (all Fingerprints) CountChanged() { all[forgottenKey]++ }

// Except returns the files that a later listing lacks, in the order of their keys.
func (all Fingerprints) Except(later Fingerprints) (others []Gone) {
	for path, content := range all {
		_, listed := later[path]
		if !listed && path != forgottenKey {
			others = append(others, Gone{Path: path, Content: content})
		}
	}
	slices.SortFunc(others, func(a, b Gone) int { return cmp.Compare(a.Path, b.Path) })
	return others
}

// Key returns the hash of a path.
func Key(name string) uint64 { return xxhash.Sum64String(name) }

// Of returns the entry for a file.
func Of(name string, size int64, modified time.Time) (path uint64, content uint32) {
	var b [16]byte
	binary.LittleEndian.PutUint64(b[:], uint64(size))
	binary.LittleEndian.PutUint64(b[8:], uint64(modified.UnixNano()))
	return Key(name), uint32(xxhash.Sum64(b[:]))
}

// Encode returns the stored form.
func (all Fingerprints) Encode() []byte {
	state := append(make([]byte, 0, 1+len(all)*fingerprintSize), fingerprintsVersion)
	for _, path := range slices.Sorted(maps.Keys(all)) {
		state = binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint64(state, path), all[path])
	}
	return state
}

// Decode also takes the state of releases that stored none.
func Decode(state []byte) (Fingerprints, error) {
	all := Fingerprints{}
	if len(state) == 0 {
		return all, nil
	}
	if state[0] != fingerprintsVersion || (len(state)-1)%fingerprintSize != 0 {
		return nil, fmt.Errorf("the watch state has version %d and %d bytes: this release reads version %d",
			state[0], len(state), fingerprintsVersion)
	}
	for entry := range slices.Chunk(state[1:], fingerprintSize) {
		all[binary.LittleEndian.Uint64(entry)] = binary.LittleEndian.Uint32(entry[8:])
	}
	return all, nil
}
