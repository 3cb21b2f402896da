package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/flink-go/flink-go/bench/internal/measure"
)

// clusterRequest is the first line of the input of serve.
type clusterRequest struct {
	Engine              string
	Work                string // a folder that has the binary flink-go
	TaskManagers, Slots int
	Conf                string
}

// serve runs a cluster for a workload in Python, until its input ends. Each line after the clusterRequest asks it to
// replace a TaskManager. It answers each line with the cluster's address, folder and processes.
func serve(ctx context.Context, s settings, in io.Reader, out io.Writer) error {
	requests := json.NewDecoder(in)
	var r clusterRequest
	if err := requests.Decode(&r); err != nil {
		return fmt.Errorf("read the description of the cluster: %w", err)
	}
	start := startOurs
	if r.Engine == "flink" {
		start = startFlink
	}
	s.work = r.Work
	cl, err := start(ctx, s, spec{taskManagers: r.TaskManagers, slots: r.Slots, conf: r.Conf})
	if err != nil {
		return err
	}
	defer cl.stop()
	for {
		answer := map[string]any{"url": cl.url, "dir": cl.dir, "pids": cl.pids()}
		if err := json.NewEncoder(out).Encode(answer); err != nil {
			return fmt.Errorf("describe the cluster: %w", err)
		}
		err := requests.Decode(new(any))
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read the next request: %w", err)
		}
		if err := cl.replaceTaskManager(); err != nil {
			return err
		}
	}
}

// replaceTaskManager kills the oldest TaskManager with its workers, and starts one with another ID, which therefore
// has none of its local state.
func (cl *cluster) replaceTaskManager() error {
	victim := cl.tms[0].cmd
	for _, member := range measure.Below(victim.Process.Pid) {
		if process, err := os.FindProcess(member.PID); err == nil {
			_ = process.Kill() // A worker may have ended with its TaskManager.
		}
	}
	_ = victim.Wait() // It reports the signal.
	cl.tms = cl.tms[1:]
	return cl.startTaskManager()
}
