package state

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// Rows holds the states and timers of an operator: a row per key, a column per state. SetKey chooses the key that
// all of them speak of. The row is looked up at the first access only and once for all of them; reading what is not
// there makes no row. A row is freed when its last state is cleared and its last timer gone.
type Rows struct {
	Scope
	key    rawmem.Pointer // the current key
	hashOf func(k any) uint64
	table  table // of rowState
	// groups holds, per key group, the pages of its rows in order.
	groups    [][]uint32
	freePages []uint32    // of no key group; only on disk
	drops     uint64      // rows freed so far
	entered   rawmem.Slab // copies of inline keys, which are overwritten when their row is freed
}

// rowState is what is known of a row besides its key.
type rowState struct {
	present uint64 // a bit per column that has something for the key
	row     uint32 // its number: a page and the place in it
}

// Scope is the part of Rows that states and timers are bound to.
type Scope struct {
	backend *Backend
	where   position
	hash    uint64    // of the current key
	cur     *rowState // of the current key; nil if it has none or if it was not yet looked for
	changed bitmap    // the rows that have changed since Changes.Collect
	rows    *Rows
	pages   []page
	columns []anyColumn
	clock   func() int64
	now     int64
	nowRead bool      // now is that of the current record
	disk    *rowCache // nil: heap
	watch   *watch    // of a snapshot that is being written; nil: a row may be changed at once
	bound   []any     // what Attach was given
}

// position says what is known of the current key.
type position uint8

const (
	noKey position = iota
	unresolved
	resolved
)

// pageLen rows make a page, which belongs to one key group: so columns can be written by key group.
const pageLen = chunkLen

// pageWords is what a page takes of a bitmap.
const pageWords = pageLen / 64

// page is where pageLen rows come from.
type page struct {
	group  int32
	number uint32 // that of the first row within the key group
}

// anyColumn is a column, whatever its type.
type anyColumn interface {
	base() *column
	// Clear removes what the current key has.
	Clear()
	// forget gives the memory of a page back, in which no row is present.
	forget(page uint32)
	// load brings the elements of some rows into the processor's cache.
	load(rows []lookup) byte
	// appendCell appends what a row has, to a snapshot of the heap: what is too long for one piece from next on, which
	// begins at 0 and is so again when all was appended.
	appendCell(dst []byte, row, next uint32) ([]byte, uint32)
	// reader returns what reads a cell that appendCell wrote, under the schemas of was, into the state of the current
	// key, and adds it to what is there.
	reader(was *State) (func(src []byte) (n int, err error), error)
}

// NewRows returns the rows of b. A backend has one set of rows.
func NewRows(b *Backend, key reflect.Type) (*Rows, error) {
	if b.key != nil {
		return nil, errors.New("the backend has rows already")
	}
	t, err := KeyTypeOf(key)
	if err != nil {
		return nil, fmt.Errorf("key: %w", err)
	}
	r, err := makeRows(b, t)
	if err != nil {
		return nil, err
	}
	b.key = t.Schema()
	b.parts = append(b.parts, r)
	return r, nil
}

// makeRows returns rows that are not a part of b's snapshots.
func makeRows(b *Backend, key *Type) (*Rows, error) {
	t, err := newTable(b.owned, b.maxParallelism, key, reflect.TypeFor[rowState]())
	if err != nil {
		return nil, err
	}
	r := &Rows{key: key.layout.Unbox(key.NewScratch()), hashOf: key.Hash, table: t, groups: make([][]uint32, b.groups())}
	r.Scope = Scope{backend: b, rows: r}
	if b.disk != nil {
		r.disk = newRowCache(r)
	}
	return r, nil
}

// hiddenString has the size of a string's header, and no pointer. Something else must keep the bytes alive.
var hiddenString = reflect.TypeFor[[2]uintptr]()

// InlineKeys keeps string keys of up to n bytes within their rows, which saves an allocation per key and a cache miss
// per lookup. If no key is expected to be longer, the garbage collector need not scan the rows either. Call it before
// the first SetKey.
func (r *Rows) InlineKeys(n int, noneLonger bool) {
	t := &r.table
	if n == 0 || r.disk != nil || !t.key.layout.IsString() {
		return
	}
	t.inline = (n + 7) &^ 7 // the entry is padded anyway
	room := reflect.ArrayOf(t.inline, reflect.TypeFor[byte]())
	header := t.key.layout.Type()
	if t.hidesKeys = noneLonger; noneLonger {
		header = hiddenString
	}
	entry, offsets := structOf(header, reflect.TypeFor[rowState](), room)
	t.groups, t.inlineOffset = newGroups(len(t.groups), entry), offsets[2]
}

// HashBy replaces the hash of the key type. It is for keys made of a stream's key and something more, such as a window:
// the upper 32 bits of the hash must keep them in the key group of the stream's key. Call it before the first SetKey.
func (r *Rows) HashBy(hash func(k any) uint64) { r.hashOf = hash }

// SetKey makes *k, which has this hash, the current key. k may be the result of Key.
func (r *Rows) SetKey(k any, hash uint64) {
	if r.disk != nil {
		r.disk.leave()
	}
	r.hash, r.cur, r.where, r.nowRead = hash, nil, unresolved, false
	key := &r.table.key.layout
	if from := key.Unbox(k); from != r.key {
		key.Copy(r.key, from)
	}
}

// Key returns the current key, or the last one. The pointer is always the same. A caller that writes through it must
// call SetKey next.
func (r *Rows) Key() any { return r.table.key.layout.Box(r.key) }

// OnDisk reports whether the state is on disk.
func (r *Rows) OnDisk() bool { return r.disk != nil }

// Len returns the number of keys with a state or a timer; if state is on disk, of those in memory.
func (r *Rows) Len() int { return r.table.live }

// NoKey ends the context of the current key: access to a state panics until the next SetKey.
func (sc *Scope) NoKey() {
	if sc.disk != nil {
		sc.disk.leave()
	}
	sc.cur, sc.where = nil, noKey
	sc.nowRead = false
}

// HasKey tells whether there is a current key.
func (sc *Scope) HasKey() bool { return sc.where != noKey }

// Backend returns the backend of the rows.
func (sc *Scope) Backend() *Backend { return sc.backend }

// Attach keeps what a library of handles bound to the scope and returns its place.
func (sc *Scope) Attach(bound any) int {
	sc.bound = append(sc.bound, bound)
	return len(sc.bound) - 1
}

// Attached returns what was attached at a place, nil if there is no such place.
func (sc *Scope) Attached(i int) any {
	if sc == nil || uint(i) >= uint(len(sc.bound)) {
		return nil
	}
	return sc.bound[i]
}

// SetClock sets the processing time, in milliseconds since 1970, that states with a time to live go by.
func (sc *Scope) SetClock(now func() int64) { sc.clock = now }

// Now is the processing time of the current record in milliseconds: it is read once per record and never runs
// backwards. Without a clock it is 0.
func (sc *Scope) Now() int64 {
	if !sc.nowRead && sc.clock != nil {
		sc.now = max(sc.now, sc.clock())
		sc.nowRead = true
	}
	return sc.now
}

// find returns the row of the current key, nil if there is none. state is who asks.
func (sc *Scope) find(state string) *rowState {
	if sc.where == resolved {
		return sc.cur
	}
	return sc.resolve(state)
}

func (sc *Scope) resolve(state string) *rowState {
	if sc.where == noKey {
		panic(fmt.Errorf("state %q: there is no current key: use it while a record of a keyed stream is processed or a timer fires, not in Open, Finish or another goroutine", state))
	}
	sc.cur = sc.rows.lookup(sc.rows.key, sc.hash)
	sc.where = resolved
	return sc.cur
}

// take returns the row of the current key and makes it if there is none.
func (sc *Scope) take(state string) *rowState {
	if cur := sc.find(state); cur != nil {
		return cur
	}
	sc.cur = sc.rows.insert()
	return sc.cur
}

// settle frees a row that has become empty.
func (sc *Scope) settle(r *rowState) {
	if r.present == 0 {
		if sc.cur == r {
			sc.cur = nil
		}
		sc.rows.drop(r.row)
	}
}

// lookup returns the row of the key at k, nil if there is none.
func (r *Rows) lookup(k rawmem.Pointer, hash uint64) *rowState {
	t := &r.table
	if _, e := t.groups[t.groupOf(hash)].find(&t.key.layout, k, uint32(hash)); e != nil {
		return r.stateOf(e)
	}
	return nil
}

// insert makes a row for the current key.
func (r *Rows) insert() *rowState {
	g := r.table.groupOf(r.hash)
	number, e := r.table.insert(g, r.key, r.hash)
	if int(number/pageLen) >= len(r.groups[g]) {
		p := r.newPage()
		r.groups[g] = append(r.groups[g], p)
		r.pages[p] = page{int32(g), number / pageLen * pageLen}
	}
	state := r.stateOf(e)
	state.row = r.groups[g][number/pageLen]*pageLen + number%pageLen
	return state
}

func (r *Rows) newPage() uint32 {
	if last := len(r.freePages) - 1; last >= 0 {
		p := r.freePages[last]
		r.freePages = r.freePages[:last]
		return p
	}
	r.pages = append(r.pages, page{})
	return uint32(len(r.pages) - 1)
}

// freeGroup gives all memory of a key group without rows back.
func (r *Rows) freeGroup(g int) {
	r.freePages = append(r.freePages, r.groups[g]...)
	r.groups[g] = nil
	r.table.groups[g] = group{elem: r.table.groups[g].elem}
}

// entry returns the table entry of a row in use, which is also the address of its key.
func (r *Rows) entry(row uint32) rawmem.Pointer {
	p := &r.pages[row/pageLen]
	return r.table.groups[p.group].at(p.number + row%pageLen)
}

func (r *Rows) stateOf(entry rawmem.Pointer) *rowState {
	return (*rowState)(rawmem.Add(entry, r.table.valueOffset))
}

func (r *Rows) state(row uint32) *rowState { return r.stateOf(r.entry(row)) }

func (r *Rows) hashAt(k rawmem.Pointer) uint64 { return r.hashOf(r.table.key.layout.Box(k)) }

// drop frees a row.
func (r *Rows) drop(row uint32) {
	r.drops++
	p := r.pages[row/pageLen]
	r.table.remove(int(p.group), p.number+row%pageLen, r.hashAt(r.entry(row)))
	if t := &r.table.groups[p.group]; t.live == 0 {
		for _, page := range r.groups[p.group][(t.room()+pageLen-1)/pageLen:] {
			for _, c := range r.columns {
				c.forget(page)
			}
		}
	}
}

// enter makes the key of a row the current one.
func (r *Rows) enter(row uint32) {
	e := r.entry(row)
	if r.table.inline > 0 {
		*(*string)(r.key) = r.entered.Clone(*(*string)(e))
	} else {
		r.table.key.layout.Copy(r.key, e)
	}
	r.hash, r.cur, r.where, r.nowRead = r.hashAt(e), r.stateOf(e), resolved, false
}
