//go:build e2e

package sql

import (
	"flag"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sync/semaphore"

	"github.com/flink-go/flink-go/internal/testkit/frozen"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
	"github.com/flink-go/flink-go/internal/testkit/programs"
	"github.com/flink-go/flink-go/internal/testkit/release"
	"github.com/flink-go/flink-go/test/chaos/machine"
)

var (
	setupSeed = flag.Uint64("draw", 1, "the seed that draws a set-up for each workload")
	onlySetup = flag.String("setup", "", "draw only set-ups with these `values`, separated by commas")
)

const metricsInterval = "100 ms"

// suite is what all trials share.
type suite struct {
	today    string // the folder of the commands flink-go and relay
	releases map[string]release.Release
	setups   []setup
	feed     *broker
	servers  servers
	lanes    [4]*lane // Trials mostly wait, so more of them run at once than there are cores.
	trials   atomic.Int32
}

func newSuite(t *testing.T) *suite {
	t.Helper()
	today, err := programs.Build(t.Context(), "./cmd/flink-go", "./test/sql/relay")
	must(t, err)
	s := &suite{today: today, releases: map[string]release.Release{}, feed: newFakeBroker(t), servers: newServers(t)}
	for i := range s.lanes {
		s.lanes[i] = &lane{suite: s, dir: t.TempDir()}
		t.Cleanup(s.lanes[i].close)
	}
	var commits []string
	for _, r := range release.InTurn(release.All(t)) {
		commits, s.releases[r.Commit] = append(commits, r.Commit), r
	}
	s.setups = slices.DeleteFunc(allSetups(commits), func(s setup) bool {
		return *onlySetup != "" && !s.hasAll(strings.Split(*onlySetup, ","))
	})
	return s
}

// startCluster starts two TaskManagers with some slots, or three small ones with one.
func startCluster(dir, bin string, slots int) (*machine.Machine, error) {
	o := machine.Options{Dir: dir, Bin: bin, JobManagers: 1, TaskManagers: 2, Settings: []string{
		fmt.Sprint("taskmanager.numberOfTaskSlots=", slots), "heartbeat.interval=2 s", "heartbeat.timeout=2 min",
		"metrics.fetcher.update-interval=" + metricsInterval,
	}}
	if slots == 1 {
		o.TaskManagers = 3
		o.Settings = append(o.Settings, fmt.Sprintf("taskmanager.memory.process.size=%d mb", smallWorker),
			fmt.Sprintf("taskmanager.memory.managed.size=%d mb", smallWorker*4/10)) // the default share
	}
	return machine.Start(o)
}

// backlogPerLane is in bytes. A trial with more keeps the cores busy, so other lanes wait for it.
const backlogPerLane = 300_000_000

// run runs some workloads in their set-ups, and notes the features of each.
func (s *suite) run(t *testing.T, all []*outcome) {
	t.Helper()
	var next atomic.Int32
	var running sync.WaitGroup
	lanes := int64(len(s.lanes))
	free := semaphore.NewWeighted(lanes)
	for _, l := range s.lanes {
		running.Go(func() {
			for i := int(next.Add(1)); i <= len(all); i = int(next.Add(1)) {
				o := all[i-1]
				t.Run(o.family+"/"+o.name+"/"+o.setup.String(), func(t *testing.T) {
					share := min(1+int64(o.backlog-1)/backlogPerLane, lanes)
					must(t, free.Acquire(t.Context(), share))
					defer free.Release(share)
					l.try(t, o)
				})
			}
		})
	}
	running.Wait()
}

// lane runs one trial after the other on a cluster of its own.
type lane struct {
	*suite
	dir     string
	cluster *machine.Machine // nil until a trial needs one
	slots   int
}

func (l *lane) close() {
	if l.cluster != nil {
		l.cluster.Close()
		l.cluster = nil
	}
}

func (l *lane) try(t *testing.T, o *outcome) {
	t.Helper()
	slots := max(o.slots, 2)
	if o.isSmall {
		slots = 1
	}
	if l.cluster == nil || l.slots != slots {
		l.close()
		dir, err := os.MkdirTemp(l.dir, "") //nolint:usetesting // The cluster outlives the trial.
		must(t, err)
		l.slots = slots
		l.cluster, err = startCluster(dir, l.today, slots)
		must(t, err)
	}
	name := fnv.New64()
	name.Write([]byte(o.name))
	trial := &trial{
		T: t, Rand: rand.New(rand.NewPCG(*setupSeed, name.Sum64())), suite: l.suite, setup: o.setup, bin: l.today,
		name: fmt.Sprint("trial", l.trials.Add(1)), dir: t.TempDir(), cluster: l.cluster, features: map[string]bool{},
		parallelism: o.setup.parallelism(), isSmall: o.isSmall,
	}
	if o.peersHang {
		trial.hungPeer = frozen.Listener(t)
	}
	isClear := false
	defer func() {
		if !isClear {
			l.close()
		}
	}()
	defer func() { // The trial may end with t.Fatal.
		if t.Failed() {
			trial.logCluster()
		}
		trial.clear()
		isClear = true
	}()
	if o.run(trial); !t.Failed() {
		o.setup, o.features = trial.setup, trial.features
	}
}

// whole returns a family that runs all its workloads.
func whole(name string, all []*workload) family {
	return family{name: name, workloads: all, sample: len(all)}
}

// TestSetups runs workloads on real processes, each in a set-up that a seed draws. It begins with a sample of each
// family, and adds to it until all pairs of values have met within each family, and each feature has run in each
// deployment. The long form runs all workloads, and CI a part of the first sample. To repeat a failure, name it as it
// is printed:
//
//	go test -tags e2e ./test/sql -run 'Setups$/corpus/topn/qualify' -setup cluster,disk,killed
//
//ci:always
func TestSetups(t *testing.T) {
	t.Parallel()
	s := newSuite(t)
	p := newProgram(*setupSeed, s.setups, allFeatures(t), []family{
		whole("pressure", pressureWorkloads()),
		{name: "edits", workloads: editWorkloads(), sample: 20, meetsAllPairs: true},
		whole("kit", kitWorkloads()),
		{name: "partitions", workloads: partitionWorkloads(s), sample: 3},
		{name: "outages", workloads: []*workload{modelOutage}, sample: 1},
		whole("connectors", connectorWorkloads()),
		{name: "generated", workloads: generatedWorkloads(t), sample: 20, meetsAllPairs: true},
		{name: "corpus", workloads: corpusWorkloads(t), sample: 50, meetsAllPairs: true},
	})
	if prereq.Sampled() {
		s.run(t, slices.DeleteFunc(p.begin(false), func(o *outcome) bool {
			return !prereq.InSample(o.family+"/"+o.name, 14)
		}))
		return
	}
	for next := p.begin(prereq.Long() || *onlySetup != ""); next != nil; next = p.complete() {
		s.run(t, next)
		if *onlySetup != "" || slices.ContainsFunc(next, func(o *outcome) bool { return o.features == nil }) {
			return // Some have failed, or were not selected.
		}
	}
	t.Log(len(p.outcomes), "trials")
	for _, gap := range p.gaps() {
		t.Error(gap)
	}
}
