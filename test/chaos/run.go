package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/test/chaos/history"
	"github.com/flink-go/flink-go/test/chaos/model"
	"github.com/flink-go/flink-go/test/chaos/site"
)

const (
	// patience is how long a healthy cluster may take for what needs seconds on an idle machine.
	patience = 2 * time.Minute
	// harnessCheck stands in a result for an error of the test itself.
	harnessCheck = "harness"
)

var errSkipped = errors.New("nothing to act on")

// run is one history on one cluster. The process's working directory is dir.
type run struct {
	options
	ctx  context.Context
	fail context.CancelCauseFunc
	dir  string

	site                      *site.Site
	jobManagers, taskManagers []*node
	outside                   outside
	faults                    sync.WaitGroup
	faulty                    atomic.Bool // a fault has begun since the last check

	mu     sync.Mutex
	played history.Steps

	// These belong to the operator's goroutine.
	programs  string // folder of the operator's flink-go and job
	jobs      []*job
	removed   []*job
	tables    []*table
	names     map[string]bool // of all jobs and tables so far
	checked   bool            // no operation has ended since the last check
	records   int             // that were compared with the model
	repeated  int             // operations whose first try failed
	score     score
	usage     usage
	firstSeen firstSeen
}

func play(o options, dir string) result {
	r := &run{
		options: o, dir: dir, programs: cmp.Or(o.OldBin, o.Bin),
		names: map[string]bool{}, score: score{}, usage: usage{}, firstSeen: firstSeen{},
	}
	r.ctx, r.fail = context.WithCancelCause(context.Background())
	err := r.playRounds()
	err = cmp.Or(context.Cause(r.ctx), err)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.log("%d steps, %d repeated operations, %d records checked", len(r.played), r.repeated, r.records)
	if err == nil {
		return result{}
	}
	// The copy is only evidence, and running jobs rename files under it.
	_ = exec.Command("cp", "-r", "shared/state", "shared/output", "logs").Run()
	violation := &model.Violation{Check: harnessCheck}
	errors.As(err, &violation)
	return result{violation.Check, err.Error(), r.played}
}

func (r *run) playRounds() error {
	g, err := newGenerator(r.options)
	if err != nil {
		return err
	}
	if err := r.startCluster(); err != nil {
		return err
	}
	if r.Mode == "soak" {
		if err := r.fillRegistry(); err != nil {
			return err
		}
	}
	go r.feed()
	for steps := range g.rounds {
		if err := r.playRound(steps); err != nil {
			r.describeCluster()
			return err
		}
		if r.Mode == "soak" {
			if err := r.measureUsage(); err != nil {
				return err
			}
		}
	}
	return errors.Join(r.judgeScore(), r.judgeUsage())
}

// playRound runs the operations one after the other. It does not wait for a fault, which so hits the next of them.
func (r *run) playRound(steps history.Steps) error {
	r.log("== %s", steps)
	for _, step := range steps {
		r.mu.Lock()
		r.played = append(r.played, step)
		r.mu.Unlock()
		if faults[step.Kind].inject != nil {
			r.faults.Go(func() {
				if err := r.outcome(step, r.disturb(step)); err != nil {
					r.fail(err)
				}
			})
		} else if err := r.outcome(step, r.operate(step)); err != nil {
			return err
		}
	}
	return r.settle()
}

// outcome names the step in its error, or takes it out of the history if it was skipped.
func (r *run) outcome(step history.Step, err error) error {
	if errors.Is(err, errSkipped) {
		r.log("%s: %v", step, err)
		r.mu.Lock()
		defer r.mu.Unlock()
		r.played = slices.DeleteFunc(r.played, func(s history.Step) bool { return s == step })
	} else if err != nil {
		return fmt.Errorf("%s: %w", step, err)
	}
	return nil
}

func (r *run) operate(step history.Step) error {
	defer func() { r.checked = false }()
	name, lasts := strings.CutPrefix(step.Kind, lastingPrefix)
	if lasts {
		return r.endure(step, faults[name])
	}
	rng := step.Rand()
	r.pause(r.scaled(between(rng, 0, 2*time.Second)))
	if r.faulty.Load() {
		if err := r.glanceAtOutput(); err != nil {
			return err
		}
	}
	r.log("%s", step)
	return operations[step.Kind].do(r, rng)
}

// disturb lets a fault begin soon. Some end before the cluster's timeouts, and some after.
func (r *run) disturb(step history.Step) error {
	rng := step.Rand()
	r.pause(r.scaled(between(rng, 0, oneOf(rng, 2*time.Second, 5*time.Second))))
	length := r.scaled(between(rng, 100*time.Millisecond, 2*heartbeatTimeout))
	return r.withFault(step, faults[step.Kind], rng, func() error {
		r.pause(length)
		return nil
	})
}

// endure keeps a single fault on a healthy cluster. Explain must name it, or jobs must get by without what is broken.
func (r *run) endure(step history.Step, f fault) error {
	if err := r.settle(); err != nil {
		return err
	}
	return r.withFault(step, f, step.Rand(), func() error {
		if r.Mode == "explain" || !f.survivable {
			return r.scoreExplain(step.Kind, f.diagnosis)
		}
		return r.checkResults()
	})
}

// log adds a line to the timeline, with the time of day as the daemons' logs have it.
func (r *run) log(format string, args ...any) {
	text := strings.ReplaceAll(strings.TrimSpace(fmt.Sprintf(format, args...)), r.dir+"/", "")
	fmt.Println(time.Now().Format("15:04:05.0"), strings.ReplaceAll(text, "\n", "\n             "))
}

func (r *run) scaled(d time.Duration) time.Duration { return time.Duration(float64(d) * r.Scale) }

func (r *run) pause(d time.Duration) {
	select {
	case <-r.ctx.Done():
	case <-time.After(d):
	}
}

// await polls until a condition returns nil or a Violation. Any other error violates the check when patience ends.
func (r *run) await(check string, condition func() error) error {
	for began := time.Now(); r.ctx.Err() == nil; r.pause(time.Second/2 + time.Since(began)/8) {
		err := condition()
		if err == nil || isViolation(err) {
			return err
		}
		if time.Since(began) > r.scaled(patience) {
			return model.Violated(check, "after %s: %v", time.Since(began).Round(time.Second), err)
		}
	}
	return context.Cause(r.ctx)
}

func isViolation(err error) bool { return errors.As(err, new(*model.Violation)) }

// insist tries an operation. Among faults it may fail, with an unknown outcome. The operator then waits for their end,
// reads back whether it is done, and repeats it if not. If done is nil, the operation is idempotent.
func (r *run) insist(try func() error, done func() (bool, error)) error {
	if err := try(); err == nil || isViolation(err) {
		return err
	}
	r.repeated++
	r.faults.Wait()
	if err := r.awaitCluster(); err != nil {
		return err
	}
	return r.await("operation", func() error {
		if done != nil {
			if ok, err := done(); ok || err != nil {
				return err
			}
		}
		return try()
	})
}
