package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"time"

	"github.com/flink-go/flink-go/internal/control/jobbinary"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/sql/responder"
	"github.com/flink-go/flink-go/internal/sql/session"
	"github.com/flink-go/flink-go/internal/sys/fileaccess"
	"github.com/flink-go/flink-go/internal/transport/querywire"
)

// answerOnce plans the statement in a side file, for the JobManager whose child this process is.
func answerOnce(question []byte) error {
	var q sqljob.Question
	if err := json.Unmarshal(question, &q); err != nil {
		return fmt.Errorf("read the JobManager's planning request: %w", err)
	}
	if err := fileaccess.Enforce(); err != nil {
		return err
	}
	answer, _ := answerQuestion(q)
	out := os.NewFile(jobbinary.PlanFD, "plan")
	return errors.Join(json.NewEncoder(out).Encode(answer), out.Close())
}

// respond serves that JobManager until it ends.
func respond(ctx context.Context) error {
	if err := fileaccess.Enforce(); err != nil {
		return err
	}
	plan := func(q sqljob.Question) (a sqljob.Answer, j *session.Job) {
		refusals := fileaccess.Refusals()
		if q.Planned == nil {
			a, j = answerQuestion(q)
		} else {
			time.Local = shippedZone(*q.Planned)
			a, j = session.AnswerPlanned(*q.Planned, q.TableRows)
		}
		a.NeedsFiles = !q.HasFiles && fileaccess.Refusals() > refusals
		return a, j
	}
	conn := querywire.NewConn(os.Stdin, os.NewFile(jobbinary.PlanFD, "answers"))
	return responder.Serve(ctx, conn, plan, debug.SetMemoryLimit(-1)/3*2)
}

func answerQuestion(q sqljob.Question) (sqljob.Answer, *session.Job) {
	q.Script.Storage = planningStorage()
	var missingTopic string
	usesTopics := false
	q.Script.Topic = func(name string) (string, error) {
		missingTopic, usesTopics = name, true
		return "", nil
	}
	q.Script.Topics = func() ([]string, error) {
		usesTopics = true
		return nil, nil
	}
	answer, j := session.Answer(q)
	answer.MissingTopic, answer.NeedsTopics = missingTopic, usesTopics && !q.HasTopics
	if answer.Job != nil {
		answer.JobSettings, *answer.Job = j.RuntimeSettings(), withZone(*answer.Job)
	}
	return answer, j
}
