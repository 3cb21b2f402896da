package main

import (
	"os"
	"path"
	"slices"
	"testing"
	"testing/fstest"

	"github.com/flink-go/flink-go/tools/internal/load"
)

// sources maps the folder of a package to its declarations.
type sources map[string]string

func (s sources) write(t *testing.T) string {
	t.Helper()
	files := fstest.MapFS{"go.mod": {Data: []byte("module m\ngo 1.27\n")}}
	for dir, code := range s {
		files[dir+"/code.go"] = &fstest.MapFile{Data: []byte("package " + path.Base(dir) + "\n" + code)}
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestIncompatibleChanges(t *testing.T) {
	const (
		store   = "type Store[T any] struct{}; func (Store[T]) Get() (v T) { return }"
		alias   = `import "m/internal/state"; type Store[T any] = state.Store[T]`
		useIt   = `import "m/api"; func Open() *api.Store[int] { return nil }`
		flow    = "type Node struct{}; type Edge struct{}"
		wrap    = "func Wrap(*flow.Node) []flow.Edge { return nil }"
		seal    = "type Sealed interface{ m() }; type Seal struct{}; func (Seal) m() {}"
		sealed  = "type I interface{ flow.Sealed }; type seal = flow.Seal; "
		gateway = "type JobGateway interface{ A() }; type Transport interface{ A() }"
	)
	for name, c := range map[string]struct {
		release, current sources
		want             []string
	}{
		"added function":   {sources{"api": ""}, sources{"api": "func F() {}"}, nil},
		"removed function": {sources{"api": "func F() {}"}, sources{"api": ""}, []string{"m/api: F: removed"}},
		"removed packages": {sources{"api": "", "internal/x": ""}, sources{"other": ""}, []string{"m/api: removed"}},
		"moved type": {
			sources{"api": store, "job": useIt},
			sources{"api": alias, "job": useIt, "internal/state": store},
			nil,
		},
		"type moved to a new package": {
			sources{"api": store, "job": useIt},
			sources{"api": `import "m/state"; type Store[T any] = state.Store[T]`, "job": useIt, "state": store},
			nil,
		},
		"moved type that lost a method": {
			sources{"api": store},
			sources{"api": alias, "internal/state": "type Store[T any] struct{}"},
			[]string{"m/api: Store[T].Get: removed"},
		},
		"moved option whose parameter lost a field": {
			sources{"api": "type Option func(*config); type config struct{ A, B int }"},
			sources{
				"api":        `import "m/internal/x"; type Option = x.Option`,
				"internal/x": "type Option func(*config); type config struct{ A int }",
			},
			[]string{"m/api: config.B: removed"},
		},
		"moved internal package": {
			sources{"api": `import "m/internal/flow"; ` + wrap, "internal/flow": flow},
			sources{"api": `import "m/internal/engine/flow"; ` + wrap, "internal/engine/flow": flow},
			nil,
		},
		"unexported method from a moved internal package": {
			sources{"api": `import "m/internal/flow"; ` + sealed + "type T struct{ seal }", "internal/flow": seal},
			sources{"api": `import "m/internal/x/flow"; ` + sealed + "type T struct{ seal }", "internal/x/flow": seal},
			nil,
		},
		"lost unexported method from a moved internal package": {
			sources{"api": `import "m/internal/flow"; ` + sealed + "type T struct{ seal }", "internal/flow": seal},
			sources{"api": `import "m/internal/x/flow"; ` + sealed + "type T struct{}", "internal/x/flow": seal},
			[]string{"m/api: T: no longer implements I"},
		},
		"other type of a moved internal package": {
			sources{"api": `import "m/internal/flow"; func F(flow.Node) {}`, "internal/flow": flow},
			sources{"api": `import "m/internal/engine/flow"; func F(flow.Edge) {}`, "internal/engine/flow": flow},
			[]string{"m/api: F: changed from func(m/internal/flow.Node) to func(m/internal/flow.Edge)"},
		},
		"type of another internal package": {
			sources{"api": `import "m/internal/flow"; func F(flow.Node) {}`, "internal/flow": flow},
			sources{"api": `import "m/internal/plan"; func F(plan.Node) {}`, "internal/plan": flow},
			[]string{"m/api: F: changed from func(m/internal/flow.Node) to func(m/internal/plan.Node)"},
		},
		"added interface methods": {
			sources{"rpc": gateway},
			sources{"rpc": "type JobGateway interface{ A(); B() }; type Transport interface{ A(); B() }"},
			[]string{"m/rpc: Transport.B: added"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := incompatibleChanges(&load.Loader{}, c.release.write(t), c.current.write(t))
			if err != nil || !slices.Equal(got, c.want) {
				t.Errorf("got %q, %v; want %q", got, err, c.want)
			}
		})
	}
}
