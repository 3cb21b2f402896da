package netty

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/graph/codec"
	"github.com/flink-go/flink-go/internal/control/contract"
	"github.com/flink-go/flink-go/internal/control/subscription"
	"github.com/flink-go/flink-go/internal/sys/memory"
)

// Source reads what another job writes to the Sink of a topic:
//
//	paid := stream.From(env, netty.Source[Order]("shop.paid-orders", netty.As("billing"), netty.Deliver(netty.ExactlyOnce)))
//
// Every subscriber gets every record, divided among its subtasks. The publisher may restart, move and rescale. The
// source uses the publisher's timestamps and watermarks unless the program sets a watermark strategy. It ends when the
// publisher's input ends.
//
// The fields of T are matched with the publisher's by name, and it needs consent to take one of them away.
func Source[T any](topic string, opts ...Option) stream.Source[T] {
	o := newOptions(opts)
	if record, err := codec.SchemaOf[T](); err == nil { // Otherwise the source fails when it connects.
		o.reading = &contract.Reading{Record: record, Strict: o.strict}
	}
	return newSource[T](topic, o)
}

func newSource[T any](topic string, o *options) stream.Source[T] {
	return stream.Source[T]{
		Name: "NettySource " + topic, Faults: o.faults(topic, forSource), Redistribute: true, Topic: topic,
		TopicUse: o.sourceUse(topic), Provisional: o.delivery == ExactlyOnce,
		Open: func(ctx *stream.RuntimeContext) (stream.Reader[T], error) { return openSource[T](ctx, topic, o) },
	}
}

// NettySource reads a topic in one subtask. Its methods run on the task's goroutine; its clients have their own.
type NettySource[T any] struct {
	ctx      *stream.RuntimeContext
	topic    string
	delivery Delivery
	handler  RegisterServerHandler
	in       *inbox
	running  sync.WaitGroup // the goroutines that follow the registry
	clients  sync.WaitGroup
	stop     context.CancelFunc

	reader *subscription.Reader
	frameCursor[T]
	batches BatchDecoder[T] // nil if records are emitted one by one

	pending         int64     // the checkpoint that Position is called for
	requested       time.Time // time of the last checkpoint request; reset when a checkpoint starts
	askAgain        time.Time // when to repeat the request for a checkpoint at the end of input
	goodbyeDeadline time.Time // deadline for the goodbyes; zero until they start
}

func openSource[T any](ctx *stream.RuntimeContext, topic string, o *options) (*NettySource[T], error) {
	s := &NettySource[T]{ctx: ctx, topic: topic, delivery: o.delivery}
	if s.delivery == "" {
		s.delivery = AtMostOnce
		if ctx.Checkpointing() {
			s.delivery = AtLeastOnce
		}
	}
	if s.delivery.retains() && !ctx.Checkpointing() {
		return nil, permanent("delivery %s needs checkpoints, and this job takes none: set their interval, or let the source deliver %s", s.delivery, AtMostOnce)
	}
	name := o.name
	if name == "" {
		name = ctx.JobName() + "/" + ctx.OperatorName()
	}
	conf, err := readSettings(ctx)
	if err != nil {
		return nil, stream.Permanent(err)
	}
	template := hello{
		Topic: topic, Name: name, Job: ctx.JobID(), JobName: ctx.JobName(), Subtask: ctx.SubtaskIndex(),
		Parallelism: ctx.Parallelism(), Attempt: ctx.AttemptOrder(), Operator: ctx.OperatorID(), Delivery: s.delivery,
		Start: o.start, OnMissing: cmp.Or(o.missing, conf.missing), OnSlow: o.onSlow,
		Restored: len(ctx.RestoredPositions()) > 0, Pins: o.pins, Reading: o.reading,
	}
	receiver, err := s.restore(template.protocol())
	if err != nil {
		return nil, err
	}
	registry := o.register(ctx)
	_, ownCluster := registry.(clusterHandler)
	s.handler, template.Remote = ReadOnly(registry), !ownCluster
	run, stop := context.WithCancel(ctx.Context())
	s.stop = stop
	if err := s.handler.Start(run, conf.all); err != nil {
		stop()
		return nil, fmt.Errorf("connect to the registry of topics: %w", classify(err))
	}
	s.in = &inbox{
		hello: template, receiver: receiver, wakeTask: func() { ctx.Run(func() {}) }, settle: ctx.Settle,
		log: ctx.Log(), dial: conf.dial, admitted: make(chan struct{}),
		account: memory.Open(run, fmt.Sprintf("records on their way from topic %q", topic)),
	}
	// a committed subscriber learns of a checkpoint only after it has completed
	if s.delivery.retains() && s.delivery != ExactlyOnceCommitted && ctx.SubtaskIndex() == 0 {
		s.in.onBarrier = ctx.UpstreamCheckpoint
	}
	if _, leased := registry.(LeaseRenewer); leased && s.delivery.retains() {
		s.in.publishers.Grace = 2 * conf.lease / renewalsPerLease
	}
	s.in.review = func() {
		ctx.Run(func() {
			if err := s.review(); err != nil {
				ctx.Fail(err)
			}
		})
	}
	ctx.OnSettleRequest(s.forwardCheckpointRequest)
	if !codec.Aliases[T]() {
		s.in.spare = newSpares()
	}
	s.in.loaded.Store(s.reader.Loaded())
	if receiver.EndFinal || len(receiver.Streams) > 0 {
		s.in.admitAll() // no need to claim the name first: the source already had it, or only says goodbye
	}
	if o.epochs != nil && s.delivery.exactly() {
		s.readInEpochs(o.epochs)
	}
	s.in.carryOut() // A restored checkpoint may have settled.
	s.metrics()
	s.in.clientStarted() // the watch counts as a client until its first result
	s.running.Go(func() { s.watch(run) })
	if grace := s.in.publishers.Grace; grace > 0 {
		s.running.Go(func() { s.confirmAbsence(run, grace/4) })
	}
	s.running.Go(func() { s.in.warnWhileWaiting(run, registry) })
	return s, nil
}

// Close implements stream.Reader.
func (s *NettySource[T]) Close() error {
	s.stop()
	s.running.Wait() // first, because watch starts the clients
	s.clients.Wait()
	s.in.account.Close()
	return s.handler.Shutdown()
}
