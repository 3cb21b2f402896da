package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"
)

// upgradePeriod is the time from one upgrade to the next.
func upgradePeriod(engineName string) time.Duration {
	if engineName == engine {
		return 8 * time.Second
	}
	return 40 * time.Second // On slow cores, its input would otherwise end before the last upgrade.
}

var savepointPath = regexp.MustCompile(`Savepoint completed\. Path: (\S+)`)

// upgrade replaces the job's program once, and returns when the new one has completed a checkpoint.
func (f *trial) upgrade(ctx context.Context, program []string) error {
	if err := f.cl.awaitJob(ctx, f.id, time.Minute, jobState.running); err != nil {
		return err
	}
	replace := f.switchProgram
	if f.cl.engine == flink {
		replace = f.stopAndResubmit
	}
	f.kills = append(f.kills, time.Now())
	if err := replace(ctx, program); err != nil {
		var j jobState
		// Flink's job is also FINISHED after a stop, so that says nothing about its input.
		if f.cl.engine == engine && f.cl.get(ctx, "/jobs/"+f.id, &j) == nil && j.State == "FINISHED" {
			f.kills = f.kills[:len(f.kills)-1]
			return errFinished
		}
		return err
	}
	return f.cl.awaitJob(ctx, f.id, time.Minute, func(jobState) bool {
		c, err := f.cl.checkpointsOf(ctx, f.id)
		if err != nil || c.Latest.Completed == nil {
			return false
		}
		f.stateBytes = c.Latest.Completed.StateBytes
		return true
	})
}

// switchProgram upgrades to a binary that the cluster has never seen: the same code with a new checksum.
func (f *trial) switchProgram(ctx context.Context, program []string) error {
	content, err := os.ReadFile(program[0])
	if err != nil {
		return fmt.Errorf("read the program: %w", err)
	}
	next := filepath.Join(f.cl.dir, "next")
	if err := os.WriteFile(next, fmt.Append(content, len(f.kills)), 0o700); err != nil {
		return fmt.Errorf("write the next program: %w", err)
	}
	if out, err := f.cl.cli(ctx, "upgrade", f.id, next).CombinedOutput(); err != nil {
		return fmt.Errorf("upgrade: %w: %s", err, out)
	}
	return nil
}

// stopAndResubmit is Flink's upgrade, with the faster of its two savepoint formats.
func (f *trial) stopAndResubmit(ctx context.Context, program []string) error {
	dir := filepath.Join(f.cl.dir, "savepoints")
	out, err := f.cl.cli(ctx, "stop", "--type", "native", "--savepointPath", dir, f.id).CombinedOutput()
	if err != nil {
		return fmt.Errorf("stop with a savepoint: %w: %s", err, out)
	}
	path := savepointPath.FindSubmatch(out)
	if path == nil {
		return fmt.Errorf("stop printed no savepoint: %s", out)
	}
	f.id, err = f.cl.submit(ctx, append([]string{"-s", string(path[1]), "--claimMode", "CLAIM"}, program...)...)
	return err
}
