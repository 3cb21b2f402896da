package file

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/internal/format/watchstate"
)

const (
	comparedBytes = 1 << 20 // at the start of a file and its copy
	maxAlike      = 2       // files of one size and time among which links are looked for
)

// prefixes returns how the paths of the source's files begin.
func (c *config) prefixes(roots []directory) (all []string) {
	for _, root := range roots {
		all = append(all, strings.TrimPrefix(strings.TrimSuffix(root.Path, "/")+"/", "./"))
	}
	for _, location := range c.paths {
		if isRemote(location) {
			prefix := strings.TrimSuffix(shown(location), "/") + "/"
			for strings.ContainsAny(prefix, "*[{") {
				prefix, _ = path.Split(strings.TrimSuffix(prefix, "/"))
			}
			all = append(all, prefix)
		}
	}
	return all
}

// followMove corrects the path of a restored file that has moved from a former root to a present one. The listing
// recognizes it there, and so makes no new split of it.
func (w *watcher) followMove(p *part) error {
	if isRemote(p.Path) {
		return nil
	}
	if _, err := os.Stat(p.Path); !isMissing(err) {
		return nil
	}
	roots := w.c.roots()
	if slices.ContainsFunc(roots, func(d directory) bool { return d.Path == p.Root.Path }) {
		return nil
	}
	below, err := filepath.Rel(cmp.Or(p.Root.Path, filepath.Dir(p.Path)), p.Path)
	if err != nil {
		return err
	}
	if w.byName == nil {
		files, err := w.c.find(w.ctx.Context(), func(_, _ string) {}) // The source's own listing gives the notices.
		if err != nil {
			return fmt.Errorf("look for the moved file %s: %w", p.Path, err)
		}
		w.byName = map[string][]part{}
		for _, f := range files {
			w.byName[path.Base(f.Path)] = append(w.byName[path.Base(f.Path)], f)
		}
	}
	for _, f := range w.byName[path.Base(p.Path)] {
		if strings.HasSuffix("/"+f.Path, "/"+below) && f.Size == p.Size && f.Modified.Equal(p.Modified) {
			p.Path, p.Root = f.Path, rootOf(f, roots)
		}
	}
	return nil
}

// warnOfRepeats finds the new files that are known ones under another name.
func (n *listing) warnOfRepeats(files, fresh []part) {
	gone, alike := map[uint32]bool{}, map[uint32][]string{}
	for _, g := range n.history.Gone {
		gone[g.Content] = true
	}
	for _, content := range n.deselected {
		gone[content] = true
	}
	for _, f := range fresh {
		_, content := fingerprint(f)
		alike[content] = nil
	}
	for _, f := range files {
		_, content := fingerprint(f)
		others, wanted := alike[content]
		if wanted && len(others) < maxAlike && !isRemote(f.Path) {
			alike[content] = append(others, f.Path)
		}
	}
	for _, f := range fresh {
		_, content := fingerprint(f)
		isLinked := func(other string) bool { return other != f.Path && isOneFile(other, f.Path) }
		if gone[content] || n.knowsOtherForm(shown(f.Path)) || slices.ContainsFunc(alike[content], isLinked) {
			n.warn(warnRepeated, f)
			return // One example is enough.
		}
	}
}

// knowsOtherForm tells whether a file was read before it was compressed or decompressed.
func (n *listing) knowsOtherForm(name string) bool {
	return slices.ContainsFunc([]string{".gz", ".zst", ".bz2", ".xz"}, func(suffix string) bool {
		other, compressed := strings.CutSuffix(name, suffix)
		if !compressed {
			other += suffix
		}
		for name := range spellings(other, n.history.Prefixes) {
			key := watchstate.Key(name)
			_, listed := n.before.files[key]
			_, deselected := n.deselected[key]
			_, gone := n.gone[key]
			if listed || deselected || gone || n.before.tooOld[key] {
				return true
			}
		}
		return false
	})
}

// spellings yields the paths that a file may have below some prefixes. They may be at another depth, so each end of its
// path is tried.
func spellings(name string, prefixes []string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, prefix := range prefixes {
			for end, more := name, true; more; _, end, more = strings.Cut(end, "/") {
				if !yield(prefix + end) {
					return
				}
			}
		}
	}
}

func isOneFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// findOriginal looks for a file among known ones in the other directories that the source has had. If it finds none,
// namesake is one that cannot be compared.
func (n *listing) findOriginal(
	ctx context.Context, f part, known watchstate.Fingerprints, prefixes []string,
) (found bool, namesake string) {
	for name := range spellings(shown(f.Path), prefixes) {
		key, content := watchstate.Of(name, f.Size, f.Modified)
		was, isKnown := known[key]
		if !isKnown || name == shown(f.Path) {
			continue
		}
		equal, compared := compareWithOriginal(ctx, f, name, was)
		if equal || !compared && was == content {
			return true, ""
		} else if !compared {
			namesake = name
		}
	}
	return false, namesake
}

// compareWithOriginal tells whether f is a known file or a copy of it, if that is still as the source has listed it.
func compareWithOriginal(ctx context.Context, f part, name string, was uint32) (equal, compared bool) {
	original, e, err := readStart(ctx, name)
	_, content := watchstate.Of(name, e.size, e.modified)
	if err != nil || content != was {
		return false, false
	}
	copied, _, err := readStart(ctx, f.Path)
	if err != nil || e.size != f.Size && strings.HasPrefix(copied, original) { // It may be a copy that has grown.
		return false, false
	}
	return e.size == f.Size && original == copied, true
}

func readStart(ctx context.Context, location string) (_ string, e entry, err error) {
	fs, name, err := resolve(ctx, location)
	if err != nil {
		return "", e, err
	}
	f, err := fs.open(ctx, name)
	if err != nil {
		return "", e, err
	}
	defer func() { _ = f.Close() }() // It was only read.
	if e, err = f.stat(); err != nil {
		return "", e, err
	}
	start := make([]byte, min(e.size, comparedBytes))
	_, err = io.ReadFull(io.NewSectionReader(f, 0, e.size), start)
	return string(start), e, err
}
