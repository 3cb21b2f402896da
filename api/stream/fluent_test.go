package stream_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"testing"
)

// The compiler accepts a method that calls another function of the same signature, or that drops its options.
func TestMethodsCallTheFunctionOfTheirName(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "fluent.go", nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for _, declaration := range file.Decls {
		method, ok := declaration.(*ast.FuncDecl)
		if !ok {
			continue
		}
		want, got := []string{method.Name.Name}, []string{}
		for _, field := range slices.Concat(method.Recv.List, method.Type.Params.List) {
			for _, name := range field.Names {
				want = append(want, name.Name)
			}
		}
		call := method.Body.List[0].(*ast.ReturnStmt).Results[0].(*ast.CallExpr)
		generic, ok := call.Fun.(*ast.IndexListExpr)
		if ok {
			call.Fun = generic.X
		}
		for _, part := range append([]ast.Expr{call.Fun}, call.Args...) {
			got = append(got, types.ExprString(part))
		}
		if !slices.Equal(got, want) {
			t.Errorf("method %s has the function and arguments %q, want %q", method.Name.Name, got, want)
		}
	}
}
