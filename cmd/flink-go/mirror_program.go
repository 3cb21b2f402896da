package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/internal/sql/mirror"
	"github.com/flink-go/flink-go/internal/sql/session"
)

// mirrorJobVerb makes flink-go the program of a mirror. Its argument names the pipeline file, which is a side file.
const mirrorJobVerb = "mirror-job"

// isPipeline reports whether a program and its arguments are a pipeline file of Flink CDC.
func isPipeline(args []string) bool {
	if len(args) == 0 {
		return false
	}
	extension := strings.ToLower(filepath.Ext(args[0]))
	return extension == ".yaml" || extension == ".yml"
}

func (a *app) readPipeline(args []string) (*mirror.Pipeline, error) {
	if len(args) > 1 {
		return nil, usage("A pipeline file takes no arguments, but %s follows it. Put options before the file.",
			printable(args[1]))
	}
	text, err := os.ReadFile(args[0])
	if err != nil {
		return nil, err
	}
	p, err := mirror.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %s", args[0], strings.ReplaceAll(err.Error(), "\n", "\n"+args[0]+": "))
	}
	a.warnOfPipeline(p.Warnings)
	return p, nil
}

func (a *app) warnOfPipeline(warnings []string) {
	for _, warning := range warnings {
		_, _ = fmt.Fprintln(a.err, "warning:", printable(warning))
	}
}

// warnOfTables does not insist on an answer, because only the cluster may be able to reach the source.
func (a *app) warnOfTables(ctx context.Context, p *mirror.Pipeline) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	warnings, err := p.TableWarnings(ctx)
	if err != nil {
		warnings = []string{"the file was not checked against its tables, so run flink-go check where the source can " +
			"be reached: " + err.Error()}
	}
	a.warnOfPipeline(warnings)
}

// withPipeline calls use with the program that runs a pipeline file.
func (a *app) withPipeline(ctx context.Context, args []string, use func(program []string) error) error {
	p, err := a.readPipeline(args)
	if err != nil {
		return err
	}
	a.warnOfTables(ctx, p)
	dir, err := os.MkdirTemp("", "flink-go-mirror-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	binary := filepath.Join(dir, "flink-go-mirror")
	file, err := filepath.Abs(args[0])
	if err = errors.Join(err, copyOwnBinary(binary)); err != nil {
		return fmt.Errorf("prepare the job: %w", err)
	}
	return use([]string{binary, mirrorJobVerb, file})
}

func newMirrorJob() *cobra.Command {
	return &cobra.Command{
		Use: mirrorJobVerb, Hidden: true, Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			text, err := job.ReadFile(args[0])
			if err != nil {
				return err
			}
			p, err := mirror.Parse(text)
			if err != nil {
				return err
			}
			// Package job takes the signals, and may ask whether to cancel.
			err = executeSQL(context.WithoutCancel(c.Context()), &session.Job{Name: p.Name, Build: p.Build})
			if job.ExitCode(err) == job.ExitInterrupted {
				return codeError(exitInterrupted)
			}
			return err
		},
	}
}

// checkPipeline fails only if no table would be mirrored.
func (a *app) checkPipeline(ctx context.Context, args []string, asJSON bool) error {
	p, err := a.readPipeline(args)
	if err != nil {
		return err
	}
	tables, warnings, err := p.Check(ctx)
	for _, t := range tables {
		if t.Warning != "" {
			warnings = append(warnings, "table "+t.Target+": "+t.Warning)
		}
	}
	a.warnOfPipeline(warnings)
	if err == nil && asJSON {
		err = printJSON(a.out, map[string]any{"tables": tables})
	}
	mirrored := 0
	for _, t := range tables {
		switch from := printable(strings.Join(t.Sources, ", ")); {
		case t.Problem == "":
			if mirrored++; !asJSON {
				a.say("%s -> %s, with the key (%s)", from, printable(t.Target), printable(strings.Join(t.Key, ", ")))
				a.say("  %s", printable(strings.Join(t.Columns, ", ")))
			}
			if t.Actions != nil && !asJSON {
				a.say("  The mirror will %s.", printable(strings.Join(t.Actions, "; ")))
			}
		case !asJSON:
			a.say("%s is left out: %s", from, printable(strings.TrimPrefix(t.Problem, "table "+from+": ")))
		}
	}
	if err == nil && len(tables) == 0 {
		err = errors.New(`no table would be mirrored: check the option tables, in which \. is any character`)
	} else if err == nil && mirrored == 0 {
		err = errors.New("no table would be mirrored, because all are left out")
	}
	return err
}
