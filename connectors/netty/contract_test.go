package netty_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/datagen"
	"github.com/flink-go/flink-go/connectors/netty"
)

// publishUntilRead runs an embedded publisher of T, and stops both jobs when a subscriber of orderV1 has a record.
func publishUntilRead[T any](
	t *testing.T, dir string, register netty.Option, more ...netty.Option,
) (published, read error) {
	ctx, stop := context.WithCancel(t.Context())
	var subscriber sync.WaitGroup
	subscriber.Go(func() {
		defer stop()
		_, read = job.Execute(ctx, "subscriber", func(env *stream.Env) {
			env.Parallelism(1).Checkpointing(stream.Every(50*time.Millisecond), stream.CheckpointDir(t.TempDir()))
			source := netty.Source[orderV1]("orders", append(more, register, netty.As("billing"))...)
			stream.ForEach(stream.From(env, source).UID("in"), func(orderV1) error { stop(); return nil })
		})
	})
	_, published = job.Execute(ctx, "publisher", func(env *stream.Env) {
		env.Parallelism(1).Checkpointing(stream.Every(50*time.Millisecond), stream.CheckpointDir(dir))
		zero := func(uint64) (order T) { return order }
		orders := stream.From(env, datagen.Generate(zero, datagen.Rate(100))).UID("in")
		stream.To(orders, netty.Sink[T]("orders", register)).UID("out")
	})
	stop()
	subscriber.Wait()
	return published, read
}

// An embedded publisher knows its subscribers from the registry, or from its state if the registry is another one.
func TestEmbeddedPublisherNeedsConsentToRenameAField(t *testing.T) {
	type renamed struct {
		ID      int32
		Article string
	}
	const missing = "field Item is missing (nearest: Article)"
	t.Setenv("FLINKGO_EXECUTION_STATE_RECOVERY_RESUME", "true")
	dir, register := t.TempDir(), netty.Register(netty.MemoryRegisterServerHandler())
	if err, _ := publishUntilRead[orderV1](t, dir, register); !errors.Is(err, job.ErrStopped) {
		t.Fatal(err)
	}
	for _, registry := range []netty.Option{register, netty.Register(netty.MemoryRegisterServerHandler())} {
		err, _ := publishUntilRead[renamed](t, dir, registry)
		if err == nil || !strings.Contains(err.Error(), `subscriber "billing"`) ||
			!strings.Contains(err.Error(), missing) {
			t.Fatalf("the publisher ended with %v", err)
		}
	}
	t.Setenv("FLINKGO_EXECUTION_STATE_RECOVERY_IGNORE_UNCLAIMED_STATE", "true")
	published, read := publishUntilRead[renamed](t, dir, register, netty.RequireFields())
	if !errors.Is(published, job.ErrStopped) || read == nil || !strings.Contains(read.Error(), missing) {
		t.Errorf("with consent, the publisher ended with %v, and the subscriber with %v", published, read)
	}
}
