// Command differential checks that a job's result does not depend on how the job runs. It builds a random graph from a
// seed, runs it, and compares the output with a sequential model. The user functions reuse and overwrite every buffer
// that they own, so a record that the runtime shares by mistake changes the result.
//
// The tests of this package run it embedded; test/e2e runs it on two TaskManagers, over TCP.
package main

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
)

// setup is everything about a run that must not change its result.
type setup struct {
	parallelism int
	unchained   bool
	backend     string
	crash       bool
}

func (s setup) String() string {
	return fmt.Sprintf("-parallelism %d -unchained=%t -backend %s -crash=%t", s.parallelism, s.unchained, s.backend, s.crash)
}

func main() {
	var s setup
	seed := flag.Uint64("seed", 1, "selects the record type, the input and the graph")
	dir := flag.String("dir", "differential-output", "new directory for output and checkpoints")
	flag.IntVar(&s.parallelism, "parallelism", 2, "parallelism")
	flag.BoolVar(&s.unchained, "unchained", false, "disable operator chaining")
	flag.StringVar(&s.backend, "backend", "hashmap", "state backend")
	flag.BoolVar(&s.crash, "crash", false, "fail once, after a checkpoint")
	flag.Parse()
	if err := check(context.Background(), *seed, s, *dir); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	fmt.Println("the output equals the model")
}

// check runs the program of a seed and compares its output with the model's.
func check(ctx context.Context, seed uint64, s setup, dir string) error {
	random := rand.New(rand.NewPCG(seed, 0))
	input := randomInput(random)
	var p program
	switch seed % 3 {
	case 0:
		p = randomProgram(random, nested)
	case 1:
		p = randomProgram(random, dynamic)
	default:
		p = randomProgram(random, linked)
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	_, err = job.Execute(ctx, "differential", func(env *stream.Env) {
		env.Parallelism(s.parallelism).StateBackend(stream.StateBackend(s.backend)).RestartStrategy(stream.NoRestart())
		if s.unchained {
			env.DisableChaining()
		}
		if s.crash {
			env.RestartStrategy(stream.FixedDelay(1, 0))
			env.Checkpointing(stream.Every(20*time.Millisecond), stream.CheckpointDir(filepath.Join(dir, "checkpoints")))
		}
		p.build(env, input, s.crash, filepath.Join(dir, "out"))
	})
	if err == nil {
		err = compare(filepath.Join(dir, "out"), p.model(slices.Concat(input...)))
	}
	if err != nil {
		return fmt.Errorf("%s: %w\nreplay: go run ./test/differential -seed %d %s", p.description, err, seed, s)
	}
	return nil
}

// compare reports the first difference between the lines in dir and the expected events, in any order.
func compare(dir string, expected []event) error {
	parts, err := filepath.Glob(filepath.Join(dir, "part-*"))
	if err != nil {
		return err
	}
	var got, want []string
	for _, part := range parts {
		text, err := os.ReadFile(part)
		if err != nil {
			return err
		}
		got = slices.AppendSeq(got, strings.Lines(string(text)))
	}
	for _, e := range expected {
		want = append(want, e.String()+"\n")
	}
	slices.Sort(got)
	slices.Sort(want)
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			return fmt.Errorf("got %d records, want %d; record %d is %q, want %q", len(got), len(want), i, got[i], want[i])
		}
	}
	if len(got) != len(want) {
		return fmt.Errorf("got %d records, want %d", len(got), len(want))
	}
	return nil
}
