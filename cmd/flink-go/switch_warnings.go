package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
)

// warnOnce prints a warning, unless this command has done so already.
func (a *app) warnOnce(text string) {
	if !slices.Contains(a.warned, text) {
		a.warned = append(a.warned, text)
		_, _ = fmt.Fprintln(a.err, "warning:", printable(text))
	}
}

// warnOfVersion prints what the operators of a job have logged since its latest switch, as they do if undeclared state
// loses fields. With ofPlan it also prints the warnings about its graph, which only the cluster compares with the last.
func (a *app) warnOfVersion(ctx context.Context, client *rest.Client, id core.JobID, ofPlan bool) {
	versions, err := client.Versions(ctx, id)
	if err != nil { // A per-job cluster may have ended with the job.
		return
	}
	warnings, _ := client.Warnings(ctx, id)
	for _, w := range warnings {
		if w.Reason == "plan" && ofPlan || w.Last > versions.Current.Since {
			a.warnOnce(w.Text)
		}
	}
}
