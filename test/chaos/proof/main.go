// Command proof shows that the generated tests find real faults: those of release 0.6.0, and fixed ones that it puts
// back into today's source. Run it in the root of the repository. See docs/design/chaos-proof.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
)

// target is how many faults of each table must be found.
const target = 8

// fault is a row of the record.
type fault struct {
	name     string
	fix      string   // commit that the edits undo; empty for a fault of the release
	edits    []edit   // put the fault back
	searches []search // are tried in turn until one finds it
}

func (f fault) String() string {
	if f.fix == "" {
		return "0.6.0: " + f.name
	}
	return "reverted " + f.fix + ": " + f.name
}

func main() {
	if err := parseAndRun(); err != nil {
		fmt.Fprintln(os.Stderr, "proof:", err)
		os.Exit(1)
	}
}

func parseAndRun() error {
	pattern := flag.String("run", "", "look only for the faults whose titles match this regular expression")
	parallel := flag.Int("parallel", 2, "number of faults to look for at once")
	flag.Parse()
	selected, err := regexp.Compile(*pattern)
	if err != nil {
		return fmt.Errorf("-run: %w", err)
	}
	if flag.NArg() > 0 || *parallel < 1 {
		return errors.New("expected only flags, and -parallel above 0")
	}
	leftOut := func(f fault) bool { return !selected.MatchString(f.String()) }
	if len(slices.DeleteFunc(slices.Concat(released, reverted), leftOut)) == 0 {
		return errors.New("-run matches no fault")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	w, err := newWorkspace()
	if err != nil {
		return err
	}
	var errs []error
	for _, table := range [][]fault{released, reverted} {
		faults := slices.DeleteFunc(slices.Clone(table), leftOut)
		if len(faults) > 0 {
			errs = append(errs, w.prove(ctx, faults, *parallel))
		}
	}
	return errors.Join(errs...)
}

// prove prints a verdict on each fault. It fails below the target, or if it misses one of fewer faults than that.
func (w *workspace) prove(ctx context.Context, faults []fault, parallel int) error {
	var found atomic.Int64
	var group errgroup.Group
	group.SetLimit(parallel)
	for _, f := range faults {
		group.Go(func() error {
			began, verdict := time.Now(), "MISSED"
			ok, report, err := w.lookFor(ctx, f)
			if err != nil {
				verdict, report = "ERROR", fmt.Sprintf("%s\t%v\n", report, err)
			} else if ok {
				verdict = "FOUND"
				found.Add(1)
			}
			fmt.Printf("%s %s (%s)\n%s", verdict, f, time.Since(began).Round(time.Second), report)
			return err
		})
	}
	err := group.Wait()
	fmt.Printf("%d of %d found\n", found.Load(), len(faults))
	want := min(target, len(faults))
	if err == nil && int(found.Load()) < want {
		return fmt.Errorf("found fewer than %d faults", want)
	}
	return err
}

// lookFor runs the searches of a fault. One that was put back counts only if the same search passes without it.
func (w *workspace) lookFor(ctx context.Context, f fault) (found bool, report string, err error) {
	for _, s := range f.searches {
		o, err := s.run(ctx, w, variant{release: f.fix == "", undone: f.fix})
		if err != nil {
			return false, report, err
		}
		report += fmt.Sprintf("\t%s: %s\n", s, o)
		if !o.recognized {
			continue
		}
		if f.fix == "" {
			return true, report, nil
		}
		control, err := o.replay.run(ctx, w, variant{})
		if err != nil {
			return false, report, err
		}
		if control.failure != "" {
			return false, report, fmt.Errorf("%s also fails without the fault: %s", o.replay, control)
		}
		return true, report + fmt.Sprintf("\t%s: passes without the fault\n", o.replay), nil
	}
	return false, report, nil
}
