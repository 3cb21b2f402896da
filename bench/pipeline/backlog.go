package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/datagen"
	"github.com/flink-go/flink-go/connectors/netty"
)

const payloadSize = 6000

type bulky struct {
	Number  uint64
	Payload []byte
}

// drain is one run of a publisher, source -> KeyBy -> sink, and its subscriber.
type drain struct {
	records  uint64
	delivery netty.Delivery
	interval time.Duration
}

// backlog compares how fast a backlog drains through small buffers and through the default ones.
func backlog() error {
	flags := flag.NewFlagSet("backlog", flag.ExitOnError)
	memory := flags.Int("memory", 64, "nettyconnector.buffer.memory in MiB")
	disk := flags.Int("disk", 256, "nettyconnector.buffer.disk in MiB")
	factor := flags.Int("factor", 20, "size of the backlog, in buffers")
	interval := flags.Duration("interval", time.Second, "checkpoint interval of both jobs")
	if err := flags.Parse(os.Args[2:]); err != nil {
		return err
	}
	deliveries := flags.Args()
	if len(deliveries) == 0 {
		deliveries = []string{string(netty.ExactlyOnce), string(netty.ExactlyOnceCommitted), string(netty.AtLeastOnce)}
	}
	for _, delivery := range deliveries {
		d := drain{uint64(*factor*(*memory+*disk)) << 20 / payloadSize, netty.Delivery(delivery), *interval}
		free, err := d.run("512 mb", "1 tb")
		if err != nil {
			return err
		}
		bound, err := d.run(fmt.Sprint(*memory, " mb"), fmt.Sprint(*disk, " mb"))
		if err != nil {
			return err
		}
		_, _ = fmt.Fprintf(os.Stdout, "%-22s unconstrained %5.0f MB/s, %d + %d MiB %5.0f MB/s, ratio %.2f\n",
			delivery, free, *memory, *disk, bound, bound/free)
	}
	return nil
}

// run returns MB per second, from the first record that is generated until both jobs have committed and ended.
func (d drain) run(memory, disk string) (float64, error) {
	if err := errors.Join(os.Setenv("FLINKGO_NETTYCONNECTOR_BUFFER_MEMORY", memory),
		os.Setenv("FLINKGO_NETTYCONNECTOR_BUFFER_DISK", disk)); err != nil {
		return 0, err
	}
	noise := make([]byte, 16<<20) // checkpoints cannot compress it
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	began := sync.OnceValue(time.Now)
	generate := func(n uint64) bulky {
		began()
		at := n * payloadSize % uint64(len(noise)-payloadSize)
		return bulky{n, noise[at : at+payloadSize]}
	}
	register := netty.Register(netty.MemoryRegisterServerHandler())
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	var jobs sync.WaitGroup
	start := func(name string, build func(*stream.Env)) {
		jobs.Go(func() {
			if _, err := job.Execute(ctx, name, func(env *stream.Env) {
				build(env.Parallelism(1).Checkpointing(stream.Every(d.interval)))
			}); err != nil {
				cancel(err)
			}
		})
	}
	start("publisher", func(env *stream.Env) {
		waiting := stream.From(env, datagen.Generate(generate, datagen.Count(d.records))).UID("backlog")
		keyed := stream.KeyBy(waiting, func(b bulky) uint64 { return b.Number % 100 })
		stream.To(stream.Process(keyed, forward{}).UID("forward"), netty.Sink[bulky]("backlog", register, netty.WaitFor(1)))
	})
	next := uint64(0)
	start("subscriber", func(env *stream.Env) {
		stream.ForEach(stream.From(env, netty.Source[bulky]("backlog", register, netty.Deliver(d.delivery))), func(b bulky) error {
			if next++; b.Number != next-1 {
				return fmt.Errorf("record %d came in place of %d", b.Number, next-1)
			}
			return nil
		})
	})
	jobs.Wait()
	if ctx.Err() == nil && next != d.records {
		return 0, fmt.Errorf("%d of %d records came", next, d.records)
	}
	return float64(d.records*payloadSize) / 1e6 / time.Since(began()).Seconds(), context.Cause(ctx)
}

type forward struct{}

// Process implements a keyed process function.
func (forward) Process(ctx *stream.Context[uint64, bulky], b bulky) error {
	ctx.Emit(b)
	return nil
}
