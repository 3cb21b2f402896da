//go:build e2e

package kubernetes

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// record is a line of the counter's output.
type record struct {
	N, Key, Count uint64
	Task          string
}

// committed returns the lines of the finished files of a file sink.
func (n *namespace) committed(dir string) []string {
	n.t.Helper()
	files, err := filepath.Glob(filepath.Join(n.path(dir), "part-*"))
	n.check(err)
	var lines []string
	for _, file := range files {
		b, err := os.ReadFile(file)
		n.check(err)
		lines = append(lines, strings.Fields(string(b))...)
	}
	return lines
}

func (n *namespace) records() []record {
	n.t.Helper()
	lines := n.committed("out")
	all := make([]record, len(lines))
	for i, line := range lines {
		n.check(json.Unmarshal([]byte(line), &all[i]))
	}
	return all
}

// tasks counts the runs of tasks that have committed output.
func (n *namespace) tasks() int {
	seen := map[string]bool{}
	for _, r := range n.records() {
		seen[r.Task] = true
	}
	return len(seen)
}

func (n *namespace) awaitTasks(what string, least int) {
	n.t.Helper()
	n.await(what, func() error {
		if got := n.tasks(); got < least {
			return fmt.Errorf("%d tasks have output, want %d", got, least)
		}
		return nil
	})
}

// checkNoRestart waits for more output, and checks that it comes from the tasks that ran before.
func (n *namespace) checkNoRestart(tasks int) {
	n.t.Helper()
	before := len(n.records())
	n.await("more output", func() error {
		if len(n.records()) == before {
			return fmt.Errorf("still %d records", before)
		}
		return nil
	})
	if got := n.tasks(); got != tasks {
		n.t.Fatalf("%d runs of tasks have output, want still %d", got, tasks)
	}
}

// beyondOutput is a number of records that the counter has not reached when it stopped.
func (n *namespace) beyondOutput() (count uint64) {
	for _, r := range n.records() {
		count = max(count, r.N+50)
	}
	return count
}

// checkExact checks that the output is the numbers below count, once each, and that the state of each key has counted
// each of them once.
func (n *namespace) checkExact(count uint64) {
	n.t.Helper()
	all := n.records()
	perKey, numbers, counts := map[uint64]uint64{}, map[uint64]bool{}, map[[2]uint64]bool{}
	for _, r := range all {
		perKey[r.Key]++
	}
	for _, r := range all {
		if r.N >= count || numbers[r.N] || r.Count < 1 || r.Count > perKey[r.Key] || counts[[2]uint64{r.Key, r.Count}] {
			n.t.Fatalf("record %+v is repeated or wrong; its key has %d of %d records", r, perKey[r.Key], count)
		}
		numbers[r.N], counts[[2]uint64{r.Key, r.Count}] = true, true
	}
	if uint64(len(all)) != count {
		n.t.Fatalf("the output has %d records, want %d", len(all), count)
	}
}

// files lists the objects below a location in S3.
func (n *namespace) files(dir string) (names []string) {
	_ = filepath.WalkDir(n.path(dir), func(path string, d os.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			names = append(names, path)
		}
		return nil
	})
	return names
}
