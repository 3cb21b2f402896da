// Command service compares the reads of a view with those of Redis, and pushed records with PostgreSQL's inserts. It
// starts both servers and a local cluster, to which it submits itself as the job. It checks every result.
//
//	make bench BENCH=service
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/service"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/input"
	"github.com/flink-go/flink-go/connectors/view"
)

var (
	binary = flag.String("flink-go", cmp.Or(os.Getenv("FLINK_GO"), "flink-go"), "the command")
	port   = flag.Int("port", 21830, "the first of four free ports")
	keys   = flag.Int("keys", 1_000_000, "the keys of the view and of Redis")
	period = flag.Duration("for", 10*time.Second, "the duration of each measurement")
)

const postgresScript, redisScript = "test/e2e/servers/postgres.sh", "test/e2e/servers/redis.sh"

// record adds its Value to the sum of its Key.
type record = stream.Pair[int, int]

func build(env *stream.Env) {
	env.Checkpointing(stream.Every(10 * time.Second))
	byKey := stream.KeyBy(input.From[record](env, "records"), func(r record) int { return r.Key })
	stream.To(stream.Sum(byKey, func(r record) int { return r.Value }).UID("sum"), view.Pairs[int, int]("sums"))
}

func main() {
	if os.Getenv(job.EnvRole) != "" {
		job.Main("service", build)
	}
	flag.Parse()
	_ = os.Unsetenv("FLINK_GO") // Otherwise flink-go run asks to forward it. The name is valid.
	if err := run(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context) (err error) {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "bench-service-")
	if err != nil {
		return err
	}
	command := func(program string, args ...string) error {
		cmd := exec.CommandContext(ctx, program, args...)
		cmd.Env = append(os.Environ(), "FLINK_CONF_DIR="+dir, "FLINK_PID_DIR="+dir+"/pid", "FLINK_LOG_DIR="+dir+"/log",
			fmt.Sprint("POSTGRES_PORT=", *port+2), "POSTGRES_FSYNC=on", fmt.Sprint("REDIS_PORT=", *port+3))
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w\n%s", cmd, err, out)
		}
		return nil
	}
	defer func() {
		err = errors.Join(err, command(*binary, "cluster", "stop"), command(postgresScript, "stop"),
			command(redisScript, "stop"), os.RemoveAll(dir))
	}()
	config := fmt.Sprintf("rest.port: %d\njobmanager.rpc.port: %d\nio.tmp.dirs: %s\n", *port, *port+1, dir)
	err = os.WriteFile(dir+"/config.yaml", []byte(config), 0o600)
	for _, line := range [][]string{
		{postgresScript, "start"}, {redisScript, "start"}, {*binary, "cluster", "start"}, {*binary, "run", "-d", self},
	} {
		if err == nil {
			err = command(line[0], line[1:]...)
		}
	}
	if err != nil {
		return err
	}
	return compare(ctx)
}

// sums is the job, as its client sees it.
type sums struct {
	*service.Input[record]
	*service.View[int, int]
}

func compare(ctx context.Context) error {
	client, err := service.Connect(fmt.Sprint("localhost:", *port), service.Options{})
	if err != nil {
		return err
	}
	defer client.Close()
	var s sums
	if s.Input, err = service.OpenInput[record](ctx, client, "records"); err != nil {
		return err
	}
	if s.View, err = service.OpenView[int, int](ctx, client, "sums"); err != nil {
		return err
	}
	many, one, err := insert(ctx)
	if err != nil {
		return err
	}
	if err := s.compareSends(ctx, -1, many, one); err != nil {
		return err
	}
	if err := s.compareReads(ctx); err != nil {
		return err
	}
	_, _ = fmt.Fprintln(os.Stdout, "With those keys in the job's state:")
	return s.compareSends(ctx, -1-writers, many, one)
}

func (s sums) expect(ctx context.Context, key, want int, after ...service.Token) error {
	row, err := s.Get(ctx, key, after...)
	if err == nil && row.Value != want {
		err = fmt.Errorf("key %d has %d, want %d", key, row.Value, want)
	}
	return err
}
