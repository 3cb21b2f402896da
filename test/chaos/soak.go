package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/flink-go/flink-go/test/chaos/model"
)

const levelCheck = "level"

// noise is by how much a measure may rise in a quarter of a soak, by its unit.
var noise = map[string]int64{
	"KiB of memory": 2048, "open files": 2, "sockets": 2, "goroutines": 4, "KiB": 512, "entries": 8, "old entries": 4,
}

type measure struct{ of, unit string }

// usage has a sample of each measure for each round.
type usage map[measure][]int64

func (u usage) add(of, unit string, n int64) { u[measure{of, unit}] = append(u[measure{of, unit}], n) }

// tidy leaves only the first pipeline, so that all samples are taken under the same load.
func (r *run) tidy(*rand.Rand) error {
	if err := r.settle(); err != nil {
		return err
	}
	for {
		i := slices.IndexFunc(r.jobs, r.removable)
		if i < 0 {
			return r.dropTables(func(*table) bool { return true })
		}
		if err := r.remove(r.jobs[i]); err != nil {
			return err
		}
	}
}

func (r *run) measureUsage() error {
	r.usage.addFolder("checkpoints", "shared/state/checkpoints")
	for _, n := range r.nodes() {
		r.usage.addFolder(n.Name+" work", n.Path("local/work"))
		r.usage.addFolder(n.Name+" tmp", n.Path("local/tmp"))
		if err := r.measureDaemon(n); err != nil {
			return fmt.Errorf("measure %s: %w", n, err)
		}
	}
	return r.await("operation", r.measureRegistry)
}

// REST would give the metrics of the leader for each JobManager.
const scrape = `curl -sfm 60 --cacert local/certs/ca.pem -H "Authorization: Bearer $(cat local/certs/rest.token)" ` +
	"https://localhost:9249/metrics"

var (
	anonymousMemory = regexp.MustCompile(`RssAnon:\s+(\d+)`)
	goroutines      = regexp.MustCompile(`(?m)^flink_(?:job|task)manager_Status_JVM_Threads_Count\S* (\d+)`)
)

func (r *run) measureDaemon(n *node) error {
	pid := n.PID()
	if len(pid) == 0 {
		return errors.New("it does not run")
	}
	proc := fmt.Sprint("/proc/", pid[0])
	status, statusErr := os.ReadFile(proc + "/status")
	descriptors, listErr := os.ReadDir(proc + "/fd")
	metrics, err := n.Command(r.ctx, "sh", "-c", scrape).Output()
	if err := errors.Join(statusErr, listErr, err); err != nil {
		return err
	}
	var sockets int64
	for _, d := range descriptors {
		target, _ := os.Readlink(proc + "/fd/" + d.Name()) // It may have been closed meanwhile.
		if strings.HasPrefix(target, "socket:") {
			sockets++
		}
	}
	r.usage.add(n.Name, "sockets", sockets)
	r.usage.add(n.Name, "open files", int64(len(descriptors))-sockets)
	return errors.Join(r.usage.addMatch(n.Name, "KiB of memory", anonymousMemory, status),
		r.usage.addMatch(n.Name, "goroutines", goroutines, metrics))
}

func (u usage) addMatch(of, unit string, pattern *regexp.Regexp, text []byte) error {
	match := pattern.FindSubmatch(text)
	if match == nil {
		return fmt.Errorf("nothing matches %s", pattern)
	}
	n, err := strconv.ParseInt(string(match[1]), 10, 64)
	u.add(of, unit, n)
	return err
}

// addFolder passes over errors, because files come and go during the walk.
func (u usage) addFolder(name, path string) {
	var entries, bytes int64
	_ = filepath.Walk(path, func(_ string, info fs.FileInfo, _ error) error {
		if info != nil {
			entries++
			bytes += info.Size()
		}
		return nil
	})
	u.add(name, "entries", entries)
	u.add(name, "KiB", bytes>>10)
}

func (r *run) judgeUsage() error {
	var growing []string
	byName := func(a, b measure) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) }
	for _, m := range slices.SortedFunc(maps.Keys(r.usage), byName) {
		if len(r.usage[m]) < model.MinSamples {
			return fmt.Errorf("a soak needs at least %d rounds", model.MinSamples)
		}
		minima, grows := model.Grows(r.usage[m], noise[m.unit])
		line := fmt.Sprintf("%s: %v %s", m.of, minima, m.unit)
		r.log("%s", line)
		if grows {
			growing = append(growing, line)
		}
	}
	if len(growing) > 0 {
		return model.Violated(levelCheck, "these keep growing: %s", strings.Join(growing, "; "))
	}
	return nil
}
