package schemaregistry

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/flink-go/flink-go/internal/testkit/frozen"
)

func TestFrozenServersArePassedOver(t *testing.T) {
	frozen.Hurry(t)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"schema":"\"int\""}`)
	}))
	defer server.Close()
	proxies := []*frozen.Proxy{
		frozen.Before(t, server.Listener.Addr().String()), frozen.Before(t, server.Listener.Addr().String()),
	}
	urls := []string{"http://" + frozen.Listener(t), "http://" + proxies[0].Address, "http://" + proxies[1].Address}
	c, err := Config{URL: strings.Join(urls, ",")}.Open()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), requestTimeout)
	defer cancel()
	for _, p := range proxies {
		if schema, err := c.Schema(ctx, 1); err != nil || schema.Schema != `"int"` || c.servers.answered.Load() == 0 {
			t.Fatalf("got %v, %v", schema, err)
		}
		p.Freeze()
	}
	hasty, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	if _, err := c.Schema(hasty, 1); err == nil || !strings.Contains(err.Error(), strings.Join(urls, ",")) {
		t.Errorf("got %v", err)
	}
}

func TestOnlyALastingConflictRefusesASchema(t *testing.T) {
	var conflicts atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if conflicts.Add(-1) >= 0 {
			http.Error(w, `{"error_code":409,"message":"the registry's reason"}`, http.StatusConflict)
			return
		}
		_, _ = io.WriteString(w, `{"id":7}`)
	}))
	defer server.Close()
	c, err := Config{URL: server.URL}.Open()
	if err != nil {
		t.Fatal(err)
	}
	conflicts.Store(1)
	if id, err := c.Register(t.Context(), "new", sr.Schema{Schema: `"int"`}); id != 7 || err != nil {
		t.Errorf("after a lost race: got %d, %v", id, err)
	}
	conflicts.Store(100)
	_, err = c.Register(t.Context(), "incompatible", sr.Schema{Schema: `"int"`})
	if err == nil || !strings.Contains(err.Error(), "the registry's reason") {
		t.Errorf("with an incompatible schema: got %v", err)
	}
}
