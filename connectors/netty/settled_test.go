package netty

import (
	"testing"
	"time"

	"github.com/flink-go/flink-go/internal/control/epoch"
)

func TestOnlyASettledSubscriberWithoutNewsSleepsOn(t *testing.T) {
	offer := func(since, checkpoint int64) epoch.Offer {
		stamp := epoch.Stamp{"table t": {From: since, To: checkpoint}}
		return epoch.Offer{Checkpoint: checkpoint, Stamp: stamp, Last: uint64(10 * checkpoint)}
	}
	for name, change := range map[string]func(*NettyServerHandler){
		"":                            func(*NettyServerHandler) {},
		"it has not settled":          func(h *NettyServerHandler) { h.settled.Store(false) },
		"it has asked for epochs":     func(h *NettyServerHandler) { h.hearRequest(epochsSoon) },
		"it has two subtasks":         func(h *NettyServerHandler) { h.hello.Parallelism = 2 },
		"so has its publisher":        func(h *NettyServerHandler) { h.server.cfg.parallelism = 2 },
		"it gets records":             func(h *NettyServerHandler) { h.out = make([]outgoing, 1) },
		"its mark lacks a line":       func(h *NettyServerHandler) { h.cursors[0].told-- },
		"its mark is torn":            func(h *NettyServerHandler) { h.offered.Torn = true },
		"a later mark is torn":        func(h *NettyServerHandler) { h.server.marks.offers[1].Torn = true },
		"a later mark has other rows": func(h *NettyServerHandler) { h.server.marks.offers[1] = offer(3, 3) },
		"the buffer is full":          func(h *NettyServerHandler) { h.server.blocked.Store(true) },
	} {
		h := &NettyServerHandler{
			server: &NettyServer{
				cfg:      serverConfig{parallelism: 1, memory: 1 << 20, epochs: new(epoch.Port)},
				journals: []*journal{{}}, marks: marks{offers: []epoch.Offer{offer(1, 2), offer(1, 3)}},
			},
			hello: hello{Epochs: true, Parallelism: 1}, sub: new(subscriber), wake: make(chan struct{}, 1),
			cursors: []cursor{{final: 20, told: 20}}, offered: offer(1, 2),
		}
		h.credit.Store(window)
		h.hearRequest(hasSettled)
		if change(h); h.isUnconcerned(time.Now()) != (name == "") {
			t.Errorf("wrong verdict for %q", name)
		}
	}
}
