// Package engines lists the engines that host clusters. Only the commands link them.
package engines

import (
	"github.com/flink-go/flink-go/internal/deploy"
	"github.com/flink-go/flink-go/internal/yarn"
)

// All returns the engines by the value of resourcemanager.driver.
func All() map[string]deploy.Engine {
	all := map[string]deploy.Engine{}
	all["yarn"] = yarn.Engine()
	return all
}
