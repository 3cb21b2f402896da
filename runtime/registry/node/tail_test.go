package node

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/fsync"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

func wantLog(t *testing.T, s *store, want []*raft.Log) {
	t.Helper()
	first, _ := s.FirstIndex()
	last, _ := s.LastIndex()
	if first != want[0].Index || last != want[len(want)-1].Index {
		t.Fatalf("entries %d to %d, want %d from %d", first, last, len(want), want[0].Index)
	}
	for _, w := range want {
		var got raft.Log
		if err := s.GetLog(w.Index, &got); err != nil || got.Term != w.Term || !bytes.Equal(got.Data, w.Data) {
			t.Fatalf("entry %d is of term %d, want %d: %v", w.Index, got.Term, w.Term, err)
		}
	}
}

// A power cut may keep any of the sectors that were being written. A slice is the model of the log.
func TestPowerCutsLoseNoStoredEntry(t *testing.T) {
	path, random := filepath.Join(t.TempDir(), "log.db"), rand.New(rand.NewPCG(1, 4))
	s, err := openStore(path, true)
	check(t, err)
	log, torn, tailPath := []*raft.Log{{Index: 1}}, 0, s.file.tailPath()
	check(t, s.StoreLogs(log))
	for term := range uint64(max(4**flips, 200)) { // Few writes are torn.
		var batch []*raft.Log
		for i := range 1 + random.Uint64N(3) {
			data := bytes.Repeat([]byte{byte(term)}, random.IntN(1<<random.IntN(18)))
			batch = append(batch, &raft.Log{Index: log[len(log)-1].Index + 1 + i, Term: term, Data: data})
		}
		before, err := os.ReadFile(tailPath)
		check(t, err)
		check(t, s.StoreLogs(batch))
		log = append(log, batch...)
		cut := random.IntN(len(log))
		switch random.IntN(12) {
		case 0:
			check(t, s.DeleteRange(0, log[cut].Index-1))
			log = log[cut:]
		case 1:
			check(t, s.DeleteRange(log[cut].Index+1, log[len(log)-1].Index))
			log = log[:cut+1]
		case 2, 3:
			check(t, s.file.close())
			after, err := os.ReadFile(tailPath)
			check(t, err)
			disk := slices.Clone(after)
			for at := 0; at < len(disk) && len(*s.file.recent.Load()) > 0; at += sectorSize {
				if random.IntN(4) == 0 {
					copy(disk[at:], before[at:at+sectorSize])
				}
			}
			if !bytes.Equal(disk, after) {
				log, torn = log[:len(log)-len(batch)], torn+1
			}
			check(t, os.WriteFile(tailPath, disk, 0o600))
			s, err = openStore(path, true)
			check(t, err)
		}
		wantLog(t, s, log)
	}
	closeNode(t, s)
	if torn == 0 {
		t.Error("no write was torn")
	}
}

func TestDamagedTailIsRefused(t *testing.T) {
	dir := t.TempDir()
	n := fillRegistry(t, dir)
	killed := load(t, os.DirFS(dir))
	closeNode(t, n)
	if openDamaged(t, killed, tailName, bytes.Clone) {
		t.Fatal("an intact directory is refused")
	}
	random := rand.New(rand.NewPCG(1, 5))
	flip := func(b []byte) []byte { b[random.IntN(40*sectorSize)] ^= 1 << random.IntN(8); return b }
	for i, damage := range append(slices.Repeat([]func([]byte) []byte{flip}, *flips),
		func([]byte) []byte { return nil },
		func(b []byte) []byte { return b[:3*sectorSize] },
		func(b []byte) []byte { return make([]byte, len(b)) },
		func(b []byte) []byte { copy(b, b[len(b)-sectorSize:]); return b },
	) {
		if !openDamaged(t, killed, tailName, damage) {
			t.Errorf("damage %d goes unnoticed", i)
		}
	}
	if _, err := unchecked(tailMark.key, tailMark.value); err == nil {
		t.Error("an earlier release would open the log without its tail")
	}
}

func TestLostWriteWithinTheTailIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), tailName)
	w, err := createTail(path)
	check(t, err)
	defer closeNode(t, w.file)
	w.follows, w.next = 5, 1
	check(t, w.append(encodeBatch([]pair{{indexKey(2), []byte("x")}})))
	for transaction, want := range map[uint64]string{5: "outdated", 4: "the log ends with 4"} {
		if _, err := readTail(path, transaction); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("after transaction %d: %v", transaction, err)
		}
	}
}

func TestCostOfACheckpointPointer(t *testing.T) {
	g := newGroup(t, 3, nil)
	leader := g.leader()
	readAtAll := func() {
		for _, id := range g.ids() {
			value(t, g.node(id), "a")
		}
	}
	for _, id := range g.ids() {
		for changed := leader.replica.Changed(); leader.announced(id) == nil; changed = leader.replica.Changed() {
			<-changed
		}
	}
	readAtAll()
	const pointers = 20
	syncs, index := fsync.Count(), leader.raft.Load().LastIndex()
	for i := range int64(pointers) {
		cmd := registry.NewCommand(leader.replica.Leader().GetEpoch())
		cmd.Operations = append(cmd.Operations,
			registry.Put(registry.CheckpointsKey(core.JobID{1}), &pb.CheckpointPointers{Next: i + 1}))
		mustCommit(t, leader, cmd)
		if leader.notifier.untold.Load() == nil {
			t.Fatal("the followers got a message of its own for the commit")
		}
		readAtAll()
		if leader.notifier.untold.Load() != nil {
			t.Fatal("a follower's read had to wait for Raft's timer")
		}
	}
	syncs, index = fsync.Count()-syncs, leader.raft.Load().LastIndex()-index
	if index != pointers || syncs != 3*pointers {
		t.Errorf("%d pointers took %d entries and %d syncs of tails on three members", pointers, index, syncs)
	}
}
