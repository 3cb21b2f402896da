package arch

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// SQL, models and the clients of Kubernetes and YARN would multiply a job's size and compile time.
func TestJobsLinkNoEngine(t *testing.T) {
	args := []string{"list", "-deps", "./connectors/...", "./formats/..."}
	folders, err := os.ReadDir("../../api")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range folders {
		if f.IsDir() && f.Name() != "table" && f.Name() != "ml" { // importing these asks for SQL or for models
			args = append(args, "./api/"+f.Name()+"/...")
		}
	}
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir, cmd.Stderr = "../..", t.Output()
	out, err := cmd.Output()
	if err != nil || !strings.Contains(string(out), module+"/runtime/cluster\n") {
		t.Fatalf("go list: %v\n%s", err, out)
	}
	for pkg := range strings.FieldsSeq(string(out)) {
		for _, engine := range []string{
			"k8s.io/", "sigs.k8s.io/", module + "/cmd/", module + "/internal/deploy", module + "/internal/sql",
			module + "/internal/ml", module + "/internal/leader/pgwire",
		} {
			if strings.HasPrefix(pkg, engine) {
				t.Errorf("jobs link %s", pkg)
			}
		}
	}
}

func TestKafkaJobsLinkNoAWS(t *testing.T) {
	for _, pkg := range readImports(t).closure(module + "/connectors/kafka") {
		if strings.HasPrefix(pkg, "github.com/aws/") {
			t.Errorf("a job that reads Kafka links %s", pkg)
		}
	}
}

func TestTableAPILinksProtobufOnlyOnRequest(t *testing.T) {
	if slices.Contains(readImports(t).closure(module+"/api/table"), module+"/internal/sql/connect/protobuf") {
		t.Error("api/table links the formats of api/table/protobuf")
	}
}

// A program that only sends records and reads views stays small.
func TestClientsLinkNoEngine(t *testing.T) {
	allowed := []string{
		module + "/api/service", module + "/core", module + "/internal/client/serviceclient", module + "/internal/sys",
		module + "/internal/transport", module + "/internal/format/exported", module + "/internal/format/jsonmethods",
		module + "/internal/format/jsonfields", "github.com/cenkalti/backoff", "golang.org/x/sys",
	}
	linked := readImports(t).closure(module + "/api/service")
	if !slices.Contains(linked, module+"/internal/transport/servicewire") {
		t.Fatalf("the client links only %v", linked)
	}
	for _, pkg := range linked {
		if strings.Contains(pkg, ".") && folderOf(pkg, allowed) == "" {
			t.Errorf("a client of views and inputs links %s", pkg)
		}
	}
}

func TestServicesLinkNoSQL(t *testing.T) {
	for _, pkg := range readImports(t).closure(module+"/examples/leaderboard", module+"/connectors/websocket") {
		if folderOf(pkg, []string{module + "/internal/sql", module + "/api/table"}) != "" {
			t.Errorf("a service links %s", pkg)
		}
	}
}
