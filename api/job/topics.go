package job

import (
	"context"
	"fmt"
	"os"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/client/topiccheck"
)

// checkTopics prints what the job lacks of its topics or takes from their subscribers, and refuses it before it is
// uploaded. What cannot be checked here is checked when the job starts.
func (r *role) checkTopics(ctx context.Context, client *rest.Client, g *graph.JobGraph) error {
	found, _ := topiccheck.Ask(ctx, client, r.conf, g, g.Restore.Path != "")
	warnings, refusal := found.Outcome(g.Restore.AllowNonRestored)
	for _, w := range warnings {
		_, _ = fmt.Fprintln(os.Stderr, failureLine("warning: "+w))
	}
	return refusal
}
