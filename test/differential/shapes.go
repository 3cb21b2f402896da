package main

import (
	"encoding/binary"
	"net/netip"
	"time"
)

// shape stores events in records of type T.
type shape[T any] struct {
	name string
	// store overwrites *v and reuses as much of its memory as it can.
	store func(v *T, e event)
	// load returns an event that shares no memory with v.
	load func(v T) event
}

var garbage = event{key: 1, time: -1, items: []int64{-1, -2, -3, -4, -5}}

// consume loads a record and then overwrites its memory, as its owner may.
func (s shape[T]) consume(v T) event {
	e := s.load(v)
	s.store(&v, garbage)
	return e
}

func (s shape[T]) fresh(e event) (v T) {
	s.store(&v, e)
	return v
}

type localTime time.Time

type visit struct {
	Key, Time int64
	Local     localTime
	First     *int64
	Rest      []int64
	Lengths   map[netip.Addr]any
}

var host = netip.MustParseAddr("2001:db8::1")

// nested is a struct with a named time, a pointer, a slice and a map.
var nested = shape[visit]{"struct",
	func(v *visit, e event) {
		if v.First == nil {
			v.First, v.Lengths = new(int64), map[netip.Addr]any{}
		}
		v.Key, v.Time, v.Local, *v.First = e.key, e.time, localTime(e.local), e.items[0]
		v.Rest, v.Lengths[host] = append(v.Rest[:0], e.items[1:]...), len(e.items)
	},
	func(v visit) event {
		items := make([]int64, v.Lengths[host].(int))
		copy(items, append([]int64{*v.First}, v.Rest...))
		return event{v.Key, v.Time, time.Time(v.Local), items}
	},
}

// dynamic is a document without a schema.
var dynamic = shape[map[string]any]{"map[string]any",
	func(v *map[string]any, e event) {
		if *v == nil {
			*v = map[string]any{"items": []any{}}
		}
		m := *v
		items := m["items"].([]any)[:0]
		for _, item := range e.items {
			items = append(items, float64(item))
		}
		m["key"], m["time"], m["local"], m["items"] = e.key, e.time, e.local, items
	},
	func(m map[string]any) event {
		e := event{key: m["key"].(int64), time: m["time"].(int64), local: m["local"].(time.Time)}
		for _, item := range m["items"].([]any) {
			e.items = append(e.items, int64(item.(float64)))
		}
		return e
	},
}

type packet struct {
	Local   time.Time
	Payload []byte
}

// linked is a pointer to bytes.
var linked = shape[*packet]{"pointer",
	func(v **packet, e event) {
		if *v == nil {
			*v = new(packet)
		}
		p := *v
		p.Local, p.Payload = e.local, p.Payload[:0]
		for _, n := range append([]int64{e.key, e.time}, e.items...) {
			p.Payload = binary.LittleEndian.AppendUint64(p.Payload, uint64(n))
		}
	},
	func(p *packet) event {
		var numbers []int64
		for b := p.Payload; len(b) > 0; b = b[8:] {
			numbers = append(numbers, int64(binary.LittleEndian.Uint64(b)))
		}
		return event{numbers[0], numbers[1], p.Local, numbers[2:]}
	},
}
