package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/flink-go/flink-go/api/rest"
)

func TestLongRegistryIsListedWithEveryKindOfTheCluster(t *testing.T) {
	first := []string{"member", "job", "checkpoints", "result", "topic", "counter", "operation", "upload"}
	for _, kinds := range [][]string{first, append(slices.Clone(first), "scaling", "catalog")} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			kind := r.URL.Query().Get("kind")
			var response any = rest.RegistryEntries{Entries: []rest.RegistryEntry{{Kind: kind}}, More: kind == ""}
			if kind != "" && !slices.Contains(kinds, kind) {
				w.WriteHeader(http.StatusBadRequest)
				response = rest.Errors{Errors: []string{"unknown kind"}}
			}
			_ = json.NewEncoder(w).Encode(response)
		}))
		defer server.Close()
		client, err := rest.New(server.URL, rest.Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()

		entries, err := allEntries(t.Context(), client, "", "")
		var listed []string
		for _, entry := range entries {
			listed = append(listed, entry.Kind)
		}
		if err != nil || !slices.Equal(listed, kinds) {
			t.Errorf("listed %v (%v), want %v", listed, err, kinds)
		}
	}
}
