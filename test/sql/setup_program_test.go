//go:build e2e

package sql

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// workload is a job with its input and its oracle.
type workload struct {
	name  string
	slots int             // of each TaskManager, if two are too few. With two, a job of parallelism 3 uses both.
	has   map[string]bool // the features that it is expected to have, as far as they are known
	hasIn string          // a value that it needs for those, or ""
	fits  func(setup) bool
	run   func(*trial)

	isSmall   bool // Each subtask of an operator has a worker of its own, with the memory of smallWorker.
	peersHang bool // The lists of brokers and JobManagers begin with one that never answers.
	// backlog is how many bytes of input wait for its job, if they are many.
	backlog int
}

// family is a kind of workloads.
type family struct {
	name          string
	workloads     []*workload
	sample        int // how many of them run at least
	meetsAllPairs bool
}

// outcome is a workload in a set-up, with the features that it had there.
type outcome struct {
	*workload
	family   string
	setup    setup
	features map[string]bool // nil unless it has run and passed
}

// program decides which workloads run, and in which set-ups. It runs nothing.
type program struct {
	random   *rand.Rand
	setups   []setup
	features []string
	families []family
	outcomes []*outcome
	rounds   int
}

func newProgram(seed uint64, setups []setup, features []string, families []family) *program {
	p := &program{random: rand.New(rand.NewPCG(seed, 0)), setups: setups, features: features, families: families}
	for _, f := range families {
		all := f.workloads
		p.random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	}
	return p
}

// begin returns the first trials: the sample of each family, or all its workloads.
func (p *program) begin(all bool) []*outcome {
	for _, f := range p.families {
		for i, w := range f.workloads {
			if s, _ := p.draw(p.missingPairs(f), w.fits); s != nil && (all || i < f.sample) {
				p.outcomes = append(p.outcomes, &outcome{workload: w, family: f.name, setup: s})
			} else if !all && i >= f.sample {
				break
			}
		}
	}
	p.addForPairs()
	return p.outcomes
}

// complete returns further trials for what the earlier ones have left out, or nil. A trial can turn out otherwise than
// expected, so there are several rounds.
func (p *program) complete() []*outcome {
	before := len(p.outcomes)
	if p.rounds++; p.rounds <= 4 {
		p.addForPairs()
		p.addForFeatures()
	}
	return append([]*outcome(nil), p.outcomes[before:]...)
}

// draw returns a random one of the fitting set-ups that have most of the missing pairs, and their number.
func (p *program) draw(missing map[pair]bool, fits func(setup) bool) (best setup, most int) {
	for _, i := range p.random.Perm(len(p.setups)) {
		if s := p.setups[i]; fits(s) {
			if n := len(slices.DeleteFunc(s.pairs(), func(p pair) bool { return !missing[p] })); best == nil || n > most {
				best, most = s, n
			}
		}
	}
	return best, most
}

func (p *program) missingPairs(f family) map[pair]bool {
	missing := map[pair]bool{}
	for _, s := range p.setups {
		for _, values := range s.pairs() {
			missing[values] = true
		}
	}
	for _, o := range p.outcomes {
		if o.family == f.name {
			for _, values := range o.setup.pairs() {
				delete(missing, values)
			}
		}
	}
	return missing
}

func (p *program) addForPairs() {
	for _, f := range p.families {
		missing := p.missingPairs(f)
		for _, w := range f.workloads {
			if !f.meetsAllPairs || len(missing) == 0 || p.hasTried(w, deployments...) {
				continue
			}
			if s, n := p.draw(missing, w.fits); n > 0 {
				p.outcomes = append(p.outcomes, &outcome{workload: w, family: f.name, setup: s})
				missing = p.missingPairs(f)
			}
		}
	}
}

func (p *program) hasTried(w *workload, in ...string) bool {
	return slices.ContainsFunc(p.outcomes, func(o *outcome) bool {
		return o.workload == w && slices.Contains(in, o.setup.deployment())
	})
}

// lacks reports whether a feature has not run in a deployment, and is not expected to.
func (p *program) lacks(feature, deployment string) bool {
	return !(pair{feature, deployment}).isRefused() && !slices.ContainsFunc(p.outcomes, func(o *outcome) bool {
		return o.setup.has(deployment) && (o.features[feature] || o.features == nil && o.has[feature])
	})
}

func (p *program) addForFeatures() {
	for _, o := range p.outcomes {
		if o.has == nil {
			o.has = o.features
		}
	}
	for _, f := range slices.Backward(p.families) { // The last are the cheapest.
		for _, deployment := range deployments {
			lacking := slices.DeleteFunc(slices.Clone(p.features), func(f string) bool { return !p.lacks(f, deployment) })
			for _, w := range f.workloads {
				has := func(feature string) bool { return w.has[feature] }
				if !slices.ContainsFunc(lacking, has) || p.hasTried(w, deployment) {
					continue
				}
				// A release may lack the feature.
				s, _ := p.draw(nil, func(s setup) bool {
					return s.has(deployment) && (w.hasIn == "" || s.has(w.hasIn)) && s.release() == "" && w.fits(s)
				})
				if s != nil {
					p.outcomes = append(p.outcomes, &outcome{workload: w, family: f.name, setup: s})
					lacking = slices.DeleteFunc(lacking, has)
				}
			}
		}
	}
}

// gaps says what has not run.
func (p *program) gaps() (gaps []string) {
	for _, f := range p.families {
		for values := range p.missingPairs(f) {
			if f.meetsAllPairs {
				gaps = append(gaps, fmt.Sprintf("no workload of the family %s has run %q", f.name, values))
			}
		}
		for _, w := range f.workloads {
			if !slices.ContainsFunc(p.setups, w.fits) {
				gaps = append(gaps, "no set-up fits "+w.name)
			}
		}
	}
	for _, feature := range p.features {
		for _, deployment := range deployments {
			if p.lacks(feature, deployment) {
				gaps = append(gaps, fmt.Sprintf("%s has not run in the deployment %s: add a workload that has it",
					feature, deployment))
			}
		}
	}
	slices.Sort(gaps)
	return gaps
}

func TestAProgramOfAnySeedLeavesOutOnlyWhatNoWorkloadHas(t *testing.T) {
	t.Parallel()
	for seed := range uint64(5) {
		f := family{name: "any", sample: 3, meetsAllPairs: true}
		for i := range 50 {
			f.workloads = append(f.workloads, &workload{
				has: map[string]bool{"rare": i == 0, "promised": true}, fits: func(setup) bool { return true },
			})
		}
		p := newProgram(seed, allSetups([]string{"8dce904", "42a8dbab"}), []string{"rare", "promised"}, []family{f})
		for next := p.begin(false); next != nil; next = p.complete() {
			for _, o := range next {
				o.features = map[string]bool{"rare": o.has["rare"], "promised": !o.setup.has(gateway)}
			}
		}
		want := []string{"promised has not run in the deployment gateway: add a workload that has it"}
		if gaps := p.gaps(); !slices.Equal(gaps, want) || len(p.outcomes) > 40 {
			t.Errorf("seed %d: %d trials leave %q", seed, len(p.outcomes), gaps)
		}
	}
}
