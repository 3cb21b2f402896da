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

// registration is a sink subtask's registry entry. The task owns it, except while the lease renewal goroutine runs.
type registration struct {
	handler RegisterServerHandler
	topic   Topic
	record  RegisterRecord
	log     *slog.Logger

	stop     context.CancelFunc // stops lease renewal; nil if it is not running
	renewing sync.WaitGroup
}

// renewalsPerLease lets a lease survive one failed and one skipped renewal.
const renewalsPerLease = 4

func (r *registration) lease() time.Duration {
	return time.Duration(r.topic.LeaseMillis) * time.Millisecond
}

// open registers the subtask. Its result increases with each attempt, even across jobs and registries. It calls
// withdraw with each entry that must be removed when the job terminates.
func (r *registration) open(ctx context.Context, withdraw func(topic string, r RegisterRecord)) (int64, error) {
	name := r.topic.Name
	defer warnIfSlow(r.log, r.handler, name).Stop()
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
			continue // the topic was just deleted because all subtasks had ended; create it again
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

// warnIfSlow logs that a sink waits for its registry, unless the timer is stopped soon.
func warnIfSlow(log *slog.Logger, h RegisterServerHandler, topic string) *time.Timer {
	return time.AfterFunc(warnAfter, func() {
		notice(log, "waiting for the registry, or for the lease of the topic's previous publisher to expire",
			"topic", topic, "registry", registryName(h))
	})
}

// startRenewal renews the lease, if any, until close. It fails the task if another publisher takes over the topic.
// It calls renewed each time, because a registry that was replaced has lost the topic's contract.
func (r *registration) startRenewal(task *stream.RuntimeContext, renewed func()) {
	renewer, ok := r.handler.(LeaseRenewer)
	if !ok {
		return
	}
	ctx, stop := context.WithCancel(task.Context())
	r.stop, r.topic.With = stop, nil
	r.renewing.Go(func() {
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
			if !failing {
				renewed()
			}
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
	case now.Parallelism != t.Parallelism: // the job was rescaled, so this attempt is stale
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
		// remember it, because its end marker expires with the topic
		if s.End != nil && !slices.Contains(t.Ended, s.Subtask) {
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
		r.renewing.Wait()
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

// withdraw starts the unused handler h and removes the entry of a subtask whose job has terminated.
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
