package main

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/test/chaos/model"
)

const explainCheck = "explain"

// diagnosis is what explain should say of a fault.
type diagnosis struct {
	words  string // regular expression that a sentence matches if it names the fault
	causes string // those that are true of it, besides the symptoms
}

const (
	storageCauses = "checkpoint-storage checkpoint-io slot-failure"
	networkCauses = "unreachable-source slot-failure unresponsive"
)

var (
	noTaskManagers  = diagnosis{`TaskManager`, "missing-slots"}
	network         = diagnosis{`(cannot|not) (be )?(reach|connect)|unreachable|network|firewall`, networkCauses}
	silence         = diagnosis{`frozen|does not answer`, "unresponsive"}
	noSpace         = diagnosis{`no space left|disk is full`, storageCauses}
	slowStorage     = diagnosis{`\bstorage\b|\bdisk\b|writing state|s to write|\bSync\b`, storageCauses + " slow-sink"}
	ioError         = diagnosis{`input/output error`, storageCauses}
	noMount         = diagnosis{`\bmount|not shared|does not see`, storageCauses}
	waitingFunction = diagnosis{`callService|numberer`, "slow-lookup slow-function"}
	failingFunction = diagnosis{`the service refuses`, ""}
)

// symptoms are the causes that claim no origin, and so are never wrong about a job that is held up.
const symptoms = "failures checkpoint-failure checkpoint-stuck stalled blocked starting unknown busy-vertex " +
	"growing-lag no-input no-output watermark-stalled missing-publisher missing-subscriber"

// verdict is how explain has done. That of a fault is the highest among its jobs, since one job may only be waiting for
// another.
type verdict int

const (
	unaffected verdict = iota // jobs keep up, and are called healthy
	vague
	named
	wrong
)

func (v verdict) String() string { return [...]string{"unaffected", "vague", "named", "wrong"}[v] }

// judge scores the first finding about a job. One that is behind has not committed the input of 20 seconds ago.
func (d diagnosis) judge(e explanation, behind bool) verdict {
	switch {
	case e.Cause == "none" && !behind:
		return unaffected
	case !slices.Contains(strings.Fields(symptoms+" "+d.causes), e.Cause):
		return wrong
	case d.isIn(e):
		return named
	case noSpace.isIn(e) || ioError.isIn(e) || failingFunction.isIn(e): // It blames a fault that is over.
		return wrong
	case !behind:
		return unaffected
	}
	return vague
}

func (d diagnosis) isIn(e explanation) bool {
	return regexp.MustCompile(d.words).MatchString(e.Sentence)
}

// score counts faults by their verdicts.
type score map[verdict]int

func (s score) meetsTarget() bool { return s[wrong] == 0 && s[named] > 0 && s[named] >= 9*s[vague] }

// scoreExplain asks about each job when a fault has lasted for 30 seconds.
func (r *run) scoreExplain(kind string, d diagnosis) error {
	if d.words == "" {
		return errSkipped
	}
	r.pause(r.scaled(10 * time.Second))
	reach := r.outside.head()
	r.pause(r.scaled(20 * time.Second))
	overall := unaffected
	for _, j := range r.jobs {
		behind := r.checkOutput(j, reach)
		if isViolation(behind) {
			return behind
		}
		e, err := r.explain(j)
		if err != nil { // The operator reads the error instead.
			e = explanation{Cause: "unknown", Sentence: err.Error()}
		}
		v := d.judge(e, behind != nil)
		r.log("explain %s: %s: %s: %s", j, v, e.Cause, e.Sentence)
		overall = max(overall, v)
	}
	r.log("verdict on %s: %s", kind, overall)
	r.score[overall]++
	return nil
}

func (r *run) judgeScore() error {
	if r.Mode != "explain" {
		return nil
	}
	r.log("score of explain: %v", r.score)
	if !r.score.meetsTarget() {
		return model.Violated(explainCheck, "want 9 of 10 faults named and none wrong, got %v", r.score)
	}
	return nil
}
