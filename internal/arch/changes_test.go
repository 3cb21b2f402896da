package arch

import (
	"go/ast"
	"go/token"
	"path"
	"slices"
	"strings"
	"testing"
)

const changePackage, editPackage = "internal/control/change", "internal/sql/edit"

// decisions lists the parts of the decision how a job changes, and the packages or files that may use them.
var decisions = []struct{ pkg, names, users string }{
	{"runtime/checkpoint", "Check Operators", changePackage},
	// A JobMaster guards each restore, whoever has planned the job. A refill's kept statements are part of a graph.
	{"runtime/checkpoint", "Match", changePackage + " runtime/jobmaster internal/control/joined"},
	{"runtime/checkpoint", "DropInFlight", changePackage + " internal/control/joined"},
	{"runtime/checkpoint", "CanRefill", editPackage + " internal/control/joined"},
	// The jobs of sql test store no checkpoint.
	{"graph/compat", "Check", changePackage + " runtime/checkpoint internal/sql/sqltest"},
	{"internal/control/lineage", "IDs RestoredIDs", changePackage},
	{"internal/control/lineage", "Verify", "runtime/checkpoint"},
	{changePackage, "SQLOfCheckpoint SQLOfJob", editPackage},
	{editPackage, "PlanRefill", ""},
	{editPackage, "Decide", "cmd/flink-go/refill_facts.go"},
	{editPackage, "Replace", "internal/sql/session/maintained.go"},
	{"internal/sql/connect", "KeyHazard", "cmd/flink-go/refill_facts.go"},
	{"internal/sql/connect", "HistoryOf", editPackage + " internal/sql/exec"},
}

// A rule that an entry point applies by itself is missing from the others.
func TestTwoPackagesDecideHowAJobChanges(t *testing.T) {
	eachSyntax(t, func(file, pkg string, at func(ast.Node) token.Position, f *ast.File) {
		if strings.HasSuffix(file, "_test.go") {
			return
		}
		for _, d := range decisions {
			users := strings.Fields(d.users)
			if slices.Contains(users, pkg) || slices.Contains(users, path.Join(pkg, path.Base(file))) {
				continue
			}
			name := importName(f, module+"/"+d.pkg)
			if name == "" {
				continue
			}
			for _, n := range uses(f, name, strings.Fields(d.names)...) {
				t.Errorf("%s: leave that to %s or %s", at(n), changePackage, editPackage)
			}
		}
		if pkg != changePackage && pkg != editPackage {
			return
		}
		for _, io := range []string{"context", "os", "net", "time", module + "/api/rest", module + "/rpc"} {
			if imports(f, io) {
				t.Errorf("%s imports %s, but must be pure: let the caller fetch it", file, io)
			}
		}
	})
}

// importName returns the name under which a file has a package, or "".
func importName(f *ast.File, pkg string) string {
	for _, i := range f.Imports {
		if stringLiteral(i.Path) != pkg {
			continue
		}
		if i.Name != nil {
			return i.Name.Name
		}
		return path.Base(pkg)
	}
	return ""
}
