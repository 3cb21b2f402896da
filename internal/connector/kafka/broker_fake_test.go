//go:build !e2e

package kafka

import (
	"flag"
	"testing"

	"go.uber.org/goleak"

	"github.com/flink-go/flink-go/internal/testkit/leaktest"
)

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "4") // The parallel tests mostly wait.
	goleak.VerifyTestMain(leaktest.Patient(m))
}

// newBroker returns an in-process cluster. With the build tag e2e, the same tests run on a real broker.
func newBroker(t *testing.T) *broker {
	b, _ := newFake(t)
	return b
}
