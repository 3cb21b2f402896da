package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/flink-go/flink-go/test/chaos/history"
	"github.com/flink-go/flink-go/test/chaos/site"
)

// options describe a run. The sandbox gets them in a file.
type options struct {
	Seed          uint64
	Mode          string
	Duration      time.Duration
	Rounds        int
	Only, Without string
	Steps         history.Steps
	Scale         float64
	Bin, OldBin   string

	tree, oldTree string
	runs, shorten int
	keep          bool
}

func main() {
	start := parseAndRun
	if site.InSandbox() {
		start = serveSandbox
	}
	if err := start(); err != nil {
		fmt.Fprintln(os.Stderr, "chaos:", err)
		os.Exit(1)
	}
}

func parseAndRun() error {
	var o options
	flag.Uint64Var(&o.Seed, "seed", rand.Uint64N(1e9), "seed of the first run; further runs count on")
	flag.StringVar(&o.Mode, "mode", "faults", "faults, explain (single faults, with a score) or soak (no faults)")
	flag.DurationVar(&o.Duration, "duration", 10*time.Minute, "time for which a run begins new rounds")
	flag.IntVar(&o.Rounds, "rounds", 0, "number of rounds, in place of a duration")
	flag.StringVar(&o.Only, "only", "", "draw only the operations and faults that match this regular expression")
	flag.StringVar(&o.Without, "without", "", "draw none that match this regular expression")
	flag.Var(&o.Steps, "steps", "play this history, in place of a generated one")
	flag.Float64Var(&o.Scale, "scale", 1, "factor of all timeouts and of the length of faults, for a busy machine")
	flag.StringVar(&o.tree, "tree", ".", "source tree of the flink-go to test")
	flag.StringVar(&o.Bin, "bin", "", "folder with the programs flink-go and generated, in place of -tree")
	flag.StringVar(&o.oldTree, "old-tree", "", "source tree of a release that the cluster is upgraded from")
	flag.StringVar(&o.OldBin, "old-bin", "", "folder with its programs, in place of -old-tree")
	flag.IntVar(&o.runs, "runs", 1, "number of runs")
	flag.IntVar(&o.shorten, "shorten", 8, "most replays for shortening a history that has failed")
	flag.BoolVar(&o.keep, "keep", false, "also keep the logs of runs that pass")
	flag.Parse()
	if flag.NArg() > 0 || o.Scale <= 0 || o.runs < 1 {
		return errors.New("expected only flags, and -scale and -runs above 0")
	}
	if _, err := newGenerator(o); err != nil {
		return err
	}
	if err := site.Available(); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return campaign(ctx, o)
}

// serveSandbox plays one run in the folder that its argument names.
func serveSandbox() error {
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // It ends when the campaign's process does.
		os.Exit(1)
	}()
	var o options
	if err := errors.Join(os.Chdir(os.Args[1]), readJSON(optionsFile, &o)); err != nil {
		return err
	}
	return writeJSON(resultFile, play(o, os.Args[1]))
}
