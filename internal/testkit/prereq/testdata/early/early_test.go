package early

import (
	"testing"

	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

var cases = prereq.Size(20, 500)

func TestFailsInItsLongForm(t *testing.T) {
	if cases > 20 {
		t.Error("the long form has run")
	}
}
