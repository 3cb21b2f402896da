package file

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/format/watchstate"
)

const (
	maxGone     = 10_000 // files that are remembered after they were deleted or became too old
	maxExamples = 10     // of one warning in a listing
)

// The warnings of a listing. All files that are not read have one remedy, which gives no further warning.
const (
	readRemedy  = ": to have all of a file read, copy it to a new name, with a new modification time"
	warnChanged = "a watched file has changed, and is not read again" + readRemedy +
		"; write files under a name that begins with a dot, and rename each when it is complete"
	warnTooOld    = "files that are older than MaxAge are not read, though the job may never have read them" + readRemedy
	warnForgotten = "files that are as old as those which MaxAge has made the job forget are not read" + readRemedy
	warnMoved     = "the input has files that the job knows from another path; they are not read again" + readRemedy
	warnRepeated  = "a watched file seems to have been renamed, linked, compressed or put back, and is read again"
	warnUnsure    = "a file is read as a new one, but the job may have read it in another directory or before it changed"
)

// listing works out what a ledger knows next. The ledger does not change until it accepts the listing.
type listing struct {
	knowledge
	before   *ledger
	edited   bool                    // the listing before had other settings
	former   []string                // prefixes that the source no longer has
	earlier  watchstate.Fingerprints // the ledger's present and gone files; nil until they are needed
	splits   []stream.Split
	warnings map[string][]string
}

func (n *listing) warn(message string, f part) {
	if len(n.warnings[message]) < maxExamples {
		n.warnings[message] = append(n.warnings[message], shown(f.Path))
	}
}

// judge decides which of the listed files are read. own and mounts are the ledger's roots from before the listing.
func (l *ledger) judge(
	ctx context.Context, files []part, own, mounts []directory, now time.Time,
) (_ *listing, err error) {
	n := &listing{knowledge: l.knowledge, before: l, warnings: map[string][]string{}}
	roots := slices.Concat(own, mounts)
	n.history.Mounts = mountsOf(files, own)
	for _, path := range n.history.Mounts {
		if !slices.Contains(l.history.Mounts, path) {
			roots = append(roots, identify(path))
		}
	}
	if n.history.Roots, err = checkListing(files, roots, l.history.Roots, l.files); err != nil {
		return nil, err
	}
	n.noteSettings(own)
	files = n.noteFiles(files, now)
	n.noteAbsent()
	for _, s := range l.history.Pending { // They come first, because the first split of an ID counts.
		n.splits = append(n.splits, watchedSplit(s, roots))
	}
	n.seen = make(map[string]sighting, len(files))
	var fresh []part
	for _, f := range files {
		key, content := fingerprint(f)
		was, listed := l.files[key]
		s, seen := l.seen[f.Path]
		if listed && was != content && (s.settled || !seen) {
			n.files.CountChanged()
			n.warn(warnChanged, f)
		}
		s.settled = listed && was == content || !seen && l.c.isOld(f.Modified)
		if !listed {
			isNew, err := n.isNew(ctx, f)
			if err != nil {
				return nil, err
			} else if isNew {
				fresh = append(fresh, f)
			}
			s = sighting{n.admit(f, isNew, roots), s.settled || !isNew}
		} else if !seen {
			s.splits = []stream.Split{watchedSplit(toRead(f), roots)}
		}
		n.seen[f.Path], n.splits = s, append(n.splits, s.splits...)
	}
	if len(fresh) > 0 {
		n.warnOfRepeats(files, fresh)
	}
	return n, nil
}

func (n *listing) noteSettings(roots []directory) {
	c, h := n.before.c, &n.history
	selection := watchstate.Selection{Flat: c.flat, MaxAge: c.maxAge}
	for _, location := range c.paths {
		selection.Paths = append(selection.Paths, shown(location))
	}
	present := c.prefixes(roots)
	n.former = slices.DeleteFunc(slices.Clone(h.Prefixes), func(p string) bool { return slices.Contains(present, p) })
	n.edited = !selection.Equal(h.Selection)
	h.Selection, h.Prefixes = selection, append(present, n.former...)
}

// noteFiles returns those that are neither too old nor empty. An empty file may be one whose writer has yet to flush.
func (n *listing) noteFiles(all []part, now time.Time) (files []part) {
	l := n.before
	n.files, n.tooOld = make(watchstate.Fingerprints, len(l.files)), map[uint64]bool{}
	var unknown []part
	for _, f := range all {
		key, content := fingerprint(f)
		_, listed := l.files[key]
		switch {
		case f.Size == 0:
		case l.c.maxAge == 0 || now.Sub(f.Modified) <= l.c.maxAge:
			files, n.files[key] = append(files, f), content
		default:
			n.tooOld[key] = true
			if listed && f.Modified.After(n.history.Horizon) {
				n.history.Horizon = f.Modified.UTC()
			}
			if l.files[key] != content && !l.tooOld[key] {
				unknown = append(unknown, f)
			}
		}
	}
	// After a restore, only their number and their times tell these files from those that were forgotten.
	for _, f := range unknown {
		if l.seen != nil || n.edited || len(unknown) > l.history.TooOld || f.Modified.After(l.history.Horizon) {
			n.warn(warnTooOld, f)
		}
	}
	n.history.TooOld = len(n.tooOld)
	return files
}

// noteAbsent remembers the files that only the listing before had.
func (n *listing) noteAbsent() {
	h, absent := &n.history, n.before.files.Except(n.files)
	n.files.CountForgotten(n.before.files)
	if len(absent) == 0 && n.gone != nil {
		return
	}
	if n.edited {
		n.deselected = maps.Clone(n.deselected)
	}
	for _, g := range absent {
		g.TooOld = n.tooOld[g.Path]
		if n.edited && !g.TooOld {
			n.deselected[g.Path] = g.Content
		}
		h.Gone = append(h.Gone, g)
	}
	if n.edited {
		h.Deselected = n.deselected.Encode()
	}
	surplus := max(len(h.Gone)-maxGone, 0)
	h.Gone, h.Dropped, n.gone = h.Gone[surplus:], h.Dropped+surplus, map[uint64]int{}
	for i, g := range h.Gone {
		n.gone[g.Path] = i
	}
}

// isNew decides whether to read a file that the listing before did not have.
func (n *listing) isNew(ctx context.Context, f part) (bool, error) {
	key, content := fingerprint(f)
	was, deselected := n.deselected[key]
	if deselected && was == content {
		return false, nil
	}
	old, prefixes := &n.before.history, n.former
	if n.edited {
		prefixes = old.Prefixes
	}
	moved, namesake := n.findOriginal(ctx, f, n.deselected, prefixes)
	switch {
	case moved:
		n.warn(warnMoved, f)
	case !f.Modified.After(old.Horizon) && !old.Horizon.IsZero():
		n.warn(warnForgotten, f)
	case n.edited && deselected:
		n.warn(warnChanged, f)
	case n.edited && namesake != "":
		return false, fmt.Errorf("the input seems to have copies of files that the job has read, such as %q of %q: "+
			"remove the copies, and give other files with such names new ones", shown(f.Path), namesake)
	default:
		if namesake != "" || deselected || n.mayHaveRead(ctx, f) {
			n.warn(warnUnsure, f)
		}
		return true, nil
	}
	return false, nil
}

// mayHaveRead tells whether a file was too old before it changed, or came with an edit and may be a copy.
func (n *listing) mayHaveRead(ctx context.Context, f part) bool {
	l, key := n.before, watchstate.Key(shown(f.Path))
	i, gone := n.gone[key]
	if l.tooOld[key] || gone && n.history.Gone[i].TooOld {
		return true
	}
	if !n.edited {
		return false
	}
	hasForgotten := l.history.Dropped > 0 || !l.history.Horizon.IsZero()
	if hasForgotten && !slices.Equal(l.history.Prefixes, n.history.Prefixes) {
		return true
	}
	if n.earlier == nil {
		n.earlier = maps.Clone(l.files)
		for _, g := range l.history.Gone {
			n.earlier[g.Path] = g.Content
		}
	}
	copied, namesake := n.findOriginal(ctx, f, n.earlier, l.history.Prefixes)
	return copied || namesake != ""
}

// admit returns the splits of a file that the listing before did not have. The runtime gets to know the path of each,
// if need be by a split without content.
func (n *listing) admit(f part, isNew bool, roots []directory) (splits []stream.Split) {
	read := toRead(f)
	pending := []watchstate.Split{{ID: read.ID}}
	i, reused := n.gone[watchstate.Key(read.ID)]
	if isNew && reused { // Until a checkpoint completes, the runtime would take it for the earlier file of that name.
		read.ID = fmt.Sprintf("%s//%d", read.ID, n.history.Dropped+i)
		pending = append(pending, read)
	} else if isNew {
		pending[0] = read
	}
	for _, s := range pending {
		n.history.Pending, splits = append(n.history.Pending, s), append(splits, watchedSplit(s, roots))
	}
	return splits
}
