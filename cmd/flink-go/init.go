package main

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"
)

const flinkGoModule = "github.com/flink-go/flink-go"

// The underscore keeps go install ./cmd/... from installing the template's job. The script init of test/e2e runs that
// job and its test.
//
//go:embed _template/*.go _template/sql
var template embed.FS

func newInit(a *app) *cobra.Command {
	var module, source string
	var sql bool
	c := &cobra.Command{
		Use:     "init [options] <directory>",
		Short:   "Create a Go module or a SQL project with a job and its test",
		Example: "  flink-go init clicks\n  flink-go init --module example.com/clicks clicks\n  flink-go init --sql clicks",
		Long: `Creates go.mod, main.go and main_test.go. The module depends on the flink-go that this command came from. If that
is a git URL, go.mod names the commit. If it is a clone or an archive, the module gets a copy of the library in
third_party, so that it builds on other machines too. Existing files are never overwritten.`,
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) != 1 || args[0] == "" {
				return usage("%s takes one directory", c.CommandPath())
			}
			if sql && module+source != "" {
				return usage("--module and --source do not go with --sql")
			} else if sql {
				return a.initSQL(args[0])
			}
			return a.initModule(c.Context(), args[0], module, source)
		},
	}
	c.Flags().StringVar(&module, "module", "", "module `path` (default: the name of the directory)")
	c.Flags().StringVar(&source, "source", "", "`directory` of a flink-go clone to depend on, without a copy")
	c.Flags().BoolVar(&sql, "sql", false,
		"create materialized tables with tests and sample data, which need no Go toolchain")
	return c
}

func (a *app) initSQL(dir string) error {
	absolute, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	files, quoted := map[string][]byte{}, strings.ReplaceAll(filepath.ToSlash(absolute), "'", "''")
	for _, name := range []string{"clicks.sql", "pages.sql", "popular.sql", "tables.sqltest", "clicks/1.json"} {
		content, err := fs.ReadFile(template, "_template/sql/"+name)
		if err != nil {
			return err
		}
		files[name] = []byte(strings.ReplaceAll(string(content), "/PROJECT", quoted))
	}
	if err := createFiles(dir, files, func() error { return nil }); err != nil {
		return err
	}
	a.say("Created a SQL project. Next:\n  cd %s\n  flink-go sql test\n  flink-go cluster start\n"+
		"  flink-go sql apply .\n  flink-go sql -t remote -e 'SELECT * FROM popular'", shellQuote(dir))
	return nil
}

func (a *app) initModule(ctx context.Context, dir, module, source string) error {
	if module == "" {
		abs, err := filepath.Abs(dir)
		if err != nil {
			return err
		}
		module = strings.Trim(regexp.MustCompile(`[^A-Za-z0-9_.-]+`).ReplaceAllString(filepath.Base(abs), "-"), "-.")
	}
	if !regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.~/-]*$`).MatchString(module) {
		return usage("%q is not a module path: choose one with --module", module)
	}
	info, _ := debug.ReadBuildInfo()
	files, err := moduleFiles(module, source, info)
	if err != nil {
		return err
	}
	if err := createFiles(dir, files, func() error { return a.resolveModules(ctx, dir) }); err != nil {
		return err
	}
	switch {
	case source != "":
		a.say("go.mod points to %s, so the module builds only where that folder is.", source)
	case files[libraryDir+"/go.mod"] != nil:
		a.say("%s is a copy of the library. Commit it, so that the module builds on other machines.", libraryDir)
	default:
		a.say("go.mod requires flink-go %s. Other machines need your git and GOPRIVATE settings to fetch it.",
			info.Main.Version)
	}
	a.say("Created module %s. Next:\n  cd %s\n  go test\n  go run .", module, shellQuote(dir))
	return nil
}

// resolveModules completes the go.mod in dir. Unlike go mod tidy, it needs only the modules that the job is built from,
// and those of the connectors without a server, which a new user tries next. Go records only what a file imports.
func (a *app) resolveModules(ctx context.Context, dir string) error {
	imports, err := os.CreateTemp(dir, "imports*.go")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(imports.Name()) }()
	_, err = fmt.Fprintf(imports, "package main\nimport _ %q\nimport _ %q\n",
		flinkGoModule+"/connectors/file", flinkGoModule+"/connectors/netty")
	if err := errors.Join(err, imports.Close()); err != nil {
		return err
	}
	resolve := exec.CommandContext(ctx, "go", "list", "-mod=mod", "-deps", "-test", ".")
	resolve.Dir, resolve.Env, resolve.Stderr = dir, append(os.Environ(), "GOWORK=off"), a.err
	if err := resolve.Run(); err != nil {
		return fmt.Errorf("resolve the dependencies of the module: %w", err)
	}
	return nil
}

// createFiles writes new files and calls complete. It removes them if either fails.
func createFiles(dir string, files map[string][]byte, complete func() error) (err error) {
	for name := range files {
		if _, err := os.Lstat(filepath.Join(dir, name)); err == nil {
			return usage("%s already exists: choose another directory", filepath.Join(dir, name))
		}
	}
	defer func() {
		if err != nil { // so that the command can be repeated
			for name := range files {
				_ = os.Remove(filepath.Join(dir, name))
			}
		}
	}()
	for name, content := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil { //nolint:gosec // the user's umask applies
			return err
		}
		if err := os.WriteFile(path, content, 0o666); err != nil { //nolint:gosec // likewise
			return err
		}
	}
	return complete()
}

// moduleFiles returns the content of a new module by file name.
func moduleFiles(module, source string, info *debug.BuildInfo) (map[string][]byte, error) {
	files := map[string][]byte{"go.sum": nil}
	for _, name := range []string{"main.go", "main_test.go"} {
		content, err := fs.ReadFile(template, "_template/"+name)
		if err != nil {
			return nil, err
		}
		files[name] = content
	}
	goMod := fmt.Sprintf("module %s\n\ngo 1.27.0\n\nrequire %s ", module, flinkGoModule)
	if info != nil && info.Main.Sum != "" && source == "" { // installed from a module proxy or a git URL
		files["go.mod"] = []byte(goMod + info.Main.Version + "\n")
		return files, nil
	}
	root, err := findSource(source)
	if err != nil {
		return nil, err
	}
	library := root
	if source == "" {
		library = "./" + libraryDir
		if err := addLibrary(files, root); err != nil {
			return nil, err
		}
	}
	files["go.mod"] = fmt.Appendf(nil, "%sv0.0.0\n\nreplace %s => %q\n", goMod, flinkGoModule, library)
	files["go.sum"], err = os.ReadFile(filepath.Join(root, "go.sum"))
	return files, err
}

// findSource returns the root of flink-go's sources: the given directory, or the one that this command came from.
func findSource(given string) (string, error) {
	if given != "" {
		if !isSource(given) {
			return "", usage("--source %s: the directory has no go.mod of %s", given, flinkGoModule)
		}
		return filepath.Abs(given)
	}
	var starts []string
	if self, err := os.Executable(); err == nil {
		if self, err = filepath.EvalSymlinks(self); err == nil {
			starts = append(starts, filepath.Join(self, "../../src")) // in an archive; bin/ of a clone is found above it
		}
	}
	if _, file, _, ok := runtime.Caller(0); ok && filepath.IsAbs(file) { // built in a clone without -trimpath
		starts = append(starts, filepath.Dir(file))
	}
	if here, err := os.Getwd(); err == nil {
		starts = append(starts, here)
	}
	for _, dir := range starts {
		for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
			if isSource(dir) {
				return dir, nil
			}
		}
	}
	return "", errors.New("cannot find the sources of flink-go: run init in a clone, or name one with --source")
}

func isSource(dir string) bool {
	content, _ := os.ReadFile(filepath.Join(dir, "go.mod"))
	return strings.HasPrefix(string(content), "module "+flinkGoModule+"\n")
}
