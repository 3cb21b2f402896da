// Command oracle defines the benchmark input and computes the correct count and checksum of each workload, in one
// goroutine and in the simplest way. It shares no code with any engine. ../expected.json holds its results.
//
//	oracle [-n events] [query ...]   one JSON line per Nexmark query
//	oracle -words dir                writes the input of wordcount to dir and prints its count and checksum
//
// An event is a pure function of its number. Of 50 events, one is a person, three are auctions and the rest are bids;
// 100 events share a millisecond of event time. The checksum is a wrapping sum over result rows, so it does not depend
// on their order. Every engine generates full records and projects them to the same columns before a shuffle.
package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

const t0 = 1_700_000_000_000

type person struct {
	id                                   uint64
	name, email, creditCard, city, state string
	dateTime                             uint64
	extra                                string
}

type auction struct {
	id                                                       uint64
	itemName, description                                    string
	initialBid, reserve, dateTime, expires, seller, category uint64
	extra                                                    string
}

type bid struct {
	auction, bidder, price uint64
	channel, url           string
	dateTime               uint64
	extra                  string
}

func mix(x uint64) uint64 {
	x += 0x9E3779B97F4A7C15
	x = (x ^ x>>30) * 0xBF58476D1CE4E5B9
	x = (x ^ x>>27) * 0x94D049BB133111EB
	return x ^ x>>31
}

func h(n, f uint64) uint64 { return mix(n*16 + f) }

func fnv(s string) uint64 {
	x := uint64(0xcbf29ce484222325)
	for i := 0; i < len(s); i++ {
		x = (x ^ uint64(s[i])) * 0x100000001b3
	}
	return x
}

var (
	cities   = []string{"Phoenix", "Los Angeles", "San Francisco", "Boise", "Portland", "Bend", "Redmond", "Seattle", "Kent", "Cheyenne"}
	states   = []string{"AZ", "CA", "ID", "OR", "WA", "WY"}
	channels = []string{"Google", "Facebook", "Baidu", "Apple"}
)

const (
	x100 = "xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx"
	d100 = "dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd"
)

// event returns event n; one of the three is not nil.
func event(n uint64) (*person, *auction, *bid) {
	e, r := n/50, n%50
	ts := t0 + n/100
	persons := e + 1
	auctions := e*3 + min(r, 3)
	switch {
	case r == 0:
		p := &person{id: 1000 + e, city: cities[h(n, 2)%10], state: states[h(n, 3)%6], dateTime: ts, extra: x100}
		p.name = "p" + strconv.FormatUint(p.id, 10)
		p.email = p.name + "@x.example"
		p.creditCard = fmt.Sprintf("%016d", h(n, 1)%1e16)
		return p, nil, nil
	case r < 4:
		a := &auction{id: 1000 + e*3 + (r - 1), description: d100, initialBid: 1 + h(n, 1)%1000, dateTime: ts,
			expires: ts + 1 + h(n, 3)%20000, category: 10 + h(n, 4)%5, extra: x100 + x100}
		a.itemName = "item" + strconv.FormatUint(a.id, 10)
		a.reserve = a.initialBid + h(n, 2)%1000
		if h(n, 5)%4 != 0 {
			a.seller = 1000 + (persons-1)/100*100
		} else {
			a.seller = 1000 + (persons - 1) - h(n, 6)%min(persons, 1000)
		}
		return nil, a, nil
	default:
		b := &bid{price: 100 + h(n, 5)%10_000_000, channel: channels[h(n, 6)%4], dateTime: ts, extra: x100[:32]}
		if h(n, 1)%2 != 0 {
			b.auction = 1000 + (auctions-1)/100*100
		} else {
			b.auction = 1000 + (auctions - 1) - h(n, 2)%min(auctions, 100)
		}
		if h(n, 3)%4 != 0 {
			b.bidder = 1000 + (persons-1)/100*100 + 1
		} else {
			b.bidder = 1000 + (persons - 1) - h(n, 4)%min(persons, 1000)
		}
		b.url = "https://www.nexmark.example/item/" + strconv.FormatUint(b.auction, 10)
		return nil, nil, b
	}
}

// result collects the rows of a query.
type result struct{ count, checksum uint64 }

func (r *result) row(k ...uint64) {
	var x uint64
	for i, v := range k {
		x ^= mix(v * uint64(2*i+1))
	}
	r.count++
	r.checksum += x
}

// A query gets the events in order, then end.
type query interface {
	person(*person)
	auction(*auction)
	bid(*bid)
	end()
	rows() result
}

type base struct{ result }

func (*base) person(*person)   {}
func (*base) auction(*auction) {}
func (*base) bid(*bid)         {}
func (*base) end()             {}
func (b *base) rows() result   { return b.result }

type q0 struct{ base }

func (q *q0) bid(b *bid) { q.row(b.auction, b.bidder, b.price, b.dateTime) }

type q1 struct{ base }

func (q *q1) bid(b *bid) { q.row(b.auction, b.bidder, b.price*908/1000, b.dateTime) }

type q2 struct{ base }

func (q *q2) bid(b *bid) {
	if b.auction%123 == 0 {
		q.row(b.auction, b.price)
	}
}

// q3 joins at the end of input.
type q3 struct {
	base
	persons  map[uint64]*person
	auctions []*auction
}

func (q *q3) person(p *person) {
	if p.state == "OR" || p.state == "ID" || p.state == "CA" {
		q.persons[p.id] = p
	}
}

func (q *q3) auction(a *auction) {
	if a.category == 10 {
		q.auctions = append(q.auctions, a)
	}
}

func (q *q3) end() {
	for _, a := range q.auctions {
		if p := q.persons[a.seller]; p != nil {
			q.row(fnv(p.name), fnv(p.city), fnv(p.state), a.id)
		}
	}
}

// q5 keeps the counts of the windows that are open, by window end.
type q5 struct {
	base
	open map[uint64]map[uint64]uint64
	now  uint64
}

func (q *q5) bid(b *bid) {
	if b.dateTime > q.now {
		q.now = b.dateTime
		q.close()
	}
	for end := b.dateTime/2000*2000 + 2000; end <= b.dateTime+10000; end += 2000 {
		if q.open[end] == nil {
			q.open[end] = map[uint64]uint64{}
		}
		q.open[end][b.auction]++
	}
}

func (q *q5) close() {
	for end, counts := range q.open {
		if end > q.now {
			continue
		}
		var most uint64
		for _, c := range counts {
			most = max(most, c)
		}
		for a, c := range counts {
			if c == most {
				q.row(a, c, end)
			}
		}
		delete(q.open, end)
	}
}

func (q *q5) end() { q.now = ^uint64(0); q.close() }

type q7 struct {
	base
	windowEnd uint64
	best      []*bid
}

func (q *q7) bid(b *bid) {
	if end := b.dateTime/10000*10000 + 10000; end != q.windowEnd {
		q.end()
		q.windowEnd, q.best = end, nil
	}
	if len(q.best) > 0 && b.price > q.best[0].price {
		q.best = nil
	}
	if len(q.best) == 0 || b.price == q.best[0].price {
		q.best = append(q.best, b)
	}
}

func (q *q7) end() {
	for _, b := range q.best {
		q.row(b.auction, b.bidder, b.price, q.windowEnd)
	}
}

// q8 keeps the window in which each person came, and which rows were made.
type q8 struct {
	base
	persons  map[uint64]uint64
	auctions [][2]uint64 // seller, window start
}

func (q *q8) person(p *person) { q.persons[p.id] = p.dateTime / 10000 * 10000 }

func (q *q8) auction(a *auction) {
	q.auctions = append(q.auctions, [2]uint64{a.seller, a.dateTime / 10000 * 10000})
}

func (q *q8) end() {
	done := map[uint64]bool{}
	for _, a := range q.auctions {
		if start, ok := q.persons[a[0]]; ok && start == a[1] && !done[a[0]] {
			done[a[0]] = true
			q.row(a[0], start)
		}
	}
}

type session struct{ count, first, last uint64 }

type q11 struct {
	base
	open map[uint64]*session
}

func (q *q11) bid(b *bid) {
	s := q.open[b.bidder]
	if s != nil && b.dateTime > s.last+10000 { // windows [ts, ts+gap) that only touch are merged, as in Flink
		q.row(b.bidder, s.count, s.first, s.last+10000)
		s = nil
	}
	if s == nil {
		s = &session{first: b.dateTime}
		q.open[b.bidder] = s
	}
	s.count++
	s.last = b.dateTime
}

func (q *q11) end() {
	for bidder, s := range q.open {
		q.row(bidder, s.count, s.first, s.last+10000)
	}
}

type last struct{ price, dateTime uint64 }

type q18 struct {
	base
	last map[[2]uint64]last
}

func (q *q18) bid(b *bid) {
	k := [2]uint64{b.bidder, b.auction}
	if l, ok := q.last[k]; !ok || b.dateTime > l.dateTime || b.price > l.price {
		q.last[k] = last{b.price, b.dateTime}
	}
}

func (q *q18) end() {
	for k, l := range q.last {
		q.row(k[1], k[0], l.price, l.dateTime)
	}
}

// q20 relies on the order of events: an auction comes before its bids.
type q20 struct {
	base
	category map[uint64]uint64
}

func (q *q20) auction(a *auction) { q.category[a.id] = a.category }

func (q *q20) bid(b *bid) {
	c, ok := q.category[b.auction]
	if !ok {
		fail(fmt.Errorf("bid before auction %d", b.auction))
	}
	if c == 10 {
		q.row(b.auction, b.bidder, b.price, c)
	}
}

func newQuery(name string) query {
	switch name {
	case "q0":
		return &q0{}
	case "q1":
		return &q1{}
	case "q2":
		return &q2{}
	case "q3":
		return &q3{persons: map[uint64]*person{}}
	case "q5":
		return &q5{open: map[uint64]map[uint64]uint64{}}
	case "q7":
		return &q7{}
	case "q8":
		return &q8{persons: map[uint64]uint64{}}
	case "q11":
		return &q11{open: map[uint64]*session{}}
	case "q18":
		return &q18{last: map[[2]uint64]last{}}
	case "q20":
		return &q20{category: map[uint64]uint64{}}
	}
	fail(fmt.Errorf("unknown query %q", name))
	return nil
}

// words writes 10,000,000 lines of 8 words, line i to file i%8 of dir.
func words(dir string) error {
	const lines, files = 10_000_000, 8
	var text [files][]byte
	counts := map[string]uint64{}
	for i := range uint64(lines) {
		line := make([]string, 8)
		for j := range line {
			u := float64(h(i, uint64(j))>>11) / (1 << 53)
			line[j] = "w" + strconv.FormatUint(uint64(100000*(u*u*u)), 10)
			counts[line[j]]++
		}
		text[i%files] = append(append(text[i%files], strings.Join(line, " ")...), '\n')
	}
	size := 0
	for k := range text {
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("words-%d.txt", k)), text[k], 0o644); err != nil {
			return err
		}
		size += len(text[k])
	}
	var r result
	for word, c := range counts {
		r.row(fnv(word), c)
	}
	fmt.Printf(`{"job":"wordcount","lines":%d,"bytes":%d,"count":%d,"checksum":"%016x"}`+"\n", lines, size, r.count, r.checksum)
	return nil
}

func fail(err error) {
	fmt.Fprintln(os.Stderr, "oracle:", err)
	os.Exit(1)
}

func main() {
	n := flag.Uint64("n", 100_000, "number of events")
	dir := flag.String("words", "", "directory to write the text of wordcount to")
	flag.Parse()
	if *dir != "" {
		if err := words(*dir); err != nil {
			fail(err)
		}
		return
	}
	names := flag.Args()
	if len(names) == 0 {
		names = []string{"q0", "q1", "q2", "q3", "q5", "q7", "q8", "q11", "q18", "q20"}
	}
	queries := make([]query, len(names))
	for i, name := range names {
		queries[i] = newQuery(name)
	}
	for i := range *n {
		p, a, b := event(i)
		for _, q := range queries {
			switch {
			case p != nil:
				q.person(p)
			case a != nil:
				q.auction(a)
			default:
				q.bid(b)
			}
		}
	}
	for i, q := range queries {
		q.end()
		r := q.rows()
		fmt.Printf("{\"job\":\"%s\",\"events\":%d,\"count\":%d,\"checksum\":\"%016x\"}\n", names[i], *n, r.count, r.checksum)
	}
}
