package sim

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

// Disk is the storage of checkpoints of a simulated cluster: files in memory, below mem://sim. It fails, is slow, and forgets to
// say that it did what it was asked for, and can be looked at without any of that.
type Disk struct {
	files storage.Memory
	plain *storage.Registry // without faults
	scope string            // URL of all
	Log   *slog.Logger      // what is done; nil: nothing is said

	mu       sync.Mutex
	rng      *rand.Rand
	plan     DiskPlan
	healthy  bool // nothing goes wrong any more
	problems []error
	written  map[string]bool // folders that have had metadata
	// Meets decides about each operation before the plan does, and may wait. nil: the plan does alone.
	Meets func(op storage.Op, name string) error
	// Corrupts decides whether a read returns a flipped bit. nil: none does.
	Corrupts func(name string) bool
	// Vain tells whether a checkpoint was begun by a JobManager that leads no more, and does not count. nil: there is none.
	Vain func(location string) bool
	// Superseded tells whether the registry has a later checkpoint of the same job.
	Superseded func(*pb.CheckpointMetadata) bool
}

// DiskPlan is what goes wrong with a Disk; chances are per thousand operations.
type DiskPlan struct {
	Fail    int           // chance that writing, reading or listing fails
	Slow    int           // chance that something takes up to Slowest
	Slowest time.Duration // virtual time
	Faults  int           // how many operations fail at most
	Deletes int           // how many deletions fail at most
}

// NewDisk returns an empty one.
func NewDisk(seed uint64, plan DiskPlan) *Disk {
	d := &Disk{rng: rand.New(rand.NewPCG(seed, 5)), plan: plan, scope: "mem://sim", written: map[string]bool{}}
	d.plain = storage.NewRegistry(map[string]storage.Scheme{"mem": &d.files})
	return d
}

// Registry opens the storage as the cluster sees it.
func (d *Disk) Registry() *storage.Registry {
	return storage.NewRegistry(map[string]storage.Scheme{"mem": storage.Faulty(&diskScheme{d}, d.fault)})
}

var errDisk = errors.New("planned failure of the storage")

// fault decides about an operation.
func (d *Disk) fault(ctx context.Context, op storage.Op, name string, data []byte) ([]byte, error) {
	if d.Meets != nil {
		if err := d.Meets(op, name); err != nil {
			return nil, err
		}
	}
	d.mu.Lock()
	fail, slow := !d.healthy && d.rng.IntN(1000) < d.plan.Fail, time.Duration(0)
	if !d.healthy && d.rng.IntN(1000) < d.plan.Slow {
		slow = time.Duration(1 + d.rng.Int64N(int64(d.plan.Slowest)))
	}
	switch op {
	case storage.OpDelete, storage.OpRemoveDir:
		if fail = fail && d.plan.Deletes > 0; fail {
			d.plan.Deletes--
		}
	default:
		if fail = fail && d.plan.Faults > 0; fail {
			d.plan.Faults--
		}
	}
	d.mu.Unlock()
	if d.Log != nil {
		d.Log.Debug("storage", "op", string(op), "name", name, "fails", fail, "takes", slow)
	}
	if slow > 0 {
		select {
		case <-time.After(slow):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	if fail {
		return nil, fmt.Errorf("%s %s: %w", op, name, errDisk)
	}
	if op == storage.OpRead && len(data) > 0 && d.Corrupts != nil && d.Corrupts(name) {
		data = slices.Clone(data)
		data[len(data)/2] ^= 1
	}
	return data, nil
}

// forgets tells whether the answer to a commit is lost.
func (d *Disk) forgets() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.healthy || d.plan.Faults == 0 || d.rng.IntN(1000) >= d.plan.Fail {
		return false
	}
	d.plan.Faults--
	return true
}

// committed notes that a file is there. No checkpoint is written twice, not even when the first is gone.
func (d *Disk) committed(name string) {
	if path.Base(name) != checkpoint.MetadataName {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.written[name] {
		d.problems = append(d.problems, fmt.Errorf("%s is written again", name))
	}
	d.written[name] = true
}

// heal ends all faults.
func (d *Disk) heal() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.healthy = true
}

// diskScheme loses answers to commits.
type diskScheme struct{ d *Disk }

// Open implements storage.Scheme.
func (s *diskScheme) Open(ctx context.Context, u *url.URL) (storage.Store, error) {
	in, err := s.d.files.Open(ctx, u)
	return &diskStore{in, s.d, u.Host + u.Path}, err
}

// Close implements storage.Scheme.
func (s *diskScheme) Close() error { return nil }

type diskStore struct {
	storage.Store
	d   *Disk
	top string
}

// Create implements storage.Store.
func (s *diskStore) Create(ctx context.Context, name string) (storage.Writer, error) {
	w, err := s.Store.Create(ctx, name)
	return &diskWriter{w, s.d, path.Join(s.top, name)}, err
}

type diskWriter struct {
	storage.Writer
	d    *Disk
	name string
}

// Commit implements storage.Writer.
func (w *diskWriter) Commit() error {
	if err := w.Writer.Commit(); err != nil {
		return err
	}
	w.d.committed(w.name)
	if w.d.forgets() {
		return fmt.Errorf("commit %s: the answer is lost: %w", w.name, errDisk)
	}
	return nil
}

// names lists all files, relative to the top.
func (d *Disk) names(ctx context.Context) ([]string, error) {
	top, err := d.plain.Open(ctx, d.scope)
	if err != nil {
		return nil, err
	}
	var all []string
	var below func(f *storage.Folder, prefix string) error
	below = func(f *storage.Folder, prefix string) error {
		entries, err := f.List(ctx)
		if err != nil {
			return err
		}
		for _, e := range entries {
			if !e.Dir {
				all = append(all, prefix+e.Name)
				continue
			}
			sub, err := f.Sub(e.Name)
			if err == nil {
				err = below(sub, prefix+e.Name+"/")
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
	return all, below(top, "")
}

// lose deletes all files, as when the checkpoint directory is moved away, and returns their names.
func (d *Disk) lose(ctx context.Context) ([]string, error) {
	top, err := d.plain.Open(ctx, d.scope)
	if err != nil {
		return nil, err
	}
	names, err := d.names(ctx)
	for _, name := range names {
		err = errors.Join(err, top.Delete(ctx, name))
	}
	return names, err
}

const joinedName = "chk-1000000000"

// check reads every checkpoint and savepoint that is there with all its files: each must be restorable at any time
// (docs/design/failure-model.md), but one that does not count, as a JobManager that leads no more has written of it what it did not know to be
// in vain. Those that are kept do count. It returns where they are.
func (d *Disk) check(ctx context.Context, kept ...string) (locations []string, err error) {
	d.mu.Lock()
	errs := slices.Clone(d.problems)
	d.mu.Unlock()
	names, err := d.names(ctx)
	errs = append(errs, err)
	for _, n := range names {
		if path.Base(n) != checkpoint.MetadataName {
			continue
		}
		location := d.scope + "/" + path.Dir(n)
		locations = append(locations, location)
		meta, err := checkpoint.Read(ctx, d.plain, location, checkpointDir)
		// The joined checkpoint of a refill refers to the job's halting one, and is needed only as long as that.
		if err == nil && (path.Base(location) != joinedName || !d.Superseded(meta.CheckpointMetadata)) {
			err = meta.Source().Verify(ctx)
		}
		if err != nil && (slices.Contains(kept, location) || !d.vain(location)) {
			errs = append(errs, fmt.Errorf("%s cannot be restored: %w", location, err))
		}
	}
	return locations, errors.Join(errs...)
}

// vain tells whether a folder is of a checkpoint that some JobManager has begun and that does not count.
func (d *Disk) vain(location string) bool {
	return d.Vain != nil && strings.HasPrefix(path.Base(location), "chk-") && d.Vain(location)
}

// CheckLeft tells what is wrong with what is there when nothing runs any more: it must be the checkpoints and savepoints that
// are kept, whole, and nothing else but those that may be. Savepoints that were under way when another JobManager led are
// left as they are, and so is what a JobManager wrote after another one had cleaned up: lost says whether there may be such.
func (d *Disk) CheckLeft(ctx context.Context, kept, may []string, lost bool) error {
	there, err := d.check(ctx, kept...)
	errs := []error{err}
	used := map[string]bool{}
	for i, k := range slices.Concat(kept, may) {
		if !slices.Contains(there, k) {
			if i < len(kept) {
				errs = append(errs, fmt.Errorf("%s is gone", k))
			}
			continue
		}
		meta, err := checkpoint.Read(ctx, d.plain, k, checkpointDir)
		if err != nil {
			continue // said above
		}
		for _, v := range meta.GetVertices() {
			for _, t := range v.GetSubtasks() {
				for _, f := range append([]*pb.StateFile{t.GetFile()}, t.GetShared()...) {
					if f.GetPath() == "" {
						continue
					}
					folder, name, err := meta.Refs.Resolve(ctx, f.GetPath())
					if err != nil {
						errs = append(errs, err)
						continue
					}
					used[strings.TrimPrefix(folder.FileURL(name), d.scope+"/")] = true
				}
			}
		}
		folder := strings.TrimPrefix(k, d.scope+"/")
		used[folder+"/"+checkpoint.MetadataName] = true
		// A retained checkpoint that was not final names the one before it.
		fallback, err := checkpoint.ReadFallback(ctx, d.plain, k)
		used[folder+"/_fallback"], errs = fallback.Path != "", append(errs, err)
	}
	names, err := d.names(ctx)
	errs = append(errs, err)
	var left []string
	for _, n := range names {
		late := lost && (path.Base(n) == "_owner" || strings.HasPrefix(d.scope+"/"+n, savepointDir) || d.vain(d.scope+"/"+path.Dir(n)))
		if !used[n] && !late {
			left = append(left, n)
		}
	}
	if len(left) > 0 {
		errs = append(errs, fmt.Errorf("left in the storage: %s", strings.Join(left, ", ")))
	}
	return errors.Join(errs...)
}
