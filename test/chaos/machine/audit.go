package machine

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/test/chaos/ledger"
)

// Audit is a run of the audit program.
type Audit struct {
	ledger.Plan
	Parallelism int
	Rate        int           // records a second of each partition, 0: as fast as they are taken
	Commit      time.Duration // that a commit takes; 0: it neither waits nor fails
	Settings    []string
	Pipeline    []string // flags of a job that is one end of a pipeline
}

var jobID = regexp.MustCompile(`JobID ([0-9a-f]{32})`)

// Submit starts a program, detached; args are those of flink-go run.
func (m *Machine) Submit(ctx context.Context, args ...string) (job string, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	printed, err := m.FlinkGo(ctx, append([]string{"run", "-d"}, args...)...)
	if err != nil {
		return "", err
	}
	id := jobID.FindStringSubmatch(printed)
	if id == nil {
		return "", fmt.Errorf("run printed no job id: %s", printed)
	}
	return id[1], nil
}

// Run starts the audit program, from a savepoint or checkpoint unless that is ""; its output goes to a folder of the machine.
func (m *Machine) Run(ctx context.Context, a Audit, from, out string) (job string, err error) {
	args := []string{"-p", strconv.Itoa(a.Parallelism)}
	for _, s := range a.Settings {
		args = append(args, "-D", s)
	}
	if from != "" {
		args = append(args, "-s", from)
	}
	args = append(args, filepath.Join(m.bin, "audit"), "-out", m.Path(out), "-seed", strconv.FormatUint(a.Seed, 10),
		"-partitions", strconv.Itoa(a.Partitions), "-records", strconv.FormatUint(a.Records, 10), "-keys", strconv.FormatUint(a.Keys, 10),
		"-rate", strconv.Itoa(a.Rate), "-commit", a.Commit.String())
	return m.Submit(ctx, append(args, a.Pipeline...)...)
}

// State returns the state of a job.
func (m *Machine) State(ctx context.Context, job string) (string, error) {
	var j struct {
		State string `json:"state"`
	}
	err := m.Get(ctx, "/jobs/"+job, &j)
	return j.State, err
}

// AwaitEnd waits until a job has finished. Whatever else it becomes is an error.
func (m *Machine) AwaitEnd(job string) error {
	return m.Await(2*patience, "end of the job", func(ctx context.Context) (bool, error) {
		state, err := m.State(ctx, job)
		if state == "FAILED" || state == "CANCELED" {
			return false, fmt.Errorf("the job is %s: %s", state, m.Cause(ctx, job))
		}
		return state == "FINISHED", Passing(err)
	})
}

// Cause returns why a job has failed.
func (m *Machine) Cause(ctx context.Context, job string) string {
	var e struct {
		History struct {
			Entries []struct {
				Stacktrace string `json:"stacktrace"`
			} `json:"entries"`
		} `json:"exceptionHistory"`
	}
	if err := m.Get(ctx, "/jobs/"+job+"/exceptions", &e); err != nil || len(e.History.Entries) == 0 {
		return fmt.Sprint("no cause is known ", err)
	}
	return e.History.Entries[0].Stacktrace
}

// Passing is nil for errors that a poll waits out: nobody listens, or nobody leads.
func Passing(err error) error {
	if NotYet(err) {
		return nil
	}
	return err
}

// AwaitRetained returns the folders of the checkpoints that a job leaves which has ended, when it has deleted the others. REST tells of the end
// before that; the mark in their folder goes last.
func (m *Machine) AwaitRetained(job string) ([]string, error) {
	err := m.Await(patience, "end of what the job does not keep", func(context.Context) (bool, error) {
		_, err := os.Stat(m.Path("checkpoints", job, "_owner"))
		return errors.Is(err, fs.ErrNotExist), nil
	})
	return m.Retained(job), err
}

// Retained are the folders of the checkpoints that a job has left, the oldest first.
func (m *Machine) Retained(job string) []string {
	number := func(n int) string { return m.Path("checkpoints", job, "chk-"+strconv.Itoa(n)) }
	var all []string
	entries, _ := os.ReadDir(m.Path("checkpoints", job)) // sorted by name, not number
	most := 0
	for _, e := range entries {
		if n, err := strconv.Atoi(strings.TrimPrefix(e.Name(), "chk-")); err == nil {
			most = max(most, n)
		}
	}
	for n := 1; n <= most; n++ {
		if _, err := os.Stat(filepath.Join(number(n), "_metadata")); err == nil {
			all = append(all, number(n))
		}
	}
	return all
}

// Stray finds folders of checkpoints that are none.
func (m *Machine) Stray(dir string) error {
	entries, err := os.ReadDir(m.Path(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil // there was none
	}
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.Name() == "shared" || strings.HasPrefix(e.Name(), "_") {
			continue
		}
		if _, err := os.Stat(m.Path(dir, e.Name(), "_metadata")); err != nil {
			return fmt.Errorf("%s is no checkpoint but was left: %s", m.Path(dir, e.Name()), m.Files(filepath.Join(dir, e.Name())))
		}
	}
	return nil
}

// Files are those below a folder.
func (m *Machine) Files(dir string) []string {
	var all []string
	_ = filepath.WalkDir(m.Path(dir), func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			all = append(all, strings.TrimPrefix(path, m.Path(dir)))
		}
		return nil // for people
	})
	return all
}

// Left are files that processes which were stopped should have taken with them: all but those that JobManagers keep for the next start.
func (m *Machine) Left() []string {
	left := m.Files("scratch")
	for _, name := range m.Files("work") {
		if !strings.HasPrefix(name, "/jm_") {
			left = append(left, name)
		}
	}
	return left
}

// Restarts is how often a job was restarted, -1 if nobody says.
func (m *Machine) Restarts(ctx context.Context, job string) int {
	var restarts []struct {
		Value string `json:"value"`
	}
	if err := m.Get(ctx, "/jobs/"+job+"/metrics?get=numRestarts", &restarts); err != nil || len(restarts) != 1 {
		return -1
	}
	n, err := strconv.Atoi(restarts[0].Value)
	if err != nil {
		return -1
	}
	return n
}

// Completed is how many checkpoints of a job are known to be complete, and the id of the last one.
func (m *Machine) Completed(ctx context.Context, job string) (n int, last int64, err error) {
	var c struct {
		Counts struct {
			Completed int `json:"completed"`
		} `json:"counts"`
		Latest struct {
			Completed *struct {
				ID int64 `json:"id"`
			} `json:"completed"`
		} `json:"latest"`
	}
	if err := m.Get(ctx, "/jobs/"+job+"/checkpoints", &c); err != nil {
		return 0, 0, err
	}
	if c.Latest.Completed != nil {
		last = c.Latest.Completed.ID
	}
	return c.Counts.Completed, last, nil
}

// CheckpointIfIdle requests a checkpoint from a job that says that it takes none by itself.
func (m *Machine) CheckpointIfIdle(ctx context.Context, job string) error {
	var c rest.Checkpoints
	if err := m.Get(ctx, "/jobs/"+job+"/checkpoints", &c); err != nil || c.IdleSince == 0 {
		return Passing(err)
	}
	address := m.JobManagers[m.last.Load()].REST
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+"/jobs/"+job+"/checkpoints",
		strings.NewReader("{}"))
	if err != nil {
		return err
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return fmt.Errorf("request a checkpoint: %w", err)
	}
	defer response.Body.Close()
	// A job that has begun to restart meanwhile answers with a conflict. It is not idle any more.
	if response.StatusCode != http.StatusAccepted && response.StatusCode != http.StatusConflict {
		return fmt.Errorf("request a checkpoint: %s", response.Status)
	}
	return nil
}

// Settle waits until all tasks of some jobs run, and each of the jobs has completed another checkpoint.
func (m *Machine) Settle(jobs ...string) error {
	for _, job := range jobs {
		last := int64(-1)
		if err := m.Await(patience, "further checkpoint of job "+job, func(ctx context.Context) (bool, error) {
			if _, err := m.Attempts(ctx, job); err != nil {
				return false, Passing(err)
			}
			_, id, err := m.Completed(ctx, job)
			if err != nil {
				return false, Passing(err)
			}
			if last < 0 {
				last = id
			}
			if id > last {
				return true, nil
			}
			return false, m.CheckpointIfIdle(ctx, job)
		}); err != nil {
			return err
		}
	}
	return nil
}

// Attempts are the numbers of the attempts of all subtasks of a job, by vertex and subtask; an error unless all of them run or have finished.
func (m *Machine) Attempts(ctx context.Context, job string) (map[string]int, error) {
	var j struct {
		State    string `json:"state"`
		Vertices []struct {
			ID string `json:"id"`
		} `json:"vertices"`
	}
	if err := m.Get(ctx, "/jobs/"+job, &j); err != nil {
		return nil, err
	}
	attempts := map[string]int{}
	for _, v := range j.Vertices {
		var d struct {
			Subtasks []struct {
				Subtask int    `json:"subtask"`
				Status  string `json:"status"`
				Attempt int    `json:"attempt"`
			} `json:"subtasks"`
		}
		if err := m.Get(ctx, "/jobs/"+job+"/vertices/"+v.ID, &d); err != nil {
			return nil, err
		}
		for _, s := range d.Subtasks {
			if s.Status != "RUNNING" && s.Status != "FINISHED" { // as a source that got no partition
				return nil, notYet{fmt.Errorf("subtask %d of %s is %s", s.Subtask, v.ID, s.Status)}
			}
			attempts[fmt.Sprintf("%s/%d", v.ID, s.Subtask)] = s.Attempt
		}
	}
	if len(attempts) == 0 || j.State != "RUNNING" {
		return nil, notYet{fmt.Errorf("job %s is %s", job, j.State)}
	}
	return attempts, nil
}
