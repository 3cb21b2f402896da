package nettytable

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/client/tablereader"
	"github.com/flink-go/flink-go/internal/control/epoch"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/sql/connect"
)

// epochEncoder makes the sink of a materialized table publish epochs.
type epochEncoder struct {
	*recordEncoder
	snapshots *connect.Snapshots
}

func (e epochEncoder) Reconciles(subtask int) bool {
	table, _ := e.snapshots.Served(subtask)
	return table != nil && table.Reconciles
}

func (e epochEncoder) Publish(subtask int, m epoch.Mark) {
	if table, _ := e.snapshots.Served(subtask); table != nil {
		table.Publish(m)
	}
}

// epochDecoder makes a source of a materialized table read whole epochs.
type epochDecoder struct{ *recordDecoder }

func (d epochDecoder) ReadsMaterialized() bool { return d.table.Materialized }

const (
	choiceTimeout = 30 * time.Second
	// maxPinned ends the pins of a query that also reads a stream, and so never ends.
	maxPinned = time.Hour
)

// pins has, by job, the function that ends those of its latest choice in this process. A job that keeps restarting must
// not pile them up.
var pins sync.Map

// isMatched reports whether the source is one of several that read snapshots.
func (p *pipeline) isMatched() bool { return len(p.Matched.Running)+len(p.Matched.Suspended) > 1 }

// matched returns where the source of a snapshot reads, so that it agrees with the others. They may run in other
// workers or in later stages. So each may pin all tables, the JobMaster chooses one, and its pins outlast its task.
func (p *pipeline) matched(rt *stream.RuntimeContext, client *tablereader.Client) (tablereader.Tables, error) {
	port := epoch.PortOf(function.Services(rt))
	if !p.isMatched() || port == nil {
		return client, nil
	}
	choice, err := choose(rt.Context(), port, "")
	if err == nil && choice == "" {
		choice, err = p.propose(rt, port, client.Snapshot())
	}
	if err != nil {
		return nil, stream.Permanent(err)
	}
	var versions tablereader.Versions
	if err := json.Unmarshal([]byte(choice), &versions); err != nil {
		return nil, fmt.Errorf("read the epochs of the query: %w", err)
	}
	return client.At(versions), nil
}

func (p *pipeline) propose(rt *stream.RuntimeContext, port *epoch.Port, s *tablereader.Snapshot) (string, error) {
	err := s.BesideCheckpoints(rt.Context(), p.Matched.Suspended)
	if err == nil {
		err = s.Pin(rt.Context(), p.Matched.Running)
	}
	if err != nil {
		return "", err
	}
	proposal, _ := json.Marshal(s.Versions()) // strings and numbers
	choice, err := choose(rt.Context(), port, string(proposal))
	if choice != string(proposal) {
		s.Close()
		return choice, err
	}
	job, expiry := rt.JobID(), time.AfterFunc(maxPinned, s.Close)
	unpin(pins.Swap(job, func() { expiry.Stop(); s.Close() }))
	rt.Pipelines().Sinks.AtEnd("pins of snapshots", func(context.Context) error {
		unpin(pins.LoadAndDelete(job))
		return nil
	})
	return choice, nil
}

func unpin(end any, exists bool) {
	if exists {
		end.(func())()
	}
}

var errNoChoice = errors.New("the leader has changed, or its release cannot match tables: repeat the statement")

func choose(ctx context.Context, port *epoch.Port, proposal string) (string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, choiceTimeout, errNoChoice)
	defer cancel()
	choice, err := port.Choose(ctx, proposal)
	if err == nil && choice == "" && proposal != "" {
		err = errNoChoice
	}
	return choice, err
}
