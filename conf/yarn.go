package conf

// Options of clusters on YARN. Only the commands act on them.
var (
	YarnApplicationID        = Option[string]{Key: "yarn.application.id", Type: text(), Optional: true, Doc: "Cluster that a command addresses"}
	YarnApplicationName      = Option[string]{Key: "yarn.application.name", Type: text(), Optional: true, Doc: "Application name"}
	YarnApplicationQueue     = Option[string]{Key: "yarn.application.queue", Type: text(), Optional: true, Doc: "Queue"}
	YarnApplicationType      = Option[string]{Key: "yarn.application.type", Type: text(), Default: "flink-go", Doc: "Application type"}
	YarnApplicationPriority  = Option[int]{Key: "yarn.application.priority", Type: integer(-1, infinite), Default: -1, Doc: "-1: the queue's default"}
	YarnApplicationNodeLabel = Option[string]{Key: "yarn.application.node-label", Type: text(), Optional: true, Doc: "Node label"}
	YarnTags                 = Option[string]{Key: "yarn.tags", Type: text(), Optional: true, Doc: "Comma-separated tags"}
	YarnApplicationAttempts  = Option[int]{Key: "yarn.application-attempts", Type: integer(0, infinite), Doc: "JobManager attempts; 0: the cluster's maximum"}
	YarnAttemptFailuresValid = Option[int]{Key: "yarn.application-attempt-failures-validity-interval", Type: integer(-1, infinite), Default: 10000, Doc: "Milliseconds for which a failed attempt counts"}
	YarnStagingDirectory     = Option[string]{Key: "yarn.staging-directory", Type: text(), Optional: true, Doc: "Unset: the user's HDFS home"}
	YarnAppMasterVCores      = Option[int]{Key: "yarn.appmaster.vcores", Type: integer(1, infinite), Default: 1, Doc: "JobManager's cores"}
	YarnContainersVCores     = Option[int]{Key: "yarn.containers.vcores", Type: integer(-1, infinite), Default: -1, Doc: "TaskManager's cores; -1: one per slot"}
	YarnBinary               = Option[string]{Key: "yarn.flink-go-binary", Type: text(), Optional: true, Doc: "flink-go for the cluster, local or in HDFS. Unset: the running one"}
)

func yarnSection() section {
	return section{"YARN", []definition{
		YarnApplicationID, YarnApplicationName, YarnApplicationQueue, YarnApplicationType, YarnApplicationPriority,
		YarnApplicationNodeLabel, YarnTags, YarnApplicationAttempts, YarnAttemptFailuresValid, YarnStagingDirectory,
		YarnAppMasterVCores, YarnContainersVCores, YarnBinary,
	}}
}
