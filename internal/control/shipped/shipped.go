// Package shipped hands the settings, environment variables and side files that a client forwarded with its job to the
// other processes that run the program: workers, and the child that plans it again for a rescale or an upgrade.
package shipped

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/jobbinary"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/sys/secret"
)

// filesVariable names the JSON file that holds the side files.
const filesVariable = jobbinary.EnvFiles

// ShapesGraph tells whether a configuration key can change a job's graph, so that every process needs the same value.
func ShapesGraph(key string) bool {
	prefixes := []string{
		"parallelism.", "pipeline.", "execution.", "restart-strategy.", "jobmanager.execution.", "table.",
	}
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// Withheld tells whether a setting may be secret, and so must stay on the cluster: by its key, as a URL with a user, or
// as a list of pairs such as name=value or name:value.
func Withheld(key, value string) bool {
	if len(secret.In(key, value)) > 0 || strings.Contains(value, "@") ||
		strings.Contains(value, "=") && conf.IsSecret(value) {
		return true
	}
	return slices.ContainsFunc(strings.Split(value, ":")[:strings.Count(value, ":")], conf.IsSecret)
}

// Redacted returns a copy of a graph without what may be secret. It can be shown, but not run.
func Redacted(job *graph.JobGraph) *graph.JobGraph {
	g := *job
	g.Program.Env, g.Program.Files = nil, nil
	if len(job.Program.Env) > 0 {
		g.Program.EnvNames = slices.Sorted(maps.Keys(job.Program.Env))
	}
	if spec, ok := sqljob.Of(&job.Program); ok {
		// A refill of the ended job plans its script again.
		kept := sqljob.Spec{Shown: spec.Shown, Settings: masked(spec.Settings)}
		kept.Script.Facts = spec.ShownFacts()
		if spec.Script.Definitions != "" { // The command that resumes the job asks for them.
			kept.Script.Definitions = "--\n"
		}
		if table := spec.Script.Facts[sqljob.MaintainsFact]; table != "" {
			kept.Script.Facts[sqljob.MaintainsFact] = table
		}
		shown, _ := kept.Encode() // it is shorter than it was
		g.Program.Files = map[string][]byte{g.Program.Args[1]: shown}
	}
	g.Program.Settings, g.Config.Params = masked(g.Program.Settings), masked(g.Config.Params)
	return &g
}

func masked(values map[string]string) map[string]string {
	out := maps.Clone(values)
	for key, value := range out {
		if Withheld(key, value) {
			out[key] = conf.Masked
		}
	}
	return out
}

// Environ returns the environment entries for a process that runs p, and stores p's side files in dir, which only that
// process may use. The caller appends its own entries, so that a client cannot override them.
func Environ(p *graph.Program, dir string) ([]string, error) {
	var environ []string
	if p.Zone != "" { // A forwarded TZ comes later, and so applies.
		environ = append(environ, "TZ="+p.Zone)
	}
	for _, name := range slices.Sorted(maps.Keys(p.Env)) {
		environ = append(environ, name+"="+string(p.Env[name]))
	}
	if len(p.Files) == 0 {
		return environ, nil
	}
	path := filepath.Join(dir, "side-files.json")
	content, err := json.Marshal(p.Files)
	if err == nil {
		err = os.WriteFile(path, content, 0o600)
	}
	if err != nil {
		return nil, fmt.Errorf("store the side files of the job: %w", err)
	}
	return append(environ, filesVariable+"="+path), nil
}

// Files returns the side files that were handed to this process, or nil if there are none.
func Files() (files map[string][]byte, err error) {
	path := os.Getenv(filesVariable)
	if path == "" {
		return nil, nil
	}
	content, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(content, &files)
	}
	if err != nil {
		return nil, fmt.Errorf("load the side files of the job: %w", err)
	}
	return files, nil
}
