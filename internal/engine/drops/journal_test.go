package drops

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/engine/masking"
)

func newJournal() (*Journal, *slog.Logger) {
	job := &graph.JobGraph{Program: graph.Program{Args: []string{"--password", "hunter2hunter2"}}}
	j := &Journal{Mask: func() *masking.Masker { return masking.New(job, nil) }}
	return j, j.Logger(slog.New(slog.DiscardHandler), "read", "u")
}

func texts(all []core.Accumulator) (lines []string) {
	for _, w := range Warnings(all) {
		lines = append(lines, w.Text)
	}
	return lines
}

func TestLoggedWarningsAreCountedAcrossARestore(t *testing.T) {
	before, log := newJournal()
	log.Info("chatter")
	Detail(log, "record rejected")
	Waiting(log, "waiting for subscribers")
	task, r := newReporter("read")
	r.op.Log = log
	r.Late(2, 5, 10)
	log.With("table", "a").Warn("changes are missed")
	log.Error(`100%d "gone"`)
	after, log := newJournal()
	log.Warn("changes are missed", "table", "b")
	after.Restore(before.Accumulators())
	all := append(slices.Clone(after.Accumulators()), core.Accumulator{Name: task.names[0], Value: "2"})
	got := texts(all)
	want := []string{
		`operator "read" (uid "u") warned 2 times: changes are missed (table=b; table=a)`,
		`operator "read" (uid "u") warned: 100%d "gone"`,
	}
	if len(got) != 3 || !strings.Contains(got[0], "dropped 2 late records") || !slices.Equal(got[1:], want) {
		t.Errorf("warnings:\n%s", strings.Join(got, "\n"))
	}
	if user, _ := Split(all); len(user) > 0 {
		t.Errorf("the program gets the accumulators %v", user)
	}
}

func TestLoggedWarningsHaveNoSecretsAndNoControlCharacters(t *testing.T) {
	j, log := newJournal()
	log.Warn("refused hunter2hunter2\x1b[2J\n<b>\xff", "url", "mysql://me:letmein@db/x",
		slog.Group("g", "api_key", "a b"))
	log.Warn(strings.Repeat("x", maxShown-8) + "hunter2hunter2")
	for _, secret := range []string{"hunter", "letmein", "a b"} {
		if all := fmt.Sprint(j.Accumulators()); strings.Contains(all, secret) {
			t.Errorf("%q is in %s", secret, all)
		}
	}
	if got := texts(j.Accumulators())[0]; !strings.Contains(got, `refused ******\x1b[2J\n<b>`) {
		t.Errorf("warning: %q", got)
	}
}

func TestLoggedWarningsAreBoundedAndAllCounted(t *testing.T) {
	var job, restored []core.Accumulator
	const restarts, each = 5, 100
	for restart := range restarts {
		j, log := newJournal()
		j.Restore(restored)
		for i := range each {
			log.Warn(fmt.Sprint("message ", restart, i%40), "n", i, "long", strings.Repeat("y", 10_000))
		}
		restored = j.Accumulators()
	}
	if size := len(fmt.Sprint(restored)); len(restored) > (maxMessages+1)*(maxExamples+1) || size > 64<<10 {
		t.Errorf("%d accumulators of %d bytes", len(restored), size)
	}
	for subtask := range 100 {
		j, log := newJournal()
		log.Warn(fmt.Sprint("of subtask ", subtask))
		job = append(job, j.Accumulators()...)
	}
	var count int64
	all := Warnings(append(job, restored...))
	for _, w := range all {
		count += w.Count
	}
	if len(all) > maxLogged+1 || count != restarts*each+100 {
		t.Errorf("%d warnings that count %d", len(all), count)
	}
}
