// Package jobbinary starts job binaries: as a client, for their graph, or as a worker. It has the protocol by which a
// binary learns its role. How the process is confined and supervised is the caller's choice.
package jobbinary

import (
	"context"
	"encoding/json"
	"os/exec"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/fileaccess"
)

// The variables of the protocol, which binaries of every release read. api/job describes them, and spells
// out those that it exports.
const (
	EnvRole      = "FLINKGO_ROLE"
	EnvREST      = "FLINKGO_REST"
	EnvDetached  = "FLINKGO_DETACHED"
	EnvPerJob    = "FLINKGO_PER_JOB"
	EnvJobID     = "FLINKGO_JOB_ID"
	EnvSettings  = "FLINKGO_SETTINGS"
	EnvExecuteFD = "FLINKGO_EXECUTE_FD"
	// EnvEchoFD is a pipe for a program that may write no files. Once it is closed, the next descriptor gives back what
	// was written to it.
	EnvEchoFD  = "FLINKGO_ECHO_FD"
	EnvForward = "FLINKGO_FORWARD_ENV"
	EnvBinary  = "FLINKGO_BINARY"
	EnvFiles   = "FLINKGO_FILES"
)

// IsProtocol tells whether a variable is one of those, which a binary must not inherit by accident.
func IsProtocol(name string) bool {
	return slices.Contains([]string{
		EnvRole, EnvREST, EnvDetached, EnvPerJob, EnvJobID, EnvSettings, EnvExecuteFD, EnvForward, EnvBinary, EnvFiles,
		EnvEchoFD,
		fileaccess.Variable,
	}, name)
}

// Role is the part of the environment that says what a binary is to do. The zero Role runs an embedded cluster.
type Role []string

// Plan makes a binary write its graph; see ReadPlan.
func Plan() Role { return Role{EnvRole + "=plan"} }

// Worker makes a binary run tasks for the TaskManager that has started it.
func Worker() Role { return Role{EnvRole + "=worker"} }

// Submit makes a binary submit its job under an ID to a JobManager's REST address.
func Submit(address string, job core.JobID, detached bool) Role {
	role := Role{EnvRole + "=submit", EnvREST + "=" + address, EnvJobID + "=" + job.String()}
	if detached {
		role = append(role, EnvDetached+"=1")
	}
	return role
}

// Settings returns the environment entry that gives a binary the configuration keys of its job.
func Settings(settings map[string]string) string {
	text, _ := json.Marshal(settings) // strings always encode
	return EnvSettings + "=" + string(text)
}

// Launch is one start of a job binary.
type Launch struct {
	Path    string
	Name    string // that the process sees as its own; "": Path
	Args    []string
	Environ []string // all of it but the role
	Role    Role
}

// Command returns the process, which is killed when ctx ends. The role comes last, so Environ cannot override it.
func (l Launch) Command(ctx context.Context) *exec.Cmd {
	cmd := exec.CommandContext(ctx, l.Path, l.Args...)
	if l.Name != "" {
		cmd.Args[0] = l.Name
	}
	cmd.Env = append([]string{}, slices.Concat(l.Environ, l.Role)...) // nil would inherit this process's
	role := lookup(l.Role, EnvRole)
	if role == "plan" || role == "submit" {
		cmd.Env = overwriteFreed(cmd.Env)
	}
	return cmd
}

// overwriteFreed makes Go's garbage collector fill what it frees with a constant. A client compares its heap with those
// of its workers in package captures, where old values in the padding of an object would look like captured ones.
func overwriteFreed(environ []string) []string {
	if slices.Contains(strings.Split(lookup(environ, EnvForward), ","), "GODEBUG") {
		return environ // The workers would get the setting too, and it would slow them down.
	}
	return append(environ, strings.TrimSuffix("GODEBUG=clobberfree=1,"+lookup(environ, "GODEBUG"), ","))
}

// lookup returns the value that a process with this environment has for a variable.
func lookup(environ []string, name string) string {
	for _, entry := range slices.Backward(environ) {
		value, found := strings.CutPrefix(entry, name+"=")
		if found {
			return value
		}
	}
	return ""
}
