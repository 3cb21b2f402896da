package main

import (
	"context"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/runtime/cluster"
)

// runRemote submits a program to a session cluster. The program runs here to build and submit its graph; for a cluster
// of another platform it is built a second time.
func (a *app) runRemote(ctx context.Context, c *conf.Config, p *program, ch child, detached bool) error {
	address := a.address(c)
	client, err := a.connect(c, address)
	if err != nil {
		return err
	}
	defer client.Close()
	local, remote := thisMachine, thisMachine
	if l, err := cluster.FindLocal(c); p.binary == "" && (err != nil || l.REST() != address) {
		remote.static = true
		// A cluster that does not answer is reported by the submission, which retries for longer.
		if name, err := client.Platform(ctx); err == nil && name != "" {
			remote.name = name
		}
		local.static = remote.name == local.name // one build serves both
	}
	if ch.path, err = p.build(ctx, local, a.err); err != nil {
		return err
	}
	if err := checkEnv(ctx, ch.path, ch.environ, c, client); err != nil {
		return err
	}
	if remote.name != local.name {
		upload, err := p.build(ctx, remote, a.err)
		if err != nil {
			return err
		}
		ch.environ = append(ch.environ, "FLINKGO_BINARY="+upload)
	}
	ch.submitTo(address, detached)
	return ch.run()
}
