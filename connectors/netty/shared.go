package netty

import (
	"context"
	"fmt"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/client/sharedregistry"
	"github.com/flink-go/flink-go/internal/control/subscription"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

// sharedHandler keeps topics in the registry of another cluster.
type sharedHandler struct {
	handler // set by Start
	job     core.JobID
	client  *sharedregistry.Client
}

// Start implements RegisterServerHandler.
func (h *sharedHandler) Start(_ context.Context, c Configuration) (err error) {
	if h.client, err = sharedregistry.Open(c); err != nil {
		return stream.Permanent(err)
	}
	h.registry = h.client.For(h.job)
	return nil
}

// Shutdown implements RegisterServerHandler.
func (h *sharedHandler) Shutdown() error {
	if h.client != nil {
		h.client.Close()
	}
	return nil
}

func (h *sharedHandler) String() string { return h.client.String() }

// registryName describes a handler's registry for log messages.
func registryName(h RegisterServerHandler) string {
	if named, ok := h.(fmt.Stringer); ok {
		return named.String()
	}
	return "the one given to netty.Register"
}

// warnAfter is how long a job waits for the registry or for another job before it logs that.
const warnAfter = 3 * heartbeatInterval

// warnWhileWaiting periodically logs a warning that names the registry while the source has no publisher.
func (in *inbox) warnWhileWaiting(ctx context.Context, registry RegisterServerHandler) {
	for waited := time.Duration(0); ; {
		delayed, err := in.until(ctx, (*subscription.Publishers).Awaited)
		if err != nil {
			return
		}
		if delayed {
			waited = 0
		} else if waited%warnEvery == warnAfter {
			noticeWait(in.log, "waiting for a publisher of the topic", "topic", in.hello.Topic,
				"registry", registryName(registry))
		}
		if waited += heartbeatInterval; retry.Sleep(ctx, heartbeatInterval) != nil {
			return
		}
	}
}
