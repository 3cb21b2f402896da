package main

import (
	"flag"
	"fmt"
	"testing"

	"go.uber.org/goleak"

	"github.com/flink-go/flink-go/internal/testkit/leaktest"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(leaktest.Patient(m)) }

var seeds = flag.Uint64("seeds", prereq.Size[uint64](3, 30), "number of random programs")

var setups = []setup{
	{parallelism: 1, backend: "hashmap"},
	{parallelism: 3, backend: "hashmap", unchained: true},
	{parallelism: 2, backend: "pebble"},
	{parallelism: 2, backend: "hashmap", crash: true},
	{parallelism: 3, backend: "pebble", unchained: true, crash: true},
}

func TestResultsEqualTheModel(t *testing.T) {
	t.Setenv("FLINKGO_ENV_LOG_LEVEL", "ERROR") // not each planned restart
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			for _, s := range setups {
				if err := check(t.Context(), seed, s, t.TempDir()); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}
