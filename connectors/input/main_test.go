package input_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/flink-go/flink-go/internal/testkit/leaktest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(leaktest.Patient(m)) }
