package arch

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/flink-go/flink-go"

func eachGoFile(t *testing.T, visit func(path, pkg string)) {
	t.Helper()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata" || d.Name() == "node_modules") {
			return filepath.SkipDir
		}
		if d.IsDir() && path != root {
			if _, err := os.Stat(filepath.Join(path, "go.mod")); err == nil {
				return filepath.SkipDir // another module
			}
		}
		if strings.HasSuffix(path, ".go") {
			rel, err := filepath.Rel(root, filepath.Dir(path))
			if err != nil {
				return err
			}
			visit(path, filepath.ToSlash(rel))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestEveryPackageHasADoc(t *testing.T) {
	has := map[string]bool{}
	eachGoFile(t, func(path, pkg string) {
		if strings.HasSuffix(path, "_test.go") || strings.HasSuffix(path, ".pb.go") {
			return
		}
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.PackageClauseOnly|parser.ParseComments)
		if err != nil {
			t.Errorf("%s: %v", path, err)
			return
		}
		has[pkg] = has[pkg] || f.Doc != nil
	})
	for pkg, ok := range has {
		if !ok {
			t.Errorf("package %s has no package comment", pkg)
		}
	}
}

// One importer per heavy library, so that a change of library is a change of one package.
func TestSoleImporters(t *testing.T) {
	sole := map[string][]string{
		"github.com/spf13/viper":              {"conf"},
		"github.com/cenkalti/backoff":         {"internal/sys/retry"},
		"github.com/spf13/cobra":              {"cmd/flink-go"},
		"google.golang.org/grpc":              {"rpc/wire", "rpc/proto"},
		"github.com/prometheus/client_golang": {"runtime/metrics/prom"},
		"github.com/google/pprof":             {"runtime/profile"},
		"go.opentelemetry.io/otel":            {"runtime/metrics/traces"},
		"github.com/hashicorp/raft":           {"runtime/registry/node"},
		"github.com/cockroachdb/pebble":       {"runtime/state/pebble"},
		"gocloud.dev":                         {"runtime/checkpoint/storage/bucket", "runtime/checkpoint/storage/s3", "runtime/checkpoint/storage/gs"},
		"github.com/colinmarc/hdfs":           {"runtime/checkpoint/storage/hdfs"},
		"k8s.io":                              {"internal/deploy/kubernetes"},
		"github.com/brianvoe/gofakeit":        {"internal/connector/datagen/fake"},
		"github.com/bufbuild/protocompile":    {"internal/sql/connect/protobuf"},
		"github.com/go-sql-driver":            {"internal/connector/mysql"},
		"github.com/jackc": {
			"internal/connector/postgres", "internal/leader/pgwire", "test/sql", "test/sqlconnectors", "test/e2e",
			"bench/reads", "bench/service",
		},
		"github.com/twmb/avro": {"formats/avro", "internal/sql/connect/avro"}, // as a test oracle
		"github.com/parquet-go": {
			"formats/parquet", "internal/format/parquetfile", "internal/testkit/parquettest",
			"internal/connector/iceberg", "internal/connector/iceberg/icebergsink", "test/iceberg",
		},
		"github.com/go-zookeeper/zk": {"connectors/netty/zookeeper", "internal/deploy/mesos"},
	}
	eachGoFile(t, func(path, pkg string) {
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ImportsOnly)
		if err != nil {
			t.Errorf("%s: %v", path, err)
			return
		}
		for _, imp := range f.Imports {
			p := strings.Trim(imp.Path.Value, `"`)
			for lib, only := range sole {
				if (p == lib || strings.HasPrefix(p, lib+"/")) && !slices.Contains(only, pkg) {
					t.Errorf("%s: only %v may import %s", path, only, lib)
				}
			}
		}
	})
}

func TestTopLevel(t *testing.T) {
	for _, p := range []string{"go.mod", "cmd/jobmanager", "cmd/taskmanager", "cmd/flink-go", "runtime", "scheduler", "slots", "rpc",
		"connectors", "api", "conf/flink-conf.yaml", "test/e2e"} {
		if _, err := os.Stat(filepath.Join("../..", p)); err != nil {
			t.Errorf("%s is missing: %v", p, err)
		}
	}
}
