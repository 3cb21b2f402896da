// Command kafka measures the clicks jobs from topic to topic, exactly once: on flink-go, on Apache Flink, and as a bare
// franz-go loop. It starts its own broker, whose CPU time is not counted, and checks every result. See run.sh.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"runtime/pprof"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/flink-go/flink-go/test/kafka/server"
)

const (
	inputTopic         = "clicks"
	partitions         = 4
	checkpointInterval = 5 * time.Second
)

var (
	records   = flag.Int("n", 4_000_000, "number of clicks")
	classPath = flag.String("flink", "", "class path of Flink, its Kafka connector and KafkaClicks; empty: no Flink")
	flinkHeap = flag.String("flink-heap", "3g", "maximum heap of Flink")
	profile   = flag.String("cpuprofile", "", "prefix of the files for CPU profiles of the Go engines")
	engine    = flag.String("engine", "", "run only this engine, on the arguments JOB BROKER OUTPUT")
)

var goEngines = map[string]func(ctx context.Context, job, broker, output string) error{
	"flink-go": runJob, "franz-go": runBare,
}

func main() {
	flag.Parse()
	run := compare
	if *engine != "" {
		run = runEngine
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	if stop(); err != nil {
		slog.New(slog.NewTextHandler(os.Stderr, nil)).Error("benchmark failed", "error", err)
		os.Exit(1)
	}
}

func runEngine(ctx context.Context) error {
	if goEngines[*engine] == nil || flag.NArg() != 3 {
		return errors.New("usage: -engine flink-go|franz-go etl|window BROKER OUTPUT")
	}
	if *profile != "" {
		f, err := os.Create(*profile + flag.Arg(2) + ".pprof")
		if err != nil {
			return err
		}
		defer f.Close()
		if err := pprof.StartCPUProfile(f); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
	}
	if err := goEngines[*engine](ctx, flag.Arg(0), flag.Arg(1), flag.Arg(2)); err != nil {
		return err
	}
	// The peak that wait4 reports would include the memory of the parent.
	status, err := os.ReadFile("/proc/self/status")
	if err == nil {
		_, err = os.Stdout.Write(status)
	}
	return err
}

func compare(ctx context.Context) (err error) {
	var kafka server.Server
	defer func() { err = errors.Join(err, kafka.Stop()) }()
	broker, err := kafka.Start() //nolint:contextcheck // only binds local ports
	if err != nil {
		return err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(64<<10),
		kgo.UnknownTopicRetries(-1))
	if err != nil {
		return err
	}
	defer client.Close()
	want, err := generate(ctx, client, *records)
	if err != nil {
		return err
	}
	engines := []string{"flink-go", "franz-go"}
	if *classPath != "" {
		engines = append([]string{"flink"}, engines...)
	}
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	defer table.Flush()
	fmt.Fprintln(table,
		"job\tengine\twall s\tCPU s\trecords per CPU s\tpeak RSS MiB\tspeed vs. Flink\tmemory vs. Flink")
	for _, job := range []string{"etl", "window"} {
		var flink usage
		for _, name := range engines {
			u, err := measure(ctx, client, name, job, broker, want[job])
			if err != nil {
				return fmt.Errorf("%s on %s: %w", job, name, err)
			}
			fmt.Fprintf(table, "%s\t%s\t%.1f\t%.2f\t%.0f\t%.0f\t", job, name, u.wall, u.cpu, float64(*records)/u.cpu,
				u.mib)
			if name == "flink" {
				flink = u
			} else if flink.cpu > 0 {
				fmt.Fprintf(table, "%.1fx\t1/%.1f", flink.cpu/u.cpu, flink.mib/u.mib)
			}
			fmt.Fprintln(table)
		}
	}
	return nil
}

type usage struct{ wall, cpu, mib float64 }

// measure runs one job in a process of its own and checks its output.
func measure(ctx context.Context, client *kgo.Client, name, job, broker string, want result) (u usage, err error) {
	output := name + "-" + job
	self, err := os.Executable()
	if err != nil {
		return u, err
	}
	cmd := exec.CommandContext(ctx, self, "-engine", name, "-n", fmt.Sprint(*records), "-cpuprofile", *profile, job,
		broker, output)
	topics := []string{output}
	if name == "flink" {
		cmd = exec.CommandContext(ctx, "java", "-Xmx"+*flinkHeap, "-cp", *classPath, "KafkaClicks", job, broker, output)
		topics = append(topics, output+"-warm-up")
	}
	for _, topic := range topics {
		if err := server.CreateTopic(ctx, client, topic, partitions); err != nil {
			return u, err
		}
	}
	cmd.Stderr = os.Stderr
	start := time.Now()
	printed, err := cmd.Output()
	if err != nil {
		return u, err
	}
	p := cmd.ProcessState
	u = usage{wall: time.Since(start).Seconds(), cpu: (p.UserTime() + p.SystemTime()).Seconds()}
	_, warm, _ := strings.Cut(string(printed), "warm:")
	if _, err := fmt.Sscan(warm, &u.wall, &u.cpu); name == "flink" && err != nil {
		return u, fmt.Errorf("times of the warm run in %q: %w", printed, err)
	}
	_, peak, _ := strings.Cut(string(printed), "VmHWM:")
	if _, err := fmt.Sscan(peak, &u.mib); err != nil {
		return u, fmt.Errorf("peak memory in %q: %w", printed, err)
	}
	u.mib /= 1024
	got, err := readResult(ctx, broker, output)
	if err == nil && got != want {
		err = fmt.Errorf("wrong result %+v, want %+v", got, want)
	}
	return u, err
}
