package netty

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
)

// scriptedWatch is a registry whose Watch runs a script.
type scriptedWatch struct {
	RegisterServerHandler
	script func(changed func(Publisher, bool))
}

func (w scriptedWatch) Watch(_ context.Context, _ string, changed func(Publisher, bool)) error {
	w.script(changed)
	return nil
}

// A publisher that restarts after a source's goodbye may restore a state in which that source still reads. It would
// wait for the source until the subscriber timeout, so the source says goodbye to the new attempt too.
func TestGoodbyeReachesARestartedPublisher(t *testing.T) {
	attempts := make([]*rig, 2)
	for i := range attempts {
		// At most once, a publisher acknowledges a goodbye without waiting for a checkpoint.
		attempts[i] = newRig(t, func(c *serverConfig) { c.generation, c.delivery = int64(i+1), AtMostOnce })
	}
	in := attempts[0].client("billing", func(h *hello) { h.Delivery = AtMostOnce }).inbox
	in.deliver = func() {}
	in.finish()
	dial := in.dial
	var dialed atomic.Value
	in.dial = func(ctx context.Context, address string, secret []byte) (net.Conn, error) {
		dialed.Store(address)
		return dial(ctx, address, secret)
	}
	source := &NettySource[uint64]{in: in}
	source.handler = scriptedWatch{script: func(changed func(Publisher, bool)) {
		for i, r := range attempts {
			p := Publisher{Subtasks: []RegisterRecord{*r.record()}}
			p.Parallelism = 1
			changed(p, true)
			r.until("the publisher acknowledges the goodbye", in.left)
			source.clients.Wait()
			if dialed.Load() != r.record().address() {
				t.Errorf("attempt %d of the publisher got no goodbye", i)
			}
		}
	}}
	in.begins() // the watch counts as a client until its first result
	source.watch(t.Context())
	if in.err != nil {
		t.Error(in.err)
	}
}
