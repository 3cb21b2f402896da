package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/flink-go/flink-go/bench/internal/measure"
	"github.com/flink-go/flink-go/formats/json"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/test/kafka/server"
)

var (
	latency     = flag.Bool("latency", false, "measure the time from a producer to a read_committed consumer instead")
	rate        = flag.Int64("rate", 10_000, "records a second, with -latency")
	linger      = flag.Duration("linger", 5*time.Millisecond, "of the producer, with -latency; Java's has this default")
	warmUp      = flag.Int64("warm-up", 30, "seconds that are not measured, with -latency")
	seconds     = flag.Int64("seconds", 20, "seconds that are measured, with -latency")
	intervals   = flag.String("intervals", "10,20,50,100,200", "checkpoint intervals in ms to try, with -latency")
	interval    = flag.Duration("interval", time.Second, "of the checkpoints, with -latency and -engine")
	checkpoints = flag.String("checkpoints", "", "directory of the checkpoints, with -latency and -engine")
)

// latencyRun is a job that copies clicks. The Bytes of a click is its number, and TS is when it was due, in nanoseconds.
// So a producer that falls behind hides no delay.
type latencyRun struct {
	engine, interval string
	delays           measure.Histogram
	cores            float64
}

func (r *latencyRun) output() string { return r.engine + "-" + r.interval }

func (r *latencyRun) String() string {
	return fmt.Sprintf("%s with checkpoints every %s ms: median %.1f ms, p99 %.1f ms, %.2f cores",
		r.engine, r.interval, r.delays.Micros(.5)/1000, r.delays.Micros(.99)/1000, r.cores)
}

// compareLatency prints each run, and then the one of each engine with the lowest p99.
func compareLatency(ctx context.Context, broker string) error {
	names := []string{"flink-go"}
	if *classPath != "" {
		names = append(names, "flink")
	}
	best := make([]*latencyRun, len(names))
	for interval := range strings.SplitSeq(*intervals, ",") {
		for i, name := range names {
			r := &latencyRun{engine: name, interval: interval}
			if err := r.run(ctx, broker); err != nil {
				return fmt.Errorf("%s at %s ms: %w", name, interval, err)
			}
			fmt.Fprintln(os.Stdout, r)
			if best[i] == nil || r.delays.Micros(.99) < best[i].delays.Micros(.99) {
				best[i] = r
			}
		}
	}
	for _, r := range best {
		fmt.Fprintln(os.Stdout, "best:", r)
	}
	return nil
}

func (r *latencyRun) run(ctx context.Context, broker string) error {
	ctx, end := context.WithTimeout(ctx, time.Duration(*warmUp+*seconds)*time.Second+5*time.Minute)
	defer end()
	client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(*linger), kgo.UnknownTopicRetries(-1), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return err
	}
	defer client.Close()
	dir, dirErr := os.MkdirTemp("", "checkpoints-")
	defer os.RemoveAll(dir)
	self, err := os.Executable()
	err = errors.Join(err, dirErr, server.CreateTopic(ctx, client, r.output(), partitions),
		server.CreateTopic(ctx, client, r.output()+"-input", partitions))
	if err != nil {
		return err
	}
	client.AddConsumeTopics(r.output())
	all, ctx := errgroup.WithContext(ctx)
	job := exec.CommandContext(ctx, self, "-engine", "flink-go", "-latency", "-interval", r.interval+"ms",
		"-checkpoints", dir, "etl", broker, r.output())
	job.Stderr = os.Stderr
	if r.engine == "flink" {
		job = java(ctx, "-Dlatency.interval="+r.interval, "-Dlatency.checkpoints="+dir,
			"KafkaClicks", "etl", broker, r.output())
	}
	if err := job.Start(); err != nil {
		return err
	}
	running, errDone := make(chan struct{}), errors.New("all clicks have arrived")
	all.Go(func() error { return errors.Join(errors.New("the job has ended"), job.Wait()) })
	all.Go(func() error { return r.produce(ctx, client, running, job.Process.Pid) })
	all.Go(func() error {
		if err := r.consume(ctx, client, running); err != nil {
			return err
		}
		return errDone // It ends the job.
	})
	if err := all.Wait(); !errors.Is(err, errDone) {
		return err
	}
	return nil
}

// produce sends one click, and the others at a steady rate once that has passed the job.
func (r *latencyRun) produce(ctx context.Context, client *kgo.Client, running <-chan struct{}, pid int) error {
	encoder, sent := json.NewEncoder(), kgo.AbortingFirstErrPromise(client)
	start, cpu := time.Now(), 0.0
	for n := range *rate * (*warmUp + *seconds) {
		if n == 1 {
			select {
			case <-running:
			case <-ctx.Done():
			}
			start = time.Now()
		}
		due := start.Add(time.Duration(n) * time.Second / time.Duration(*rate))
		value, err := encoder.Append(nil, &click{TS: due.UnixNano(), Status: 200, Bytes: n})
		if err == nil && time.Now().Before(due) {
			err = retry.Sleep(ctx, time.Until(due))
		}
		if err != nil {
			return err
		}
		if n == *rate**warmUp {
			cpu = measure.Of(pid).CPU
		}
		record := &kgo.Record{Topic: r.output() + "-input", Partition: int32(n % partitions), Value: value}
		client.Produce(ctx, record, sent.Promise())
	}
	r.cores = (measure.Of(pid).CPU - cpu) / float64(*seconds)
	return sent.Err()
}

// consume returns when each click has arrived once.
func (r *latencyRun) consume(ctx context.Context, client *kgo.Client, running chan<- struct{}) error {
	seen := make([]bool, *rate*(*warmUp+*seconds))
	for missing := len(seen); missing > 0; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("%d clicks are missing: %w", missing, err)
		}
		now := time.Now().UnixNano()
		for record := range fetches.RecordsAll() {
			var c click
			if json.Decode(record.Value, &c) != nil || uint64(c.Bytes) >= uint64(len(seen)) || seen[c.Bytes] {
				return fmt.Errorf("wrong or repeated output %s", record.Value)
			}
			seen[c.Bytes], missing = true, missing-1
			if c.Bytes == 0 {
				close(running)
			} else if c.Bytes >= *rate**warmUp {
				r.delays.Add(now - c.TS)
			}
		}
	}
	return nil
}
