package main

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"strconv"
	"time"
	_ "time/tzdata" // workers need no zone files

	"github.com/flink-go/flink-go/api/stream"
)

// randomInput returns splits that are each in time order. They overlap, and their names say nothing about their times.
func randomInput(random *rand.Rand) [][]event {
	zones := []string{"Europe/Berlin", "America/New_York", "Australia/Lord_Howe", "UTC"}
	splits := make([][]event, 4+random.IntN(5))
	for i := range splits {
		at := 10_000 + random.Int64N(20_000)
		for range 20 + random.IntN(30) {
			at += random.Int64N(400)
			zone, err := time.LoadLocation(zones[random.IntN(len(zones))])
			if err != nil {
				panic(err)
			}
			e := event{key: random.Int64N(keys), time: at, local: time.Unix(1.7e9+random.Int64N(3e7), at).In(zone)}
			for range 1 + random.IntN(4) {
				e.items = append(e.items, random.Int64N(100))
			}
			splits[i] = append(splits[i], e)
		}
	}
	return splits
}

// source reads the splits. With crash, it fails once in split 0, a few records after a checkpoint.
func source[T any](s shape[T], splits [][]event, crash bool) stream.Source[T] {
	return stream.Source[T]{
		Name: "events", Bounded: true,
		Enumerate: func(_ *stream.RuntimeContext, found func(...stream.Split)) error {
			var all []stream.Split
			for i := range splits {
				all = append(all, stream.Split{ID: strconv.Itoa(i), Data: []byte{byte(i)}})
			}
			found(all...)
			return nil
		},
		OpenSplit: func(ctx *stream.RuntimeContext, split stream.Split) (stream.Reader[T], error) {
			next, _ := binary.Uvarint(split.Position)
			crashes := crash && split.Data[0] == 0 && ctx.Attempt() == 0
			return &reader[T]{shape: s, events: splits[split.Data[0]], next: int(next), crashes: crashes}, nil
		},
	}
}

const (
	checkpointAt = 10
	crashAt      = 15
)

type reader[T any] struct {
	shape       shape[T]
	events      []event
	next        int
	buffer      T
	crashes     bool
	checkpoints int // completed while the reader was at checkpointAt
}

func (r *reader[T]) Next(v *T) (int64, stream.Status, error) {
	switch {
	case r.crashes && r.next == checkpointAt && r.checkpoints < 2: // the first one may have begun earlier
		return 0, stream.IdleUntil(time.Now().Add(5 * time.Millisecond)), nil
	case r.crashes && r.next == crashAt:
		return 0, stream.End, errors.New("planned crash")
	case r.next == len(r.events):
		return 0, stream.End, nil
	}
	e := r.events[r.next]
	r.next++
	r.shape.store(&r.buffer, e)
	*v = r.buffer
	return e.time, stream.Record, nil
}

func (r *reader[T]) NotifyCheckpointComplete(int64) error {
	if r.next == checkpointAt {
		r.checkpoints++
	}
	return nil
}

func (r *reader[T]) Position() ([]byte, error) { return binary.AppendUvarint(nil, uint64(r.next)), nil }

func (r *reader[T]) Close() error { return nil }
