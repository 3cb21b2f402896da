package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/sql/session"
)

// warnOfClusterSettings names the table.* settings of a session cluster that a script does not get. As in Flink, they
// apply only to the SQL gateway, because this client plans with its own configuration.
func (c *sqlCluster) warnOfClusterSettings(ctx context.Context, plan *session.Plan, warn func(string)) {
	if c.knowsSettings || c.target.perJob() || len(plan.Jobs()) == 0 && !plan.ChangesCatalog() {
		return
	}
	c.knowsSettings = true
	if c.connect(ctx) != nil { // The submission reports a cluster that does not answer.
		return
	}
	ctx, cancel := context.WithTimeout(ctx, zoneTimeout)
	defer cancel()
	there, err := c.client.JobManagerConfig(ctx)
	if err != nil {
		return
	}
	here := c.conf.Show()
	for _, e := range there {
		if strings.HasPrefix(e.Key, "table.") && !plan.Sets(e.Key) && differs(e, here) {
			warn(fmt.Sprintf("the cluster's setting of %s applies only to its SQL gateway, and not to this script. To "+
				"use it here, add -D %s", printable(e.Key), shellQuote(printable(e.Key+"="+e.Value))))
		}
	}
}

// differs reports whether this release knows a key, and has another value for it.
func differs(e rest.ConfigEntry, here []conf.Value) bool {
	return slices.ContainsFunc(here, func(v conf.Value) bool { return v.Key == e.Key && v.Text != e.Value })
}
