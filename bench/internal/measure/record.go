package measure

import (
	"encoding/binary"
	"time"
)

// Phase says what a record of a pipeline benchmark is for.
type Phase byte

// The phases.
const (
	WarmUp Phase = iota
	Measured
	Last // the end of its sender's stream
)

// Stamp writes the header of a record, in little endian: when it is due in Unix nanoseconds, the subtask that sends it,
// its number among those from there to its receiver, and its phase. The rest is filler.
func Stamp(record []byte, due int64, sender uint32, number uint64, phase Phase) {
	binary.LittleEndian.PutUint64(record, uint64(due))
	binary.LittleEndian.PutUint32(record[8:], sender)
	binary.LittleEndian.PutUint64(record[12:], number)
	record[20] = byte(phase)
}

// Sent is the result of a sender.
type Sent struct {
	Count int64   `json:"sent"`
	Late  float64 `json:"late_p99_us"` // how far it was behind its schedule
	Err   string  `json:"err,omitempty"`
}

// Received is the result of a receiver.
type Received struct {
	Count    int64                `json:"count"`
	PerSec   float64              `json:"per_s"`
	Lost     int64                `json:"lost"`
	Repeated int64                `json:"dup"`
	Latency  Latency              `json:"lat"`
	Seconds  map[int64]*Histogram `json:"sec,omitempty"` // by the Unix second in which the records were due
}

// Meter takes the records of one receiving subtask.
type Meter struct {
	next           []uint64 // by sender
	ended          int
	lost, repeated int64
	first, last    int64
	seconds        map[int64]*Histogram
}

// NewMeter returns a Meter for so many sending subtasks.
func NewMeter(senders int) *Meter {
	return &Meter{next: make([]uint64, senders), seconds: map[int64]*Histogram{}}
}

// Take counts a record that has arrived, and reports whether all senders have ended.
func (m *Meter) Take(record []byte, now time.Time) bool {
	due, number := int64(binary.LittleEndian.Uint64(record)), binary.LittleEndian.Uint64(record[12:])
	next := &m.next[binary.LittleEndian.Uint32(record[8:])]
	if number < *next {
		m.repeated++
		return false
	}
	m.lost, *next = m.lost+int64(number-*next), number+1
	switch Phase(record[20]) {
	case WarmUp:
	case Measured:
		if m.last = now.UnixNano(); m.first == 0 {
			m.first = m.last
		}
		secondOf(m.seconds, due/1e9).Add(m.last - due)
	case Last:
		m.ended++
	}
	return m.ended == len(m.next)
}

func secondOf(seconds map[int64]*Histogram, second int64) *Histogram {
	h := seconds[second]
	if h == nil {
		h = &Histogram{}
		seconds[second] = h
	}
	return h
}

// Result sums up the meters of all subtasks.
func Result(meters ...*Meter) Received {
	r := Received{Seconds: map[int64]*Histogram{}}
	var all Histogram
	var first, last int64
	for _, m := range meters {
		for second, h := range m.seconds {
			all.Merge(h)
			secondOf(r.Seconds, second).Merge(h)
		}
		r.Lost, r.Repeated, last = r.Lost+m.lost, r.Repeated+m.repeated, max(last, m.last)
		if first == 0 || m.first != 0 && m.first < first {
			first = m.first
		}
	}
	r.Count, r.Latency = all.count, all.Latency()
	r.PerSec = float64(r.Count) / time.Duration(max(last-first, 1)).Seconds()
	return r
}
