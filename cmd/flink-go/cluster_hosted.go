package main

import (
	"context"
	"fmt"
	"strconv"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
)

// hostedTarget returns the target of a cluster subcommand, "" if it means the cluster on this machine.
func (a *app) hostedTarget() (target, error) {
	c, err := a.config()
	if err != nil {
		return "", err
	}
	t, err := a.targetOf(c)
	if err != nil || t.engine() == "" {
		return "", err
	}
	return t, nil
}

// hostedState is what start and status say in JSON about a cluster on Kubernetes, YARN or Mesos.
type hostedState struct {
	ID           string `json:"id"`
	TaskManagers int    `json:"taskmanager-count"`
	Slots        int    `json:"slots"`
	SlotsFree    int    `json:"slots-free"`
	Jobs         int    `json:"jobs-running"`
}

// hostedStart starts a session cluster that keeps at least so many TaskManagers. slots is 0 for the configured number.
func (a *app) hostedStart(ctx context.Context, t target, taskManagers, slots int, asJSON bool) error {
	if t.perJob() {
		return usage("cluster start starts a session: use -t %s-session, or run -t %s", t.engine(), t)
	}
	var settings []string
	if slots > 0 {
		settings = append(settings, conf.TaskManagerNumberOfTaskSlots.Key+"="+strconv.Itoa(slots))
	}
	c, err := a.config(settings...)
	if err == nil && taskManagers > 0 {
		least := taskManagers * conf.TaskManagerNumberOfTaskSlots.Get(c)
		c, err = a.config(append(settings, conf.SlotManagerNumberOfSlotsMin.Key+"="+strconv.Itoa(least))...)
	}
	if err != nil {
		return err
	}
	for _, w := range c.Warnings() {
		_, _ = fmt.Fprintln(a.err, "warning:", w)
	}
	if err := a.launch(ctx, c, t, ""); err != nil {
		return err
	}
	return a.printHosted(context.WithoutCancel(ctx), t, asJSON) // the cluster exists, so its id must be printed
}

func (a *app) hostedStatus(ctx context.Context, t target, asJSON bool) error {
	c, err := a.config()
	if err != nil {
		return err
	}
	if err := a.find(ctx, c, t); err != nil {
		return err
	}
	return a.printHosted(ctx, t, asJSON)
}

func (a *app) printHosted(ctx context.Context, t target, asJSON bool) error {
	client, err := a.client()
	if err != nil {
		return err
	}
	defer client.Close()
	o, err := client.Overview(ctx)
	if err != nil {
		return fmt.Errorf("cluster %s: %w", a.hosted.ID(), err)
	}
	if asJSON {
		return printJSON(a.out, hostedState{a.hosted.ID(), o.TaskManagers, o.SlotsTotal, o.SlotsAvailable, o.JobsRunning})
	}
	a.say("Cluster       %s", a.hosted.ID())
	a.say("TaskManagers  %d, more on demand", o.TaskManagers)
	a.say("Slots         %d, %d free", o.SlotsTotal, o.SlotsAvailable)
	a.say("Reach it with %s", a.reach(t))
	return nil
}

func (a *app) hostedStop(ctx context.Context, t target, savepoint bool, directory string, asJSON bool) error {
	c, err := a.config()
	if err != nil {
		return err
	}
	err = a.find(ctx, c, t)
	if err != nil && core.KindOf(err) != core.NotFound {
		return err
	}
	var ended stopped
	if err == nil {
		if err := a.hosted.CheckStoppable(); err != nil {
			return err
		}
		if c, err = a.config(); err != nil {
			return err
		}
		if savepoint || !a.hosted.Over(ctx) {
			if ended, err = a.endJobs(ctx, c, a.hosted.URL(), savepoint, directory); err != nil {
				return err
			}
		}
		if err := a.hosted.Stop(ctx); err != nil {
			return err
		}
		a.findNewerCheckpoints(ctx, ended.Jobs)
	}
	ended.Stopped = a.hosted != nil
	switch {
	case asJSON:
		return printJSON(a.out, ended)
	case a.hosted == nil:
		a.say("No cluster to stop: %v", err)
	default:
		a.say("Stopped cluster %s.", a.hosted.ID())
	}
	a.printEnded(ended)
	return nil
}
