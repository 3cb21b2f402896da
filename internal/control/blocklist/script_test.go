package blocklist

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/flink-go/flink-go/core"
)

// TestScripts runs testdata. Each line is an event, and the answer shows the List after it. Jobs and TaskManagers are
// letters, and the job cannot spare the TaskManager "big". go test -rewrite regenerates the answers.
//
//	fault JOB TM    link JOB TM PEER    fail JOB TM    checkpoint    gone TM    wait DURATION
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			s := script{list: New(), now: time.Unix(0, 0)}
			var out strings.Builder
			for line := range strings.Lines(d.Input) {
				s.event(t, strings.Fields(line))
				fmt.Fprintf(&out, "%s: %s\n", strings.TrimSpace(line), s.state())
			}
			return out.String()
		})
	})
}

type script struct {
	list       *List
	now        time.Time
	checkpoint int64
}

func (s *script) event(t *testing.T, words []string) {
	failed := func(f Failure) {
		f.Job, f.On, f.Checkpoint = core.JobID{words[1][0]}, core.ResourceID(words[2]), s.checkpoint
		s.list.Failed(s.now, f, func(id core.ResourceID) int { return len(id) })
	}
	switch words[0] {
	case "fault":
		failed(Failure{HostFault: "its disk is full"})
	case "link":
		failed(Failure{Peer: core.ResourceID(words[3])})
	case "fail":
		failed(Failure{})
	case "checkpoint":
		s.checkpoint++
	case "gone":
		s.list.Forget(core.ResourceID(words[1]))
	case "wait":
		length, err := time.ParseDuration(words[1])
		if err != nil {
			t.Fatal(err)
		}
		s.now = s.now.Add(length)
		for at, ok := s.list.NextTick(); ok && !at.After(s.now); at, ok = s.list.NextTick() {
			s.list.Tick(at)
		}
	default:
		t.Fatalf("unknown event %q", words)
	}
}

func (s *script) state() string {
	var all []string
	for id, b := range s.list.Blocked() {
		all = append(all, fmt.Sprintf("%s is blocked for %s (%s)", id, b.Until.Sub(s.now), b.Reason))
	}
	for job, ids := range s.list.Suspects() {
		slices.Sort(ids)
		all = append(all, fmt.Sprintf("%c suspects %s", job[0], ids))
	}
	slices.Sort(all)
	return cmp.Or(strings.Join(all, "; "), "-")
}
