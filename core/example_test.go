package core_test

import (
	"errors"
	"fmt"

	"github.com/flink-go/flink-go/core"
)

// The errors of flink-go, such as those of its REST client, have a kind that survives wrapping.
func ExampleKindOf() {
	err := fmt.Errorf("deploy: %w", core.E("cancel job", core.NotFound, "orders", errors.New("no such job")))
	fmt.Println(core.KindOf(err) == core.NotFound)
	// Output: true
}
