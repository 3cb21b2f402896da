package service

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"runtime/debug"
	"strings"
	"syscall"
	"testing"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/test/chaos/machine"
)

func TestGuestLeavesTheProcessToItsHost(t *testing.T) {
	const percent = 123
	t.Setenv("GOGC", "")
	defer debug.SetGCPercent(debug.SetGCPercent(percent))
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	defer signal.Stop(signals)
	g := start(t, "", shop)
	orders, spent := openShop(t, g.Client())
	wantError(t, syscall.Kill(os.Getpid(), syscall.SIGTERM), nil)
	<-signals
	for i := range 5 {
		wantSpent(t, spent, "ann", i+1, must(orders.Send(t.Context(), order{fmt.Sprint(i), "ann", 1})))
	}
	if debug.SetGCPercent(percent) != percent {
		t.Error("the job has tuned the garbage collector")
	}
	wantText(t, &g.log, "Starting without state")
	if strings.Contains(g.log.String(), "level=WARN") {
		t.Errorf("an ordinary service has warnings:\n%s", &g.log)
	}
	eventually(t, "metrics", func() bool { return strings.Contains(request(g.Metrics(), "GET", "/", ""), "numRecordsIn") })
	dashboard := http.StripPrefix("/flink", g.Dashboard())
	wantText(t, request(dashboard, "GET", "/flink/", ""), "./app.js")
	wantText(t, request(dashboard, "GET", "/flink/v1/jobs/overview", ""), `"name":"shop"`)
	wantText(t, request(dashboard, "DELETE", "/flink/cluster", ""), "405 ")
	wantError(t, g.stop(), job.ErrStopped)
	wantText(t, request(dashboard, "GET", "/flink/", ""), "503 ")
	wantText(t, request(g.Metrics(), "GET", "/", ""), "200 ")
}

func TestEmbeddedJobUsesASettingOrWarns(t *testing.T) {
	port := must(machine.FreePorts(1))[0]
	t.Setenv("FLINKGO_JOB_AUTOSCALER_ENABLED", "true")
	t.Setenv(job.EnvSettings, fmt.Sprintf(`{"metrics.reporter.p.factory.class": "prometheus", "env.log.level": "DEBUG",
		"metrics.reporter.p.port": "%d", "metrics.reporter.q.factory.class": "statsd", "yarn.tags": "a"}`, port))
	g := start(t, "", shop)
	for _, warning := range []string{"job.autoscaler.enabled, yarn.tags", "only prometheus", "env.log.level has no effect"} {
		wantText(t, &g.log, warning)
	}
	eventually(t, "metrics", func() bool {
		status, body := fetch("GET", fmt.Sprintf("http://localhost:%d/metrics", port), "")
		return status == http.StatusOK && strings.Contains(body, "numRecordsIn")
	})
}

func TestSettingThatOverridesResumeIsWarnedOf(t *testing.T) {
	t.Setenv(job.EnvSettings, fmt.Sprintf(`{"execution.checkpointing.dir": %q}`, t.TempDir()))
	wantText(t, &start(t, "", shop).log, "execution.checkpointing.dir takes precedence over job.Resume")
}

// fetch returns status 0 if there is no whole answer.
func fetch(method, url, body string) (int, string) {
	request := must(http.NewRequest(method, url, strings.NewReader(body)))
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err.Error()
	}
	return response.StatusCode, string(text)
}
