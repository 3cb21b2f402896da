package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	_ "github.com/flink-go/flink-go/api/table/protobuf"
	"github.com/flink-go/flink-go/cmd/internal/engines"
	_ "github.com/flink-go/flink-go/cmd/internal/sqlheap"
	"github.com/flink-go/flink-go/internal/client/archives"
	"github.com/flink-go/flink-go/internal/deploy"
	"github.com/flink-go/flink-go/internal/deploy/launch"
	"github.com/flink-go/flink-go/internal/sys/clip"
)

// Exit codes.
const (
	exitOK          = 0
	exitFailure     = 1
	exitUsage       = 2
	exitUnsure      = 3 // of check
	exitInterrupted = 130
)

func main() { os.Exit(mainCode(os.Args[1:], os.Stdin, os.Stdout, os.Stderr)) }

func mainCode(args []string, in io.Reader, out, errOut io.Writer) int {
	// The first interrupt ends what waits; the second ends the process, because stop gives the signals back.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop)
	a := &app{in: in, out: out, err: errOut, environ: os.Environ(), engines: engines.All()}
	return a.execute(ctx, args)
}

func (a *app) execute(ctx context.Context, args []string) int {
	a.expiring = new(expiryNotice)
	defer a.expiring.print(a.err)
	root := newRoot(a) //nolint:contextcheck // cobra hands ctx to the commands
	root.SetArgs(gnuFlags(args))
	return exitCode(ctx, a.release(ctx, root.ExecuteContext(ctx)), a.err)
}

// app is what the verbs have in common: where they read and write, and the flags that all of them take.
type app struct {
	in       io.Reader
	out, err io.Writer
	outcomes io.Writer // as JSON; nil: nobody asks for them
	environ  []string
	expiring *expiryNotice

	completeTimeout time.Duration // of shell completion; 0: the default

	jobmanager string   // -m
	defines    []string // -D
	configDir  string   // --configDir
	target     string   // -t

	engines  map[string]deploy.Engine
	hosted   *launch.Cluster  // the cluster on Kubernetes, YARN or Mesos that jobmanager leads to; nil: none
	notFound error            // why there is none although -t names one
	sought   target           // the one that was looked for
	archives *archives.Server // answers in place of a cluster that has ended; nil: none does

	warned []string // see warnOnce
}

// usageError is a mistake in the command line.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

func usage(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// codeError ends the command with the exit code of a process that has said everything itself.
type codeError int

func (e codeError) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// exitCode prints err, where it was not said before, and maps it to the exit code.
func exitCode(ctx context.Context, err error, errOut io.Writer) int {
	if err == nil {
		return exitOK
	}
	if code, ok := errors.AsType[codeError](err); ok {
		return int(code)
	}
	if ctx.Err() != nil {
		return exitInterrupted
	}
	_, _ = fmt.Fprintln(&tame{Writer: errOut}, err) // it may have the words of a program
	if _, ok := errors.AsType[usageError](err); ok {
		_, _ = fmt.Fprintln(errOut, "\nUse the help option (-h or --help) to get help on the command.")
		return exitUsage
	}
	return exitFailure
}

func newRoot(a *app) *cobra.Command {
	root := &cobra.Command{
		Use:           "flink-go",
		Short:         "Run stream processing jobs and manage their clusters",
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          unknownVerb,
		PersistentPreRunE: func(c *cobra.Command, args []string) error {
			if err := noEmptyFlag(c, args); err != nil {
				return err
			}
			return a.findCluster(c)
		},
		RunE: func(c *cobra.Command, _ []string) error {
			_ = c.Usage()
			return usage("Please specify an action.")
		},
	}
	root.SetIn(a.in)
	root.SetOut(a.out)
	root.SetErr(a.err)
	f := root.PersistentFlags()
	f.StringVarP(&a.jobmanager, "jobmanager", "m", "", "REST address of the JobManager: host:port or a URL; separate several by commas")
	f.StringArrayVarP(&a.defines, "define", "D", nil, "configuration `key=value`, repeatable; overrides the environment and the file")
	f.StringVar(&a.configDir, "configDir", "", "directory with config.yaml or flink-conf.yaml (default: $FLINK_CONF_DIR)")
	f.StringVarP(&a.target, "target", "t", "", "deployment `mode`: "+strings.Join(targets(), ", "))
	root.SetFlagErrorFunc(flagError)
	root.SetVersionTemplate("{{.Version}}\n")
	root.Version = versionText()
	root.Flags().BoolP("version", "v", false, "print the version")
	addCommands(root, a)
	a.completeJobs(root)
	return root
}

// noEmptyFlag refuses a flag that is given without a value, such as -p "": a script's variable is empty.
func noEmptyFlag(c *cobra.Command, _ []string) error {
	var err error
	c.Flags().Visit(func(f *pflag.Flag) {
		if err == nil && f.Value.Type() == "string" && f.Value.String() == "" {
			err = usage("%s: --%s is given an empty value", c.CommandPath(), f.Name)
		}
	})
	return err
}

// unknownVerb refuses a verb that there is not, and names the nearest one.
func unknownVerb(c *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	var names []string
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() {
			names = append(names, sub.Name())
		}
	}
	text := fmt.Sprintf("%q is not a valid action.", args[0])
	if best := clip.Nearest(args[0], names); best != "" {
		text += fmt.Sprintf(" Did you mean %q?", best)
	}
	return usage("%s\n\nValid actions are %s.", text, quoted(names))
}

// flagError names the nearest flag of an unknown one, and says what a flag wants in the words of Flink.
func flagError(c *cobra.Command, err error) error {
	text := err.Error()
	name, unknown := strings.CutPrefix(text, "unknown flag: --")
	if !unknown {
		return usageError{fmt.Errorf("%s: %w", c.CommandPath(), err)}
	}
	var names []string
	for _, n := range flagNames(c) {
		names = append(names, "--"+n)
	}
	if best := clip.Nearest("--"+name, names); best != "" {
		return usage("%s: unknown option --%s. Did you mean %s?", c.CommandPath(), name, best)
	}
	return usage("%s: unknown option --%s", c.CommandPath(), name)
}

func quoted(names []string) string {
	var b strings.Builder
	for i, n := range names {
		switch {
		case i > 0 && i == len(names)-1:
			b.WriteString(" or ")
		case i > 0:
			b.WriteString(", ")
		}
		fmt.Fprintf(&b, "%q", n)
	}
	return b.String()
}

func flagNames(c *cobra.Command) []string {
	var names []string
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	return names
}
