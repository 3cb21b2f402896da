package sqlcluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/internal/control/catalog"
)

func TestACanceledChangeSaysWhatRemains(t *testing.T) {
	for _, c := range []struct {
		action         catalog.Action
		canceled, want string // the method during which the caller gives up
	}{
		{catalog.Create, http.MethodPost, "may have been stored"},
		{catalog.Create, http.MethodGet, "remove it with DROP MATERIALIZED TABLE t"},
		{catalog.Refill, http.MethodGet, "end it with DROP MATERIALIZED TABLE t"},
		{catalog.Drop, http.MethodGet, "the drop of t is stored"},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		over := make(chan struct{})
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == c.canceled && !strings.HasSuffix(r.URL.Path, "/stored") {
				cancel()
				<-over
			}
			w.Header().Set("Content-Type", "application/json")
			_, _ = w.Write([]byte("{}")) // The client may have left.
		}))
		client, err := rest.New(server.URL, rest.Options{})
		if err != nil {
			t.Fatal(err)
		}
		change := catalog.Change{Action: c.action, Name: "t", To: &catalog.Definition{Kind: catalog.Materialized}}
		err = Change(ctx, client, catalog.Request{Changes: []catalog.Change{change}}, nil)
		if _, ok := errors.AsType[*UnfinishedError](err); !ok || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s, canceled during %s: %v", c.action, c.canceled, err)
		}
		cancel()
		close(over)
		client.Close()
		server.Close()
	}
}

func TestCreateReportsAFailureAtTheFirstRows(t *testing.T) {
	for _, then := range []string{"RESTARTING", "FAILED"} {
		to := &catalog.Definition{Name: "t", Kind: catalog.Materialized}
		var asked atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			table := rest.CatalogTable{Name: "t", Digest: to.Digest(), Status: then, Reason: "boom"}
			if asked.Add(1) == 1 {
				table.Status, table.Reason = "STARTING", ""
			}
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(rest.Catalog{Tables: []rest.CatalogTable{table}}) // It is connected.
		}))
		client, err := rest.New(server.URL, rest.Options{})
		if err != nil {
			t.Fatal(err)
		}
		warning := ""
		w := watch{Action: catalog.Create, Name: "t", To: to, began: time.Now()}
		_, err = w.await(t.Context(), client, false, func(text string) { warning = text })
		if (err != nil) != (then == "FAILED") || !strings.Contains(fmt.Sprint(err, warning), "boom") {
			t.Errorf("%s: error %v, warning %q", then, err, warning)
		}
		client.Close()
		server.Close()
	}
}

func TestATableThatStartsWithoutAReasonGetsAHint(t *testing.T) {
	warning := ""
	err := judge(catalog.Change{Action: catalog.Create, Name: "t"}, rest.CatalogTable{Name: "t", Status: "STARTING"},
		func(text string) { warning = text })
	if err != nil || !strings.Contains(warning, "is starting: SHOW MATERIALIZED TABLES") {
		t.Errorf("error %v, warning %q", err, warning)
	}
}
