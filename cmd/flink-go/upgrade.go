package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/compat"
	"github.com/flink-go/flink-go/internal/control/change"
	"github.com/flink-go/flink-go/internal/control/jobbinary"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/sql/session"
)

// switchFlags are the flags that upgrade and rollback share.
type switchFlags struct {
	rest.UpgradeOptions
	detached  bool
	refills   bool
	script    string     // "" unless the program is a SQL script
	successor core.JobID // that continues a job which has ended

	refillConsent bool // the cluster needs that of a refill only for topics
}

func (f *switchFlags) add(a *app, c *cobra.Command) {
	c.Flags().BoolVarP(&f.AllowNonRestored, "allowNonRestoredState", "n", false,
		"drop state and the fields that subscribers read, and let new SQL state start empty or miss some history")
	c.Flags().BoolVarP(&f.detached, "detached", "d", false, "do not wait")
	a.tells(c)
}

func newUpgrade(a *app) *cobra.Command {
	var (
		f       runFlags
		how     switchFlags
		program []string // with its arguments
	)
	c := &cobra.Command{
		Use:   "upgrade [options] <job> <program | script.sql | pipeline.yaml> [program arguments]",
		Short: "Switch a running job to a new program",
		Example: "  flink-go upgrade orders ./new\n  flink-go upgrade -n orders new.sql\n" +
			"  flink-go upgrade --refill orders new.sql",
		Long: `Checks the state, starts the new workers and switches at a checkpoint. If the new version fails before its first
checkpoint, the old one resumes. The job's program arguments, -p, -D and --env apply unless you give new ones.`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			if err := c.Flags().Parse(args[1:]); err != nil { // options may also follow the job
				return flagError(c, err)
			}
			program = c.Flags().Args()
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) > 0 && len(program) == 0 {
				return usage("Specify the job and then the new program: a package folder, a .go file, a binary or a SQL script.")
			}
			id, err := a.jobID(c.Context(), args[:min(len(args), 1)], "upgrade a job")
			if err != nil {
				return err
			}
			if how.refills {
				return a.refill(c.Context(), id, args[0], program, f, how)
			}
			if isPipeline(program) {
				return a.withPipeline(c.Context(), program,
					func(own []string) error { return a.upgrade(c.Context(), id, own, f, how) })
			}
			if !isScript(program) {
				a.warnOfMisplacedFlags(c, program)
				return a.upgrade(c.Context(), id, program, f, how)
			}
			how.script = program[0]
			return a.withScript(c.Context(), f, program, id, func(a *app, f runFlags, program []string) error {
				return a.upgrade(c.Context(), id, program, f, how)
			})
		},
	}
	c.DisableFlagsInUseLine = true
	c.Flags().SetInterspersed(false)
	f.addShaping(c)
	c.Flags().BoolVar(&how.refills, "refill", false, refillUsage)
	how.add(a, c)
	return c
}

func newRollback(a *app) *cobra.Command {
	var how switchFlags
	c := &cobra.Command{
		Use:     "rollback <job>",
		Short:   "Switch a job back to the program that it ran before its last upgrade",
		Example: "  flink-go rollback orders",
		Long:    "The job keeps its current state. A second rollback undoes the first.",
		RunE: func(c *cobra.Command, args []string) error {
			ctx := c.Context()
			id, err := a.jobID(ctx, args, "roll back a job")
			if err != nil {
				return err
			}
			client, err := a.client()
			if err != nil {
				return err
			}
			defer client.Close()
			if returnsToScript(ctx, client, id) {
				if err := a.printRollback(ctx, client, id); err != nil {
					return err
				}
			}
			a.say("Rolling back job %s.", id)
			trigger, err := client.TriggerRollback(ctx, id, how.UpgradeOptions)
			if err == nil {
				err = a.awaitSwitch(ctx, client, "roll back job", id, trigger, how.detached)
			}
			if err == nil && !how.detached {
				a.warnOfVersion(ctx, client, id, false)
			}
			if err != nil && returnsToScript(ctx, client, id) {
				return fmt.Errorf("%w\nIf the state does not fit, compute it again with the old script: "+
					"flink-go upgrade --refill %s <old.sql>", withoutEcho(err), id)
			}
			if err != nil && strings.Contains(err.Error(), "keep the old type, or") {
				return fmt.Errorf("%w\nThe last upgrade has converted the stored values. Give the earlier program the "+
					"current type, and then: flink-go upgrade %s <program>", withoutEcho(err), id)
			}
			return withoutEcho(err)
		},
	}
	how.add(a, c)
	return c
}

// returnsToScript reports whether a job runs a SQL script, ran one before, and is not about to switch.
func returnsToScript(ctx context.Context, client *rest.Client, id core.JobID) bool {
	v, err := client.Versions(ctx, id)
	return err == nil && v.Pending == nil && v.Refill == nil && v.Current.Program == sqljob.ProgramName &&
		v.Previous != nil && v.Previous.Program == sqljob.ProgramName
}

// printRollback gives the verdict on the rollback of a SQL job. It does not hold up the rollback of a job that is too
// broken for one, and the cluster checks the state in any case.
func (a *app) printRollback(ctx context.Context, client *rest.Client, id core.JobID) error {
	limited, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	report, err := client.CheckRollback(limited, id)
	switch {
	case err != nil:
		report.Result = compat.FromNowOn
		_, _ = fmt.Fprintln(a.err, "warning: the rollback could not be checked:", printable(err.Error()))
	case report.Refusal != "": // The rollback will fail with it.
		report.Result = ""
	}
	r := editReport{script: "<old.sql>", from: id.String(), states: report.States, result: report.Result}
	return cmp.Or(ctx.Err(), r.printForUpgrade(a.err))
}

func (a *app) upgrade(ctx context.Context, id core.JobID, args []string, f runFlags, how switchFlags) error {
	settings, err := a.settings(f)
	if err != nil {
		return err
	}
	c, err := a.config(settings...)
	if err != nil {
		return err
	}
	p, err := findProgram(args[0], f.pick)
	if err != nil {
		return err
	}
	defer p.cleanup()
	client, err := a.connect(c, a.address(c))
	if err != nil {
		return err
	}
	defer client.Close()
	old, err := client.Program(ctx, id)
	if err != nil {
		return err
	}
	if len(args) == 1 {
		args = slices.Concat(args, old.Args)
	} else if args[1] == "--" { // alone, it removes the job's arguments
		args = slices.Delete(args, 1, 2)
	}
	if len(args) > 1 && how.script == "" {
		a.warnOfLostFlags(old.Args, args)
	}
	inherited, err := notOverridden(old.Withheld, settings)
	if err != nil {
		return err
	}
	environ, err := a.upgradeEnviron(old, settings, f.env)
	if err != nil {
		return err
	}
	next, binary, err := a.planUpgrade(ctx, c, client, &p, args, environ)
	if err != nil {
		return err
	}
	next.ID = id
	// The job's own value outranks this machine's configuration, also where the cluster has withheld it.
	for _, key := range inherited {
		delete(next.Program.Settings, key)
	}
	if how.script != "" {
		replan := func(from *graph.JobGraph, s change.Setting) (*graph.JobGraph, error) {
			return a.planOf(ctx, args[0], args, append(slices.Clone(environ), jobbinary.Settings(s.In(from))))
		}
		if err := a.printEdit(ctx, client, next, how.script, f, replan); err != nil {
			return err
		}
	}
	// The cluster gives any refusal, together with those about state.
	breaks, _ := a.checkTopics(ctx, next, how.AllowNonRestored || how.refillConsent)
	how.AllowNonRestored = how.AllowNonRestored || breaks && how.refillConsent
	if _, err := session.Visit(ctx, f.visits...); err != nil {
		return err
	}
	a.say("Upgrading job %s.", id)
	trigger, err := client.TriggerUpgrade(ctx, next, binary, how.UpgradeOptions)
	if err != nil {
		return withoutEcho(err)
	}
	if how.successor != (core.JobID{}) {
		id = how.successor
		a.say("The job had ended, so it continues as job %s.", id)
	}
	if how.refills && !how.detached {
		if err := a.followRefill(ctx, client, id); err != nil {
			return err
		}
	}
	if err := a.awaitSwitch(ctx, client, "upgrade job", id, trigger, how.detached); err != nil || how.detached {
		return err
	}
	a.warnOfVersion(ctx, client, id, true)
	return nil
}

// notOverridden returns the withheld keys that the settings of the command line leave as they are.
func notOverridden(withheld, settings []string) ([]string, error) {
	kept := slices.Clone(withheld)
	var part string // a single job parameter
	parameters := conf.PipelineGlobalJobParameters.Key
	for _, setting := range settings {
		key, _, _ := strings.Cut(setting, "=")
		key = strings.TrimSpace(key)
		kept = slices.DeleteFunc(kept, func(k string) bool { return k == key })
		if strings.HasPrefix(key, parameters+".") {
			part = key
		}
	}
	if part != "" && slices.Contains(kept, parameters) {
		return nil, usage("The cluster does not reveal the job's parameters, so %s cannot be added to them: "+
			"give all parameters with -D %s=a:1,b:2.", printable(part), parameters)
	}
	return kept, nil
}

// upgradeEnviron is the environment of the new program: the settings and forwarded variables of the job, overridden by
// the flags. The cluster does not reveal values of variables, so they come from this process.
func (a *app) upgradeEnviron(old rest.JobProgram, settings, forward []string) ([]string, error) {
	for _, name := range old.Env {
		given := slices.ContainsFunc(forward, func(flag string) bool { return strings.HasPrefix(flag+"=", name+"=") })
		if given {
			continue
		}
		if _, set := lookupEnv(a.environ, name); !set {
			return nil, usage("The job was started with --env %s, which is not set here: set it, or give --env %[1]s=value.", printable(name))
		}
		forward = append(forward, name)
	}
	environ, err := a.programEnviron(append(definesOf(old), settings...), forward)
	names, _ := lookupEnv(environ, envForward)
	zone, _ := lookupEnv(environ, "TZ")
	isSQL := len(old.Args) > 0 && old.Args[0] == sqljob.Verb // A script carries its zone itself.
	if isSQL || slices.Contains(strings.Split(names, ","), "TZ") || zone == old.Zone {
		return environ, err
	}
	if zone != "" {
		a.warnOnce(fmt.Sprintf("the job keeps its time zone, %s: to change it to %s, give --env TZ",
			cmp.Or(old.Zone, "that of its TaskManagers"), zone))
	}
	if old.Zone != "" {
		environ = append(environ, "TZ="+old.Zone)
	}
	return environ, err
}

// planUpgrade returns the graph of a program as a submission would have it, and the binary for the cluster.
func (a *app) planUpgrade(
	ctx context.Context, c *conf.Config, client *rest.Client, p *program, args, environ []string,
) (*graph.JobGraph, string, error) {
	here, there, err := a.buildFor(ctx, c, client, p, environ)
	if err != nil {
		return nil, "", err
	}
	g, err := a.planOf(ctx, here, args, environ)
	if err != nil {
		return nil, "", err
	}
	for _, w := range g.Warnings {
		a.warnOnce(w)
	}
	g.Program.Args, g.Program.Env = args[1:], map[string][]byte{}
	names, _ := lookupEnv(environ, envForward)
	for name := range strings.SplitSeq(names, ",") {
		if value, set := lookupEnv(environ, name); set {
			g.Program.Env[name] = []byte(value)
		}
	}
	g.Program.Dir, _ = os.Getwd() // without it relative paths do not work here either
	return g, there, nil
}

// awaitSwitch waits until the other version of a job has completed its first checkpoint.
func (a *app) awaitSwitch(ctx context.Context, client *rest.Client, op string, id core.JobID, trigger string, detached bool) error {
	if detached {
		a.say("Triggered with triggerId %s.", trigger)
		return a.outcome(outcome{Job: id, Trigger: trigger})
	}
	if err := a.awaitMove(ctx, client, op, id, trigger, client.Upgrade); err != nil {
		return withoutEcho(err)
	}
	versions, err := client.Versions(ctx, id)
	if err != nil {
		a.say("Job %s has switched.", id) // a per-job cluster may have ended with it
		return a.outcome(outcome{Job: id})
	}
	v := versions.Current
	if v.Program == sqljob.ProgramName { // all scripts have the same binary
		a.say("Job %s runs version %d.", id, v.Number)
	} else {
		a.say("Job %s runs version %d (%s, SHA-256 %.12s).", id, v.Number, printable(v.Program), v.Blob)
	}
	return a.outcome(struct {
		outcome
		Version int `json:"version"`
	}{outcome{Job: id}, v.Number})
}

// withoutEcho drops the client's prefix from an error if the server's text begins with the same.
func withoutEcho(err error) error {
	if e, ok := errors.AsType[*core.Error](err); ok && e.Err != nil && strings.HasPrefix(e.Err.Error(), e.Op+" "+e.ID) {
		return e.Err
	}
	return err
}
