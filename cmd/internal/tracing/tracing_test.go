package tracing

import (
	"fmt"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/conf"
)

func TestProtocolAndTimeout(t *testing.T) {
	flink := "factory.class=" + factories[0]
	for settings, want := range map[string]string{
		"factory.class=otel":                                  "false http://127.0.0.1:4318 0s",
		"factory.class=otel exporter.endpoint=http://c:1":     "false http://c:1 0s",
		"factory.class=otel exporter.protocol=gRPC":           "true http://127.0.0.1:4317 0s",
		flink + " exporter.endpoint=http://c:4317":            "true http://c:4317 0s",
		flink + " exporter.endpoint=http://c:4318":            "false http://c:4318 0s",
		flink + " exporter.endpoint=https://c/v1/traces":      "false https://c/v1/traces 0s",
		flink + " exporter.protocol=HTTP exporter.timeout=3s": "false http://127.0.0.1:4318 3s",
		flink + " exporter.protocol=udp":                      "want http or grpc",
		flink + " exporter.timeout=soon":                      "want a duration",
	} {
		var flags []string
		for setting := range strings.FieldsSeq(settings) {
			flags = append(flags, "traces.reporter.t."+setting)
		}
		c, err := conf.Load("", nil, flags)
		if err != nil {
			t.Fatal(err)
		}
		cfg, err := configOf(c.TraceReporters()[0])
		got := fmt.Sprint(cfg.GRPC, " ", cfg.Endpoint, " ", cfg.Timeout)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", settings, got, want)
		}
	}
}
