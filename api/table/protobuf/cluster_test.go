package protobuf_test

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/internal/control/catalog"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/sql/results"
	"github.com/flink-go/flink-go/internal/sql/session"
)

// cluster is a catalog whose jobs follow at once. It notes changes and rows.
type cluster struct {
	*testing.T
	stored *catalog.Catalog
	out    strings.Builder
}

func newCluster(t *testing.T) *cluster { return &cluster{T: t, stored: new(catalog.Catalog)} }

func inCluster() *session.Script { return &session.Script{Definitions: sqljob.UseCluster} }

var settings = map[string]string{"parallelism.default": "1"}

func shipped[T any](v T) (copied T) {
	if text, err := json.Marshal(v); err != nil || json.Unmarshal(text, &copied) != nil {
		panic("it cannot be sent to a cluster")
	}
	return copied
}

func (c *cluster) change(_ context.Context, r catalog.Request) error {
	_, err := c.stored.Plan(shipped(r).Changes...)
	for _, change := range r.Changes {
		c.out.WriteString(string(change.Action) + " " + change.Name + "\n")
		if t := c.stored.Find(change.Name); t != nil && t.Kind == catalog.Materialized {
			t.Run.Directory = "checkpoints"
		}
	}
	return err
}

// outcome returns the error, or else what was noted since the last call.
func (c *cluster) outcome(err error) string {
	defer c.out.Reset()
	if err != nil {
		return err.Error()
	}
	plain := strings.NewReplacer(`{"op":"+I","row":[`, "", "]}\n", "|", "\n", "|", `"`, "")
	return strings.TrimSuffix(plain.Replace(c.out.String()), "|")
}

// expect runs pairs of a script and its outcome, which after a ! is a part of an error. Jobs are planned as by workers.
func (c *cluster) expect(s *session.Script, pairs ...string) {
	c.Helper()
	options := session.Options{
		Results: func(h session.Header) session.ResultWriter { return results.NewJSON(&c.out, h.Columns, h.Zone) },
		Change:  c.change,
		Execute: func(ctx context.Context, j *session.Job) (err error) {
			spec := shipped(j.Spec())
			if _, err = session.JobAt(spec.Script, spec.Settings, spec.Index); err == nil {
				_, err = job.Execute(ctx, j.Name, j.Build)
			}
			return err
		},
	}
	for i := 0; i < len(pairs); i += 2 {
		s.Name, s.Text, s.Catalog = "s", []byte(pairs[i]), func() (*catalog.Catalog, error) { return c.stored, nil }
		p, err := session.NewPlan(*s, settings, nil)
		if err == nil {
			*s = p.Next()
			err = p.Run(c.Context(), options)
		}
		got := c.outcome(err)
		if part, fails := strings.CutPrefix(pairs[i+1], "!"); got != part && (!fails || !strings.Contains(got, part)) {
			c.Errorf("%s\n got: %s\nwant: %s", pairs[i], got, pairs[i+1])
		}
	}
}

func (c *cluster) apply(text string) string {
	project := session.Project{Name: "shop", Settings: settings}
	project.Scripts = []session.Script{{Name: "s", Text: []byte(text)}}
	steps, err := project.Plan(shipped(c.stored))
	for _, step := range steps {
		if err == nil && !c.stored.Fulfills(step.Changes[0]) {
			err = c.change(c.Context(), step)
		}
	}
	return c.outcome(err)
}

type collected []string

func (c *collected) Write(message *[]byte) error {
	*c = append(*c, string(*message))
	return nil
}

func (*collected) Flush() error { return nil }
func (*collected) Close() error { return nil }
