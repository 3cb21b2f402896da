package iceberg

import (
	"fmt"
	"net/http"
	"path"
	"sync"
	"testing"
)

func TestCreateOrLoadOutlastsARace(t *testing.T) {
	// A script has the statuses for each request, by its method and the end of its path. The last one repeats.
	type script = map[string][]int
	for name, c := range map[string]struct {
		script          script
		creates, status int
	}{
		"the winner is visible":      {script{"POST tables": {409}}, 1, 0},
		"the winner appears later":   {script{"POST tables": {500, 409}, "GET t": {404, 200}}, 2, 0},
		"both have failed":           {script{"POST tables": {500, 200}, "GET t": {404, 200}}, 2, 0},
		"the server keeps failing":   {script{"POST tables": {500}, "GET t": {404}}, readAttempts, 500},
		"the table is not permitted": {script{"POST tables": {403}, "GET t": {404}}, 1, 403},
		"the namespace appears later": {script{
			"GET n": {404, 200}, "POST namespaces": {500}, "POST tables": {404, 200}, "GET t": {404, 200},
		}, 2, 0},
		"the namespace is not permitted": {script{
			"GET n": {404}, "POST namespaces": {403}, "POST tables": {404}, "GET t": {404},
		}, 1, 403},
	} {
		t.Run(name, func(t *testing.T) {
			var mu sync.Mutex
			seen := map[string]int{}
			catalog := catalogOf(t, func(w http.ResponseWriter, r *http.Request) {
				mu.Lock()
				defer mu.Unlock()
				request := r.Method + " " + path.Base(r.URL.Path)
				if statuses := c.script[request]; statuses != nil {
					w.WriteHeader(statuses[min(seen[request], len(statuses)-1)])
				}
				seen[request]++
				fmt.Fprintf(w, `{"metadata":`+minimalMetadata+`}`, "")
			})
			table, err := catalog.CreateOrLoad(t.Context(), Name{Namespace: []string{"n"}, Table: "t"}, Definition{})
			if statusOf(err) != c.status || (table != nil) != (c.status == 0) {
				t.Errorf("got the table %v and the error %v, want status %d", table, err, c.status)
			}
			mu.Lock()
			defer mu.Unlock()
			if n := seen["POST tables"]; n != c.creates {
				t.Errorf("%d requests to create the table, want %d", n, c.creates)
			}
		})
	}
}
