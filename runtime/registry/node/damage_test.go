package node

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/hashicorp/raft"

	"github.com/flink-go/flink-go/internal/testkit/prereq"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

var flips = flag.Int("flips", prereq.Size(10, 50), "number of random bit flips per file of a registry")

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

const filled = 60

// writeRegistry writes two snapshots and a compacted log of several pages. It also wrote testdata/v1.zip, in the
// release before the checksums of log.db and meta.json.
func writeRegistry(t *testing.T, dir string) { closeNode(t, fillRegistry(t, dir)) }

// fillRegistry leaves the member running. A copy of its directory is testdata/tail1.zip.
func fillRegistry(t *testing.T, dir string) *Node {
	n, err := Open(Config{ID: "jm", Dir: dir, SnapshotEvery: 20})
	check(t, err)
	for i := range filled {
		mustCommit(t, n, put(fmt.Sprint("topic-", i), strings.Repeat("x", 2*i)))
		if i == 15 || i == 35 {
			check(t, n.raft.Load().Snapshot().Error())
		}
	}
	return n
}

// load reads a directory into memory, without the 16 MiB that bbolt allocates ahead.
func load(t *testing.T, dir fs.FS) fstest.MapFS {
	t.Helper()
	files := fstest.MapFS{}
	for _, name := range append(glob(t, dir, "snapshots/*/*"), glob(t, dir, "log.*")...) {
		b, err := fs.ReadFile(dir, name)
		check(t, err)
		const spare = 32 << 10
		files[name] = &fstest.MapFile{Data: b[:min(len(b), len(bytes.TrimRight(b, "\x00"))&^4095+spare)]}
	}
	return files
}

// eachFormat runs a test on a directory of this release and on a sample of each format.
func eachFormat(t *testing.T, test func(t *testing.T, intact fs.FS)) {
	t.Run("current", func(t *testing.T) {
		dir := t.TempDir()
		writeRegistry(t, dir)
		test(t, load(t, os.DirFS(dir)))
	})
	for _, format := range []string{"v1", "tail1"} {
		t.Run(format, func(t *testing.T) {
			old, err := zip.OpenReader("testdata/" + format + ".zip")
			check(t, err)
			defer old.Close()
			test(t, load(t, old))
		})
	}
}

// openDamaged opens a copy of a directory in which one file is changed, or removed if damage returns nil. The member
// must either have all entries, or refuse to start with an error that names the file and the remedy.
func openDamaged(t *testing.T, intact fs.FS, file string, damage func([]byte) []byte) (refused bool) {
	t.Helper()
	dir := t.TempDir()
	defer os.RemoveAll(dir)
	check(t, os.CopyFS(dir, intact))
	b, err := fs.ReadFile(intact, file)
	check(t, errors.Join(err, os.Remove(filepath.Join(dir, file))))
	if b = damage(b); b != nil {
		check(t, os.WriteFile(filepath.Join(dir, file), b, 0o600))
	}
	n, err := Open(Config{ID: "jm", Dir: dir})
	if err != nil {
		for _, want := range []string{dir, filepath.Base(file), "flink-go run -s"} {
			if !strings.Contains(err.Error(), want) {
				t.Fatalf("%q is missing in: %v", want, err)
			}
		}
		return true
	}
	defer closeNode(t, n)
	entries, _, err := n.Read(within(t), &pb.ReadEntriesRequest{Kind: topics})
	if err != nil || len(entries) != filled {
		t.Fatalf("with a damaged %s the registry has %d of %d entries: %v", file, len(entries), filled, err)
	}
	for _, e := range entries {
		if v := string(e.GetValue()); e.GetKey().GetName() != fmt.Sprint("topic-", len(v)/2) || strings.Trim(v, "x") != "" {
			t.Fatalf("with a damaged %s the registry has %v", file, e)
		}
	}
	return false
}

func glob(t *testing.T, dir fs.FS, pattern string) []string {
	t.Helper()
	files, err := fs.Glob(dir, pattern)
	check(t, err)
	return files
}

func TestDamagedSnapshotIndex(t *testing.T) {
	eachFormat(t, func(t *testing.T, intact fs.FS) {
		raise := func(b []byte) []byte { return bytes.Replace(b, []byte(`"Index":`), []byte(`"Index":1`), 1) }
		metas := glob(t, intact, "snapshots/*/meta.json")
		if openDamaged(t, intact, metas[0], raise) {
			t.Error("refused although the newer snapshot is intact")
		}
		if !openDamaged(t, intact, metas[1], raise) {
			t.Error("opened although the log does not reach back to the older snapshot")
		}
	})
}

func TestLogReplacesADamagedSnapshot(t *testing.T) {
	dir := t.TempDir()
	writeRegistry(t, dir)
	n := alone(t, dir) // with the default SnapshotEvery the log is not compacted
	value(t, n, "a")
	check(t, errors.Join(n.raft.Load().Snapshot().Error(), n.Close()))
	newest := glob(t, os.DirFS(dir), "snapshots/*/state.bin")[1]
	if openDamaged(t, os.DirFS(dir), newest, func(b []byte) []byte { return b[1:] }) {
		t.Error("refused although the older snapshot and the log hold everything")
	}
}

func TestDamagedFiles(t *testing.T) {
	eachFormat(t, func(t *testing.T, intact fs.FS) {
		if openDamaged(t, intact, "log.db", bytes.Clone) {
			t.Fatal("an intact directory is refused")
		}
		random := rand.New(rand.NewPCG(1, 2))
		snapshot := glob(t, intact, "snapshots/*")[1]
		for _, file := range append([]string{"log.db"}, glob(t, intact, snapshot+"/*")...) {
			for range *flips {
				openDamaged(t, intact, file, func(b []byte) []byte {
					at := random.IntN(len(b))
					for b[at&^4095]|b[at&^4095+8] == 0 { // a page that was never written
						at = random.IntN(len(b))
					}
					if file == "log.db" && random.IntN(4) > 0 {
						at = at&^4095 + random.IntN(128) // page headers and element tables
					}
					b[at] ^= 1 << random.IntN(8)
					return b
				})
			}
			openDamaged(t, intact, file, func([]byte) []byte { return nil })
			openDamaged(t, intact, file, func(b []byte) []byte { return b[:0] })
			openDamaged(t, intact, file, func(b []byte) []byte { return b[:len(b)/3] })
		}
	})
}

// Freed pages keep earlier versions of the log, in which every entry has a valid checksum.
func TestOutdatedLogPage(t *testing.T) {
	dir := t.TempDir()
	writeRegistry(t, dir)
	size := os.Getpagesize()
	intact := load(t, os.DirFS(dir))
	for root := range len(intact["log.db"].Data) / size {
		openDamaged(t, intact, "log.db", func(b []byte) []byte {
			for page := range slices.Chunk(b, size) {
				if _, pointer, found := bytes.Cut(page, []byte("logs")); found {
					binary.NativeEndian.PutUint64(pointer, uint64(root))
				}
			}
			return b
		})
	}
}

// The checks at the start must accept every file that Raft can write.
func TestIntactLogsOpen(t *testing.T) {
	path, random := filepath.Join(t.TempDir(), "log.db"), rand.New(rand.NewPCG(1, 3))
	first, next := uint64(1), uint64(1)
	for range max(*flips, 50) {
		s, err := openStore(path, true)
		check(t, err)
		switch cut := first + random.Uint64N(next-first+1); random.IntN(6) {
		case 0:
			check(t, s.DeleteRange(first, cut-1))
			first = cut
		case 1:
			check(t, s.DeleteRange(cut, next))
			next = cut
		default:
			logs := make([]*raft.Log, 1+random.IntN(1<<random.IntN(10)))
			for i := range logs {
				logs[i] = &raft.Log{Index: next, Term: 1, Data: make([]byte, random.IntN(1<<random.IntN(15)))}
				next++
			}
			check(t, s.StoreLogs(logs))
		}
		if last, err := s.LastIndex(); err != nil || first < next && last != next-1 {
			t.Fatalf("last index %d, %v, want %d", last, err, next-1)
		}
		closeNode(t, s)
	}
}

func TestSnapshotsOfAGroupOpenWithoutChecksumFile(t *testing.T) {
	g := newGroup(t, 3, func(c *Config) { c.SnapshotEvery = 2 })
	mustCommit(t, g.leader(), put("a", "1"))
	for _, id := range g.ids() {
		value(t, g.nodes[id], "a")
		check(t, g.nodes[id].raft.Load().Snapshot().Error())
		g.kill(id)
		for _, file := range glob(t, os.DirFS(g.dirs[id]), "snapshots/*/meta.sum") {
			check(t, os.Remove(filepath.Join(g.dirs[id], file)))
		}
		if v := value(t, g.start(id, nil), "a"); v != "1" {
			t.Errorf("a = %q at %s", v, id)
		}
	}
}
