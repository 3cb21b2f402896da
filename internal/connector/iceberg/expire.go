package iceberg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	ice "github.com/apache/iceberg-go"
)

// ErrFilesLeft means that snapshots have expired, but some of their files could not be deleted.
var ErrFilesLeft = errors.New("files of expired snapshots are left")

// Retention applies unless the table or the branch sets its own. Zero stands for Iceberg's default, five days and one.
type Retention struct {
	MaxAge       time.Duration
	MinSnapshots int
}

// Expire removes the snapshots that need not be retained and that may accepts, and deletes the files that only they
// reach. Branches and tags stay. With ErrFilesLeft it also returns the next version.
func (t *Table) Expire(ctx context.Context, now time.Time, r Retention, may func(*Snapshot) bool) (*Table, error) {
	expired := t.expiring(now, r, may)
	if len(expired) == 0 || t.isExpiredByCatalog() {
		return t, nil
	}
	var updates []object // Catalogs on Iceberg 1.8 and earlier take only one ID in each.
	for _, s := range expired {
		updates = append(updates, object{"action": "remove-snapshots", "snapshot-ids": []int64{s.ID}})
	}
	var requirements []object // a rollback may make an old snapshot current again
	for _, name := range slices.Sorted(maps.Keys(t.Refs)) {
		requirements = append(requirements, t.requireRef(name))
	}
	next, err := t.update(ctx, requirements, updates)
	if err != nil {
		return nil, err
	}
	expired = slices.DeleteFunc(expired, func(s *Snapshot) bool { return next.Snapshot(s.ID) != nil })
	if err := next.deleteUnreached(ctx, expired); err != nil {
		return next, fmt.Errorf("expire snapshots of Iceberg table %s: %w: %w", t.Name, ErrFilesLeft, err)
	}
	return next, nil
}

const (
	maxAgeProperty       = "history.expire.max-snapshot-age-ms"
	minSnapshotsProperty = "history.expire.min-snapshots-to-keep"
)

// isExpiredByCatalog is true in S3 Tables, which has a retention of its own but gives up on a table that sets one,
// or that has a tag or a second branch.
func (t *Table) isExpiredByCatalog() bool {
	return t.isInS3Tables() && len(t.Refs) <= 1 &&
		t.Properties[maxAgeProperty] == "" && t.Properties[minSnapshotsProperty] == ""
}

// expiring applies the retention policy.
func (m *Metadata) expiring(now time.Time, r Retention, may func(*Snapshot) bool) []*Snapshot {
	if strings.EqualFold(m.Properties["gc.enabled"], "false") { // its files may belong to other tables too
		return nil
	}
	maxAge := m.IntProperty(maxAgeProperty, cmp.Or(r.MaxAge, 5*day).Milliseconds())
	minCount := max(m.IntProperty(minSnapshotsProperty, int64(r.MinSnapshots)), 1)
	kept, inBranch := map[int64]bool{}, map[int64]bool{}
	for _, ref := range m.Refs {
		if kept[ref.Snapshot] = true; ref.Type == "tag" {
			continue
		}
		count := int64(0)
		for s := range m.Ancestors(m.snapshots[ref.Snapshot]) {
			count, inBranch[s.ID] = count+1, true
			if count <= cmp.Or(ref.MinSnapshots, minCount) || now.UnixMilli()-s.Timestamp <= cmp.Or(ref.MaxSnapshotAge, maxAge) {
				kept[s.ID] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(m.Snapshots), func(s *Snapshot) bool {
		return kept[s.ID] || !inBranch[s.ID] && now.UnixMilli()-s.Timestamp <= maxAge || may != nil && !may(s)
	})
}

// borders returns the snapshots that between them reach every file of the expired ones that is still needed. Any other
// snapshot is later than those, and has such a file only from its parent. So recent history costs nothing.
func (m *Metadata) borders(expired []*Snapshot) []*Snapshot {
	named, latest := map[int64]bool{}, int64(0)
	for _, s := range expired {
		latest = max(latest, s.Sequence)
	}
	for _, ref := range m.Refs {
		named[ref.Snapshot] = true
	}
	return slices.DeleteFunc(slices.Clone(m.Snapshots), func(s *Snapshot) bool {
		cherryPicked := s.Summary["source-snapshot-id"] != ""
		return s.Sequence > latest && !named[s.ID] && m.snapshots[s.Parent] != nil && !cherryPicked
	})
}

// deleteUnreached deletes the files of expired snapshots that this version does not reach.
func (t *Table) deleteUnreached(ctx context.Context, expired []*Snapshot) error {
	dead, err := t.manifestsOfAll(ctx, expired)
	if err != nil {
		return err
	}
	needed, err := t.manifestsOfAll(ctx, t.borders(expired))
	if err != nil {
		return err
	}
	maps.DeleteFunc(dead, func(path string, _ ice.ManifestFile) bool { return needed[path] != nil })
	files := map[string]bool{}
	if err := t.eachLivePath(ctx, dead, func(path string) { files[path] = true }); err != nil {
		return err
	}
	if len(files) > 0 {
		if err := t.eachLivePath(ctx, needed, func(path string) { delete(files, path) }); err != nil {
			return err
		}
	}
	paths := slices.AppendSeq(slices.Collect(maps.Keys(files)), maps.Keys(dead))
	for _, s := range expired {
		paths = append(paths, s.ManifestList)
	}
	return inParallel(ctx, len(paths), func(ctx context.Context, i int) error { return t.DeleteFile(ctx, paths[i]) })
}

func (t *Table) manifestsOfAll(ctx context.Context, snapshots []*Snapshot) (map[string]ice.ManifestFile, error) {
	byPath := map[string]ice.ManifestFile{}
	for some := range slices.Chunk(snapshots, parallelRequests) {
		lists := make([][]ice.ManifestFile, len(some))
		err := inParallel(ctx, len(some), func(ctx context.Context, i int) (err error) {
			lists[i], err = t.manifestsOf(ctx, some[i])
			return err
		})
		if err != nil {
			return nil, err
		}
		for _, m := range slices.Concat(lists...) {
			byPath[m.FilePath()] = m
		}
	}
	return byPath, nil
}

// eachLivePath holds only a few manifests at a time that are not cached already.
func (t *Table) eachLivePath(ctx context.Context, manifests map[string]ice.ManifestFile, visit func(string)) error {
	for some := range slices.Chunk(slices.Collect(maps.Values(manifests)), parallelRequests) {
		all, err := t.readEntries(ctx, some, false)
		if err != nil {
			return err
		}
		for _, entries := range all {
			for i := range entries {
				if entries[i].live() {
					visit(entries[i].Path)
				}
			}
		}
	}
	return nil
}
