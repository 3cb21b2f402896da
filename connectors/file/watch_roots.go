package file

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/flink-go/flink-go/internal/format/watchstate"
)

// roots identifies the local paths of a source. For a pattern it takes the directory before the first wildcard.
func (c *config) roots() (roots []directory) {
	for _, location := range c.paths {
		name, err := localName(location)
		if err != nil {
			continue // It is remote, or the listing reports the error.
		}
		names, _ := expandBraces(name)
		for _, name := range names {
			for isPattern(name) && idOf(name) == 0 {
				name = filepath.Dir(name)
			}
			name = cleanLocal(name)
			info, err := os.Stat(name)
			if err == nil && !info.IsDir() {
				name = filepath.Dir(name)
			}
			roots = append(roots, identify(name))
		}
	}
	return roots
}

// roots returns those of the source, and then the mount points below them that had files in the last listing.
func (l *ledger) roots() (own, mounts []directory) {
	own = l.c.roots()
	for _, path := range l.history.Mounts {
		if isBelow(path, own) {
			mounts = append(mounts, identify(path))
		}
	}
	return own, mounts
}

func isBelow(path string, roots []directory) bool {
	root := rootOf(part{Path: path}, roots)
	return root.Path != "" && root.Path != path
}

// mountsOf returns the mount points between some files and their roots.
func mountsOf(files []part, roots []directory) (mounts []string) {
	visited := map[string]bool{}
	for _, f := range files {
		if isRemote(f.Path) {
			continue
		}
		for dir := filepath.Dir(f.Path); !visited[dir]; dir = filepath.Dir(dir) {
			visited[dir] = true
			// A directory that was deleted since the listing is on no device.
			if isBelow(dir, roots) && !onOneDevice(dir, filepath.Dir(dir)) && idOf(dir) != 0 {
				mounts = append(mounts, dir)
			}
		}
	}
	return mounts
}

func (d directory) contains(f part) bool {
	below, err := filepath.Rel(d.Path, f.Path)
	return err == nil && filepath.IsLocal(below) && !isRemote(f.Path)
}

// checkListing refuses a listing that lacks files only because their directory is out of sight, and otherwise returns
// the roots that have files. roots are from just before the listing; before and known are from the last good one.
func checkListing(
	files []part, roots []directory, before []watchstate.Root, known watchstate.Fingerprints,
) (after []watchstate.Root, err error) {
	for _, root := range roots {
		if idOf(root.Path) != root.ID {
			return nil, fmt.Errorf("%s was replaced while it was listed", root.Path)
		}
		isKnown := func(f part) bool {
			path, content := watchstate.Of(shown(f.Path), f.Size, f.Modified)
			return known[path] == content && root.contains(f)
		}
		now, hasFiles := watchstate.RootOf(root.Path, root.ID, root.Mount), slices.ContainsFunc(files, root.contains)
		i := slices.IndexFunc(before, func(r watchstate.Root) bool { return r.Path == now.Path })
		switch {
		case i < 0, before[i].ID == now.ID, root.isConfirmed():
		case hasFiles && before[i].Mount == now.Mount: // A new directory on the same storage has taken over.
		case slices.ContainsFunc(files, isKnown): // The files were copied to other storage.
		default:
			return nil, root.outOfSight()
		}
		if hasFiles {
			after = append(after, now)
		}
	}
	return after, nil
}

// rootOf returns the innermost root that has a file, or the zero value.
func rootOf(f part, roots []directory) (found directory) {
	for _, root := range roots {
		if len(root.Path) > len(found.Path) && root.contains(f) {
			found = root
		}
	}
	return found
}

// whyMissing explains why a watched file was not found: it was removed, unless its directory is out of sight.
func (p *part) whyMissing(cause error) error {
	if p.Root.ID != 0 && !p.Root.isInPlace() && !p.Root.isConfirmed() && !p.Root.isRotated() {
		return p.Root.outOfSight()
	}
	return fmt.Errorf("%w: %w", errRemoved, cause)
}
