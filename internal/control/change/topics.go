package change

import (
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/graph"
)

// NamedTopics returns those of a job, each source with the name under which it subscribes.
func NamedTopics(job *graph.JobGraph) []graph.TopicUse {
	uses := slices.Clone(job.Topics)
	for _, v := range job.Vertices {
		for _, op := range v.Operators {
			i := slices.IndexFunc(uses, func(use graph.TopicUse) bool { return use.Operator == op.ID })
			if i >= 0 && uses[i].Type == nil && uses[i].Subscriber == "" {
				uses[i].Subscriber = job.Name + "/" + op.Name
			}
		}
	}
	return uses
}

// renamedTopics warns of each sink or source that has another topic in the next version. The jobs at the other end do
// not follow, and nothing fails while they wait.
func renamedTopics(running, next *graph.JobGraph) (warnings []string) {
	for _, was := range NamedTopics(running) {
		for _, now := range NamedTopics(next) {
			if now.Operator == was.Operator && now.Subscriber != was.Subscriber {
				warnings = append(warnings, fmt.Sprintf("the job subscribes as %q instead of %q, for which its publisher "+
					"keeps records until you remove that with flink-go topics forget; flink-go topics shows its topic",
					now.Subscriber, was.Subscriber))
			}
			switch {
			case now.Operator != was.Operator || now.Topic == was.Topic:
			case now.Type != nil:
				warnings = append(warnings, fmt.Sprintf("the job publishes topic %q instead of %q, whose subscribers get "+
					"no more records until they change too", now.Topic, was.Topic))
			default:
				warnings = append(warnings, fmt.Sprintf("the job reads topic %q instead of %q: it may miss records that "+
					"were published before it connects", now.Topic, was.Topic))
			}
		}
	}
	return warnings
}
