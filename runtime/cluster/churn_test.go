package cluster

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/datagen"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
	"github.com/flink-go/flink-go/rpc"
	"github.com/flink-go/flink-go/rpc/wire"
	"github.com/flink-go/flink-go/runtime/registry"
	"github.com/flink-go/flink-go/runtime/resourcemanager"
	"github.com/flink-go/flink-go/runtime/taskexecutor"
)

var churnJobs = flag.Int("churn", 30, "jobs over which TestJobsLeaveNothingBehind counts objects")

// churn is a JobManager with a TaskManager in the same process, and a REST client.
type churn struct {
	t        *testing.T
	client   *rest.Client
	registry registry.Registry
	program  string
	programs sync.Map // by job
}

func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func startChurn(t *testing.T) *churn {
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	c := load(t, "jobmanager.rpc.port=0", "rest.port=0", "process.working-dir="+dir, "taskmanager.numberOfTaskSlots=4",
		"execution.checkpointing.dir="+dir, "jobstore.max-capacity=3", "rest.async.store-duration=1 s",
		"metrics.fetcher.update-interval=1 ms")
	jm := must(StartJobManager(c, log, nil, nil))(t)
	t.Cleanup(func() { _ = jm.Close(context.Background()) })
	x := &churn{t: t, registry: jm.member, client: restClient(t, rest.Options{}, jm), program: filepath.Join(dir, "program")}

	// The JobManager checks only the head of a program, and these workers do not run it.
	self := must(os.Open(must(os.Executable())(t)))(t)
	defer self.Close()
	if err := os.WriteFile(x.program, must(io.ReadAll(io.LimitReader(self, 8<<10)))(t), 0o600); err != nil {
		t.Fatal(err)
	}
	listen := func() (net.Listener, error) { return net.Listen("tcp", "127.0.0.1:0") }
	l := must(listen())(t)
	service := wire.NewService(l, wire.Options{Address: l.Addr().String(), Log: log})
	workers := &taskexecutor.InProcess{Log: log, Programs: func(spec taskexecutor.WorkerSpec) (*graph.Compiled, error) {
		compiled, _ := x.programs.Load(spec.Job)
		return compiled.(*graph.Compiled), nil
	}}
	cfg := taskExecutorConfig(c, log)
	cfg.Resource, cfg.Host, cfg.DataHost = "tm", service.Address(), "127.0.0.1"
	cfg.Service, cfg.Listen, cfg.Workers = service, listen, workers
	manager := &TaskManager{leaders: registry.NewRetrieval(service, []string{jm.Ready().RPC}, log)}
	cfg.ResourceManagers = func() []rpc.Address {
		at, _ := manager.leader(resourcemanager.EndpointName)
		at.Server, at.Endpoint = jm.Ready().RPC, resourcemanager.EndpointName
		return []rpc.Address{at}
	}
	tm := must(taskexecutor.New(cfg))(t)
	t.Cleanup(func() {
		_ = tm.Close(context.Background())
		workers.Close()
		manager.leaders.Close()
		_ = service.Close()
	})
	if err := tm.Start(); err != nil {
		t.Fatal(err)
	}
	return x
}

// run submits a job and queries it like a dashboard. Depending on n, the job finishes, fails or is canceled.
func (x *churn) run(n int) {
	t, ctx := x.t, x.t.Context()
	end := []core.JobStatus{core.JobFinished, core.JobFailed, core.JobCanceled}[n%3]
	env := stream.NewEnv(fmt.Sprint("job ", n), nil).Parallelism(2).RestartStrategy(stream.NoRestart())
	env.Checkpointing(stream.Every(time.Hour))
	limit := datagen.Count(10)
	if end == core.JobCanceled {
		limit = datagen.Rate(10)
	}
	numbers := stream.From(env, datagen.Generate(func(n uint64) uint64 { return n }, limit))
	stream.Discard(stream.Map(stream.Rebalance(numbers), func(n uint64) uint64 {
		if end == core.JobFailed {
			panic("on purpose")
		}
		return n
	}))
	compiled := must(graph.Translate(must(env.StreamGraph())(t)))(t)
	id := core.NewJobID()
	compiled.Job.ID = id
	x.programs.Store(id, compiled)
	defer x.programs.Delete(id)
	if err := x.client.Submit(ctx, compiled.Job, x.program); err != nil {
		t.Fatal(err)
	}
	if end == core.JobCanceled {
		for poll := time.Tick(5 * time.Millisecond); !x.running(id); {
			<-poll
		}
		trigger := must(x.client.TriggerCheckpoint(ctx, id, rest.CheckpointRequest{}))(t)
		must(x.client.Await(ctx, "checkpoint", trigger, func(ctx context.Context) (rest.Operation, error) {
			return x.client.CheckpointOperation(ctx, id, trigger)
		}))(t)
		must(x.client.SubtaskMetrics(ctx, id, compiled.Job.Vertices[0].ID, "numRecordsOut"))(t)
		must(x.client.Explain(ctx, id))(t)
		if err := x.client.Cancel(ctx, id); err != nil {
			t.Fatal(err)
		}
	}
	must(x.client.Result(ctx, id))(t)
	if job := must(x.client.Job(ctx, id))(t); job.State != end {
		t.Fatalf("job %d is %s, want %s", n, job.State, end)
	}
	must(x.client.Checkpoints(ctx, id))(t)
	must(x.client.JobsOverview(ctx))(t)
}

func (x *churn) running(id core.JobID) bool {
	job := must(x.client.Job(x.t.Context(), id))(x.t)
	if job.State.Terminal() {
		x.t.Fatalf("job %s is %s", id, job.State)
	}
	return job.StatusCounts["RUNNING"] == len(job.Vertices)
}

// cached matches functions whose objects the runtime or a library keeps for reuse. encoding/json fills its cache
// at the first use of a type, which on a rare path may come after the first count.
var cached = regexp.MustCompile(
	`^runtime\.(acquireSudog|newproc1)$|\.initOnce$|^encoding/json/v2\.(lookupArshaler|makeStructFields)$`)

// liveObjects counts the objects on the heap by the innermost function of this module that allocated them.
func liveObjects() map[string]int64 {
	for range 3 { // sync.Pool empties over two GC cycles, and the profile lags by one more
		runtime.GC()
	}
	n, _ := runtime.MemProfile(nil, false)
	records := make([]runtime.MemProfileRecord, 2*n+1000)
	n, _ = runtime.MemProfile(records, false)
	live := map[string]int64{}
	for _, r := range records[:n] {
		if r.InUseBytes() <= 16*r.InUseObjects() { // tiny objects share a block, which any of them keeps alive
			continue
		}
		frames := runtime.CallersFrames(r.Stack())
		for frame, more := frames.Next(); more; frame, more = frames.Next() {
			if cached.MatchString(frame.Function) {
				break
			}
			if strings.Contains(frame.Function, "flink-go/") {
				if !strings.HasSuffix(frame.File, "_test.go") {
					live[frame.Function] += r.InUseObjects()
				}
				break
			}
		}
	}
	return live
}

// flushHistory writes filler to the registry, which evicts the jobs' entries from its bounded change history.
func (x *churn) flushHistory() {
	for range 6 {
		cmd := registry.NewCommand(0)
		cmd.Operations = append(cmd.Operations, registry.PutBytes(registry.TopicKey("churn", "filler"), make([]byte, 3<<20)))
		must(x.registry.Commit(x.t.Context(), cmd))(x.t)
	}
}

func TestJobsLeaveNothingBehind(t *testing.T) {
	prereq.LargeForRace(t)
	defer func(rate int) { runtime.MemProfileRate = rate }(runtime.MemProfileRate)
	runtime.MemProfileRate = 1
	x := startChurn(t)
	churn := func(jobs int) {
		for n := range jobs {
			x.run(n)
		}
	}
	churn(6)
	x.flushHistory()
	before := liveObjects()
	churn(*churnJobs)
	// Cleanup is asynchronous. A leak that affects only one of the three outcomes leaves one object per three jobs.
	for deadline := time.Now().Add(time.Minute); ; {
		x.flushHistory()
		grown := map[string]int64{}
		for site, n := range liveObjects() {
			if n -= before[site]; n >= int64(*churnJobs/3) {
				grown[site] = n
			}
		}
		if len(grown) == 0 {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%d jobs left objects behind, by the function that allocated them: %v", *churnJobs, grown)
		}
		<-time.After(time.Second)
	}
}
