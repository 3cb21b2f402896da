package main

import (
	"context"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/control/jobbinary"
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
	var upload string
	if ch.path, upload, err = a.buildFor(ctx, c, client, p, ch.environ); err != nil {
		return err
	}
	if upload != ch.path {
		ch.environ = append(ch.environ, jobbinary.EnvBinary+"="+upload)
	}
	ch.submitTo(address, detached)
	return ch.run(ctx)
}

// buildFor returns the binary that runs here and the one for the cluster, which are the same on one platform.
func (a *app) buildFor(
	ctx context.Context, c *conf.Config, client *rest.Client, p *program, environ []string,
) (here, there string, err error) {
	local, remote := thisMachine, thisMachine
	if l, err := cluster.FindLocal(c); p.binary == "" && (err != nil || l.REST() != a.address(c)) {
		remote.static = true
		// A cluster that does not answer is reported by the submission, which retries for longer.
		if name, err := client.Platform(ctx); err == nil && name != "" {
			remote.name = name
		}
		local.static = remote.name == local.name // one build serves both
	}
	if here, err = p.build(ctx, local, a.err); err != nil {
		return "", "", err
	}
	if err := a.checkEnv(ctx, here, environ, c, client); err != nil || remote.name == local.name {
		return here, here, err
	}
	there, err = p.build(ctx, remote, a.err)
	return here, there, err
}
