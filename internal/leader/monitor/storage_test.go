package monitor

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/runtime/explain"
	"github.com/flink-go/flink-go/scheduler"
)

func TestDiagnosisNamesAStorageThatIsDown(t *testing.T) {
	c, err := conf.Load("", nil, []string{
		"execution.checkpointing.dir=s3://b/checkpoints?kmskeyid=x", "execution.checkpointing.interval=1s",
		"high-availability.type=storage", "high-availability.storageDir=hdfs:///ha",
	})
	if err != nil {
		t.Fatal(err)
	}
	for name, outage := range map[string]func(context.Context){
		"refuses":             func(context.Context) {},
		"hangs":               func(ctx context.Context) { <-ctx.Done() },
		"ignores its timeout": func(context.Context) { time.Sleep(time.Minute) },
	} {
		for scheme, want := range map[string]string{
			"s3": "checkpoint storage s3://b/checkpoints is", "hdfs": "high-availability storage hdfs:///ha is",
		} {
			synctest.Test(t, func(t *testing.T) {
				var up atomic.Bool
				probe := func(ctx context.Context, dir string) error {
					if up.Load() || !strings.HasPrefix(dir, scheme) {
						return nil
					}
					outage(ctx)
					return errors.New("connection reset")
				}
				m := New(Config{Conf: c, Now: time.Now, Dispatcher: restartingJob{}, Probe: probe})
				job := &scheduler.ArchivedJob{
					Status: core.JobRestarting, Graph: &graph.JobGraph{}, Failure: &scheduler.FailureInfo{Message: "lost"},
				}
				diagnose := func(times int) (found []explain.Finding) {
					for range times {
						time.Sleep(monitorInterval)
						began := time.Now()
						found = explain.Findings(m.Facts(t.Context(), job))
						if took := time.Since(began); took > probeWait {
							t.Errorf("%s %s: a diagnosis took %v", scheme, name, took)
						}
					}
					return found
				}
				found := diagnose(4)
				if len(found) != 2 || found[0].Cause != explain.CheckpointStorage || !strings.Contains(found[0].Sentence, want) ||
					found[1].Cause != explain.Failures {
					t.Errorf("%s %s: %+v", scheme, name, found)
				}
				up.Store(true)
				if found := diagnose(12); len(found) != 1 {
					t.Errorf("%s %s, and is back: %+v", scheme, name, found)
				}
			})
		}
	}
}
