package webhook_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/collection"
	"github.com/flink-go/flink-go/connectors/webhook"
)

func ExamplePost() {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(os.Stdout, r.Body)
	}))
	defer server.Close()

	type Alert struct{ Device string }
	_, err := job.Execute(context.Background(), "alerts", func(env *stream.Env) {
		env.Checkpointing(stream.Every(time.Second))
		alerts := stream.From(env, collection.Of(Alert{"pump"}))
		stream.To(alerts, webhook.Post(server.URL, func(a Alert) string { return a.Device })).UID("alerts")
	})
	if err != nil {
		panic(err)
	}
	// Output: {"Device":"pump"}
}
