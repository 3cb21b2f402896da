package main

import "math/rand/v2"

// operation is something that an operator or the outside world does on purpose.
type operation struct {
	weight  int  // 0 for one that the generator places itself
	routine bool // restarts no daemon and moves no leader, so that a soak may have it
	do      func(*run, *rand.Rand) error
}

var operations = map[string]operation{
	"submit":          {3, true, (*run).submitSingle},
	"submit-pipeline": {2, true, (*run).submitPipeline},
	"join-late":       {4, true, (*run).joinLate},
	"remove":          {4, true, (*run).removeAny},
	"stop":            {5, true, onJob((*run).stop)},
	"cancel":          {3, true, (*run).cancelForNow},
	"resume":          {2, true, (*run).resumeAny},
	"savepoint":       {2, true, onJob((*run).savepoint)},
	"rescale":         {8, true, onJob((*run).rescale)},
	"upgrade":         {6, true, onJob((*run).upgrade)},
	"roll-back":       {3, true, (*run).rollBack},
	"upgrade-broken":  {1, true, onJob(mistake(breakProgram))},
	"upgrade-new-uid": {1, true, onJob(mistake(changeUID))},
	"upgrade-renamed": {1, true, onJob(mistake(renameField))},
	"create-table":    {4, true, (*run).createTable},
	"suspend-table":   {2, true, (*run).suspendTable},
	"drop-table":      {3, true, (*run).dropAnyTable},
	"burst":           {4, true, (*run).burst},
	"lull":            {2, true, (*run).lull},
	"tidy":            {0, true, (*run).tidy},

	"drain":            {3, true, (*run).drain},
	"reload":           {1, true, (*run).reload},
	"rotate-secrets":   {1, true, (*run).rotateSecrets},
	"move-leader":      {3, false, (*run).moveLeader},
	"restart-daemon":   {2, false, (*run).restartDaemon},
	"replace-member":   {1, false, (*run).replaceMember},
	"readmit-member":   {1, false, (*run).readmitMember},
	"recover-quorum":   {1, false, (*run).recoverQuorum},
	"restore-backup":   {1, false, (*run).restoreBackup},
	"upgrade-flink-go": {0, false, (*run).upgradeCluster},
}

// onJob applies an operation to any running job.
func onJob(do func(*run, *job, *rand.Rand) error) func(*run, *rand.Rand) error {
	return func(r *run, rng *rand.Rand) error {
		j, err := r.pickJob(rng, func(*job) bool { return true })
		if err != nil {
			return err
		}
		return do(r, j, rng)
	}
}

// pickJob chooses a running job. If the manual lets it wait for its publisher, that is resumed first.
func (r *run) pickJob(rng *rand.Rand, suits func(*job) bool) (*job, error) {
	j, err := pick(rng, r.jobs, func(j *job) bool { return j.runs() && suits(j) })
	if err == nil && j.publisher != nil && !j.publisher.stoppedInCalm {
		err = r.resume(j.publisher)
	}
	return j, err
}
