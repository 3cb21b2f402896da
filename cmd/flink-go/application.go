package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

const applicationPoll = 500 * time.Millisecond

func newApplication(a *app) *cobra.Command {
	var (
		revision string
		wait     time.Duration
	)
	c := &cobra.Command{
		Use:     "application [options]",
		Short:   "Show whether an application cluster runs the job that its configuration names",
		Long:    "Exits with 1 if the job or its upgrade has failed.",
		Example: "  flink-go application --wait 5m",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			client, err := a.client()
			if err != nil {
				return err
			}
			defer client.Close()
			status, err := client.Application(c.Context())
			if wait > 0 {
				status, err = a.awaitApplication(c.Context(), client, revision, wait)
			}
			switch {
			case err != nil:
				return err
			case status.State == rest.ApplicationFailed:
				return errors.New(describeApplication(&status))
			}
			a.say("%s", describeApplication(&status))
			if status.State == rest.ApplicationDeployed {
				a.warnOfVersion(c.Context(), client, status.Job, true)
			}
			return nil
		},
	}
	c.Flags().DurationVar(&wait, "wait", 0, "wait this long for the outcome")
	c.Flags().StringVar(&revision, "revision", "", "with --wait: wait for a leader with this application.revision")
	return c
}

// awaitApplication outlasts JobManagers that restart, and a leader that has no application yet.
func (a *app) awaitApplication(
	ctx context.Context, client *rest.Client, revision string, limit time.Duration,
) (rest.Application, error) {
	for deadline, said := time.Now().Add(limit), ""; ; {
		status, err := client.Application(ctx)
		var waits string
		switch kind := core.KindOf(err); {
		case err != nil && kind == core.PermissionDenied:
			return status, err
		case err != nil:
			waits = printable(err.Error())
		case revision != "" && status.Revision != revision:
			waits = "The leading JobManager does not have the requested revision of the application yet."
		case status.State == rest.ApplicationPending:
			waits = describeApplication(&status)
		default:
			return status, nil
		}
		if time.Now().After(deadline) {
			return status, fmt.Errorf("the deployment of the application has not finished within %s: %s", limit, waits)
		}
		if waits != said {
			a.say("%s", waits)
			said = waits
		}
		if err := retry.Sleep(ctx, applicationPoll); err != nil {
			return status, err
		}
	}
}

func describeApplication(s *rest.Application) string {
	lines := strings.Split(s.Message, "\n")
	for i := range lines {
		lines[i] = printable(lines[i])
	}
	return fmt.Sprintf("Application %s: %s.", s.State, strings.Join(lines, "\n"))
}
