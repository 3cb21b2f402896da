package job

import (
	"fmt"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/conf"
)

// These are the beginnings of the keys that an embedded job does not read.
var (
	forDaemons = []string{
		"application.", "blob.", "cluster.", "containerized.", "historyserver.", "job.autoscaler.", "jobmanager.archive.",
		"jobmanager.bind-host", "jobmanager.memory.", "jobmanager.probe.", "jobmanager.resource-id", "metrics.internal.",
		"postgres.port", "resourcemanager.driver", "security.sql-", "sql-gateway.postgres.", "taskmanager.bind-host",
		"taskmanager.data.", "taskmanager.forward-output", "taskmanager.handoff-timeout", "taskmanager.host",
		"taskmanager.log.", "taskmanager.probe.", "taskmanager.resource-id", "taskmanager.rpc.", "traces.", "web.log.",
		"web.submit.", "web.upload.", "worker.",
	}
	forClients = []string{
		"client.heartbeat.", "env.log.dir", "env.log.max", "env.pid.", "execution.shutdown-on-", "high-availability",
		"jobmanager.rpc.", "kubernetes.", "mesos.", "rest.auth.", "security.ssl.rest.", "yarn.",
	}
)

// ignoredSettings returns warnings about what is set for an embedded job and has no effect on it. A configuration file
// usually describes a cluster, and a shell has variables for its client. Those count only if the job is a service.
func (r *role) ignoredSettings() (warnings []string) {
	isService, set := r.options.guest || r.options.resume != nil || r.resume != nil, r.conf.Settings()
	var ignored []string
	for _, v := range r.conf.Show() {
		_, isSet := set[v.Key]
		begins := func(prefix string) bool { return strings.HasPrefix(v.Key, prefix) }
		isPort := v.Key == conf.RestPort.Key || v.Key == conf.RestBindPort.Key
		_, isOwn := r.settings[v.Key]
		ofClients := slices.ContainsFunc(forClients, begins)
		switch {
		case !isSet || !isService && (v.Origin.Line > 0 || ofClients && !isOwn):
		case ofClients || slices.ContainsFunc(forDaemons, begins):
			ignored = append(ignored, v.Key)
		case isPort && isService && !r.asksForREST():
			warnings = append(warnings, fmt.Sprintf("%s opens no port for an embedded job unless it is given with -D or "+
				"in %s", v.Key, EnvSettings))
		case v.Key == conf.TaskManagerMemoryProcessSize.Key:
			warnings = append(warnings, v.Key+" does not limit the memory of an embedded job: set GOMEMLIMIT")
		case r.overridesResume(v.Key):
			warnings = append(warnings, fmt.Sprintf("%s takes precedence over job.Resume, so the job does not resume "+
				"from %s", v.Key, *r.options.resume))
		case v.Key == conf.EnvLogLevel.Key && r.options.log != nil:
			warnings = append(warnings, v.Key+" has no effect: the handler of job.Logger decides on the level")
		}
	}
	if ignored != nil {
		warnings = append(warnings, "these settings are for a cluster, and have no effect on an embedded job: "+
			strings.Join(ignored, ", "))
	}
	return warnings
}

// overridesResume reports whether the value of a key contradicts the option Resume.
func (r *role) overridesResume(key string) bool {
	if r.options.resume == nil {
		return false
	}
	return key == conf.ExecutionCheckpointingDir.Key && r.conf.Settings()[key] != *r.options.resume ||
		key == conf.ExecutionStateRecoveryResume.Key && r.resume == nil
}
