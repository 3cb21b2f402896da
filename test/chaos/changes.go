package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/test/chaos/model"
)

func (r *run) rescale(j *job, rng *rand.Rand) error {
	current := func() (int, error) {
		var details struct{ Vertices []struct{ Parallelism int } }
		if err := r.get("/jobs/"+j.id, &details); err != nil || len(details.Vertices) == 0 {
			return 0, errors.Join(err, errors.New("the job's vertices are unknown"))
		}
		return details.Vertices[0].Parallelism, nil
	}
	j.parallelism = 1 + (j.parallelism+rng.IntN(maxParallelism-1))%maxParallelism
	return r.insist(r.trying("rescale", "-p", fmt.Sprint(j.parallelism), j.id), func() (bool, error) {
		parallelism, err := current()
		return parallelism == j.parallelism, err
	})
}

// edit changes a program. It owns the stages.
type edit func(*model.Job, *rand.Rand)

// harmlessEdits keep the state and the results, also in a rollback.
var harmlessEdits = []edit{
	func(j *model.Job, rng *rand.Rand) {
		if j.Layout < model.Renamed {
			j.Layout = oneOf(rng, model.Original, model.Reordered)
		}
	},
	func(j *model.Job, rng *rand.Rand) {
		stage := &j.Stages[rng.IntN(len(j.Stages))]
		stage.NewChain = !stage.NewChain
	},
	func(j *model.Job, rng *rand.Rand) {
		i := rng.IntN(len(j.Stages))
		j.Stages[i].Reinterpret = i > 0 && !j.Stages[i].Reinterpret
	},
	func(j *model.Job, rng *rand.Rand) {
		const uid = "added"
		i := slices.IndexFunc(j.Stages, func(s model.Stage) bool { return s.UID == uid })
		if i >= 0 {
			j.Stages = slices.Delete(j.Stages, i, i+1)
		} else {
			j.Stages = slices.Insert(j.Stages, 1+rng.IntN(len(j.Stages)), model.Stage{Kind: model.Sleep, UID: uid})
		}
	},
}

func breakProgram(j *model.Job, _ *rand.Rand) { j.Broken = true }
func renameField(j *model.Job, _ *rand.Rand)  { j.Layout = model.Renamed }
func changeUID(j *model.Job, rng *rand.Rand) {
	stage := &j.Stages[rng.IntN(len(j.Stages))]
	if stage.Kind != model.Sleep { // It has no state to lose.
		stage.UID += "x"
	}
}

func edited(j model.Job, rng *rand.Rand, edits ...edit) model.Job {
	j.Stages = slices.Clone(j.Stages)
	j.Version += 1 + rng.Int64N(1000)
	for _, apply := range edits {
		apply(&j, rng)
	}
	return j
}

func (r *run) tryingUpgrade(j *job, next model.Job) func() error {
	return r.trying("upgrade", j.id, r.programs+"/generated", argument(next))
}

func (r *run) upgrade(j *job, rng *rand.Rand) error {
	next := edited(j.Job, rng, oneOf(rng, harmlessEdits...), oneOf(rng, harmlessEdits...))
	return r.switchTo(j, next, r.tryingUpgrade(j, next))
}

func (r *run) rollBack(rng *rand.Rand) error {
	j, err := r.pickJob(rng, func(j *job) bool { return j.previous != nil })
	if err != nil {
		return err
	}
	return r.switchTo(j, *j.previous, r.trying("rollback", j.id))
}

func (r *run) switchTo(j *job, next model.Job, try func() error) error {
	j.Job, j.previous = next, new(j.Job)
	return r.insist(try, func() (bool, error) { return r.runsVersion(j, next) })
}

func (r *run) runsVersion(j *job, version model.Job) (bool, error) {
	var versions struct{ Pending any }
	var program struct{ ProgramArgsList []string }
	err := errors.Join(r.get("/jobs/"+j.id+"/versions", &versions), r.get("/jobs/"+j.id+"/program", &program))
	if versions.Pending != nil {
		return false, errors.New("an upgrade is still in progress")
	}
	return slices.Contains(program.ProgramArgsList, argument(version)), err
}

// mistake upgrades a job with an edit that could lose its state. The cluster may refuse or undo that, or find a way to
// accept it. The model expects the same results in each case.
func mistake(wrong edit) func(*run, *job, *rand.Rand) error {
	return func(r *run, j *job, rng *rand.Rand) error {
		if !j.proven { // It may have no state yet.
			return errSkipped
		}
		next := edited(j.Job, rng, wrong)
		err := r.tryingUpgrade(j, next)()
		if err != nil && strings.Contains(err.Error(), `the tag state:"was=Count"`) { // The operator takes the advice.
			next.Layout = model.Tagged
			defer func() { j.previous = nil }() // That version lacks the tag for the way back.
			return r.switchTo(j, next, r.tryingUpgrade(j, next))
		}
		if err != nil {
			r.faults.Wait()
		}
		return r.await("operation", func() error {
			accepted, err := r.runsVersion(j, next)
			if accepted && err == nil {
				j.Job, j.previous = next, nil
			}
			return err
		})
	}
}
