package main

import (
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/state"
	"github.com/flink-go/flink-go/api/stream/window"
	"github.com/flink-go/flink-go/test/chaos/model"
)

type stageContext = *stream.Context[int64, model.Record]

func addStage(in keyed, kind model.Kind) records {
	switch kind {
	case model.Fold:
		return fold(in)
	case model.Recent:
		return recent(in)
	case model.Bucket:
		return bucket(in)
	case model.Async:
		return stream.Async(in.Stream(), stream.Call(func(_ context.Context, r model.Record) (model.Record, error) {
			<-time.After(time.Duration(r.Val%1500) * time.Millisecond)
			r.Val = model.Mix(r.Val, r.Seq)
			return r, nil
		}).Timeout(time.Hour))
	case model.Sleep:
		return stream.Map(in.Stream(), func(r model.Record) model.Record {
			<-time.After(10 * time.Millisecond)
			return r
		})
	case model.Window:
		return window.ProcessFunc(in, window.Tumbling(6*time.Millisecond),
			func(ctx *window.Context[int64, model.Record], all iter.Seq[model.Record]) error {
				for r := range all {
					ctx.Emit(r)
				}
				return nil
			})
	case model.EventTimer, model.ProcessingTimer:
		return stream.Process(in, &delay{kind, state.NewList[model.Record]("waiting")})
	}
	panic("unknown stage " + kind)
}

func fold(in keyed) records {
	folded := state.NewValue[int64]("folded")
	return stream.ProcessFunc(in, func(ctx stageContext, r model.Record) error {
		earlier, ok := folded.Get(ctx)
		if ok {
			r.Val = model.Mix(earlier, r.Val)
		}
		folded.Set(ctx, r.Val)
		ctx.Emit(r)
		return nil
	}, folded)
}

func recent(in keyed) records {
	list := state.NewList[int64]("recent")
	return stream.ProcessFunc(in, func(ctx stageContext, r model.Record) error {
		values := slices.Collect(list.All(ctx))
		if len(values) == model.RecentValues {
			list.Set(ctx, values[1:])
		}
		list.Add(ctx, r.Val)
		for _, v := range values {
			r.Val = model.Mix(r.Val, v)
		}
		ctx.Emit(r)
		return nil
	}, list)
}

func bucket(in keyed) records {
	buckets := state.NewMap[int64, int64]("buckets")
	return stream.ProcessFunc(in, func(ctx stageContext, r model.Record) error {
		earlier, ok := buckets.Get(ctx, r.Seq%model.Buckets)
		buckets.Put(ctx, r.Seq%model.Buckets, r.Val)
		if ok {
			r.Val = model.Mix(r.Val, earlier)
		}
		ctx.Emit(r)
		return nil
	}, buckets)
}

// delay holds records until a timer fires. Only the first of them sets one, so a lost timer stops its key for good.
type delay struct {
	kind    model.Kind
	waiting *state.List[model.Record]
}

func (d *delay) State() []state.Descriptor { return []state.Descriptor{d.waiting} }

func (d *delay) Process(ctx stageContext, r model.Record) error {
	d.waiting.Add(ctx, r)
	switch {
	case d.waiting.Len(ctx) > 1:
	case d.kind == model.EventTimer:
		ctx.SetTimer(time.UnixMilli(r.Seq + 2))
	default:
		ctx.SetProcessingTimer(time.Now().Add(time.Second))
	}
	return nil
}

func (d *delay) OnProcessingTimer(ctx stageContext, at time.Time) error { return d.OnTimer(ctx, at) }

func (d *delay) OnTimer(ctx stageContext, _ time.Time) error {
	for r := range d.waiting.All(ctx) {
		ctx.Emit(r)
	}
	d.waiting.Clear(ctx)
	return nil
}

func number(in keyed, j model.Job) *stream.Stream[model.Line] {
	type original struct{ Count, Spare int64 }
	type reordered struct{ Spare, Count int64 }
	type renamed struct{ Total, Spare int64 }
	type tagged struct {
		Total int64 `state:"was=Count"`
		Spare int64
	}
	switch j.Layout {
	case model.Tagged:
		return numberWith(in, j, func(s *tagged) *int64 { return &s.Total })
	case model.Reordered:
		return numberWith(in, j, func(s *reordered) *int64 { return &s.Count })
	case model.Renamed:
		return numberWith(in, j, func(s *renamed) *int64 { return &s.Total })
	default:
		return numberWith(in, j, func(s *original) *int64 { return &s.Count })
	}
}

func numberWith[S any](in keyed, j model.Job, count func(*S) *int64) *stream.Stream[model.Line] {
	return stream.Process(in, &numberer[S]{j, state.NewValue[S]("count"), count})
}

// numberer numbers the records of each key, so that the output shows the order in which they came.
type numberer[S any] struct {
	job   model.Job
	state *state.Value[S]
	count func(*S) *int64
}

func (n *numberer[S]) State() []state.Descriptor { return []state.Descriptor{n.state} }

func (n *numberer[S]) Open(*stream.RuntimeContext) error {
	if n.job.Broken {
		return errors.New("this version is broken")
	}
	return nil
}

func (n *numberer[S]) Process(ctx *stream.Context[int64, model.Line], r model.Record) error {
	s, _ := n.state.Ref(ctx)
	*n.count(s)++
	ctx.Emit(model.Line{Record: r, N: *n.count(s), Version: n.job.Version})
	return callService(n.job.Outside)
}
