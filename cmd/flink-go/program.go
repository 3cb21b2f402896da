package main

import (
	"errors"
	"fmt"
	"go/build"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// program is a job as the user names it: a binary, or a package or file to build.
type program struct {
	binary      string // absolute; "" for source
	dir, target string // the directory that go build runs in, and its argument
	temporary   []string
	built       map[platform]string
}

// findProgram checks a program that is given as a package directory, a .go file or a binary. pick chooses a package
// within a directory (-c).
func findProgram(path, pick string) (program, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return program{}, usage("The program does not exist: %s", path)
	} else if err != nil {
		return program{}, usage("The program cannot be read: %v", err)
	}
	switch {
	case info.IsDir():
		dir := path
		if pick != "" {
			dir = filepath.Join(path, pick)
		}
		if err := checkMain(dir); err != nil {
			return program{}, err
		}
		return program{dir: dir, target: "."}, nil
	case pick != "":
		return program{}, usage("-c picks a package within a directory, but %s is a file", path)
	case strings.HasSuffix(path, ".go"):
		return program{dir: filepath.Dir(path), target: filepath.Base(path)}, nil
	case info.Size() == 0:
		return program{}, usage("The program %s is empty", path)
	case !info.Mode().IsRegular() || info.Mode()&0o111 == 0:
		return program{}, usage("The program %s is neither a package directory, nor a .go file, nor an executable binary", path)
	}
	abs, err := filepath.Abs(path)
	return program{binary: abs}, err
}

// checkMain refuses a directory that holds no program, and lists the programs below it.
func checkMain(dir string) error {
	name, err := packageName(dir)
	if err != nil {
		return usage("%v", err)
	}
	if name == "main" {
		return nil
	}
	what := "has no Go files"
	if name != "" {
		what = fmt.Sprintf("holds package %s, which is not a program", name)
	}
	mains := mainsBelow(dir)
	switch len(mains) {
	case 0:
		return usage("%s %s", dir, what)
	case 1:
		return usage("%s %s; choose the program below it with -c %s", dir, what, mains[0])
	default:
		return usage("%s %s; choose one of the programs below it with -c:\n  %s", dir, what, strings.Join(mains, "\n  "))
	}
}

// packageName returns the package of the Go files in dir that match the build constraints, or "" if there are none.
// If constraints exclude all files, a main package is left to go build, which also knows the tags in GOFLAGS.
func packageName(dir string) (string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return "", err
	}
	here := build.Default
	here.GOOS, here.GOARCH = runtime.GOOS, runtime.GOARCH
	excluded := ""
	for _, e := range entries {
		if e.IsDir() || !strings.HasSuffix(e.Name(), ".go") || strings.HasSuffix(e.Name(), "_test.go") {
			continue
		}
		f, err := parser.ParseFile(token.NewFileSet(), filepath.Join(dir, e.Name()), nil, parser.PackageClauseOnly)
		if err != nil {
			continue // the compiler says it better
		}
		if matches, _ := here.MatchFile(dir, e.Name()); matches {
			return f.Name.Name, nil
		}
		if f.Name.Name == "main" {
			excluded = "main"
		}
	}
	return excluded, nil
}

// mainsBelow lists the programs in the folders below dir, some of them if there are many.
func mainsBelow(dir string) []string {
	const limit = 20
	var mains []string
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return nil //nolint:nilerr // what cannot be read holds nothing to offer
		}
		if name := d.Name(); path != dir && (strings.HasPrefix(name, ".") || name == "testdata" || name == "node_modules" || name == "vendor") {
			return fs.SkipDir
		}
		if name, _ := packageName(path); name == "main" {
			if rel, err := filepath.Rel(dir, path); err == nil {
				mains = append(mains, "./"+rel)
			}
		}
		if len(mains) == limit {
			return fs.SkipAll
		}
		return nil
	})
	slices.Sort(mains)
	return mains
}
