package arch

import (
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// go doc does not follow an alias, so the comment of one for an internal type must name that type's methods.
func TestAliasesNameTheirMethods(t *testing.T) {
	// Only the runtime calls these.
	plumbing := regexp.MustCompile(`^Operator(State)?\.|\.(Kind|JSON|RestoreJSON|AccumulatorName|Error|Unwrap|String)$`)
	check := func(dir string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return err
		}
		if entry.Name() == "internal" || entry.Name() == "testdata" {
			return fs.SkipDir
		}
		public := documentation(t, dir)
		for _, alias := range public.Types {
			for _, method := range hiddenMethods(t, public, alias) {
				isNamed := regexp.MustCompile(`Deprecated:|\b` + method.Name + `\b`).MatchString(alias.Doc)
				if !isNamed && !plumbing.MatchString(alias.Name+"."+method.Name) {
					t.Errorf("%s: the comment of %s lacks the method %s", dir, alias.Name, method.Name)
				}
			}
		}
		return nil
	}
	for _, root := range []string{"../../api", "../../connectors", "../../formats"} {
		if err := filepath.WalkDir(root, check); err != nil {
			t.Fatal(err)
		}
	}
}

// hiddenMethods returns those of the internal type for which a type is an alias.
func hiddenMethods(t *testing.T, public *doc.Package, alias *doc.Type) []*doc.Func {
	spec := alias.Decl.Specs[0].(*ast.TypeSpec)
	var target *ast.SelectorExpr
	for node := range ast.Preorder(spec.Type) {
		if target == nil && spec.Assign.IsValid() {
			target, _ = node.(*ast.SelectorExpr)
		}
	}
	for _, imported := range public.Imports {
		_, dir, isInternal := strings.Cut(imported, "/flink-go/internal/")
		if target == nil || !isInternal || path.Base(dir) != target.X.(*ast.Ident).Name {
			continue
		}
		for _, hidden := range documentation(t, "../"+dir).Types {
			if hidden.Name == target.Sel.Name {
				return hidden.Methods
			}
		}
	}
	return nil
}

var documented = map[string]*doc.Package{}

func documentation(t *testing.T, dir string) *doc.Package {
	t.Helper()
	if documented[dir] != nil {
		return documented[dir]
	}
	names, _ := filepath.Glob(dir + "/*.go") // The pattern is valid.
	positions, files := token.NewFileSet(), []*ast.File{}
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(positions, name, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	p, err := doc.NewFromFiles(positions, files, dir)
	if err != nil {
		t.Fatal(err)
	}
	documented[dir] = p
	return p
}
