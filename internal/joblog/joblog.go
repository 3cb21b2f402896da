// Package joblog copies the output of a job's workers from a cluster to a client. A Reader belongs to one goroutine.
package joblog

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
)

// Interval is the time between two requests of a client that follows a job.
const Interval = 500 * time.Millisecond

// lastReadTimeout bounds the read that follows the end of a job.
const lastReadTimeout = 30 * time.Second

// Reader reads the output of a job, each line once.
type Reader struct {
	Client *rest.Client
	Job    core.JobID
	Stream string // rest.Stdout, rest.Stderr, or "" for both
	// Unreachable lists the TaskManagers whose files the latest Read could not read.
	Unreachable []string

	cursor string
}

// Read passes all new lines to each, a page at a time.
func (r *Reader) Read(ctx context.Context, each func([]rest.LogLine) error) error {
	for {
		page, err := r.Client.JobLog(ctx, r.Job, r.Stream, r.cursor)
		if err != nil {
			return err
		}
		r.cursor, r.Unreachable = page.Cursor, page.Unreachable
		if len(page.Lines) > 0 {
			if err := each(page.Lines); err != nil {
				return err
			}
		}
		if !page.More {
			return nil
		}
	}
}

// Plain returns a function for Read that writes lines as the job printed them.
func Plain(w io.Writer) func([]rest.LogLine) error {
	return func(lines []rest.LogLine) error {
		var text []byte
		for _, l := range lines {
			if text = append(text, l.Text...); !l.Cut {
				text = append(text, '\n')
			}
		}
		_, err := w.Write(text)
		return err
	}
}

// Echo copies what a job prints to w in the background. stop copies the rest and waits; it may be called repeatedly.
// Errors are ignored: they must not end a client that waits for the job's result, and the output stays on the cluster.
func Echo(ctx context.Context, client *rest.Client, job core.JobID, w io.Writer) (stop func()) {
	r, each := &Reader{Client: client, Job: job, Stream: rest.Stdout}, Plain(w)
	polling, cancel := context.WithCancel(ctx)
	var copying sync.WaitGroup
	copying.Go(func() {
		for {
			select {
			case <-polling.Done():
				return
			case <-time.After(Interval):
				_ = r.Read(polling, each)
			}
		}
	})
	return sync.OnceFunc(func() {
		cancel()
		copying.Wait()
		last, cancel := context.WithTimeout(ctx, lastReadTimeout)
		defer cancel()
		_ = r.Read(last, each)
	})
}
