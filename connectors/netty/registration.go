package netty

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/core"
)

// registration is the entry of one sink subtask in the registry. The task uses it, except while its lease is kept.
type registration struct {
	handler RegisterServerHandler
	topic   Topic
	record  RegisterRecord
	log     *slog.Logger

	stop    context.CancelFunc // ends keep; nil: it does not run
	keeping sync.WaitGroup
}

// renewalsPerLease leaves room for a renewal that fails, and for one that is skipped.
const renewalsPerLease = 4

func (r *registration) lease() time.Duration {
	return time.Duration(r.topic.LeaseMillis) * time.Millisecond
}

// open registers the subtask. What it returns is greater for each later attempt, also of another job or in another
// registry. withdraw is called with each entry that has to go when the job is over.
func (r *registration) open(ctx context.Context, withdraw func(topic string, r RegisterRecord)) (int64, error) {
	name := r.topic.Name
	slow := time.AfterFunc(warnAfter, func() {
		notice(r.log, "waiting for the registry, or for the lease of the topic's previous publisher to expire",
			"topic", name, "registry", registryName(r.handler))
	})
	defer slow.Stop()
	for tries := 1; ; tries++ {
		if err := r.handler.CreateTopicNode(ctx, r.topic); err != nil {
			return 0, fmt.Errorf("publish topic %q: %w", name, classify(err))
		}
		withdraw(name, r.record)
		for _, other := range r.topic.With { // their sinks may never open
			withdraw(other, RegisterRecord{Job: r.record.Job, Subtask: -1, Attempt: math.MinInt64})
		}
		generation, err := r.handler.Register(ctx, name, r.record)
		if core.KindOf(err) == core.NotFound && tries < 10 {
			continue // all had ended, and the topic went with them: this one begins again
		}
		if err != nil {
			return 0, fmt.Errorf("register subtask %d of topic %q: %w", r.record.Subtask, name, classify(err))
		}
		now, _, err := r.handler.Query(ctx, name)
		if err != nil {
			return 0, fmt.Errorf("read topic %q: %w", name, err)
		}
		return now.Since + generation, nil
	}
}

// keep renews the lease, if there is one, until close. It fails the task if the topic has gone to another publisher.
func (r *registration) keep(task *stream.RuntimeContext) {
	renewer, ok := r.handler.(LeaseRenewer)
	if !ok {
		return
	}
	ctx, stop := context.WithCancel(task.Context())
	r.stop, r.topic.With = stop, nil
	r.keeping.Go(func() {
		tick := time.NewTicker(r.lease() / renewalsPerLease)
		defer tick.Stop()
		for failing := false; ; {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
			once, cancel := context.WithTimeout(ctx, r.lease())
			err := r.renew(once, renewer)
			cancel()
			if _, fenced := errors.AsType[*TopicTakenError](err); fenced {
				task.Run(func() { task.Fail(fmt.Errorf("the lease of the topic was lost: %w", err)) })
				return
			}
			if err != nil && !failing && ctx.Err() == nil {
				notice(r.log, "the lease of the topic was not renewed; connected subscribers are not affected",
					"topic", r.topic.Name, "registry", registryName(r.handler), "cause", err)
			}
			failing = err != nil
		}
	})
}

// renew extends the lease, or registers again after it has expired.
func (r *registration) renew(ctx context.Context, renewer LeaseRenewer) error {
	t := &r.topic
	now, exists, err := r.handler.Query(ctx, t.Name)
	switch {
	case err != nil:
		return err
	case exists && now.Job != t.Job:
		return &TopicTakenError{Topic: t.Name, Job: now.Job, JobName: now.JobName, Subtask: -1}
	case !exists || now.Parallelism == 0:
		r.log.Warn("the lease of the topic had expired: registering again", "topic", t.Name)
		err = r.handler.CreateTopicNode(ctx, *t)
	case now.Parallelism != t.Parallelism: // the job was rescaled, and this attempt has not heard of it
		return &TopicTakenError{Topic: t.Name, Job: now.Job, JobName: now.JobName, Subtask: r.record.Subtask}
	case now.Renewals == t.Renewals:
		t.Renewals++
		err = renewer.Renew(ctx, t.Name, t.Job)
	default: // another subtask has renewed it
		t.Renewals = now.Renewals
	}
	registered := false
	for _, s := range now.Subtasks {
		registered = registered || s.Subtask == r.record.Subtask && s.Attempt == r.record.Attempt
		if s.End != nil && !slices.Contains(t.Ended, s.Subtask) { // its mark would expire with the topic
			t.Ended = append(t.Ended, s.Subtask)
		}
	}
	if err == nil && !registered {
		_, err = r.handler.Register(ctx, t.Name, r.record)
	}
	return err
}

// close stops renewing.
func (r *registration) close() {
	if r.stop != nil {
		r.stop()
		r.keeping.Wait()
	}
}

// end marks the subtask as ended, and deletes the topic if it is the last one.
func (r *registration) end(ctx context.Context, at *StreamEnd) error {
	call := ctx
	if r.lease() > 0 {
		var cancel context.CancelFunc
		call, cancel = context.WithTimeout(ctx, r.lease())
		defer cancel()
	}
	r.record.End = at
	err := r.handler.Unregister(call, r.topic.Name, r.record)
	if err == nil {
		err = r.handler.DeleteTopicNode(call, r.topic.Name, r.topic.Job)
	}
	if err != nil && r.lease() > 0 && ctx.Err() == nil {
		notice(r.log, "the topic stays registered until its lease expires", "topic", r.topic.Name, "cause", err)
		return nil // an outage of the registry does not fail a job that has delivered everything
	}
	return err
}

// withdraw says by a new handler that the job of a subtask is over.
func withdraw(ctx context.Context, h RegisterServerHandler, c Configuration, topic string, r RegisterRecord) error {
	err := h.Start(ctx, c)
	if err == nil {
		err = errors.Join(h.Withdraw(ctx, topic, r), h.Shutdown())
	}
	if err != nil {
		return fmt.Errorf("withdraw from topic %q: %w", topic, err)
	}
	return nil
}
