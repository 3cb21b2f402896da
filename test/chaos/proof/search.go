package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
)

// search is a run of generated tests.
type search interface {
	fmt.Stringer
	run(context.Context, *workspace, variant) (outcome, error)
}

// variant is the code under test. Its zero value is today's, with all faults switched off.
type variant struct {
	release bool
	undone  string // the fix whose fault is switched on
}

type outcome struct {
	failure    string // empty if the search has passed
	recognized bool   // the failure has the signs of the fault
	replay     search // repeats only what has failed
	logs       string
}

func (o outcome) String() string {
	if o.failure == "" {
		return "passes"
	}
	verdict := "fails in another way"
	if o.recognized {
		verdict = "fails"
	}
	return fmt.Sprintf("%s; see %s\n\t\t%.400s", verdict, o.logs, o.failure)
}

// history is a run of test/chaos.
type history struct {
	flags string
	seed  int
	signs signs
}

// signs are regular expressions that tell a fault from others, and from a slow machine. An empty one always matches.
type signs struct{ failure, timeline, logs string }

func histories(flags string, s signs, seeds ...int) (all []search) {
	for _, seed := range seeds {
		all = append(all, history{flags, seed, s})
	}
	return all
}

func (h history) String() string { return fmt.Sprintf("chaos -seed %d %s", h.seed, h.flags) }

var failedHistory = regexp.MustCompile(`(?s)\nFAIL: seed \d+: (.*)\nhistory: .* has failed; see (.*), and replay`)

func (h history) run(ctx context.Context, w *workspace, v variant) (outcome, error) {
	chaos, programs, err := w.buildChaos(ctx, v)
	if err != nil {
		return outcome{}, err
	}
	args := append(strings.Fields(h.flags), "-seed", strconv.Itoa(h.seed), "-shorten", "0", "-bin", programs)
	cmd := exec.CommandContext(ctx, chaos, args...)
	// Linux shares a busy machine among sessions, and several clusters on one share keep losing their leaders.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	out, err := cmd.CombinedOutput()
	if err == nil {
		return outcome{}, nil
	}
	return h.judge(string(out), err)
}

// judge reads the output of a run that has ended with an error.
func (h history) judge(out string, exit error) (outcome, error) {
	match := failedHistory.FindStringSubmatch(out)
	if match == nil {
		return outcome{}, fmt.Errorf("%s: %w: %s", h, exit, out)
	}
	o := outcome{failure: match[1], replay: h, logs: match[2]}
	logs, err := readLogs(filepath.Join(o.logs, "logs"))
	o.recognized = matches(h.signs.failure, o.failure) && matches(h.signs.timeline, out) && matches(h.signs.logs, logs)
	return o, err
}

func matches(pattern, text string) bool { return regexp.MustCompile(pattern).MatchString(text) }

func readLogs(dir string) (string, error) {
	var all []byte
	err := filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".log" {
			return err
		}
		content, err := os.ReadFile(path)
		all = append(all, content...)
		return err
	})
	return string(all), err
}

// simulation is a range of seeds of a generated test. Its time is simulated, so no failure comes from a slow machine.
type simulation struct {
	pkg, test    string
	first, seeds int
}

func (s simulation) String() string {
	return fmt.Sprintf("%s -first %d -seeds %d", s.test, s.first, s.seeds)
}

var failedSeed = regexp.MustCompile(`(?:\w+\.go:\d+: seed |--- FAIL: \w+/)(\d+).*\n.*`)

func (s simulation) run(ctx context.Context, w *workspace, v variant) (outcome, error) {
	binary, err := w.buildSimulation(ctx, s.pkg)
	if err != nil {
		return outcome{}, err
	}
	cmd := exec.CommandContext(ctx, binary, "-test.run", "^"+s.test+"$", "-test.failfast", "-test.timeout", "1h",
		"-first", strconv.Itoa(s.first), "-seeds", strconv.Itoa(s.seeds))
	cmd.Dir, cmd.Env = s.pkg, append(os.Environ(), switchVariable+"="+v.undone)
	out, err := cmd.CombinedOutput()
	if err == nil || ctx.Err() != nil {
		return outcome{}, ctx.Err()
	}
	o := s.judge(string(out), err)
	log, err := os.CreateTemp("", "simulation-*.log")
	if err != nil {
		return o, err
	}
	o.logs = log.Name()
	_, err = log.Write(out)
	return o, errors.Join(err, log.Close())
}

// judge recognizes a failure that names its seed, which a test that is killed or runs out of real time does not.
func (s simulation) judge(out string, exit error) outcome {
	match := failedSeed.FindStringSubmatch(out)
	if match == nil {
		return outcome{failure: exit.Error()}
	}
	s.first, _ = strconv.Atoi(match[1]) // It has only digits.
	s.seeds = 1
	return outcome{failure: strings.Join(strings.Fields(match[0]), " "), recognized: true, replay: s}
}
