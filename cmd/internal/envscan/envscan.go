// Package envscan finds the environment variables and files that a Go binary reads.
//
// Go has no hook to observe os.Getenv, so the package decodes the program's own functions and collects the string
// constants that they pass to it, directly or through helpers. It also finds `env` and `envconfig` struct tags. Names
// that are computed at run time are recognized by their constant parts, also with viper and envconfig. Variables that
// other libraries read for themselves are not found.
package envscan

import (
	"debug/buildinfo"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
)

const flinkGo = "github.com/flink-go/flink-go"

var (
	validName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)
	structTag = regexp.MustCompile(`env(?:config)?:"([A-Za-z_][A-Za-z0-9_]*)[",]`)
)

// Program is what a binary takes from the machine on which it runs.
type Program struct {
	Names        []string // sorted, of the variables that it reads by a constant name
	Files        []string // sorted, that it opens by a constant name
	UsesCalendar bool     // it formats times or takes them apart, perhaps in the local zone

	computed computedNames
	paths    []string // see scan.mentions; empty unless it computes the name of a file
}

// MayOpen reports whether the program seems to open a file of this name, in any folder.
func (p *Program) MayOpen(name string) bool {
	begins := func(text string) bool { return strings.HasPrefix(strings.TrimLeft(text, "./"), name) }
	return slices.Contains(p.Files, name) || strings.Contains(name, ".") && slices.ContainsFunc(p.paths, begins)
}

// Scan reads the binary at path.
func Scan(path string) (*Program, error) {
	info, err := buildinfo.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if info.Path == flinkGo+"/cmd/flink-go" { // It runs a SQL job, and its own variables are for the client.
		return &Program{}, nil
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	exe, err := parse(content)
	if err != nil {
		return nil, fmt.Errorf("scan %s: %w", path, err)
	}
	s := &scan{content, exe.constants, map[uint64]string{}, map[uint64][]call{}, map[uint64]bool{}}
	modules := ownModules(info)
	for i := range exe.functions {
		f := &exe.functions[i]
		s.functions[f.Entry] = f.Name
		if isOwn(f.PackageName(), modules) {
			s.callers[f.Entry] = exe.calls(f, s.mentioned)
		}
	}
	readers := s.named("os.Getenv", "os.LookupEnv", "syscall.Getenv")
	addHelpers(readers, s.callers)
	calendar := s.named("time.Time.Format", "time.Time.Date", "time.Time.Clock", "time.Time.Year", "time.Time.Month",
		"time.Time.Day", "time.Time.Weekday", "time.Time.Hour", "time.Time.absSec", "time.Time.AddDate")
	p := &Program{Names: s.variables(readers), computed: s.computedNames(readers)}
	p.UsesCalendar = len(s.callsOf(calendar)) > 0
	openers := s.named("os.ReadFile", "os.Open")
	if slices.ContainsFunc(s.callsOf(openers), func(c call) bool { return len(c.constants) == 0 }) {
		p.paths = s.mentions()
	}
	addHelpers(openers, s.callers)
	p.Files = s.arguments(openers)
	slices.Sort(p.Files)
	return p, nil
}

// scan is a binary whose own functions are decoded. Its maps go by address.
type scan struct {
	content   []byte
	constants section
	functions map[uint64]string
	callers   map[uint64][]call // the program's own functions
	mentioned map[uint64]bool   // the constants that they load
}

// named returns the functions whose names begin with one of some texts.
func (s *scan) named(prefixes ...string) map[uint64]bool {
	found := map[uint64]bool{}
	for entry, name := range s.functions {
		if slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			found[entry] = true
		}
	}
	return found
}

func (s *scan) callsOf(targets map[uint64]bool) (found []call) {
	for _, calls := range s.callers {
		for _, c := range calls {
			if targets[c.target] {
				found = append(found, c)
			}
		}
	}
	return found
}

// arguments returns the constants that the program passes to some functions.
func (s *scan) arguments(targets map[uint64]bool) (texts []string) {
	for _, c := range s.callsOf(targets) {
		texts = append(texts, c.constants...)
	}
	return texts
}

func (s *scan) variables(readers map[uint64]bool) []string {
	names := s.arguments(readers)
	for _, tag := range structTag.FindAllSubmatch(s.content, -1) {
		names = append(names, string(tag[1]))
	}
	for _, text := range s.arguments(s.named("os.Expand")) {
		os.Expand(text, func(name string) string { names = append(names, name); return "" })
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return !validName.MatchString(name) })
}

// mentions returns texts that each begin with a constant of the program, whose length is unknown.
func (s *scan) mentions() (texts []string) {
	const kept = 64
	for address := range s.mentioned {
		texts = append(texts, string(s.constants.at(address, kept)))
	}
	return texts
}

// addHelpers adds to readers the functions that pass a name on to one, such as getenv(name, fallback).
func addHelpers(readers map[uint64]bool, callers map[uint64][]call) {
	passesOn := func(c call) bool { return readers[c.target] && len(c.constants) == 0 }
	for found := true; found; {
		found = false
		for entry, calls := range callers {
			if !readers[entry] && slices.ContainsFunc(calls, passesOn) {
				readers[entry], found = true, true
			}
		}
	}
}

// ownModules returns the main module and those that were built from a local directory, apart from flink-go.
func ownModules(info *buildinfo.BuildInfo) []string {
	modules := []string{info.Main.Path}
	for _, dep := range info.Deps {
		if dep.Version == "(devel)" || dep.Replace != nil && dep.Replace.Sum == "" {
			modules = append(modules, dep.Path)
		}
	}
	return slices.DeleteFunc(modules, func(m string) bool { return m == "" || m == flinkGo })
}

func isOwn(pkg string, modules []string) bool {
	if plain, err := url.PathUnescape(pkg); err == nil { // symbols escape the dots in the last path element
		pkg = plain
	}
	return pkg == "main" || slices.ContainsFunc(modules, func(m string) bool { return strings.HasPrefix(pkg+"/", m+"/") })
}
