package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/cmd/internal/envscan"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/control/jobbinary"
)

// envForward tells a program which of its environment variables to forward to its workers.
const envForward = jobbinary.EnvForward

// maxForwarded bounds the forwarded variables in bytes. Linux refuses a single one above 128 KiB.
const maxForwarded = 100 << 10

// setByWorker tells whether a TaskManager sets the variable for its workers, so that it cannot be forwarded.
func setByWorker(name string) bool {
	return strings.HasPrefix(name, conf.EnvPrefix) || slices.Contains([]string{"TMPDIR", "GOMAXPROCS", "GOMEMLIMIT"}, name)
}

// ofMachine tells whether the variable describes a machine, so that workers rightly use their TaskManager's value.
func ofMachine(name string) bool {
	return slices.Contains([]string{"PATH", "HOME", "LANG", "LC_ALL", "SSL_CERT_FILE", "SSL_CERT_DIR", "GODEBUG",
		"GOTRACEBACK", conf.EnvConfDir}, name)
}

func lookupEnv(environ []string, name string) (value string, set bool) {
	for _, entry := range slices.Backward(environ) {
		if value, set = strings.CutPrefix(entry, name+"="); set {
			return value, true
		}
	}
	return "", false
}

// forwardEnv applies the --env flags to the environment of a program. Errors never show a value.
func forwardEnv(environ, flags []string) ([]string, error) {
	var names []string
	size := 0
	for _, flag := range flags {
		name, value, given := strings.Cut(flag, "=")
		if name == "" || strings.ContainsAny(name, ", ") {
			return nil, usage("--env: expected NAME or NAME=value, one variable per flag")
		}
		if setByWorker(name) {
			return nil, usage("--env %s: the TaskManager sets this variable; use -D for configuration", name)
		}
		if given {
			environ = append(environ, flag)
		} else if value, given = lookupEnv(environ, name); !given {
			return nil, usage("--env %s: the variable is not set", name)
		}
		if size += len(name) + len(value); size > maxForwarded {
			return nil, usage("--env %s: the variables exceed %d KiB; use job.ReadFile", name, maxForwarded>>10)
		}
		names = append(names, name)
	}
	return append(environ, envForward+"="+strings.Join(names, ",")), nil
}

// checkEnv refuses a program that reads a variable which is set here but not in its workers: it would compute another
// result on the cluster. client may be nil. It warns where it cannot be sure.
func (a *app) checkEnv(
	ctx context.Context, binary string, environ []string, c *conf.Config, client *rest.Client,
) error {
	list, _ := lookupEnv(environ, envForward)
	if list != "" {
		content, err := os.ReadFile(binary)
		if err != nil {
			return err
		}
		if isJob := bytes.Contains(content, []byte(jobbinary.EnvRole)); isJob && !bytes.Contains(content, []byte(envForward)) {
			return usage("--env: %s was built with a release of flink-go that cannot forward variables; rebuild it", binary)
		}
	}
	program, err := envscan.Scan(binary)
	if err != nil {
		return nil //nolint:nilerr // a wrapper script cannot be scanned, and may still start a job
	}
	a.warnOfMachine(program, binary, environ)
	provided := slices.Concat(strings.Split(list, ","), conf.WorkerEnv.Get(c))
	var missing []string
	for _, entry := range environ {
		name, _, _ := strings.Cut(entry, "=")
		reaches := name == "TZ" || setByWorker(name) || ofMachine(name) || lists(provided, name)
		if !reaches && !slices.Contains(missing, name) && (program.Reads(name) || program.MayRead(name)) {
			missing = append(missing, name)
		}
	}
	slices.Sort(missing)
	if len(missing) > 0 && client != nil {
		provided = clusterWorkerEnv(ctx, client)
		missing = slices.DeleteFunc(missing, func(name string) bool { return lists(provided, name) })
	}
	doubtful := slices.DeleteFunc(slices.Clone(missing), program.Reads)
	if len(doubtful) > 0 {
		a.warnOnce("the program computes the names of environment variables, and may read some that are set here but " +
			"not in its workers: if so, forward them with --env " + strings.Join(doubtful, " --env "))
	}
	missing = slices.DeleteFunc(missing, func(name string) bool { return !program.Reads(name) })
	if len(missing) == 0 {
		return nil
	}
	return fmt.Errorf("the program reads environment variables that are set here but not in its workers: %s\n"+
		"Forward them with --env %s, or unset them. If the TaskManagers provide them, add -D '%s=+%s'",
		strings.Join(missing, ", "), strings.Join(missing, " --env "), conf.WorkerEnv.Key, strings.Join(missing, ";+"))
}

// warnOfMachine warns of the files and the time zone that a program takes from this machine.
func (a *app) warnOfMachine(program *envscan.Program, binary string, environ []string) {
	files, dirs := slices.Clone(program.Files), []string{".", filepath.Dir(binary)}
	for _, dir := range dirs {
		entries, _ := os.ReadDir(dir) // The constant names remain.
		for _, e := range entries {
			if program.MayOpen(e.Name()) {
				files = append(files, e.Name())
			}
		}
	}
	for _, name := range files {
		has := func(dir string) bool {
			info, err := os.Stat(filepath.Join(dir, name))
			return err == nil && info.Mode().IsRegular()
		}
		if !filepath.IsAbs(name) && slices.ContainsFunc(dirs, has) {
			a.warnOnce(fmt.Sprintf("the program seems to open %s, which workers on other machines do not have: read "+
				"it with job.ReadFile, which ships it with the job", name))
		}
	}
	name, given := lookupEnv(environ, "TZ")
	given = given && !filepath.IsAbs(strings.TrimPrefix(name, ":")) // Workers do not get a path.
	zone, _ := time.Now().Zone()
	if program.UsesCalendar && !given && zone != "UTC" {
		a.warnOnce("local times are in " + zone + " here, but workers use the zone of their own machine: if results " +
			"depend on it, choose one with --env TZ=Area/City")
	}
}

// lists reports whether the entries of worker.env name a variable.
func lists(entries []string, name string) bool {
	return slices.Contains(entries, name) || slices.Contains(entries, "+"+name)
}

// clusterWorkerEnv returns worker.env as the JobManager has it, which usually shares its configuration with the
// TaskManagers.
func clusterWorkerEnv(ctx context.Context, client *rest.Client) []string {
	entries, _ := client.JobManagerConfig(ctx) // without an answer, nothing is known to be provided
	for _, e := range entries {
		if e.Key == conf.WorkerEnv.Key {
			names, _ := conf.WorkerEnv.Type.Parse(e.Value)
			return names
		}
	}
	return nil
}
