package schemaregistry

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/flink-go/flink-go/formats"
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

func TestReferencesAreInTheContextOfTheirSchema(t *testing.T) {
	answers := map[string]string{
		"/schemas/ids/1":                  `{"schema":"a","references":[{"subject":"b","version":1}]}`,
		"/subjects/:.prod:b/versions/1":   `{"schema":"b","references":[{"subject":":.shared:c","version":1}]}`,
		"/subjects/:.shared:c/versions/1": `{"schema":"c","references":[{"subject":"d","version":1}]}`,
		"/subjects/:.shared:d/versions/1": `{"schema":"d","references":[{"subject":"gone","version":1}]}`,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if answers[r.URL.Path] == "" {
			http.Error(w, `{"error_code":40403}`, http.StatusNotFound)
		}
		_, _ = io.WriteString(w, answers[r.URL.Path])
	}))
	defer server.Close()
	c, err := Config{URL: server.URL, Subject: ":.prod:a"}.Open()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	schema, err := c.Schema(t.Context(), 1)
	for err == nil {
		got = append(got, schema.Schema)
		schema, err = c.Referenced(t.Context(), schema.References[0])
	}
	if strings.Join(got, "") != "abcd" || !errors.Is(err, formats.ErrUnavailable) {
		t.Errorf("got %v, and then %v", got, err)
	}
}
