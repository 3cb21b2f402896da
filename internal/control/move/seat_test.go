package move

import (
	"errors"
	"fmt"
	"strings"

	"github.com/flink-go/flink-go/core"
)

// seatEvent follows the JobMasters of one job. After `successor`, the events are those of the next one.
func (s *script) seatEvent(line, verb string, a arguments) {
	seat, why := &s.seat, errors.New(a["why"])
	var answers []string
	answer := func(e SeatEffect, when string) {
		if e != nil {
			answers = append(answers, strings.TrimSuffix(fmt.Sprintf("%T%v", e, e)[len("move."):], "{}")+when)
		}
	}
	switch verb {
	case "running":
		answer(seat.Running(s.now), "")
	case "committing":
		answer(seat.Committing(), "")
	case "restarting":
		answer(seat.Restarting(why), "")
	case "checkpoint-failed":
		answer(seat.CheckpointFailed(a["why"]), "")
	case "prepare":
		seat.Prepare(Terms{ID: a["id"], Upgrade: a.has("upgrade"), Recovers: a.has("recovers"), Joined: a["joined"]})
	case "abandon":
		answer(seat.Abandon(a["id"]), "")
	case "interrupt":
		answer(seat.Interrupt(a["id"], why), "")
	case "suspend":
		answer(seat.Suspend(), "")
	case "cancel-at-savepoint":
		answer(seat.CancelAtSavepoint(), "")
	case "finished":
		seat.Finished(a.has("halted"))
		answers = []string{describeEnd(seat, core.JobFinished)}
	case "canceled":
		grace := seat.CancelGrace(core.JobCancelling)
		answers = []string{describeEnd(seat, core.JobCanceled), fmt.Sprint("grace ", grace)}
	case "failed":
		answers = []string{describeEnd(seat, core.JobFailed), fmt.Sprint("grace ", seat.CancelGrace(core.JobFailing))}
	case "successor":
		*seat = seat.Successor(a.has("trial"), a.checkpoint("latest"))
		seat.Start(s.now, Limits{Step: a.duration("timeout", "1m")}, a.has("staged"))
		answers = describeArrival(seat)
	case "wait":
		until := s.now.Add(a.duration("for", ""))
		for at, ok := seat.NextTick(); ok && !at.After(until); at, ok = seat.NextTick() {
			answer(seat.Tick(at, false, nil), fmt.Sprint(" at ", at.Sub(s.start)))
		}
		s.now = until
	default:
		s.t.Fatalf("unknown event %q", line)
	}
	s.show(line, strings.Join(answers, "; "))
}

func describeEnd(s *Seat, end core.JobStatus) string {
	if s.HandsOver(end) {
		return "hands over"
	}
	return "the job ends"
}

func describeArrival(s *Seat) []string {
	all := []string{[...]string{Launching: "launching", Trying: "on trial"}[s.Phase()]}
	if s.AsPlanned {
		all = append(all, "with the workers of "+s.Terms.ID)
	}
	if s.Terms.Joined != "" {
		all = append(all, fmt.Sprintf("restores %s as checkpoint %d", s.Terms.Joined, s.Replaced.ID))
	}
	if !s.RanBefore {
		all = append(all, "the job has never run")
	}
	return all
}
