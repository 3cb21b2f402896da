package service

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	feeds "github.com/flink-go/flink-go/connectors/websocket"
	"github.com/flink-go/flink-go/formats/json"
)

func upgraded(serve func(*websocket.Conn)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if conn, err := new(websocket.Upgrader).Upgrade(w, r, nil); err == nil {
			defer conn.Close()
			serve(conn)
		}
	}
}

// follow runs a job that writes down the records of a feed, and its dead letters. It closes the server at the end.
func follow(t *testing.T, server *httptest.Server, options ...feeds.Option) (*guest, *transcript) {
	t.Cleanup(server.Close)
	got := new(transcript)
	return launch(t, "", func(env *stream.Env) {
		numbers := stream.From(env.Parallelism(1), feeds.Source("ws"+server.URL[4:], json.Format[int](), options...))
		stream.ForEach(numbers, func(n int) error { return errorOf(fmt.Fprint(got, n, ";")) })
		stream.ForEach(stream.DeadLetters[[]byte](numbers), func(l stream.Letter[[]byte]) error {
			return errorOf(fmt.Fprintf(got, "bad %.4s;", l.Record))
		})
	}), got
}

func (l *transcript) await(t *testing.T, text string) {
	t.Helper()
	eventually(t, text, func() bool { return strings.Contains(l.String(), text) })
}

func TestFeedContinuesAfterLargeAndIgnoredMessagesAndSaysGoodbye(t *testing.T) {
	var end transcript
	padding := strings.Repeat(" ", 16<<20-1)
	g, got := follow(t, httptest.NewServer(upgraded(func(conn *websocket.Conn) {
		for _, message := range []string{"pong", "1" + padding, "2222" + padding, "3"} {
			_ = conn.WriteMessage(websocket.TextMessage, []byte(message))
		}
		_, _, err := conn.ReadMessage()
		_, _ = fmt.Fprint(&end, err, ";")
	})), feeds.Ignore(func(message []byte) bool { return string(message) == "pong" }))
	got.await(t, "3;")
	wantError(t, g.stop(), job.ErrStopped)
	wantText(t, "^"+got.String(), "^1;bad 2222;3;")
	wantText(t, &g.log, "exceeds the limit of 16 MiB")
	end.await(t, ";")
	wantText(t, &end, "close 1001")
}

func TestFeedReportsASubscriptionThatItCannotSend(t *testing.T) {
	t.Parallel() // It waits for a timeout.
	deaf := httptest.NewServer(upgraded(func(*websocket.Conn) { <-t.Context().Done() }))
	g, _ := follow(t, deaf, feeds.Subscribe(strings.Repeat("x", 64<<20)))
	g.log.await(t, "send the subscription")
}

func TestFeedObeysRetryAfterAndFailsIfItIsAlwaysRejected(t *testing.T) {
	t.Parallel()
	var first atomic.Pointer[time.Time]
	reject := upgraded(func(conn *websocket.Conn) {
		reason := websocket.FormatCloseMessage(websocket.ClosePolicyViolation, "unknown channel")
		_ = conn.WriteMessage(websocket.CloseMessage, reason)
		_, _, _ = conn.ReadMessage()
	})
	g, _ := follow(t, httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if first.CompareAndSwap(nil, new(time.Now())) {
			w.Header().Set("Retry-After", "1")
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		if time.Since(*first.Load()) < time.Second {
			t.Error("the handshake has come before its Retry-After")
		}
		reject(w, r)
	})))
	wantText(t, g.wait(), "5 connections in a row: websocket: close 1008 (policy violation): unknown channel")
}

func TestFeedChecksItsHeadersAndTheCertificate(t *testing.T) {
	server := httptest.NewUnstartedServer(upgraded(func(conn *websocket.Conn) { _ = conn.WriteJSON(7) }))
	server.EnableHTTP2 = true
	server.StartTLS()
	for want, option := range map[string]feeds.Option{
		"set websocket.TLS":       feeds.TLS(nil),
		"belongs to the protocol": feeds.Header("Sec-WebSocket-Version", "13"),
		"has a line break":        feeds.Header("Authorization", "secret\n"),
	} {
		g, _ := follow(t, server, option)
		wantText(t, g.wait(), want)
	}
	shared := server.Client().Transport.(*http.Transport).TLSClientConfig
	shared.NextProtos = []string{"h2", "http/1.1"}
	_, got := follow(t, server, feeds.TLS(shared))
	got.await(t, "7;")
}
