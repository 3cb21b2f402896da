// Package registrytest (jobs do not need it) checks that a history of registry commands and reads under faults is
// linearizable.
package registrytest

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/retry"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

const topics = pb.RegistryKind_REGISTRY_KIND_TOPIC

// call is an operation on a register (a topic entry): a put, a read or a compare-and-swap.
type call struct {
	name string
	op   string // "put", "read", "swap"
	from string // for swap: the value that the client had read
	to   string
}

type answer struct {
	value   string
	swapped bool
	unknown bool
}

// registers returns the model. Every written value is unique, so a read identifies the write that it saw.
func registers() porcupine.Model {
	return porcupine.Model{
		Partition: func(h []porcupine.Operation) [][]porcupine.Operation {
			by := map[string][]porcupine.Operation{}
			for _, o := range h {
				by[o.Input.(call).name] = append(by[o.Input.(call).name], o)
			}
			return slices.Collect(maps.Values(by))
		},
		Init:              func() any { return "" },
		Step:              step,
		Equal:             func(a, b any) bool { return a == b },
		DescribeOperation: func(in, out any) string { return fmt.Sprintf("%+v -> %+v", in, out) },
	}
}

// step reports whether an operation's result is possible, and returns the register's next value. An unanswered write
// that never took effect is ordered after all other operations.
func step(state, input, output any) (possible bool, next any) {
	c, a, now := input.(call), output.(answer), state.(string)
	switch {
	case c.op == "read":
		return a.value == now, now
	case c.op == "put":
		return true, c.to
	case now == c.from:
		return a.unknown || a.swapped, c.to
	default:
		return !a.swapped, now
	}
}

// History records the operations of clients. Its methods may be called from any goroutine.
type History struct {
	start time.Time

	mu      sync.Mutex
	ops     []porcupine.Operation
	known   int
	open    map[string]int   // by register: writes in flight or without an answer
	final   map[string]int64 // revision of each register at the last ReadAll
	watches []watch
}

// watch is what one watcher has seen of the changes up to a revision.
type watch struct {
	upTo int64
	seen map[string]int64 // registers and their last revisions
}

// NewHistory returns an empty History.
func NewHistory() *History { return &History{start: time.Now(), open: map[string]int{}} }

// Age returns the time since the History was created.
func (h *History) Age() time.Duration { return time.Since(h.start) }

func (h *History) add(client int, c call, began time.Time, a answer) {
	if a.unknown && c.op == "read" {
		return // an unanswered read proves nothing, and each one would double the checker's search space
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	end := time.Since(h.start).Nanoseconds()
	if a.unknown {
		end = math.MaxInt64 // the write may still take effect
	} else {
		h.known++
		if c.op != "read" {
			h.open[c.name]--
		}
	}
	h.ops = append(h.ops, porcupine.Operation{ClientId: client, Input: c, Call: began.Sub(h.start).Nanoseconds(), Output: a, Return: end})
}

// maxOpen bounds the unanswered writes of one register. Each can take effect at any later time and so doubles the
// search; with this bound the check always decides.
const maxOpen = 6

// reserve counts a new open write of a register, or returns false if it has maxOpen already. Reads are not limited.
func (h *History) reserve(name string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.open[name] >= maxOpen {
		return false
	}
	h.open[name]++
	return true
}

// Run acts as one client until ctx ends. Each client needs a distinct id.
func (h *History) Run(ctx context.Context, seed uint64, id int, r registry.Registry) {
	random := rand.New(rand.NewPCG(seed, uint64(id)))
	for n := 0; ctx.Err() == nil; n++ {
		// Clients move to new registers every second, so that each register's history is quick to check.
		name := fmt.Sprintf("%d-%d", int(time.Since(h.start).Seconds()), random.IntN(3))
		fresh := fmt.Sprintf("%d.%d", id, n)
		one, cancel := context.WithTimeout(ctx, time.Duration(100+random.IntN(900))*time.Millisecond)
		began := time.Now()
		switch op := random.IntN(3); {
		case op == 0 && h.reserve(name):
			_, err := r.Commit(one, put(name, fresh))
			h.add(id, call{name: name, op: "put", to: fresh}, began, answer{unknown: err != nil})
		case op <= 1:
			value, _, err := read(one, r, name)
			h.add(id, call{name: name, op: "read"}, began, answer{value: value, unknown: err != nil})
		default:
			h.swap(one, r, id, name, fresh)
		}
		cancel()
		_ = retry.Sleep(ctx, time.Duration(random.IntN(8))*time.Millisecond)
	}
}

// swap reads a register and writes it unless another client has changed it meanwhile.
func (h *History) swap(ctx context.Context, r registry.Registry, id int, name, fresh string) {
	began := time.Now()
	value, revision, err := read(ctx, r, name)
	h.add(id, call{name: name, op: "read"}, began, answer{value: value, unknown: err != nil})
	if err != nil || !h.reserve(name) {
		return
	}
	cmd := put(name, fresh)
	cmd.Checks = append(cmd.Checks, &pb.RegistryCheck{Key: registry.TopicKey(name), Revision: revision})
	began = time.Now()
	_, err = r.Commit(ctx, cmd)
	a := answer{swapped: err == nil, unknown: err != nil && core.KindOf(err) != core.Conflict}
	h.add(id, call{name: name, op: "swap", from: value, to: fresh}, began, a)
}

func put(name, value string) *pb.RegistryCommand {
	c := registry.NewCommand(0)
	c.Operations = append(c.Operations, registry.PutBytes(registry.TopicKey(name), []byte(value)))
	return c
}

func read(ctx context.Context, r registry.Registry, name string) (value string, revision int64, err error) {
	entries, _, err := r.Read(ctx, &pb.ReadEntriesRequest{Kind: topics, Name: name})
	if err != nil || len(entries) == 0 {
		return "", 0, err
	}
	return string(entries[0].GetValue()), entries[0].GetRevision(), nil
}

// ReadAll reads all registers and adds the reads to the history, so that the final state is checked too.
func (h *History) ReadAll(ctx context.Context, id int, r registry.Registry) error {
	began := time.Now()
	entries, _, err := r.Read(ctx, &pb.ReadEntriesRequest{Kind: topics})
	if err != nil {
		return err
	}
	there, revisions := map[string]string{}, map[string]int64{}
	for _, e := range entries {
		there[e.GetKey().GetName()], revisions[e.GetKey().GetName()] = string(e.GetValue()), e.GetRevision()
	}
	h.mu.Lock()
	h.final = revisions
	names := map[string]bool{}
	for _, o := range h.ops {
		names[o.Input.(call).name] = true
	}
	h.mu.Unlock()
	for name := range names {
		h.add(id, call{name: name, op: "read"}, began, answer{value: there[name]})
	}
	return nil
}

// minAnswers is the number of answered operations that a meaningful history needs.
const minAnswers = 100

// Enough reports whether the history has enough answered operations for Check.
func (h *History) Enough() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.known >= minAnswers
}

// Check fails the test if the history is not linearizable, or if a watch has missed a change that ReadAll found.
func (h *History) Check(t testing.TB) {
	t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	result := porcupine.CheckOperationsTimeout(registers(), h.ops, 2*time.Minute)
	t.Logf("%d operations, %d of them answered: %s", len(h.ops), h.known, result)
	switch {
	case result == porcupine.Illegal:
		t.Error("the history is not linearizable")
		t.Logf("the registers at fault:\n%s", describeIllegal(h.ops))
	case result != porcupine.Ok:
		t.Error("the linearizability check did not finish in time")
	case h.known < minAnswers:
		t.Errorf("%d answers say nothing about a registry, want %d", h.known, minAnswers)
	}
	for _, w := range h.watches {
		for name, revision := range h.final {
			if revision <= w.upTo && w.seen[name] != revision {
				t.Errorf("a watch that is at revision %d has seen %s at %d last, and missed %d", w.upTo, name, w.seen[name], revision)
			}
		}
	}
}

// describeIllegal lists the operations of each register whose history is not linearizable, in the order of their calls.
func describeIllegal(ops []porcupine.Operation) string {
	var text strings.Builder
	model := registers()
	for _, register := range model.Partition(ops) {
		if porcupine.CheckOperationsTimeout(model, register, time.Minute) != porcupine.Illegal {
			continue
		}
		slices.SortFunc(register, func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })
		for _, o := range register {
			fmt.Fprintf(&text, "client %d, from %s to %s: %s\n", o.ClientId, time.Duration(o.Call),
				time.Duration(o.Return), model.DescribeOperation(o.Input, o.Output))
		}
	}
	return text.String()
}

// Watch watches all registers until ctx ends, and fails the test if a change is repeated or out of order. It returns
// the number of registers seen; Check verifies that none was missed.
func (h *History) Watch(ctx context.Context, t testing.TB, r registry.Registry) int {
	seen := map[string]int64{}
	revision := int64(0)
	for ctx.Err() == nil {
		a, err := r.Watch(ctx, &pb.WatchEntriesRequest{Kind: topics, After: revision, WaitMillis: 200})
		if err != nil {
			_ = retry.Sleep(ctx, 10*time.Millisecond)
			continue
		}
		if a.GetRevision() < revision {
			t.Errorf("a watch went back from revision %d to %d", revision, a.GetRevision())
		}
		for _, e := range a.GetEntries() {
			if !a.GetCompacted() && e.GetRevision() <= revision {
				t.Errorf("a watch after %d shows a change of %d", revision, e.GetRevision())
			}
			seen[e.GetKey().GetName()] = e.GetRevision()
		}
		revision = a.GetRevision()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.watches = append(h.watches, watch{revision, seen})
	return len(seen)
}
