// Package captures detects operators that two processes created in a different order, typically by ranging over a map.
//
// Operators that a loop creates can be identical in the JobGraph and differ only in what their functions captured. This
// package walks the captured values of such siblings side by side. Each value that differs between them gives one
// fingerprint, which has a digest of the values as a set and another of their order. Two processes disagree only if
// they have the same set in another order. Values that differ by themselves, such as a start time, never match as a
// set and are therefore ignored.
package captures

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"reflect"
	"runtime"
	"slices"

	"github.com/flink-go/flink-go/graph"
)

// Limits of the walk, per group of siblings.
const (
	maxDepth        = 16
	maxObjects      = 2000
	maxWords        = 64 // per object
	maxFingerprints = 128
	tinySize        = 16 // the allocator packs unrelated values without pointers into blocks of this size
)

// Fingerprint returns the fingerprints of all operators that share their call site with another one.
func Fingerprint(sg *graph.StreamGraph) ([]graph.Capture, error) {
	groups := siblings(sg)
	if len(groups) == 0 {
		return nil, nil
	}
	h, err := dumpHeap()
	if err != nil {
		return nil, fmt.Errorf("%s: cannot check that operators are created in the same order in every process: %w",
			groups[0][0].Position, err)
	}
	defer runtime.KeepAlive(sg)
	var all []graph.Capture
	for _, group := range groups {
		w := walker{heap: h, position: group[0].Position, seen: map[uint64]bool{}}
		for _, n := range sg.Nodes {
			w.seen[addressOf(n)] = true // nodes lead to the whole graph, and hold their own index
		}
		w.siblings(group)
		all = append(all, w.found...)
	}
	return all, nil
}

// Compare returns an error if own has the values of submitted in another order.
func Compare(submitted, own []graph.Capture) error {
	orders := make(map[string]string, len(submitted))
	for _, c := range submitted {
		orders[c.Set] = c.Order
	}
	for _, c := range own {
		if order, ok := orders[c.Set]; ok && order != c.Order {
			return fmt.Errorf("%s: the program created these operators in another order than in the client, probably "+
				"by ranging over a map: range over slices.Sorted(maps.Keys(m)) instead", c.Position)
		}
	}
	return nil
}

// siblings groups the nodes that one call site created, and leaves out those that are alone.
func siblings(sg *graph.StreamGraph) [][]*graph.StreamNode {
	var groups [][]*graph.StreamNode
	index := map[[2]string]int{}
	for _, n := range sg.Nodes {
		site := [2]string{n.Position, n.Verb}
		if _, ok := index[site]; !ok {
			index[site] = len(groups)
			groups = append(groups, nil)
		}
		groups[index[site]] = append(groups[index[site]], n)
	}
	return slices.DeleteFunc(groups, func(g []*graph.StreamNode) bool { return len(g) < 2 })
}

func addressOf(pointer any) uint64 { return uint64(reflect.ValueOf(pointer).Pointer()) }

// cursor is one sibling's position in the walk.
type cursor struct {
	place
	// path digests the differing scalars on the way here. Below a map's random seed all values are thus unique, and
	// the random layout of its entries cannot look like a permutation.
	path []byte
}

type walker struct {
	heap     heap
	position string
	seen     map[uint64]bool
	objects  int
	found    []graph.Capture
}

// siblings starts at the factory of each node, and at the key selector of its first input.
func (w *walker) siblings(group []*graph.StreamNode) {
	var factories, selectors []cursor
	for _, n := range group {
		factories = append(factories, cursor{place: w.heap.find(addressOf(&n.New))})
		if len(n.Inputs) > 0 { // the second word of an interface is its value
			selectors = append(selectors, cursor{place: w.heap.find(addressOf(&n.Inputs[0].Partition) + wordSize)})
		}
	}
	for i, roots := range [][]cursor{factories, selectors} {
		if len(roots) == len(group) && onHeap(roots) {
			w.pointer(roots, 0, fmt.Sprint(group[0].Verb, i), 0)
		}
	}
}

func onHeap(at []cursor) bool {
	return !slices.ContainsFunc(at, func(c cursor) bool { return c.object == nil })
}

// object compares the objects at the cursors word by word. route names the way to them.
func (w *walker) object(at []cursor, route string, depth int) {
	if w.objects++; w.objects > maxObjects || depth > maxDepth {
		return
	}
	words := maxWords
	for _, c := range at {
		words = min(words, len(c.rest())/wordSize)
	}
	below := slices.Clone(at)
	var pointers []int
	for i := range words {
		values, isPointer := column(at, i)
		switch {
		case !differ(values):
		case !slices.Contains(isPointer, false):
			pointers = append(pointers, i)
		case slices.Contains(isPointer, true):
		case slices.ContainsFunc(at, func(c cursor) bool { return c.maybeUnused(i) }):
			// Stale bytes are often small numbers, which two processes could have in another order by chance. Package
			// jobbinary starts a client so that freed objects leave only a constant. With zero, that makes two values.
			if distinct := slices.Compact(slices.Sorted(slices.Values(values))); len(distinct) >= max(len(at), 3) {
				w.record(at, fmt.Sprint(route, "/", i), func(s int) []byte { return encode(values[s]) })
			}
		default:
			w.record(at, fmt.Sprint(route, "/", i), func(s int) []byte { return encode(values[s]) })
			for s := range below {
				below[s].path = digest(below[s].path, encode(values[s]))
			}
		}
	}
	for _, i := range pointers {
		w.pointer(below, i, fmt.Sprint(route, "/", i), depth)
	}
}

// pointer follows the i-th word at the cursors.
func (w *walker) pointer(at []cursor, i int, route string, depth int) {
	addresses, _ := column(at, i)
	if !differ(addresses) || slices.ContainsFunc(addresses, func(a uint64) bool { return w.seen[a] }) {
		return
	}
	targets := make([]cursor, len(at))
	leaves := make([][]byte, len(at))
	for s, address := range addresses {
		targets[s] = cursor{w.heap.find(address), at[s].path}
		leaves[s] = leaf(address, targets[s].place, at[s].place, i)
	}
	if slices.ContainsFunc(leaves, func(l []byte) bool { return l != nil }) {
		w.record(at, route, func(s int) []byte { return leaves[s] })
		return
	}
	for _, address := range addresses {
		w.seen[address] = true
	}
	w.object(targets, route, depth+1)
}

// leaf returns the value that the i-th word after from points to, or nil if that is an object to descend into.
func leaf(address uint64, target, from place, i int) []byte {
	length, isPointer := from.word(i + 1)
	switch {
	case address == 0:
		return []byte{}
	case target.object == nil: // a constant or global; its distance from the code is the same in every process
		return encode(address - addressOf(Compare))
	case len(target.pointers) > 0, isClosure(target):
		return nil
	case !isPointer && length > 0 && length <= uint64(len(target.rest())): // a string or slice
		return target.rest()[:length]
	case len(target.content) <= tinySize: // only the first byte certainly belongs to the value
		return target.rest()[:1]
	}
	return nil
}

// isClosure tells whether the first word at p is the address of code.
func isClosure(p place) bool {
	code, _ := p.word(0)
	return runtime.FuncForPC(uintptr(code)) != nil
}

// record adds the fingerprint of one value per sibling, unless all are equal.
func (w *walker) record(at []cursor, route string, value func(sibling int) []byte) {
	same := true
	digests := make([][]byte, len(at))
	for s, c := range at {
		digests[s] = digest(c.path, value(s))
		same = same && bytes.Equal(value(s), value(0))
	}
	if same || len(w.found) == maxFingerprints {
		return
	}
	order := digest(digests...)
	slices.SortFunc(digests, bytes.Compare)
	set := digest(append(digests, []byte(w.position), []byte(route))...)
	w.found = append(w.found,
		graph.Capture{Position: w.position, Set: fmt.Sprintf("%.12x", set), Order: fmt.Sprintf("%.8x", order)})
}

func column(at []cursor, i int) (values []uint64, isPointer []bool) {
	values, isPointer = make([]uint64, len(at)), make([]bool, len(at))
	for s, c := range at {
		values[s], isPointer[s] = c.word(i)
	}
	return values, isPointer
}

func differ(values []uint64) bool {
	return slices.ContainsFunc(values, func(v uint64) bool { return v != values[0] })
}

func encode(v uint64) []byte { return binary.LittleEndian.AppendUint64(nil, v) }

func digest(parts ...[]byte) []byte {
	h := sha256.New()
	for _, p := range parts {
		h.Write(p)
	}
	return h.Sum(nil)
}
