package elasticsearch_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	es "github.com/flink-go/flink-go/connectors/elasticsearch"
)

// The OpenSearch of the tests has no ingest processors, so these answers are written out.
func TestAnswersOfIngestPipelines(t *testing.T) {
	for answer, want := range map[string]string{
		`409,"error":{"type":"version_conflict_engine_exception",
			"reason":"[1]: version conflict, document already exists (current version [1])"}`: "<nil>",

		`400,"error":{"type":"illegal_argument_exception","header":{"processor_type":"convert"}}`: "dead letters",
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost {
				fmt.Fprintf(w, `{"items":[{"create":{"status":%s}}]}`, answer)
			} else {
				fmt.Fprint(w, `{"i":{"mappings":{}}}`)
			}
		}))
		t.Cleanup(server.Close)
		wantText(t, write(t, es.Append[row](server.URL, "i"), row{"a", "v"}), want)
	}
}
