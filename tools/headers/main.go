// Command headers reports the assignments in headers of if and switch that are newer than a commit:
//
//	headers COMMIT
//
// Such a header hides a step from the reader. It may assign err, along with the other results of that call.
package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/tools/internal/git"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 1 {
		return errors.New("usage: headers COMMIT")
	}
	before, after, err := git.Changed(args[0], "*.go", ":!*.pb.go", ":!*/testdata/*")
	if err != nil {
		return err
	}
	return check(before, after)
}

// check knows an old assignment by its variables, so it may move to another file or get another value.
func check(before, after git.Files) error {
	old, oldErr := assignments(before)
	current, err := assignments(after)
	problems := []error{oldErr, err}
	// Unchanged assignments find their partners first, so that the new one is blamed.
	for _, same := range []func(a, b assignment) bool{
		func(a, b assignment) bool { return a.text == b.text && a.at.Filename == b.at.Filename },
		func(a, b assignment) bool { return a.text == b.text },
		func(a, b assignment) bool { return a.variables == b.variables },
	} {
		current = slices.DeleteFunc(current, func(a assignment) bool {
			i := slices.IndexFunc(old, func(b assignment) bool { return same(a, b) })
			if i >= 0 {
				old = slices.Delete(old, i, i+1)
			}
			return i >= 0
		})
	}
	for _, a := range current {
		problems = append(problems, fmt.Errorf("%s: assign %s before the if or switch", a.at, a.variables))
	}
	return errors.Join(problems...)
}

type assignment struct {
	at              token.Position
	variables, text string
}

func assignments(files git.Files) (all []assignment, err error) {
	positions := token.NewFileSet()
	for _, path := range slices.Sorted(maps.Keys(files)) {
		file, err := parser.ParseFile(positions, path, files[path], parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for node := range ast.Preorder(file) {
			a, ok := header(node).(*ast.AssignStmt)
			if !ok {
				continue
			}
			var names []string
			for _, variable := range a.Lhs {
				names = append(names, types.ExprString(variable))
			}
			if !slices.Contains(names, "err") {
				from, to := positions.Position(a.Pos()), positions.Position(a.End())
				all = append(all, assignment{from, strings.Join(names, ", "), files[path][from.Offset:to.Offset]})
			}
		}
	}
	return all, nil
}

func header(node ast.Node) ast.Stmt {
	switch node := node.(type) {
	case *ast.IfStmt:
		return node.Init
	case *ast.SwitchStmt:
		return node.Init
	case *ast.TypeSwitchStmt:
		return node.Init
	}
	return nil
}
