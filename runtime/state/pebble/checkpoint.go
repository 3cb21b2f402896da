package pebble

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/flink-go/flink-go/graph/keyed"
	"github.com/flink-go/flink-go/internal/sys/fsync"
	"github.com/flink-go/flink-go/internal/sys/lazy"
	"github.com/flink-go/flink-go/runtime/state/hashlog"
)

const (
	// checkpointDir joins a store's path and a checkpoint ID to name the directory of that checkpoint's hard links.
	checkpointDir = ".checkpoint-"
	// maxHeld is how many bytes of writes are buffered while a checkpoint links its files. Beyond it the task blocks.
	maxHeld = 4 << 20
	// maxInline is the size up to which a file other than an SST is embedded in the manifest.
	maxInline = 256 << 10
	// transfers is the number of concurrent uploads or downloads.
	transfers = 4
	// deleteTimeout limits the deletion of a failed checkpoint's files.
	deleteTimeout = 10 * time.Second
)

// Versions of the manifest format.
const (
	withoutLog = 1
	withLog    = 2
	compressed = 3 // log pieces may be compressed
)

// manifest names the files of a store at a barrier.
type manifest struct {
	Version int            `json:"version"`
	ID      string         `json:"id"`               // random ID of this snapshot
	Origin  string         `json:"origin,omitempty"` // random ID of the store, within which no file name is reused
	Files   []manifestFile `json:"files"`
	Log     *logMeta       `json:"log,omitempty"`
}

// manifestFile describes a file. Its content is either Inline or at Path.
type manifestFile struct {
	Name   string `json:"name"`
	Path   string `json:"path,omitempty"`
	Length int64  `json:"length"`
	CRC32C uint32 `json:"crc32c,omitempty"`
	Inline []byte `json:"inline,omitempty"`
}

// fileNames matches the files of a Pebble database. A restore accepts only these names and pieceNames.
var fileNames = lazy.Regexp(
	`^([0-9]{6,20}\.sst|MANIFEST-[0-9]{6,20}|marker\.[a-z-]{1,32}\.[0-9]{6,20}\.[A-Za-z0-9-]{1,64})$`)

// piece is a byte range of a log segment, which a checkpoint stores as one file.
type piece struct {
	seq      uint64
	from, to int64
	s2       bool // the file is an S2 stream
}

// pieceNames matches the name of a piece: the segment's name, the byte range, and a suffix if it is compressed.
var pieceNames = lazy.Regexp(`^log-([0-9]{6,19})\.([0-9]{1,18})-([0-9]{1,18})(\.s2)?$`)

func (p piece) name() string {
	name := fmt.Sprintf("%s.%d-%d", hashlog.Name(p.seq), p.from, p.to)
	if p.s2 {
		name += ".s2"
	}
	return name
}

// pieceOf reads the name of a piece.
func pieceOf(name string) (p piece, ok bool) {
	m := pieceNames().FindStringSubmatch(name)
	if m == nil {
		return p, false
	}
	p.seq, _ = strconv.ParseUint(m[1], 10, 64) // the pattern admits only numbers that fit
	p.from, _ = strconv.ParseInt(m[2], 10, 64)
	p.to, _ = strconv.ParseInt(m[3], 10, 64)
	p.s2 = m[4] != ""
	return p, p.from <= p.to
}

func parseManifest(data []byte) (*manifest, error) {
	m := &manifest{}
	if err := json.Unmarshal(data, m); err != nil {
		return nil, fmt.Errorf("read manifest of state on disk: %w", err)
	}
	if m.Version < withoutLog || m.Version > compressed {
		return nil, fmt.Errorf("read manifest of state on disk: it has format %d, this release reads formats up to %d", m.Version, compressed)
	}
	for _, f := range m.Files {
		p, ok := pieceOf(f.Name)
		if ok && !p.s2 && p.to-p.from != f.Length || !ok && !fileNames().MatchString(f.Name) || f.Length < 0 {
			return nil, fmt.Errorf("read manifest of state on disk: %q of %d bytes is no file of a store", f.Name, f.Length)
		}
	}
	if m.Log != nil && len(m.Log.Heads) != len(m.Log.Tables) {
		return nil, fmt.Errorf("read manifest of state on disk: %d tables under %d prefixes", len(m.Log.Tables), len(m.Log.Heads))
	}
	return m, nil
}

// uploads tracks the checkpoints of a store.
type uploads struct {
	store   *Store
	linking *upload // writes are held back until this checkpoint has linked its files
	last    *upload
	running sync.WaitGroup

	mu       sync.Mutex
	open     map[int64]*upload     // neither completed nor aborted
	linked   map[*upload]bool      // uploads whose directory of links still exists
	complete int64                 // ID of the newest completed incremental checkpoint
	reusable map[string]keyed.File // files that new checkpoints may reuse, by name
}

// upload implements keyed.Upload.
type upload struct {
	store  *Store
	id     int64
	full   bool
	merges bool              // small pieces of the log
	files  keyed.Files       // nil for a canonical savepoint, which only uses Copy
	dir    string            // directory of the hard links
	log    *hashlog.Snapshot // nil if the store has no tables
	tables *logMeta

	cancel context.CancelCauseFunc
	linked chan struct{} // closed when the links exist or linkErr is set
	done   chan struct{} // closed when the files are durable, or err is set

	// Later uploads use these to choose their base; see chooseBase.
	began    time.Time
	follows  []*upload             // the incremental checkpoints that were open when it began
	base     map[string]keyed.File // the files that it reuses, by name
	planning sync.Once
	planned  chan struct{} // closed when base is final
	ended    chan struct{} // closed when it is no longer open
	awaited  atomic.Bool

	linkErr  error
	err      error
	manifest []byte
	list     []keyed.File
	fresh    []keyed.File // the files in list that this checkpoint uploaded
	newBytes int64

	mu         sync.Mutex
	refs       int       // reference count of dir
	copiesDone sync.Once // releases the reference that is held for future calls of Copy
}

// Begin starts a checkpoint of the current content. A goroutine flushes, links and uploads the files. Until they are
// linked, later writes are held in memory, to keep them out of the checkpoint. See task.StateCheckpoints.
func (s *Store) Begin(ctx context.Context, checkpoint int64, full bool, files keyed.Files) (keyed.Upload, error) {
	if err := s.release(); err != nil {
		return nil, err
	}
	if err := s.commit(); err != nil {
		return nil, err
	}
	if last := s.uploads.last; last != nil {
		last.noMoreCopies()
	}
	u := &upload{
		store: s, id: checkpoint, full: full, files: files, dir: fmt.Sprint(s.path, checkpointDir, checkpoint),
		linked: make(chan struct{}), done: make(chan struct{}), refs: 2,
		merges: !s.hasFollowers, began: time.Now(), planned: make(chan struct{}), ended: make(chan struct{}),
	}
	if s.tables.log != nil {
		var err error
		if u.log, err = s.tables.log.Snapshot(); err != nil {
			return nil, s.logFailed(err)
		}
		u.tables = s.tables.meta(u.log)
	}
	ctx, u.cancel = context.WithCancelCause(ctx)
	s.uploads.mu.Lock()
	if s.uploads.open == nil {
		s.uploads.open, s.uploads.linked = map[int64]*upload{}, map[*upload]bool{}
	}
	twice := s.uploads.open[checkpoint] != nil
	if !twice {
		for _, earlier := range s.uploads.open {
			if !earlier.full && earlier.files != nil {
				u.follows = append(u.follows, earlier)
			}
		}
		s.uploads.open[checkpoint] = u
		s.uploads.linked[u] = true
	}
	s.uploads.mu.Unlock()
	if twice {
		u.cancel(nil)
		if u.log != nil {
			u.log.Close()
		}
		return nil, fmt.Errorf("checkpoint %d of state in %s was begun before", checkpoint, s.path)
	}
	if err := s.batch.Close(); err != nil {
		return nil, s.failed("write", err)
	}
	s.batch = s.db.NewIndexedBatch()
	s.reader = s.batch
	s.uploads.linking, s.uploads.last = u, u
	s.uploads.running.Go(func() { u.run(ctx) })
	return u, nil
}

// hold keeps buffering the writes after a barrier, until the files are linked or the buffer reaches maxHeld.
func (s *Store) hold() error {
	if s.scans > 0 {
		return nil // open iterators are reading the batch
	}
	select {
	case <-s.uploads.linking.linked:
	default:
		if s.batch.Len() < maxHeld {
			return nil
		}
	}
	return s.release()
}

// release waits until the files of a checkpoint are linked and writes what was held back.
func (s *Store) release() error {
	if s.uploads.linking == nil {
		return nil
	}
	<-s.uploads.linking.linked
	s.uploads.linking = nil
	held := s.batch
	s.batch = s.db.NewBatch()
	s.reader = s.db
	if !held.Empty() {
		if err := s.db.Apply(held, pebble.NoSync); err != nil {
			return s.failed("write", errors.Join(err, held.Close()))
		}
	}
	if err := held.Close(); err != nil {
		return s.failed("write", err)
	}
	return nil
}

// Upload implements keyed.Stored.
func (s *Store) Upload() keyed.Upload {
	if s.uploads.last == nil {
		return nil
	}
	return s.uploads.last
}

// Busy implements keyed.Stored.
func (s *Store) Busy() bool {
	if s.uploads.linking == nil {
		return false
	}
	select {
	case <-s.uploads.linking.linked:
		return false
	default:
		return true
	}
}

// Completed notifies the store that a checkpoint is complete. See task.StateCheckpoints.
func (s *Store) Completed(checkpoint int64) {
	for _, u := range s.uploads.completed(checkpoint) {
		u.noMoreCopies()
	}
}

// completed makes the files of a checkpoint reusable, and removes and returns all open uploads up to it.
func (c *uploads) completed(checkpoint int64) []*upload {
	c.mu.Lock()
	defer c.mu.Unlock()
	u := c.open[checkpoint]
	var past []*upload
	for id, old := range c.open {
		if id <= checkpoint {
			delete(c.open, id)
			close(old.ended)
			c.mayHaveCompleted(old)
			past = append(past, old)
		}
	}
	if u == nil || u.full || u.files == nil || checkpoint < c.complete || !u.uploaded() {
		return past
	}
	c.complete = checkpoint
	c.reusable = map[string]keyed.File{}
	for _, f := range u.list {
		c.reusable[f.Name] = f
	}
	return past
}

// uploaded tells whether all files are durable.
func (u *upload) uploaded() bool {
	select {
	case <-u.done:
		return u.err == nil
	default:
		return false
	}
}

// Aborted notifies the store that a checkpoint failed. See task.StateCheckpoints.
func (s *Store) Aborted(checkpoint int64, unreported bool) {
	c := &s.uploads
	c.mu.Lock()
	u := c.open[checkpoint]
	delete(c.open, checkpoint)
	if u != nil && !unreported {
		c.mayHaveCompleted(u)
	}
	c.mu.Unlock()
	if u == nil {
		return
	}
	close(u.ended)
	u.noMoreCopies()
	if !unreported || u.files == nil {
		return
	}
	c.running.Go(func() {
		<-u.done
		if u.err == nil {
			u.discard(u.fresh)
		}
	})
}

// close cancels the uploads, waits for them and removes their remaining links.
func (c *uploads) close() error {
	c.mu.Lock()
	left := slices.Collect(maps.Keys(c.linked))
	c.mu.Unlock()
	for _, u := range left {
		u.cancel(errors.New("the store was closed"))
	}
	c.running.Wait()
	for _, u := range left {
		u.noMoreCopies()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	var errs []error
	for u := range c.linked {
		errs = append(errs, os.RemoveAll(u.dir))
	}
	return errors.Join(errs...)
}

// noMoreCopies is called when the task's snapshot is complete. Until then, backends may call Copy.
func (u *upload) noMoreCopies() { u.copiesDone.Do(u.release) }

func (u *upload) run(ctx context.Context) {
	if u.files != nil {
		u.noMoreCopies() // only canonical savepoints need copies
	}
	defer u.release()
	defer u.cancel(nil)
	u.linkErr = u.link()
	close(u.linked)
	defer close(u.done)
	defer u.keepInBase(nil)
	switch {
	case u.linkErr != nil:
		u.err = u.linkErr
	case u.files != nil:
		u.err = u.upload(ctx)
	}
}

// link flushes the memtables and hard-links the database's files into u.dir.
func (u *upload) link() error {
	err := u.store.db.Flush()
	if err == nil {
		err = u.store.db.Checkpoint(u.dir)
	}
	if fault := u.store.fs.fault(); fault != nil {
		err = fault // the files may be incomplete after a failed write
	} else if u.store.fs.dropWrites.Load() {
		err = errors.New("it is being closed")
	}
	if err != nil {
		return fmt.Errorf("checkpoint %d of state in %s: %w", u.id, u.store.path, err)
	}
	return nil
}

// upload uploads the files to the checkpoint storage and builds the manifest.
func (u *upload) upload(ctx context.Context) error {
	if err := u.chooseBase(ctx); err != nil {
		return u.failed(err)
	}
	entries, err := os.ReadDir(u.dir)
	if err != nil {
		return u.failed(err)
	}
	m := manifest{Version: withoutLog, ID: rand.Text(), Origin: u.store.origin}
	if u.log != nil {
		m.Version, m.Log = compressed, u.tables
		for _, p := range u.pieces() {
			m.Files = append(m.Files, manifestFile{Name: p.name()})
		}
	}
	for _, e := range entries {
		// Skip Pebble's OPTIONS file and WAL: a store is opened with its own options, and the WAL is empty.
		if fileNames().MatchString(e.Name()) {
			m.Files = append(m.Files, manifestFile{Name: e.Name()})
		}
	}
	u.keepInBase(m.Files)
	var mu sync.Mutex
	err = inParallel(ctx, len(m.Files), func(ctx context.Context, i int) error {
		f := &m.Files[i]
		file, isNew, err := u.uploadFile(ctx, f)
		if err != nil || file.Path == "" {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		if isNew {
			u.fresh = append(u.fresh, file)
			u.newBytes += file.Length
		}
		u.list = append(u.list, file)
		return nil
	})
	if err == nil {
		u.manifest, err = json.Marshal(m)
	}
	if err != nil {
		u.discard(u.fresh)
		return u.failed(err)
	}
	return nil
}

// uploadFile uploads, inlines or reuses a file, and fills in its manifest entry.
func (u *upload) uploadFile(ctx context.Context, f *manifestFile) (file keyed.File, isNew bool, err error) {
	if p, ok := pieceOf(f.Name); ok {
		return u.uploadPiece(ctx, f, p)
	}
	if !strings.HasSuffix(f.Name, ".sst") {
		path := filepath.Join(u.dir, f.Name)
		info, err := os.Stat(path)
		if err != nil {
			return file, false, err
		}
		if info.Size() <= maxInline {
			f.Inline, err = os.ReadFile(path)
			f.Length = int64(len(f.Inline))
			return file, false, err
		}
	}
	if file = u.base[f.Name]; file.Path == "" {
		content, err := os.Open(filepath.Join(u.dir, f.Name))
		if err != nil {
			return file, false, err
		}
		file, err = u.files.Put(ctx, content)
		_ = content.Close() // read-only
		if err != nil {
			return file, false, fmt.Errorf("%s: %w", f.Name, err)
		}
		isNew = true
	}
	file.Name = f.Name
	f.Path, f.Length, f.CRC32C = file.Path, file.Length, file.CRC32C
	return file, isNew, nil
}

// pieces divides the log's segments, in order, into reusable pieces of a completed checkpoint and new ones.
func (u *upload) pieces() []piece {
	had := map[uint64][]piece{}
	for name := range u.base {
		if p, ok := pieceOf(name); ok {
			had[p.seq] = append(had[p.seq], p)
		}
	}
	var all []piece
	for _, e := range u.tables.Segments {
		all = append(all, divide(e, had[e.Seq], u.merges)...)
	}
	return all
}

// maxMerged is the size up to which a piece may be merged into a larger one.
const maxMerged = 8 << 20

// divide splits a segment into pieces, reusing those in had. The new bytes form one piece, which absorbs preceding
// pieces up to twice its length. So a segment has few pieces however frequent the checkpoints are, and each byte is
// uploaded only a few times. Without merge, it has just the new bytes.
func divide(e hashlog.Extent, had []piece, merge bool) []piece {
	slices.SortFunc(had, func(a, b piece) int { return cmp.Compare(a.from, b.from) })
	var pieces []piece
	end := int64(0)
	for _, p := range had {
		if p.from == end && p.to <= e.Length {
			pieces = append(pieces, p)
			end = p.to
		}
	}
	if end == e.Length {
		return pieces
	}
	for n := len(pieces); merge && n > 0; n-- {
		if p := pieces[n-1]; p.to-p.from > maxMerged || p.to-p.from > 2*(e.Length-end) {
			break
		}
		end = pieces[n-1].from
		pieces = pieces[:n-1]
	}
	return append(pieces, piece{seq: e.Seq, from: end, to: e.Length, s2: e.Length-end > maxInlinePiece})
}

// maxInlinePiece is the size up to which a piece is embedded in the manifest. Later checkpoints cannot reuse it.
const maxInlinePiece = 32 << 10

// uploadPiece is uploadFile for a piece of the log.
func (u *upload) uploadPiece(ctx context.Context, f *manifestFile, p piece) (file keyed.File, isNew bool, err error) {
	if file, ok := u.base[f.Name]; ok {
		f.Path, f.Length, f.CRC32C = file.Path, file.Length, file.CRC32C
		return file, false, nil
	}
	content, err := u.log.Read(p.seq, p.from, p.to)
	if err == nil && !p.s2 {
		f.Inline, err = io.ReadAll(content)
		f.Length = int64(len(f.Inline))
		return file, false, err
	}
	if err == nil {
		file, err = u.files.Put(ctx, newCompressor(content))
	}
	if err != nil {
		return file, false, fmt.Errorf("%s: %w", f.Name, err)
	}
	file.Name = f.Name
	f.Path, f.Length, f.CRC32C = file.Path, file.Length, file.CRC32C
	return file, true, nil
}

func (u *upload) failed(err error) error {
	return fmt.Errorf("checkpoint %d: upload state in %s: %w", u.id, u.store.path, err)
}

// discard deletes uploaded files that no checkpoint refers to.
func (u *upload) discard(files []keyed.File) {
	ctx, cancel := context.WithTimeout(context.Background(), deleteTimeout)
	defer cancel()
	for _, f := range files {
		if err := u.files.Delete(ctx, f.Path); err != nil {
			u.store.disk.cfg.Log.Warn("deleting a file of a checkpoint that failed", "path", f.Path, "cause", err)
		}
	}
}

// release drops a reference to the links, and removes them with the last one.
func (u *upload) release() {
	u.mu.Lock()
	u.refs--
	last := u.refs == 0
	u.mu.Unlock()
	if !last {
		return
	}
	if u.log != nil {
		u.log.Close()
	}
	u.store.uploads.mu.Lock()
	delete(u.store.uploads.linked, u)
	u.store.uploads.mu.Unlock()
	if err := os.RemoveAll(u.dir); err != nil {
		u.store.disk.cfg.Log.Warn("removing links of a checkpoint", "dir", u.dir, "cause", err)
	}
}

// Manifest implements keyed.Upload.
func (u *upload) Manifest(ctx context.Context) ([]byte, error) {
	if u.files == nil {
		return nil, fmt.Errorf("checkpoint %d uploads no files", u.id)
	}
	select {
	case <-u.done:
		return u.manifest, u.err
	case <-ctx.Done():
		return nil, u.failed(context.Cause(ctx))
	}
}

// Files implements keyed.Upload.
func (u *upload) Files() (files []keyed.File, newBytes int64) { return u.list, u.newBytes }

// Copy implements keyed.Upload.
func (u *upload) Copy() keyed.Copy {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.refs++
	return &storeCopy{upload: u}
}

// storeCopy implements keyed.Copy.
type storeCopy struct {
	upload *upload
	store  *Store
}

// Open implements keyed.Copy.
func (c *storeCopy) Open(ctx context.Context) (keyed.KeyValue, error) {
	u := c.upload
	select {
	case <-u.linked:
	case <-ctx.Done():
		return nil, u.failed(context.Cause(ctx))
	}
	if u.linkErr != nil {
		return nil, u.linkErr
	}
	path := u.store.disk.newPath("savepoint")
	if err := linkAll(u.dir, path); err != nil {
		return nil, u.failed(errors.Join(err, os.RemoveAll(path)))
	}
	s, err := u.store.disk.open(path, true, u.tables, u.log)
	if err != nil {
		return nil, u.failed(err)
	}
	c.store = s
	return s, nil
}

// linkAll creates a directory with hard links to the SSTs of another one. The other files may change, so it copies
// them.
func linkAll(from, to string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	for _, e := range entries {
		old, path := filepath.Join(from, e.Name()), filepath.Join(to, e.Name())
		if strings.HasSuffix(e.Name(), ".sst") {
			err = os.Link(old, path)
		} else {
			err = copyFile(old, path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func copyFile(from, to string) error {
	data, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return os.WriteFile(to, data, 0o600)
}

// Close implements keyed.Copy.
func (c *storeCopy) Close() error {
	defer c.upload.release()
	if c.store == nil {
		return nil
	}
	return c.store.Close()
}

// inParallel calls f for 0 to n-1, a few at a time, and returns the first error, which ends the context of the others.
func inParallel(ctx context.Context, n int, f func(ctx context.Context, i int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	work := make(chan int)
	var workers sync.WaitGroup
	for range min(transfers, n) {
		workers.Go(func() {
			for i := range work {
				if err := f(ctx, i); err != nil {
					cancel(err)
				}
			}
		})
	}
	for i := range n {
		if ctx.Err() != nil {
			break
		}
		work <- i
	}
	close(work)
	workers.Wait()
	return context.Cause(ctx)
}

// errDamaged means that a fetched file has the wrong length or checksum.
var errDamaged = errors.New("the file is damaged")

// fetch downloads a file into dir and verifies it. The pieces of a segment are written into one file. paced is
// for a download beside running tasks; see pacedWriter.
func fetch(ctx context.Context, files keyed.Files, f manifestFile, dir string, paced bool) error {
	path, at := filepath.Join(dir, f.Name), int64(0)
	mode := os.O_WRONLY | os.O_CREATE | os.O_EXCL
	p, ok := pieceOf(f.Name)
	if ok {
		path, at = filepath.Join(dir, hashlog.Name(p.seq)), p.from
		mode = os.O_WRONLY | os.O_CREATE
	}
	fail := func(err error) error { return fmt.Errorf("fetch %s from %s: %w", f.Name, f.Path, err) }
	out, err := os.OpenFile(path, mode, 0o600)
	if err != nil {
		return fail(err)
	}
	if f.Path == "" {
		_, err := out.WriteAt(f.Inline, at)
		if err := errors.Join(err, out.Close()); err != nil {
			return fail(err)
		}
		return nil
	}
	in, err := files.Open(ctx, f.Path)
	if err != nil {
		return fail(errors.Join(err, out.Close()))
	}
	defer func() { _ = in.Close() }() // read-only
	sum, left := newSum(), &io.LimitedReader{R: in, N: f.Length + 1}
	stored := io.TeeReader(left, sum)
	var to io.Writer = io.NewOffsetWriter(out, at)
	if paced {
		to = &pacedWriter{to: to, sync: func() error { return fsync.Data(out) }}
	}
	var unpacked error
	if p.s2 {
		unpacked = decompress(to, stored, p.to-p.from)
		_, err = io.Copy(io.Discard, stored) // read the rest, because a checksum error is more informative
	} else {
		_, err = io.Copy(to, stored)
	}
	if err := errors.Join(err, out.Close()); err != nil {
		return fail(err)
	}
	if n := f.Length + 1 - left.N; n != f.Length {
		return fail(fmt.Errorf("%w: it has not %d bytes (read %d)", errDamaged, f.Length, n))
	}
	if got := sum.Sum32(); got != f.CRC32C {
		return fail(fmt.Errorf("%w: the checksum of its %d bytes is %08x, not %08x", errDamaged, f.Length, got, f.CRC32C))
	}
	if unpacked != nil {
		return fail(unpacked)
	}
	return nil
}
