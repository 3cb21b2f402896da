package tablejobs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/catalog"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/leader/monitor"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/rpc"
	"github.com/flink-go/flink-go/runtime/registry"
)

const poll = time.Second

// Config is what a Service needs.
type Config struct {
	Registry   registry.Registry // nil: the catalog is empty, and cannot change
	Dispatcher rpc.DispatcherGateway
	Client     *rest.Client // of this cluster
	Conf       *conf.Config
	Log        *slog.Logger
	// Published returns the topic of a name as it is registered, if it is.
	Published func(ctx context.Context, name string) ([]rest.Topic, error)
	// Input says whether a job reaches its input. It may be nil.
	Input func(core.JobID) monitor.Input
	// Plan returns the graph of a job with some settings, and stores its program.
	Plan func(context.Context, *sqljob.Spec, graph.Program) (*graph.JobGraph, error)
	// LatestCheckpoint returns the newest one in the directory of a job, or "".
	LatestCheckpoint func(ctx context.Context, directory string) (string, error)
	// RemoveCheckpoints deletes those in the directory of a job that has ended. It may be nil.
	RemoveCheckpoints func(ctx context.Context, directory string) error
}

// Service is the catalog of a cluster. Any goroutine may use it.
type Service struct {
	cfg   Config
	began atomic.Pointer[time.Time] // when Run last began; nil before
	wake  chan struct{}             // makes Run look again
	left  chan struct{}             // does so for removeLeftovers

	current atomic.Pointer[agenda] // of the latest Run

	mu     sync.Mutex
	latest stored // that was read
}

// New returns a Service, whose jobs follow the catalog only while Run runs.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, wake: make(chan struct{}, 1), left: make(chan struct{}, 1)}
}

func (s *Service) notify() { signal(s.wake) }

// LookAt makes Run look at a job again, if it is that of a table. It does not block.
func (s *Service) LookAt(job core.JobID) {
	a := s.current.Load()
	if a != nil && a.makeDue(job) {
		s.notify()
	}
}

func signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// Refusal is the error of a request that does not fit the catalog or the cluster.
type Refusal struct{ error }

// Change stores a request. The jobs follow afterwards.
func (s *Service) Change(ctx context.Context, r catalog.Request) error {
	if s.cfg.Registry == nil {
		return Refusal{errors.New("this server has no registry for a catalog")}
	}
	for {
		before, err := s.read(ctx)
		if err != nil {
			return err
		}
		after := before.Clone()
		if err := after.Accept(r); err != nil {
			return Refusal{err}
		}
		if reflect.DeepEqual(before.Catalog, after) {
			return nil
		}
		entries, size := before.Update(after)
		if size > catalog.MaxSize && slices.ContainsFunc(r.Changes, func(c catalog.Change) bool { return c.To != nil }) {
			return Refusal{fmt.Errorf("the definitions of the catalog would exceed %d MiB: drop some", catalog.MaxSize>>20)}
		}
		if err := s.checkTopics(ctx, before.Catalog, r); err != nil {
			return err
		}
		err = s.write(ctx, entries, before.revision)
		if _, conflicts := registry.Conflicts(err); !conflicts {
			return err
		}
	}
}

// checkTopics refuses a new table whose topic belongs to a job outside the catalog.
func (s *Service) checkTopics(ctx context.Context, before *catalog.Catalog, r catalog.Request) error {
	for _, change := range r.Changes {
		if change.Action != catalog.Create || change.To.Topic == "" || before.Find(change.Name) != nil {
			continue
		}
		topics, err := s.cfg.Published(ctx, change.To.Topic)
		if err != nil {
			return err
		}
		if len(topics) == 0 || topics[0].Job == (core.JobID{}) {
			continue
		}
		if status, err := s.cfg.Client.Status(ctx, topics[0].Job); err != nil || !status.Terminal() {
			return Refusal{fmt.Errorf("job %s publishes the topic %s: use another name", topics[0].Job,
				change.To.Topic)}
		}
	}
	return nil
}

// List returns the catalog as REST shows it. With a name, that has at most one table.
func (s *Service) List(ctx context.Context, name string) (rest.Catalog, error) {
	listed := rest.Catalog{Tables: []rest.CatalogTable{}}
	c, err := s.Read(ctx)
	if err != nil {
		return listed, err
	}
	tables, runs := c.Tables, map[core.JobID]bool{} // One list of jobs spares a question about each that runs.
	if name == "" {
		jobs, err := s.cfg.Client.JobsOverview(ctx)
		if err != nil {
			return listed, err
		}
		for _, j := range jobs {
			runs[j.ID] = allRun(j.State, j.Tasks["running"], j.Tasks["finished"], j.Tasks["total"])
		}
	} else if tables = nil; c.Find(name) != nil {
		tables = append(tables, *c.Find(name))
	}
	for _, t := range tables {
		out := rest.CatalogTable{
			Name: t.Name, Kind: string(t.Kind), DDL: t.DDL, PrimaryKey: t.PrimaryKey, Inputs: t.Inputs,
			Connector: t.Connector, Topic: t.Topic, Project: t.Project, Digest: t.Digest(), Job: t.Run.Job,
		}
		for _, column := range t.Columns {
			out.Columns = append(out.Columns, rest.TableColumn(column))
		}
		if t.Kind == catalog.Materialized {
			j := job{exists: true, status: core.JobRunning, runs: true}
			if !runs[t.Run.Job] || !rests(&t) {
				j, _ = s.observe(ctx, t.Run) // What is not known yet counts as starting.
			}
			out.Status, out.Reason = statusOf(t.Run, j)
			stale := c.Staleness(t.Name)
			if stale.Table != t.Name || t.Run.CutOff != "" {
				out.Reason = sentences(out.Reason, stale.String())
			} else if out.Status == "RUNNING" { // The catalog follows the job with a delay.
				stale = catalog.Staleness{}
				s.notify()
			}
			out.EditFailure, out.StaleBecause, out.StaleSince = t.Run.Refusal, stale.Why, stale.Since
		}
		listed.Tables = append(listed.Tables, out)
	}
	return listed, nil
}

// Diagnose is a tablereader.Diagnose for the topics of materialized tables.
func (s *Service) Diagnose(ctx context.Context, topic string) (why string, lasts bool) {
	c, err := s.Read(ctx)
	if err != nil {
		return "", false
	}
	i := slices.IndexFunc(c.Tables, func(t catalog.Table) bool { return t.Topic == topic })
	if i < 0 {
		return "", false
	}
	t := &c.Tables[i]
	j, err := s.observe(ctx, t.Run)
	if j.runs && err == nil {
		return "", false
	} else if err != nil { // A new leader may not have recovered its job yet.
		return fmt.Sprintf("%s is not available: %v", t, err), false
	}
	status, reason := statusOf(t.Run, j)
	why = strings.TrimSuffix(fmt.Sprintf("%s is %s: %s", t, status, reason), ": ")
	// The failures that a checkpoint has followed say nothing about this start.
	return why, t.Run.Ended != "" || j.unseen || j.failing && j.repeats && t.Run.Edit == nil
}

// attempt is a step of a table. Only its own goroutine sets last, before it closes done.
type attempt struct {
	step step
	stop context.CancelFunc
	done chan struct{}
	last outcome
}

// runner is the state of Run.
type runner struct {
	*Service
	attempts map[string]*attempt // the latest of each table since it was stored
	agenda   *agenda
	running  sync.WaitGroup
}

// Run keeps the jobs in line with the catalog until ctx ends. Only the leader may call it, once at a time.
func (s *Service) Run(ctx context.Context) {
	s.began.Store(new(time.Now()))
	r := &runner{Service: s, attempts: map[string]*attempt{}, agenda: newAgenda()}
	s.current.Store(r.agenda)
	defer r.running.Wait()
	if s.cfg.Registry != nil {
		r.running.Go(func() { r.agenda.follow(ctx, s.cfg.Registry, s.notify) })
		r.running.Go(func() { s.watchCatalog(ctx) })
		r.running.Go(func() { s.removeLeftovers(ctx) })
	}
	for problem := ""; ctx.Err() == nil; {
		idle, err := r.round(ctx)
		if err != nil && !passes(err) && err.Error() != problem {
			problem = err.Error()
			s.cfg.Log.Warn("materialized tables are not maintained", "error", err)
		}
		pause := poll
		if idle {
			pause = r.agenda.pause()
		}
		select {
		case <-ctx.Done():
		case <-s.wake:
		case <-time.After(pause):
		}
	}
}

// passes reports whether an error says nothing about the next try.
func passes(err error) bool {
	kind := core.KindOf(err)
	return kind == core.Unavailable || kind == core.Fenced || kind == core.Canceled
}

// round decides once for each table that does not rest, or whose job is due. idle says that all rest.
func (r *runner) round(ctx context.Context) (idle bool, err error) {
	// A step that ends later may have done what this round does not see yet.
	busy := map[string]bool{}
	for name, a := range r.attempts {
		select {
		case <-a.done:
		default:
			busy[name] = true
		}
	}
	before, err := r.read(ctx)
	if err != nil {
		return false, err
	}
	r.agenda.expire()
	idle = true
	after, changed := before.Clone(), []string(nil)
	for i := range before.Tables {
		if t := &before.Tables[i]; t.Kind != catalog.Materialized ||
			rests(t) && (t.Run.Ended != "" || !r.agenda.isDue(t.Run.Job)) {
			continue
		}
		t := before.Tables[i]
		a := r.attempts[t.Name]
		idle = idle && rests(&t)
		var input monitor.Input
		if r.cfg.Input != nil {
			input = r.cfg.Input(t.Run.Job)
		}
		var around neighbors
		if t.Run.Edit != nil || t.Run.Want != "" || !t.Run.HasState() || input.Lost != "" {
			around = neighborsOf(before.Catalog, t.Name)
		}
		if busy[t.Name] && interrupts(a.step, t.Run, around) {
			a.stop()
		}
		if busy[t.Name] {
			continue
		}
		j, unseen := r.observe(ctx, t.Run)
		if unseen != nil {
			err = errors.Join(err, unseen)
			continue
		}
		j.neighbors, j.input = around, input
		var last outcome
		if a != nil {
			last = a.last
		}
		switch next, step := decide(t, j, last, core.NewJobID()); {
		case next == nil:
			after.Remove(t.Name)
			changed = append(changed, t.Name)
		case !reflect.DeepEqual(*next, t):
			*after.Find(t.Name), changed = *next, append(changed, t.Name)
		case step != none:
			r.begin(ctx, t, j, step)
		case rests(&t):
			r.agenda.seen(t.Run.Job, j.runs)
			if r.cfg.Input != nil && r.cfg.Input(t.Run.Job) != input { // A sample has come during this look.
				r.LookAt(t.Run.Job)
			}
		}
	}
	if changed == nil {
		return idle && err == nil, err
	}
	var left []leftover
	for _, name := range changed {
		if was, now := before.Find(name), after.Find(name); now != nil && was.Run.Edit != nil && now.Run.Edit == nil {
			after.EditEnded(was)
			left = append(left, subscriptionsOf(after, was, now.Job.Subscribes)...)
		}
	}
	unwritten := r.leave(ctx, left)
	if unwritten != nil { // They come first, since nothing would know of them later.
		return false, errors.Join(err, unwritten)
	}
	entries, _ := before.Update(after)
	unwritten = r.write(ctx, entries, before.revision)
	if _, conflicts := registry.Conflicts(unwritten); conflicts {
		return false, err
	} else if unwritten == nil {
		for _, name := range changed {
			delete(r.attempts, name)
		}
	}
	return false, errors.Join(err, unwritten)
}

func (r *runner) begin(ctx context.Context, t catalog.Table, j job, s step) {
	a := &attempt{step: s, done: make(chan struct{})}
	ctx, a.stop = context.WithCancel(ctx)
	r.attempts[t.Name] = a
	r.running.Go(func() {
		defer r.notify()
		defer close(a.done)
		defer a.stop()
		log := r.cfg.Log.With("table", t.Name, "job", t.Run.Job, "step", s)
		log.Info("step of a materialized table")
		err := r.do(ctx, t, j, s)
		if err == nil {
			a.last = outcome{step: s}
			_ = retry.Sleep(ctx, stepPoll) // Its effect may take a moment to show.
			return
		}
		log.Warn("a step of a materialized table has failed", "error", err)
		switch {
		case passes(err) || ctx.Err() != nil:
		case s == submit && (errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)):
			a.last = outcome{s, diskFull}
		default:
			a.last = outcome{s, err.Error()}
		}
		if a.last.step == none || a.last.failure == diskFull || s == cancel || s == cleanUp { // These are repeated.
			_ = retry.Sleep(ctx, poll)
		}
	})
}
