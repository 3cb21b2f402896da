package engines

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/deploy"
	"github.com/flink-go/flink-go/runtime/cluster"
	"github.com/flink-go/flink-go/runtime/driver"
)

// OpenDriver is a cluster.OpenDriver for all engines.
func OpenDriver(ctx context.Context, c *conf.Config, log *slog.Logger, self cluster.Ready) (driver.Durable, error) {
	name := conf.ResourceManagerDriver.Get(c)
	engine, ok := All()[name]
	if !ok {
		return nil, fmt.Errorf("%s: this build has no driver %s", conf.ResourceManagerDriver.Key, name)
	}
	return engine.OpenDriver(ctx, deploy.DriverConfig{Conf: c, Log: log, RPCAddress: self.RPC, RESTURL: self.REST})
}
