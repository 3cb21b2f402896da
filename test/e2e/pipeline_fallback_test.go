//go:build e2e

package e2e

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/test/chaos/ledger"
	"github.com/flink-go/flink-go/test/chaos/machine"
)

// The publisher fails while its subscriber is canceled, so the subscriber's retained checkpoint has records that no
// longer count. A job that starts from it goes back further, and commits each record once.
func TestCanceledSubscriberFollowsARollback(t *testing.T) {
	t.Parallel()
	const out = "exactly-once"
	m := cluster(t, machine.Options{JobManagers: 1, TaskManagers: 2})
	must := func(_ string, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	run := func(from, out, interval string, flags ...string) *running {
		r := &running{t: t, m: m, began: time.Now(), a: machine.Audit{
			Plan: ledger.Plan{Seed: 9, Partitions: 4, Records: 50_000, Keys: 500}, Parallelism: 2, Rate: 50,
			Pipeline: flags, Settings: []string{
				"execution.checkpointing.interval=" + interval,
				"execution.checkpointing.externalized-checkpoint-retention=RETAIN_ON_CANCELLATION",
			},
		}}
		var err error
		r.job, err = m.Run(t.Context(), r.a, from, out)
		must(r.job, err)
		return r
	}
	subscribe := func(from string) *running { return run(from, out, "500 ms", "-read", out, "-deliver", out) }
	awaitLatest := func(r *running, what string, suffices func(rest.LatestCheckpoints) bool) rest.LatestCheckpoints {
		var all struct{ Latest rest.LatestCheckpoints }
		r.await(what, func(ctx context.Context) (bool, error) {
			err := m.Get(ctx, "/jobs/"+r.job+"/checkpoints", &all)
			return err == nil && suffices(all.Latest), machine.Passing(err)
		})
		return all.Latest
	}
	isProvisional := func(l rest.LatestCheckpoints) bool { return l.Completed != nil && !*l.Completed.Final }

	publisher := run("", "none", "1 h", "-publish", out)
	subscriber := subscribe("")
	subscriber.awaitOutput(out)
	subscriber.progress()
	must(m.FlinkGo(t.Context(), "savepoint", subscriber.job)) // Both jobs have a final state after this.
	subscriber.progress()
	subscriber.progress()
	must(m.FlinkGo(t.Context(), "cancel", subscriber.job))
	retained := awaitLatest(subscriber, "checkpoint that is not final", isProvisional).Completed

	for _, pid := range m.WorkersWith("-publish") {
		must("", syscall.Kill(pid, syscall.SIGKILL))
	}
	awaitLatest(publisher, "restart of the publisher", func(l rest.LatestCheckpoints) bool { return l.Restored != nil })
	subscriber = subscribe(*retained.Path)
	awaitLatest(subscriber, "rollback", func(l rest.LatestCheckpoints) bool {
		return l.Restored != nil && l.Restored.ID < retained.ID
	})

	publisher.attempts()
	stopped, err := m.FlinkGo(t.Context(), "stop", publisher.job)
	must(stopped, err)
	a := publisher.remainder()
	last, err := m.Run(t.Context(), a, savepointPath.FindStringSubmatch(stopped)[1], "none")
	must(last, err)
	must("", m.AwaitEnd(last))
	must("", m.AwaitEnd(subscriber.job))
	must("", promised(a.Plan, m.Path(out), out))
}
