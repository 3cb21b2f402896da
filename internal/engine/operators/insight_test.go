package operators

import (
	"testing"

	"github.com/flink-go/flink-go/graph/operator"
)

type exactTask struct {
	operator.Task
	noInsight
}

func (exactTask) ExactlyOnce() bool { return true }

func TestOnlyATaskThatSaysSoIsExactlyOnce(t *testing.T) {
	silent := struct{ operator.Task }{exactTask{}}
	for task, want := range map[operator.Task]bool{
		exactTask{}: true, &guarding{Task: exactTask{}}: true, silent: false, &guarding{Task: silent}: false,
	} {
		if got := InsightOf(task).ExactlyOnce(); got != want {
			t.Errorf("%#v: got %t", task, got)
		}
	}
}
