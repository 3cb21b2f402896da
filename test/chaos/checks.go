package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/test/chaos/model"
)

// settle resumes the stopped jobs, waits for the end of all faults, and checks everything.
func (r *run) settle() error {
	if err := r.resume(r.jobs...); err != nil {
		return err
	}
	r.faults.Wait()
	if r.checked && !r.faulty.Load() {
		return nil
	}
	for _, check := range []func() error{
		r.awaitCluster, r.checkResults, r.checkLeftovers, checkLogs, r.deleteSnapshots,
	} {
		if err := check(); err != nil {
			return err
		}
	}
	r.checked = true
	r.faulty.Store(false)
	return nil
}

// checkResults waits until each job and table has committed input that does not exist yet, and all before it.
func (r *run) checkResults() error {
	reach := r.outside.head()
	for _, j := range r.jobs {
		err := r.await("progress", func() error {
			err := r.checkOutput(j, reach)
			if err != nil && !isViolation(err) {
				return cmp.Or(r.checkNoneHasEnded(), err)
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("%s: %w", j, err)
		}
		j.proven = true
	}
	for _, t := range r.tables {
		if err := r.await("progress", func() error { return r.checkTable(t, reach) }); err != nil {
			return fmt.Errorf("%s: %w", t, err)
		}
	}
	r.log("exact up to offset %d: %v %v", reach, r.jobs, r.tables)
	return nil
}

// checkNoneHasEnded saves the wait for a job that will never commit again.
func (r *run) checkNoneHasEnded() error {
	listed, _ := r.listJobs() // Without an answer, the wait goes on.
	for _, l := range listed {
		if l.ended() && slices.ContainsFunc(r.jobs, func(j *job) bool { return j.id == l.ID }) {
			return model.Violated("jobs", "%s is %s", l.Name, l.State)
		}
	}
	return nil
}

// expected returns all that a job may have committed. Its lines tell where a late subscriber has begun.
func (r *run) expected(j *job, lines []model.Line) model.Stream {
	if j.publisher == nil {
		return model.Read(j.First, r.outside.head()).Through(j.Stages)
	}
	input := r.expected(j.publisher, nil)
	if j.late {
		input = input.Joined(lines)
	}
	return input.Through(j.Stages)
}

func (r *run) checkOutput(j *job, reach int64) error {
	lines, err := j.readOutput()
	if err != nil {
		return err
	}
	if err := r.expected(j, lines).CheckLines(lines, reach); err != nil {
		return err
	}
	for _, l := range lines {
		if l.Seq >= reach && l.Version != j.Version {
			return model.Violated("version", "%+v is not from version %d", l, j.Version)
		}
	}
	r.records += len(lines) - j.committed
	j.committed = len(lines)
	return nil
}

type outputFile struct {
	size, modified int64
	lines          []model.Line
}

// readOutput returns the committed lines. A file that a reader has seen must stay as it was: if its lines came back
// under another name, that reader would count them twice. It may be missing from a power cut until the job recovers.
func (j *job) readOutput() (all []model.Line, err error) {
	paths, _ := filepath.Glob("shared/output/" + j.Name + "/part-*") // The pattern is valid.
	for _, path := range slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(paths, maps.Keys(j.files))))) {
		info, err := os.Stat(path)
		if err != nil {
			return nil, fmt.Errorf("a committed file is gone: %w", err)
		}
		seen, known := j.files[path]
		if seen.size != info.Size() || seen.modified != info.ModTime().UnixNano() {
			lines, err := readLines(path)
			if err != nil {
				return nil, err
			}
			if known && !slices.Equal(lines, seen.lines) {
				return nil, model.Violated("count", "%s has changed after its commit", path)
			}
			j.files[path] = outputFile{info.Size(), info.ModTime().UnixNano(), lines}
		}
		all = append(all, j.files[path].lines...)
	}
	return all, nil
}

// glanceAtOutput sees what is committed in the middle of faults, which may hide files for a while.
func (r *run) glanceAtOutput() error {
	for _, j := range r.jobs {
		if _, err := j.readOutput(); isViolation(err) {
			return err
		}
	}
	return nil
}

func readLines(path string) (lines []model.Line, err error) {
	content, err := os.ReadFile(path)
	for text := range strings.Lines(string(content)) {
		var l model.Line
		if _, err := fmt.Sscanln(text, &l.K, &l.Seq, &l.Val, &l.N, &l.Version); err != nil {
			return nil, model.Violated("count", "%s has the damaged line %q", path, text)
		}
		lines = append(lines, l)
	}
	return lines, err
}

// checkSavepoint compares the counts in the savepoint of a stopped job with what it has committed.
func (r *run) checkSavepoint(j *job) error {
	out, stateErr := r.query("state", j.resumeFrom, "number", "count")
	lines, err := j.readOutput()
	if err := errors.Join(stateErr, err); err != nil {
		return err
	}
	stored, committed := map[int64]int64{}, map[int64]int64{}
	for text := range strings.Lines(out) {
		var entry struct {
			Key   int64
			Value struct{ Count, Total int64 }
		}
		if err := json.Unmarshal([]byte(text), &entry); err != nil {
			return fmt.Errorf("state prints %q: %w", text, err)
		}
		stored[entry.Key] += entry.Value.Count + entry.Value.Total
	}
	for _, l := range lines {
		committed[l.K]++
	}
	if !maps.Equal(stored, committed) {
		return fmt.Errorf("%s has stopped with the counts %v, but has committed %v", j, stored, committed)
	}
	return nil
}

// checkLeftovers waits until the cluster has only the jobs and subscribers that the operator wants. A canceled
// subscriber may return, so the operator must have it forgotten. A dropped table must go by itself.
func (r *run) checkLeftovers() error {
	var wanted []string
	for _, j := range r.jobs {
		wanted = append(wanted, j.Name)
	}
	for _, t := range r.tables {
		wanted = append(wanted, t.name)
	}
	slices.Sort(wanted)
	return r.await("leftovers", func() error {
		listed, listErr := r.listJobs()
		subscriptions, err := r.subscriptions()
		if err := errors.Join(listErr, err); err != nil {
			return err
		}
		var running []string
		for _, l := range slices.DeleteFunc(listed, listedJob.ended) {
			running = append(running, l.Name)
		}
		slices.Sort(running)
		if !slices.Equal(running, wanted) {
			return fmt.Errorf("the jobs are %v, want %v", running, wanted)
		}
		for _, s := range subscriptions {
			if slices.ContainsFunc(r.removed, func(j *job) bool { return j.Name == s.Name }) {
				_, err = r.command("topics", "forget", s.topic, s.Name)
			}
			if !slices.Contains(wanted, s.JobName) {
				return errors.Join(fmt.Errorf("a topic still has the subscriber %+v", s), err)
			}
		}
		return nil
	})
}

// checkLogs finds the crashes that a restart has covered up.
func checkLogs() error {
	found, err := exec.Command("grep", "-rEm1", "(panic|fatal error): |runtime error: ", "logs").Output()
	if len(found) > 0 {
		return model.Violated("crash", "%.2000s", found)
	}
	if errors.As(err, new(*exec.ExitError)) { // Nothing matches, or a log has just been rotated.
		return nil
	}
	return err
}
