package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"strconv"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/test/chaos/model"
)

func readOutside(path string) (o model.Outside, err error) {
	content, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(content, &o)
	}
	return o, err
}

// callService stands for a call to another system, which the generator can slow down or break.
func callService(path string) error {
	o, err := readOutside(path)
	if o.Slow {
		<-time.After(time.Second / 2)
	}
	if o.Failing {
		return errors.New("the service refuses the call")
	}
	return err
}

func partitions(j model.Job) stream.Source[model.Record] {
	return stream.Source[model.Record]{
		Name: "partitions",
		Enumerate: func(_ *stream.RuntimeContext, found func(...stream.Split)) error {
			var splits []stream.Split
			for i := range model.Partitions {
				splits = append(splits, stream.Split{ID: strconv.Itoa(i), Data: []byte{byte(i)}})
			}
			found(splits...)
			return nil
		},
		OpenSplit: func(_ *stream.RuntimeContext, s stream.Split) (_ stream.Reader[model.Record], err error) {
			r := &reader{outside: j.Outside, partition: int64(s.Data[0]), next: j.First}
			if s.Position != nil {
				r.next, err = strconv.ParseInt(string(s.Position), 10, 64)
			}
			return r, err
		},
	}
}

type reader struct {
	outside               string
	partition, next, head int64
}

func (r *reader) Next(v *model.Record) (int64, stream.Status, error) {
	if r.next >= r.head {
		o, err := readOutside(r.outside)
		r.head = o.Head
		if r.next >= r.head {
			return 0, stream.IdleUntil(time.Now().Add(time.Second / 2)), err
		}
	}
	*v = model.Input(r.partition, r.next)
	r.next++
	return stream.NoTimestamp, stream.Record, nil
}

func (r *reader) Position() ([]byte, error) { return strconv.AppendInt(nil, r.next, 10), nil }
func (r *reader) Close() error              { return nil }

func withFlakyCommits(sink stream.Sink[model.Line]) stream.Sink[model.Line] {
	return func(ctx *stream.RuntimeContext) (stream.Writer[model.Line], error) {
		w, err := sink(ctx)
		if err != nil {
			return nil, err
		}
		return &flakyWriter{transactional: w.(transactional)}, nil
	}
}

type transactional interface {
	stream.Writer[model.Line]
	stream.Transactional
	stream.CheckpointedFunction
}

type flakyWriter struct {
	transactional
	commits int
}

var errNoAnswer = errors.New("no answer")

// Commit is slow. Of four calls, one fails without effect, and one after its effect.
func (w *flakyWriter) Commit(ctx context.Context, t stream.Transaction) error {
	<-time.After(100 * time.Millisecond)
	w.commits++
	if w.commits%4 == 1 {
		return errNoAnswer
	}
	err := w.transactional.Commit(ctx, t)
	if err == nil && w.commits%4 == 3 {
		return errNoAnswer
	}
	return err
}
