// Package tablereader reads a keyed topic as of a final checkpoint of its publisher, without a job. A Client is safe
// for concurrent use, and keeps its connections to the tables that it has read lately. Rows belong to one goroutine.
package tablereader

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/codec"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/internal/transport/hairpin"
	"github.com/flink-go/flink-go/internal/transport/tablewire"
)

const (
	patience          = time.Minute     // for a publisher that restarts, or has no checkpoint yet
	longAttempt       = 4 * time.Second // is less than a publisher waits for its first checkpoint
	diagnosisInterval = time.Second
	maxIdle           = 32 // connections to a subtask
	// locationTime is how long the place of a publisher is trusted. A task that the cluster has replaced may still
	// answer, with rows that no longer change.
	locationTime = 2 * time.Second
)

// Diagnose says why the publisher of a topic does not run, or returns "". If the cause lasts, a read stops waiting.
type Diagnose func(ctx context.Context, topic string) (why string, lasts bool)

// Client reads tables. None of its reads is from an earlier checkpoint than one before it.
type Client struct {
	// Diagnose, if it is set before the first read, is asked about the reads that fail.
	Diagnose Diagnose
	// Machine, if it is set before the first read, lets a worker reach the publishers beside it.
	Machine hairpin.Machine

	locate  Locate
	history history

	mu      sync.Mutex // also guards the idle connections and the floors of the tables
	tables  map[string]*table
	sweeper *time.Timer // calls sweep; nil while there are no tables
	closed  bool
}

// table is what a Client knows of a topic until a read fails or the publisher moves.
type table struct {
	Publisher
	topic   string
	groups  int
	recalls bool
	floor   int64 // the latest checkpoint that was read
	idle    [][]*conn
	used    time.Time
	located time.Time
	stale   bool
}

// New returns a Client.
func New(locate Locate) *Client {
	return &Client{
		locate: locate, tables: map[string]*table{},
		history: history{positions: map[string]position{}, companions: map[string]companions{}},
	}
}

// Close closes the idle connections, and the others when their reads end.
func (c *Client) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	if c.sweeper != nil {
		c.sweeper.Stop()
	}
	for _, t := range c.tables {
		t.retire()
	}
}

// retire closes the connections of a table. The lock is held.
func (t *table) retire() {
	t.stale = true
	for i, all := range t.idle {
		for _, one := range all {
			one.close()
		}
		t.idle[i] = nil
	}
}

// Lookup returns the row of a key, or none. The key is packed as by vector.PackKey, in the order of the primary key.
func (c *Client) Lookup(ctx context.Context, topic string, key []byte) (*Rows, error) {
	return c.read(ctx, topic, func(t *table) (*Rows, error) { return c.lookup(ctx, t, 0, key) })
}

// lookup reads at a checkpoint that a Snapshot keeps, or at the latest one if that is 0. So does scan.
func (c *Client) lookup(ctx context.Context, t *table, checkpoint int64, key []byte) (*Rows, error) {
	group := core.KeyGroup(codec.String(string(key)), t.groups)
	one, err := c.take(ctx, t, core.SubtaskOfKeyGroup(group, t.groups, len(t.Addresses)))
	if err != nil {
		return nil, err
	}
	request := tablewire.LookupAt
	if checkpoint == 0 {
		request, checkpoint = tablewire.Lookup, c.raise(t, 0)
	}
	payload, checkpoint, err := one.call(ctx, request, checkpoint, key)
	if err != nil {
		one.close()
		return nil, err
	}
	c.raise(t, checkpoint)
	c.give(t, one)
	return &Rows{Columns: one.Columns, Key: one.Key, Checkpoint: checkpoint, payload: payload}, nil
}

// Scan returns all rows, in no order. They are fetched as the caller reads them, until ctx ends.
func (c *Client) Scan(ctx context.Context, topic string) (*Rows, error) {
	return c.read(ctx, topic, func(t *table) (*Rows, error) { return c.scan(ctx, t, 0) })
}

func (c *Client) scan(ctx context.Context, t *table, checkpoint int64) (*Rows, error) {
	all, checkpoint, err := c.pinAt(ctx, t, checkpoint)
	if err != nil {
		return nil, err
	}
	rows := &Rows{Columns: all[0].Columns, Key: all[0].Key, Checkpoint: checkpoint, topic: t.topic, unread: all}
	rows.fetch = func(one *conn, begun bool) ([]byte, bool, error) { return one.scan(ctx, begun) }
	rows.done = func(one *conn) { c.give(t, one) }
	return rows, nil
}

// pin returns a connection to each subtask, all of which keep the same checkpoint.
func (c *Client) pin(ctx context.Context, t *table) (all []*conn, checkpoint int64, err error) {
	defer func() {
		if err != nil {
			closeAll(all)
		}
	}()
	if all, err = c.takeAll(ctx, t); err != nil {
		return nil, 0, err
	}
	for agree := false; !agree; { // they differ while the news of a checkpoint spreads
		floor := c.raise(t, checkpoint)
		for _, one := range all {
			if err := one.send(tablewire.Pin, floor, nil); err != nil {
				return all, 0, err
			}
		}
		agree = true
		for i, one := range all {
			_, at, err := one.reply(ctx)
			if err != nil {
				return all, 0, err
			}
			agree, checkpoint = agree && (i == 0 || at == checkpoint), max(checkpoint, at)
		}
	}
	c.raise(t, checkpoint)
	return all, checkpoint, nil
}

// read repeats an attempt while the publisher may yet answer it.
func (c *Client) read(ctx context.Context, topic string, attempt func(*table) (*Rows, error)) (*Rows, error) {
	return c.persist(ctx, topic, false, attempt)
}

// try makes one attempt.
func (c *Client) try(ctx context.Context, topic string, attempt func(*table) (*Rows, error)) (*Rows, error) {
	t, err := c.table(ctx, topic)
	if err != nil {
		return nil, err
	}
	rows, err := attempt(t)
	if err != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		t.retire()
	}
	return rows, err
}

// persist is read. If it is patient, the time for which a publisher lets an attempt wait does not count.
func (c *Client) persist(
	ctx context.Context, topic string, patient bool, attempt func(*table) (*Rows, error),
) (*Rows, error) {
	backoff, began := retry.NewBackoff(5*time.Millisecond, 500*time.Millisecond), time.Now()
	for diagnosed, expected := began, began; ; {
		tried := time.Now()
		rows, err := c.try(ctx, topic, attempt)
		if err == nil {
			return rows, nil
		} else if patient && time.Since(tried) > longAttempt {
			began = time.Now()
		}
		kind := core.KindOf(err)
		if errors.Is(err, ErrSnapshotLost) {
			return nil, fmt.Errorf("read topic %q: %w", topic, err)
		}
		late := time.Since(began) > patience
		givesUp, absent := kind == core.Invalid || late, kind == core.NotFound
		if c.Diagnose != nil && (givesUp || absent || time.Since(diagnosed) > diagnosisInterval) {
			diagnosed = time.Now()
			if why, lasts := c.Diagnose(ctx, topic); why != "" && (late || lasts) {
				return nil, core.E("", kind, "", errors.New(why))
			} else if why != "" { // A refusal is not that of its publisher, whose port another job may have by now.
				expected, givesUp = time.Now(), false
			} else if !absent {
				expected = time.Now()
			}
		}
		// A topic is absent while its job starts. That job may have come up between the attempt and the diagnosis.
		if givesUp || absent && (c.Diagnose == nil || tried.Sub(expected) > 2*diagnosisInterval) {
			return nil, fmt.Errorf("read topic %q: %w", topic, err)
		}
		if err := backoff.Wait(ctx); err != nil {
			return nil, fmt.Errorf("read topic %q: %w", topic, err)
		}
	}
}

// table finds the publisher of a topic. It asks all subtasks for their checkpoint, so that a new client does not go
// back behind what another one has read.
func (c *Client) table(ctx context.Context, topic string) (*table, error) {
	c.mu.Lock()
	known := c.tables[topic]
	usable := known != nil && !known.stale && time.Since(known.located) < locationTime
	c.mu.Unlock()
	if usable {
		return known, nil
	}
	p, err := c.locate(ctx, topic)
	if err != nil {
		return nil, err
	}
	if known != nil && c.confirm(known, p) {
		return known, nil
	}
	t := &table{Publisher: p, topic: topic, idle: make([][]*conn, len(p.Addresses)), located: time.Now()}
	if known != nil && known.Job == p.Job { // another job numbers its checkpoints anew
		t.floor = c.raise(known, 0)
	}
	all, _, err := c.pin(ctx, t)
	if err != nil {
		return nil, err
	}
	t.groups, t.recalls = all[0].Groups, all[0].Recalls
	for i, one := range all {
		if _, _, err := one.call(ctx, tablewire.Unpin, 0, nil); err != nil {
			closeAll(all)
			return nil, err
		}
		t.idle[i] = []*conn{one}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if other := c.tables[topic]; other != nil && !other.stale {
		t.retire()
		return other, nil
	}
	c.use(t)
	if c.tables[topic] = t; c.closed {
		t.retire()
	}
	return t, nil
}

// confirm retires a table whose publisher is now elsewhere, and reports whether the table can still be used.
func (c *Client) confirm(t *table, now Publisher) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t.Job != now.Job || !slices.Equal(t.Addresses, now.Addresses) {
		t.retire()
	}
	t.located = time.Now()
	return !t.stale
}

// raise notes that a checkpoint was read, and returns the latest such one.
func (c *Client) raise(t *table, checkpoint int64) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	t.floor = max(t.floor, checkpoint)
	if now := c.tables[t.topic]; now != nil && now.Job == t.Job { // a failure may have replaced t meanwhile
		t.floor = max(t.floor, now.floor)
		now.floor = t.floor
	}
	return t.floor
}

func (c *Client) take(ctx context.Context, t *table, subtask int) (*conn, error) {
	c.mu.Lock()
	if n := len(t.idle[subtask]); n > 0 {
		defer c.mu.Unlock()
		one := t.idle[subtask][n-1]
		t.idle[subtask] = t.idle[subtask][:n-1]
		return one, nil
	}
	c.mu.Unlock()
	return dial(ctx, c.Machine, t.topic, &t.Publisher, subtask, &c.history)
}

// takeAll returns a connection to each subtask.
func (c *Client) takeAll(ctx context.Context, t *table) (all []*conn, _ error) {
	for subtask := range t.Addresses {
		one, err := c.take(ctx, t, subtask)
		if err == nil {
			if all = append(all, one); !slices.Equal(one.Columns, all[0].Columns) {
				err = errors.New("its columns are changing")
			}
		}
		if err != nil {
			closeAll(all)
			return nil, err
		}
	}
	return all, nil
}

func (c *Client) give(t *table, one *conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.use(t)
	if t.stale || len(t.idle[one.Subtask]) >= maxIdle {
		one.close()
		return
	}
	t.idle[one.Subtask] = append(t.idle[one.Subtask], one)
}
