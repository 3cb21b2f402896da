// Package load type-checks a module from source. It compiles nothing, so another platform or an old commit takes
// seconds rather than minutes.
package load

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"

	"golang.org/x/tools/go/packages"
)

// Module returns the packages of the module in dir, or their type errors. env adds variables such as GOOS.
func Module(dir string, withTests bool, env ...string) ([]*packages.Package, error) {
	pkgs, err := packages.Load(&packages.Config{
		Mode:  packages.NeedName | packages.NeedTypes | packages.NeedSyntax | packages.NeedImports | packages.NeedDeps,
		Dir:   dir,
		Env:   append(append(os.Environ(), "CGO_ENABLED=0"), env...),
		Tests: withTests,
		ParseFile: func(files *token.FileSet, name string, src []byte) (*ast.File, error) {
			return parser.ParseFile(files, name, src, parser.SkipObjectResolution)
		},
	}, "./...")
	if err != nil {
		return nil, fmt.Errorf("load %s: %w", dir, err)
	}
	if len(pkgs) == 0 {
		return nil, fmt.Errorf("load %s: no Go packages", dir)
	}
	var errs []error
	for pkg := range packages.Postorder(pkgs) {
		for _, err := range pkg.Errors {
			errs = append(errs, err)
		}
	}
	return pkgs, errors.Join(errs...)
}
