package icebergtable

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/flink-go/flink-go/internal/connector/shared/mirrortable"
	"github.com/flink-go/flink-go/internal/sql/connect"
)

func TestAMirrorPurgesOnlyOnRequest(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("purgeRequested") == "false" { // S3 Tables refuses that.
			w.WriteHeader(http.StatusBadRequest)
		}
		fmt.Fprint(w, "{}")
	}))
	defer server.Close()
	for key, purges := range map[string]bool{"drop.purge": true, "cache-enabled": false} {
		target, err := newMirrorTarget(map[string]string{
			"catalog.properties.uri": server.URL, "catalog.properties." + key: "true",
		})
		if err != nil {
			t.Fatal(err)
		}
		options, _ := target.Options([]string{"a", "b"}, nil, nil)
		table, err := connect.Open(&connect.Table{Options: options})
		if err != nil {
			t.Fatal(err)
		}
		if err := table.(mirrortable.Table).Drop(t.Context()); (err == nil) != purges {
			t.Errorf("with %s: got %v", key, err)
		}
	}
}
