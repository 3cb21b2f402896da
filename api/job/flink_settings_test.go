package job_test

import (
	"fmt"
	"testing"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
)

func TestSettingsInFlinksSyntax(t *testing.T) {
	t.Setenv("FLINKGO_SETTINGS", `{"state.backend": "filesystem", "execution.checkpointing.timeout": "PT2M",
		"pipeline.global-job-parameters": "{a: b}", "pipeline.global-job-parameters.brokers": "h1:1,h2:2"}`)
	var got string
	_, err := job.Execute(t.Context(), "settings", func(env *stream.Env) {
		c := env.Config()
		got = fmt.Sprint(c.StateBackend, " ", c.Checkpointing.Timeout, " ", c.Params)
		count(env)
	})
	if want := "hashmap 2m0s map[a:b brokers:h1:1,h2:2]"; err != nil || got != want {
		t.Errorf("%s (%v), want %s", got, err, want)
	}
}
