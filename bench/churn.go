package main

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/flink-go/flink-go/bench/internal/measure"
)

// churnSamples is the number of periods into which a churn run is divided.
const churnSamples = 10

// churned is the JobManager's peak memory in each period of a churn run, in MiB.
type churned struct {
	Jobs      int       `json:"jobs"`
	Resident  []float64 `json:"rss_mib"`
	Anonymous []float64 `json:"rss_anon_mib"` // without mapped files, which the kernel can reclaim
}

func (c *churned) String() string {
	return fmt.Sprintf("%d jobs; JobManager memory by tenth of the run: %.0f MiB, without mapped files %.0f MiB",
		c.Jobs, c.Resident, c.Anonymous)
}

// churnRun submits, inspects and cancels one job after the other, with default retention of ended jobs.
func churnRun(ctx context.Context, s settings, c bcase) ([]line, error) {
	s.interval = 100 * time.Millisecond
	cl, err := startOurs(ctx, s, c.spec())
	if err != nil {
		return nil, err
	}
	defer cl.stop()
	result, begin := &churned{}, time.Now()
	for period := range time.Duration(churnSamples) {
		var resident, anonymous float64
		for end := begin.Add(s.duration * (period + 1) / churnSamples); resident == 0 || time.Now().Before(end); {
			if err := cl.churnOnce(ctx, filepath.Join(s.work, "scale")); err != nil {
				return nil, fmt.Errorf("job %d: %w", result.Jobs+1, err)
			}
			result.Jobs++
			resident = max(resident, measure.MiB(cl.jm.Process.Pid, "VmRSS"), 1)
			anonymous = max(anonymous, measure.MiB(cl.jm.Process.Pid, "RssAnon"))
		}
		result.Resident, result.Anonymous = append(result.Resident, resident), append(result.Anonymous, anonymous)
	}
	return []line{{Engine: engine, Job: c.job, Setup: c.setup, Parallelism: 2, Churn: result,
		Seconds: time.Since(begin).Seconds(), JMCPU: jobManagerCPU(cl)}}, nil
}

func (cl *cluster) churnOnce(ctx context.Context, program string) error {
	id, err := cl.submit(ctx, program, "-p", "2", "-vertices", "3")
	if err != nil {
		return err
	}
	if err := cl.awaitJob(ctx, id, time.Minute, jobState.running); err != nil {
		return err
	}
	if _, err := cl.checkpointsOf(ctx, id); err != nil {
		return err
	}
	return cl.cancel(ctx, id)
}
