package taskexecutor

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/rpc"
)

// Disks are the directories that workers need in order to start and stop. While one of them hangs, the TaskManager
// withdraws from the cluster. Otherwise its heartbeats would continue, and its jobs would wait for it forever.
type Disks struct {
	Dirs []string
	// Timeout is the longest time from the start of a hang to the withdrawal. Zero turns the probes off.
	Timeout time.Duration
	// Probe uses a directory, and blocks if that hangs; nil writes a file.
	Probe func(dir string)
}

// writeProbe ignores errors: a disk that returns an error does not hang, and the tasks that need it report the cause.
func writeProbe(dir string) { _ = tryWrite(dir) }

// tryWrite writes and removes a file. It does not sync, which can take long on a disk that is only busy.
func tryWrite(dir string) error {
	f, err := os.CreateTemp(dir, ".disk-probe-")
	if err != nil {
		return err
	}
	_, err = f.WriteString("probe")
	return cmp.Or(err, f.Close(), os.Remove(f.Name()))
}

// hang is a probe that has not returned in time.
type hang struct {
	cause    string
	returned <-chan struct{}
}

// awaitHang probes the directories until one hangs or ctx ends. It leaves them alone while unused is true.
func (d Disks) awaitHang(ctx context.Context, unused func() bool) (hang, error) {
	limit := d.Timeout * 7 / 10
	tick := time.NewTicker(d.Timeout / 10)
	defer tick.Stop()
	for {
		for _, dir := range d.Dirs {
			if unused() {
				break
			}
			returned := make(chan struct{})
			go func() { // a system call cannot be interrupted, so it runs here and is awaited with a timeout
				defer close(returned)
				d.Probe(dir)
			}()
			late := time.NewTimer(limit)
			select {
			case <-returned:
				late.Stop()
			case <-late.C:
				return hang{fmt.Sprintf("the disk of %s has not answered for %s", dir, limit), returned}, nil
			case <-ctx.Done():
				late.Stop()
				return hang{}, context.Cause(ctx)
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return hang{}, context.Cause(ctx)
		}
	}
}

// watchDisks withdraws from the cluster whenever a disk hangs, and registers again when it responds.
func (t *TaskExecutor) watchDisks() {
	await := func(ctx context.Context) (hang, error) { return t.cfg.Disks.awaitHang(ctx, t.allRest) }
	rpc.Await(t.ep, await, func(h hang, err error) {
		if err == nil && !t.closing {
			t.withdraw(h)
		}
	})
}

// withdraw disconnects like Close, but without a checkpoint. It logs last, since the log may be on the hanging disk.
func (t *TaskExecutor) withdraw(h hang) {
	t.withdrawn = true
	disconnects := t.rmLeave(h.cause)
	for _, j := range t.sortedJobs() {
		disconnects = append(disconnects, t.disconnectCall(j, core.Lost, h.cause))
	}
	rpc.Await(t.ep, func(ctx context.Context) (struct{}, error) {
		disconnectAll(ctx, t.cfg.CallTimeout, disconnects)
		return struct{}{}, nil
	}, func(struct{}, error) {
		for _, j := range t.sortedJobs() {
			t.jobMasterGone(j, h.cause)
		}
		t.awaitDisk(h)
	})
	t.log.Error("the TaskManager gives up its slots until its disk answers", keyCause, h.cause)
}

func (t *TaskExecutor) awaitDisk(h hang) {
	rpc.Await(t.ep, func(ctx context.Context) (struct{}, error) {
		select {
		case <-h.returned:
			return struct{}{}, nil
		case <-ctx.Done():
			return struct{}{}, context.Cause(ctx)
		}
	}, func(_ struct{}, err error) {
		if err == nil {
			t.withdrawn = false
			t.rmSearch("the disk answers again")
			t.watchDisks()
		}
	})
}

// disconnectAll makes the disconnect calls concurrently. A peer that misses its call notices by heartbeat timeout.
func disconnectAll(ctx context.Context, timeout time.Duration, calls []func(context.Context)) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var wg sync.WaitGroup
	for _, disconnect := range calls {
		wg.Go(func() { disconnect(ctx) })
	}
	wg.Wait()
}
