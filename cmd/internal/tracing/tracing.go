// Package tracing gives daemons the reporters of traces that their configuration names.
package tracing

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/url"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/runtime/cluster"
	"github.com/flink-go/flink-go/runtime/metrics/jobs"
	"github.com/flink-go/flink-go/runtime/metrics/traces"
)

// Flink's name of the factory, and ours.
var factories = [...]string{"org.apache.flink.traces.otel.OpenTelemetryTraceReporterFactory", "otel"}

// Open starts the reporter r, which sends OTLP to exporter.endpoint.
func Open(r conf.Reporter, d jobs.Dispatcher, log *slog.Logger) (cluster.TraceReporter, error) {
	cfg, err := configOf(r)
	if err != nil {
		return nil, err
	}
	cfg.Jobs, cfg.Log = d, log
	return traces.Start(cfg)
}

func configOf(r conf.Reporter) (cfg traces.Config, err error) {
	invalid := func(setting string, err error) (traces.Config, error) {
		return cfg, core.E("start reporter of traces", core.Invalid, r.Key(setting), err)
	}
	if !slices.Contains(factories[:], r.Factory) {
		return invalid("factory.class", fmt.Errorf("%q is not known, want otel", r.Factory))
	}
	cfg = traces.Config{
		Endpoint: r.Settings["exporter.endpoint"],
		Headers:  r.Pairs("exporter.headers"),
		Service:  r.Settings["service.name"],
		Version:  cmp.Or(r.Settings["service.version"], cluster.Version()),
	}
	switch p := r.Settings["exporter.protocol"]; strings.ToLower(p) {
	case "http", "http/protobuf":
	case "grpc":
		cfg.GRPC = true
	case "": // Flink's factory speaks gRPC, unless the endpoint is plainly one for HTTP
		u, err := url.Parse(cfg.Endpoint)
		cfg.GRPC = r.Factory != "otel" && err == nil && u.Host != "" && u.Port() != "4318" && len(u.Path) <= 1
	default:
		return invalid("exporter.protocol", fmt.Errorf("%q: want http or grpc", p))
	}
	if cfg.GRPC {
		cfg.Endpoint = cmp.Or(cfg.Endpoint, "http://127.0.0.1:4317")
	}
	cfg.Endpoint = cmp.Or(cfg.Endpoint, "http://127.0.0.1:4318")
	if text := r.Settings["exporter.timeout"]; text != "" {
		durations := conf.RestConnectionTimeout.Type
		if cfg.Timeout, err = durations.Parse(text); err != nil {
			return invalid("exporter.timeout", fmt.Errorf("%q: want %s", text, durations.Want))
		}
	}
	return cfg, nil
}
