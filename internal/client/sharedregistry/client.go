package sharedregistry

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

const (
	retryFor    = time.Second // inside the REST client, which tries all addresses; then the failure becomes visible
	callTimeout = 15 * time.Second
	watchWait   = 20 * time.Second
)

// Client is a connection to a shared registry.
type Client struct {
	rest    *rest.Client
	address string
	failure atomic.Pointer[error] // of the last call; nil: it was answered
}

// String names the registry, and why it does not answer.
func (c *Client) String() string {
	if err := c.failure.Load(); err != nil {
		return fmt.Sprintf("%s (unavailable: %v)", c.address, *err)
	}
	return c.address
}

// Close drops idle connections.
func (c *Client) Close() { c.rest.Close() }

// CheckTopics is that of rest.Client. It does not wait for a registry that is unavailable.
func (c *Client) CheckTopics(ctx context.Context, q rest.TopicQuestion) (rest.TopicFindings, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return c.rest.CheckTopics(ctx, q)
}

// For returns the registry as one job uses it.
func (c *Client) For(job core.JobID) operator.Registry { return registry{c, job} }

// call repeats a request until the registry answers it or ctx ends. If stubborn, it repeats refused ones too.
func (c *Client) call(ctx context.Context, wait time.Duration, stubborn bool, request func(context.Context) error) error {
	backoff := retry.NewBackoff(100*time.Millisecond, 2*time.Second).WithJitter()
	for {
		once, cancel := context.WithTimeout(ctx, callTimeout+wait)
		err := request(once)
		cancel()
		kind := core.KindOf(err)
		switch {
		case err == nil || kind == core.Conflict:
			c.failure.Store(nil)
			return err
		case ctx.Err() != nil:
			return core.E("ask shared registry", core.Unavailable, c.String(), context.Cause(ctx))
		case stubborn || kind == core.Unavailable || kind == core.Canceled || kind == core.Internal:
		case kind == core.PermissionDenied:
			return fmt.Errorf("shared registry %s: %w (see %s)", c.address, err, conf.NettyConnectorRegistryTokenFile.Key)
		case kind == core.TooLarge:
			return err
		default: // a wrong address, or a proxy whose backend is down
			return core.E("ask shared registry", core.Unavailable, c.address, err)
		}
		c.failure.Store(&err)
		_ = backoff.Wait(ctx) // the next request reports the end of ctx
	}
}

type registry struct {
	*Client
	job core.JobID
}

var actions = map[operator.RegistryAction]string{
	operator.RegistryCheck:         rest.TopicCheck,
	operator.RegistryPut:           rest.TopicPut,
	operator.RegistryDelete:        rest.TopicDelete,
	operator.RegistryDeleteIfEmpty: rest.TopicDeleteIfEmpty,
}

// Commit implements operator.Registry.
func (r registry) Commit(ctx context.Context, changes ...operator.RegistryChange) (revision int64, err error) {
	commit := rest.TopicCommit{ID: rand.Text(), Job: r.job}
	for _, c := range changes {
		entry := rest.TopicEntry{Name: c.Name, Revision: c.Revision, Value: c.Value}
		commit.Changes = append(commit.Changes, rest.TopicChange{TopicEntry: entry, Action: actions[c.Action]})
	}
	err = r.call(ctx, 0, false, func(ctx context.Context) (err error) {
		revision, err = r.rest.CommitTopics(ctx, commit)
		return err
	})
	return revision, err
}

// Read implements operator.Registry.
func (r registry) Read(ctx context.Context, name string) (operator.RegistryEntry, error) {
	entry := operator.RegistryEntry{Name: name}
	err := r.call(ctx, 0, false, func(ctx context.Context) error {
		found, err := r.rest.TopicEntries(ctx, rest.TopicQuery{Name: name})
		if len(found.Entries) > 0 {
			entry.Value, entry.Revision = found.Entries[0].Value, found.Entries[0].Revision
		}
		return err
	})
	return entry, err
}

// Watch implements operator.Registry. Once it has begun no failure ends it: that would stop an established pipeline.
func (r registry) Watch(ctx context.Context, name string, changed func([]operator.RegistryEntry) error) error {
	known := map[string]rest.TopicEntry{}
	query := rest.TopicQuery{Name: name, Subtasks: true}
	for first := true; ; first = false {
		var now rest.TopicEntries
		if err := r.call(ctx, watchWait, !first, func(ctx context.Context) (err error) {
			now, err = r.rest.TopicEntries(ctx, query)
			query.Wait = 0 // after a failure it may be another registry, with other revisions
			return err
		}); err != nil {
			return err
		}
		query.After, query.Digest, query.Wait = now.Revision, now.Digest, watchWait
		if news := difference(known, now); first || len(news) > 0 {
			if err := changed(news); err != nil {
				return err
			}
		}
	}
}

// difference updates known, the entries by name, and returns those that went, came or changed. It compares values too:
// a registry that has replaced another uses the same revisions again.
func difference(known map[string]rest.TopicEntry, now rest.TopicEntries) (news []operator.RegistryEntry) {
	before := maps.Clone(known)
	clear(known)
	for _, e := range now.Entries {
		known[e.Name] = e
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if _, ok := known[name]; !ok {
			news = append(news, operator.RegistryEntry{Name: name, Revision: now.Revision})
		}
	}
	for _, e := range now.Entries {
		if was := before[e.Name]; was.Revision != e.Revision || !bytes.Equal(was.Value, e.Value) {
			news = append(news, operator.RegistryEntry{Name: e.Name, Value: e.Value, Revision: e.Revision})
		}
	}
	return news
}
