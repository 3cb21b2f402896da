package conf

import (
	"math"
	"net/netip"
	"time"
)

// The options, by component, in the order of the reference page. A Doc names Flink's default where that differs.
var (
	// JobManager.
	JobManagerRPCAddress                = Option[string]{Key: "jobmanager.rpc.address", Type: text(), Default: "localhost", Doc: "Host at which TaskManagers reach the JobManager"}
	JobManagerRPCPort                   = Option[int]{Key: "jobmanager.rpc.port", Type: port(), Default: 6123, Doc: "RPC port"}
	JobManagerRPCBindPort               = Option[int]{Key: "jobmanager.rpc.bind-port", Type: port(), Optional: true, Doc: "RPC port bound behind NAT"}
	JobManagerBindHost                  = Option[string]{Key: "jobmanager.bind-host", Type: text(), Default: "localhost", Doc: "Interface to listen on"}
	JobManagerResourceID                = Option[string]{Key: "jobmanager.resource-id", Type: text(), Optional: true, Doc: "Fixed ID of this JobManager"}
	JobManagerExecutionFailoverStrategy = Option[string]{Key: "jobmanager.execution.failover-strategy", Type: enum("region", "full"), Default: "region", Doc: "Tasks that restart after a failure"}
	JobManagerMemoryProcessSize         = Option[MemorySize]{Key: "jobmanager.memory.process.size", Type: memory(0), Default: 512 << 20, Doc: "Size of its container"}
	JobManagerProbePort                 = Option[int]{Key: "jobmanager.probe.port", Type: port(), Optional: true, Doc: "Port of /livez and /readyz"}
	ContainerizedMasterEnv              = Option[map[string]string]{Key: "containerized.master.env", Type: dict(), Optional: true, Doc: "Environment of its container"}

	// TaskManager.
	TaskManagerHost                = Option[string]{Key: "taskmanager.host", Type: text(), Optional: true, Doc: "Advertised address. Unset: the bound one or, with 0.0.0.0, the one that reaches the JobManagers"}
	TaskManagerBindHost            = Option[string]{Key: "taskmanager.bind-host", Type: text(), Default: "localhost", Doc: "Interface to listen on"}
	TaskManagerRPCPort             = Option[Ports]{Key: "taskmanager.rpc.port", Type: ports(), Default: Ports{{0, 0}}, Doc: "RPC port or range"}
	TaskManagerRPCBindPort         = Option[int]{Key: "taskmanager.rpc.bind-port", Type: port(), Optional: true, Doc: "RPC port bound behind NAT"}
	TaskManagerProbePort           = Option[int]{Key: "taskmanager.probe.port", Type: port(), Optional: true, Doc: "Port of /livez and /readyz"}
	TaskManagerForwardOutput       = Option[bool]{Key: "taskmanager.forward-output", Type: boolean(), Doc: "Copy what jobs print to its own output"}
	TaskManagerHandOffTimeout      = Option[time.Duration]{Key: "taskmanager.handoff-timeout", Type: duration(0), Default: 15 * time.Second, Doc: "After SIGTERM, wait so long for the jobs to move or take a checkpoint"}
	TaskManagerDataPort            = Option[int]{Key: "taskmanager.data.port", Type: port(), Doc: "Data exchange port; all jobs share a fixed one"}
	TaskManagerDataBindPort        = Option[Ports]{Key: "taskmanager.data.bind-port", Type: ports(), Optional: true, Doc: "Range of data ports, one per job"}
	TaskManagerResourceID          = Option[string]{Key: "taskmanager.resource-id", Type: text(), Optional: true, Doc: "Fixed ID of this TaskManager"}
	TaskManagerNumberOfTaskSlots   = Option[int]{Key: "taskmanager.numberOfTaskSlots", Type: integer(1, 32768), Default: 1, Doc: "Slots per TaskManager"}
	TaskManagerRegistrationTimeout = Option[time.Duration]{Key: "taskmanager.registration.timeout", Type: duration(0), Default: 5 * time.Minute, Doc: "Time without a JobManager before exiting", Older: []string{"taskmanager.maxRegistrationDuration"}}
	TaskManagerSlotTimeout         = Option[time.Duration]{Key: "taskmanager.slot.timeout", Type: duration(0), Default: 10 * time.Second, Doc: "Time before an inactive slot is freed", Else: []string{"pekko.ask.timeout"}}
	TaskManagerLogPath             = Option[string]{Key: "taskmanager.log.path", Type: text(), Optional: true, Doc: "Log file served over REST. Unset: in env.log.dir"}
	TaskCancellationTimeout        = Option[time.Duration]{Key: "task.cancellation.timeout", Type: duration(0), Default: 3 * time.Minute, Doc: "Time before a worker that ignores cancellation is killed"}
	IOTmpDirs                      = Option[[]string]{Key: "io.tmp.dirs", Type: paths(), Optional: true, Doc: "Scratch directories, also for spill files. Unset: the system's", Older: []string{"taskmanager.tmp.dirs"}}
	ProcessWorkingDir              = Option[string]{Key: "process.working-dir", Type: text(), Optional: true, Doc: "Directory for process state. Unset: the first of io.tmp.dirs"}
	WorkerEnv                      = Option[[]string]{Key: "worker.env", Type: list(), Optional: true, Doc: "Variables that workers inherit, by default those for storage. +NAME adds one, -NAME or -PREFIX* withholds some, and plain names replace the default"}
	ContainerizedTaskManagerEnv    = Option[map[string]string]{Key: "containerized.taskmanager.env", Type: dict(), Optional: true, Doc: "Environment variables set in workers"}
	WorkerSandbox                  = Option[string]{Key: "worker.sandbox", Type: enum("auto", "on", "off"), Default: "auto", Doc: "Worker isolation; on refuses to start without it"}

	// Memory.
	TaskManagerMemoryProcessSize     = Option[MemorySize]{Key: "taskmanager.memory.process.size", Type: memory(32 << 20), Optional: true, Doc: "Memory of all workers together. Unset: the machine's or cgroup's"}
	TaskManagerMemoryManagedSize     = Option[MemorySize]{Key: "taskmanager.memory.managed.size", Type: memory(0), Optional: true, Doc: "Memory for on-disk state, and as much for batch operators, over all slots. Unset: the fraction below; without a process size, 128 mb and up to 512 mb per slot", Older: []string{"taskmanager.memory.size"}}
	TaskManagerMemoryManagedFraction = Option[float64]{Key: "taskmanager.memory.managed.fraction", Type: number(0, 1), Default: 0.4, Doc: "Managed share of the process size"}
	TaskManagerMemoryNetworkFraction = Option[float64]{Key: "taskmanager.memory.network.fraction", Type: number(0, 1), Default: 0.2, Doc: "Share of a worker's heap for [all its buffers](memory.md#buffers): sources, exchanges and sinks", Older: []string{"taskmanager.network.memory.fraction"}}

	// Network.
	TaskManagerMemorySegmentSize   = Option[MemorySize]{Key: "taskmanager.memory.segment-size", Type: memory(4 << 10), Default: 32 << 10, Doc: "Network buffer size"}
	ExecutionBufferTimeoutInterval = Option[time.Duration]{Key: "execution.buffer-timeout.interval", Type: duration(0), Default: 150 * time.Microsecond, Doc: "Longest wait in a partly filled buffer (Flink: 100 ms)", Older: []string{"execution.buffer-timeout"}}

	// Slots.
	SlotRequestTimeout                            = Option[time.Duration]{Key: "slot.request.timeout", Type: duration(0), Default: 5 * time.Minute, Doc: "Time before a slot request fails"}
	SlotIdleTimeout                               = Option[time.Duration]{Key: "slot.idle.timeout", Type: duration(0), Default: 50 * time.Second, Doc: "Time before a job releases an idle slot"}
	SlotManagerNumberOfSlotsMax                   = Option[int]{Key: "slotmanager.number-of-slots.max", Type: integer(0, infinite), Default: infinite, Doc: "Maximum slots in the cluster"}
	SlotManagerNumberOfSlotsMin                   = Option[int]{Key: "slotmanager.number-of-slots.min", Type: integer(0, infinite), Doc: "Slots kept while idle"}
	SlotManagerRedundantTaskManagerNum            = Option[int]{Key: "slotmanager.redundant-taskmanager-num", Type: integer(0, infinite), Doc: "Spare TaskManagers"}
	ResourceManagerTaskManagerTimeout             = Option[time.Duration]{Key: "resourcemanager.taskmanager-timeout", Type: duration(0), Default: 30 * time.Second, Doc: "Time before an idle TaskManager is released", Older: []string{"slotmanager.taskmanager-timeout"}}
	ResourceManagerTaskManagerRegistrationTimeout = Option[time.Duration]{Key: "resourcemanager.taskmanager-registration.timeout", Type: duration(0), Default: 5 * time.Minute, Doc: "Time for a started TaskManager to register", Else: []string{"taskmanager.registration.timeout"}}
	ResourceManagerStandaloneStartUpTime          = Option[time.Duration]{Key: "resourcemanager.standalone.start-up-time", Type: duration(0), Optional: true, Doc: "Grace period before slot requests fail"}
	ResourceManagerDriver                         = Option[string]{Key: "resourcemanager.driver", Type: enum("standalone", "process", "kubernetes", "yarn", "mesos"), Default: "standalone", Doc: "Where TaskManagers are started on demand"}

	// Execution.
	ParallelismDefault              = Option[int]{Key: "parallelism.default", Type: integer(1, 32768), Default: 1, Doc: "Parallelism of operators that set none"}
	PipelineName                    = Option[string]{Key: "pipeline.name", Type: text(), Optional: true, Doc: "Job name"}
	PipelineMaxParallelism          = Option[int]{Key: "pipeline.max-parallelism", Type: integer(-1, 32768), Default: -1, Doc: "Number of key groups; -1 derives it"}
	PipelineRestoredOperatorIDs     = Option[string]{Key: "pipeline.restored-operator-ids", Type: text(), Optional: true, Doc: "IDs that operators take over from restored state. A restore sets it, or names the value if the client cannot read the snapshot"}
	PipelineObjectReuse             = Option[bool]{Key: "pipeline.object-reuse", Type: boolean(), Doc: "Skip deep copies between chained operators"}
	PipelineOperatorChainingEnabled = Option[bool]{Key: "pipeline.operator-chaining.enabled", Type: boolean(), Default: true, Doc: "Chain operators into one task", Older: []string{"pipeline.operator-chaining"}}
	PipelineAutoWatermarkInterval   = Option[time.Duration]{Key: "pipeline.auto-watermark-interval", Type: duration(0), Optional: true, Doc: "Time between watermarks (Flink: 200 ms); 0: punctuated only. Unset: when caught up, before a late record, else every 5 ms"}
	PipelineGlobalJobParameters     = Option[map[string]string]{Key: "pipeline.global-job-parameters", Type: dict(), Optional: true, Doc: "User-defined job parameters"}
	ExecutionRuntimeMode            = Option[string]{Key: "execution.runtime-mode", Type: enum("STREAMING", "BATCH", "AUTOMATIC"), Default: "STREAMING", Doc: "BATCH emits final aggregates only. AUTOMATIC is BATCH if all sources are bounded"}
	ExecutionTarget                 = Option[string]{Key: "execution.target", Type: enum("remote", "local", "per-job", "kubernetes-session", "kubernetes-per-job", "yarn-session", "yarn-per-job", "mesos-session", "mesos-per-job"), Optional: true, Doc: "Default of -t"}
	ExecutionShutdownOnAttachedExit = Option[bool]{Key: "execution.shutdown-on-attached-exit", Type: boolean(), Doc: "Cancel the job when its attached client exits"}
	ExecutionRescaleTimeout         = Option[time.Duration]{Key: "execution.rescale.timeout", Type: duration(time.Second), Default: 5 * time.Minute, Doc: "Time for each step of a rescale or an upgrade, such as its checkpoint or the start of the new tasks"}
	ClientHeartbeatInterval         = Option[time.Duration]{Key: "client.heartbeat.interval", Type: duration(time.Millisecond), Default: 30 * time.Second, Doc: "Heartbeat period of such a client"}
	ClientHeartbeatTimeout          = Option[time.Duration]{Key: "client.heartbeat.timeout", Type: duration(time.Millisecond), Default: 3 * time.Minute, Doc: "Time without heartbeats before its job is canceled"}

	// Batch execution.
	ExecutionBatchShuffleMode          = Option[string]{Key: "execution.batch-shuffle-mode", Type: enum("ALL_EXCHANGES_BLOCKING", "ALL_EXCHANGES_PIPELINED", "ALL_EXCHANGES_HYBRID_FULL", "ALL_EXCHANGES_HYBRID_SELECTIVE"), Optional: true, Doc: "Exchanges of a staged batch job; hybrid means blocking. Unset: blocking, unless the job is restored, or has checkpoints or a savepoint directory"}
	ExecutionBatchAutoParallelism      = Option[bool]{Key: "execution.batch.adaptive.auto-parallelism.enabled", Type: boolean(), Optional: true, Doc: "Fit a stage's parallelism to its input. Unset: on if the job sets no parallelism, or one of the next three keys"}
	ExecutionBatchMinParallelism       = Option[int]{Key: "execution.batch.adaptive.auto-parallelism.min-parallelism", Type: integer(1, 32768), Default: 1, Doc: "Lower bound of that parallelism"}
	ExecutionBatchMaxParallelism       = Option[int]{Key: "execution.batch.adaptive.auto-parallelism.max-parallelism", Type: integer(1, 32768), Optional: true, Doc: "Upper bound. Unset: the job's parallelism, or on a cluster 128 if that is 1"}
	ExecutionBatchAvgDataVolumePerTask = Option[MemorySize]{Key: "execution.batch.adaptive.auto-parallelism.avg-data-volume-per-task", Type: memory(1), Default: 16 << 20, Doc: "Input per subtask"}

	// Application mode and launches.
	ApplicationProgram                   = Option[string]{Key: "application.program", Type: text(), Optional: true, Doc: "Path or URL of the job binary or .sql script that the JobManager runs"}
	ApplicationArgs                      = Option[[]string]{Key: "application.args", Type: listOf(";"), Optional: true, Doc: "Its arguments"}
	ApplicationEnv                       = Option[[]string]{Key: "application.env", Type: list(), Optional: true, Doc: "Variables forwarded to its workers"}
	ExecutionShutdownOnApplicationFinish = Option[bool]{Key: "execution.shutdown-on-application-finish", Type: boolean(), Doc: "End an application or per-job cluster with its job"}
	ClusterLaunchTimeout                 = Option[time.Duration]{Key: "cluster.launch-timeout", Type: duration(time.Second), Default: 5 * time.Minute, Doc: "Time for a launched JobManager to start, and to receive its job"}

	// Restart strategies.
	RestartStrategyType                                       = Option[string]{Key: "restart-strategy.type", Type: restartType(), Default: "exponential-delay", Doc: "Restart strategy. If unset, a job without checkpoints fails at an error in user code or data", Older: []string{"restart-strategy"}}
	RestartStrategyFixedDelayAttempts                         = Option[int]{Key: "restart-strategy.fixed-delay.attempts", Type: integer(0, infinite), Default: 1, Doc: "Restarts before the job fails"}
	RestartStrategyFixedDelayDelay                            = Option[time.Duration]{Key: "restart-strategy.fixed-delay.delay", Type: duration(0), Default: time.Second, Doc: "Delay between restarts"}
	RestartStrategyFailureRateMaxFailuresPerInterval          = Option[int]{Key: "restart-strategy.failure-rate.max-failures-per-interval", Type: integer(0, infinite), Default: 1, Doc: "Failures allowed per interval"}
	RestartStrategyFailureRateFailureRateInterval             = Option[time.Duration]{Key: "restart-strategy.failure-rate.failure-rate-interval", Type: duration(0), Default: time.Minute, Doc: "Length of the interval"}
	RestartStrategyFailureRateDelay                           = Option[time.Duration]{Key: "restart-strategy.failure-rate.delay", Type: duration(0), Default: time.Second, Doc: "Delay between restarts"}
	RestartStrategyExponentialDelayInitialBackoff             = Option[time.Duration]{Key: "restart-strategy.exponential-delay.initial-backoff", Type: duration(0), Default: time.Second, Doc: "First delay"}
	RestartStrategyExponentialDelayMaxBackoff                 = Option[time.Duration]{Key: "restart-strategy.exponential-delay.max-backoff", Type: duration(0), Default: time.Minute, Doc: "Longest delay"}
	RestartStrategyExponentialDelayBackoffMultiplier          = Option[float64]{Key: "restart-strategy.exponential-delay.backoff-multiplier", Type: number(1, math.Inf(1)), Default: 1.5, Doc: "Growth factor"}
	RestartStrategyExponentialDelayJitterFactor               = Option[float64]{Key: "restart-strategy.exponential-delay.jitter-factor", Type: number(0, 1), Default: 0.1, Doc: "Random share of the delay"}
	RestartStrategyExponentialDelayResetBackoffThreshold      = Option[time.Duration]{Key: "restart-strategy.exponential-delay.reset-backoff-threshold", Type: duration(0), Default: time.Hour, Doc: "Failure-free time that resets the delay"}
	RestartStrategyExponentialDelayAttemptsBeforeResetBackoff = Option[int]{Key: "restart-strategy.exponential-delay.attempts-before-reset-backoff", Type: integer(0, infinite), Default: infinite, Doc: "Restarts before the job fails"}

	// Fault tolerance: checkpoints.
	ExecutionCheckpointingInterval                 = Option[time.Duration]{Key: "execution.checkpointing.interval", Type: checkpointInterval(), Optional: true, Doc: "Time between checkpoints, at least 10 ms. Unset or 0: none"}
	ExecutionCheckpointingMode                     = Option[string]{Key: "execution.checkpointing.mode", Type: enum("EXACTLY_ONCE", "AT_LEAST_ONCE"), Default: "EXACTLY_ONCE", Doc: "Consistency guarantee"}
	ExecutionCheckpointingTimeout                  = Option[time.Duration]{Key: "execution.checkpointing.timeout", Type: duration(10 * time.Millisecond), Default: 10 * time.Minute, Doc: "Time before a checkpoint is aborted"}
	ExecutionCheckpointingIntervalDuringIdle       = Option[time.Duration]{Key: "execution.checkpointing.interval-during-idle", Type: duration(0), Default: 24 * time.Hour, Doc: "Interval while a job does not change; 0: the usual one"}
	ExecutionCheckpointingMinPause                 = Option[time.Duration]{Key: "execution.checkpointing.min-pause", Type: duration(0), Doc: "Minimum pause between checkpoints"}
	ExecutionCheckpointingMaxConcurrentCheckpoints = Option[int]{Key: "execution.checkpointing.max-concurrent-checkpoints", Type: integer(1, 1000), Default: 1, Doc: "Checkpoints in progress. A task pauses at a barrier until its previous snapshot is written"}
	ExecutionCheckpointingTolerableFailures        = Option[int]{Key: "execution.checkpointing.tolerable-failed-checkpoints", Type: integer(0, infinite), Default: infinite, Doc: "Consecutive failures before the job fails (Flink: 0)"}
	ExecutionCheckpointingRetention                = Option[string]{Key: "execution.checkpointing.externalized-checkpoint-retention", Type: enum("NO_EXTERNALIZED_CHECKPOINTS", "DELETE_ON_CANCELLATION", "RETAIN_ON_CANCELLATION"), Default: "NO_EXTERNALIZED_CHECKPOINTS", Doc: "Whether checkpoints outlive a failed or canceled job"}
	ExecutionCheckpointingNumRetained              = Option[int]{Key: "execution.checkpointing.num-retained", Type: integer(1, 1000), Default: 1, Doc: "Completed checkpoints to keep", Older: []string{"state.checkpoints.num-retained"}}
	ExecutionCheckpointingMaxUnsettled             = Option[int]{Key: "execution.checkpointing.max-unsettled-checkpoints", Type: integer(1, 1000), Default: 10, Doc: "Checkpoints that may wait for upstream jobs"}
	ExecutionCheckpointingDir                      = Option[string]{Key: "execution.checkpointing.dir", Type: text(), Optional: true, Doc: "Path or URL that all processes reach. Unset: in the JobManager's working directory", Older: []string{"state.checkpoints.dir", "state.backend.fs.checkpointdir"}}
	ExecutionCheckpointingSavepointDir             = Option[string]{Key: "execution.checkpointing.savepoint-dir", Type: text(), Optional: true, Doc: "Default savepoint path or URL", Older: []string{"state.savepoints.dir", "savepoints.state.backend.fs.dir"}}
	ExecutionCheckpointingStorage                  = Option[string]{Key: "execution.checkpointing.storage", Type: enum("jobmanager", "filesystem"), Default: "filesystem", Doc: "Both values write files", Older: []string{"state.checkpoint-storage"}}
	ExecutionCheckpointingIncremental              = Option[bool]{Key: "execution.checkpointing.incremental", Type: boolean(), Default: true, Doc: "Incremental checkpoints of keyed state, on the heap or on disk (Flink: false)", Older: []string{"state.backend.incremental"}}
	ExecutionCheckpointingUnaligned                = Option[bool]{Key: "execution.checkpointing.unaligned.enabled", Type: boolean(), Doc: "Barriers overtake in-flight records", Older: []string{"execution.checkpointing.unaligned"}}
	ExecutionCheckpointingAlignedTimeout           = Option[time.Duration]{Key: "execution.checkpointing.aligned-checkpoint-timeout", Type: duration(0), Doc: "Time before a barrier turns unaligned; 0: at once if enabled, else never", Older: []string{"execution.checkpointing.alignment-timeout"}}
	ExecutionCheckpointingAfterTasksFinish         = Option[bool]{Key: "execution.checkpointing.checkpoints-after-tasks-finish", Type: boolean(), Default: true, Doc: "Only true is supported", Older: []string{"execution.checkpointing.checkpoints-after-tasks-finish.enabled"}}
	ExecutionCheckpointingInlineThreshold          = Option[MemorySize]{Key: "execution.checkpointing.data-inline-threshold", Type: memoryUpTo(1 << 20), Default: 20 << 10, Doc: "Largest subtask state stored in the metadata", Older: []string{"state.storage.fs.memory-threshold", "state.backend.fs.memory-threshold"}}
	ExecutionCheckpointingLocalBackup              = Option[bool]{Key: "execution.checkpointing.local-backup.enabled", Type: boolean(), Default: true, Doc: "Keep local copies for recovery (Flink: false)", Else: []string{"execution.state-recovery.from-local"}}

	// Fault tolerance: where a job starts from.
	ExecutionStateRecoveryPath            = Option[string]{Key: "execution.state-recovery.path", Type: text(), Optional: true, Doc: "Savepoint or checkpoint to start from", Older: []string{"execution.savepoint.path"}}
	ExecutionStateRecoveryIgnoreUnclaimed = Option[bool]{Key: "execution.state-recovery.ignore-unclaimed-state", Type: boolean(), Doc: "Drop state that the program no longer has", Older: []string{"execution.savepoint.ignore-unclaimed-state"}}
	ExecutionStateRecoveryResume          = Option[bool]{Key: "execution.state-recovery.resume", Type: boolean(), Doc: "An embedded job stops with a savepoint on SIGTERM, and resumes from its checkpoint directory"}
	ExecutionStateRecoveryAtOnce          = Option[int]{Key: "execution.state-recovery.max-concurrent-restores", Type: integer(1, 1_000_000), Default: 256, Doc: "Subtasks per job that restore at once"}
	ExecutionStateRecoveryClaimMode       = Option[string]{Key: "execution.state-recovery.claim-mode", Type: enum("NO_CLAIM", "CLAIM"), Default: "NO_CLAIM", Doc: "CLAIM lets the job delete the snapshot it started from", Older: []string{"execution.savepoint-restore-mode"}}
	ExecutionStateRecoveryFromLocal       = Option[bool]{Key: "execution.state-recovery.from-local", Type: boolean(), Default: true, Doc: "Restore from local copies (Flink: false)", Older: []string{"state.backend.local-recovery"}}

	// Remote storage.
	S3Endpoint        = Option[string]{Key: "s3.endpoint", Type: endpoint(), Optional: true, Doc: "S3-compatible server. Unset: AWS", Older: []string{"fs.s3a.endpoint", "presto.s3.endpoint"}}
	S3Region          = Option[string]{Key: "s3.endpoint.region", Type: text(), Optional: true, Doc: "Unset: from the AWS environment, or us-east-1 with an endpoint", Older: []string{"s3.region", "fs.s3a.endpoint.region"}}
	S3PathStyleAccess = Option[bool]{Key: "s3.path.style.access", Type: boolean(), Doc: "Put the bucket in the path", Older: []string{"s3.path-style-access", "fs.s3a.path.style.access", "presto.s3.path-style-access"}}
	S3AccessKey       = Option[string]{Key: "s3.access-key", Type: text(), Optional: true, Doc: "Unset: the default AWS credential chain", Older: []string{"s3.access.key", "fs.s3a.access.key", "presto.s3.access-key"}}
	S3SecretKey       = Option[string]{Key: "s3.secret-key", Type: text(), Optional: true, Doc: "Its secret", Older: []string{"s3.secret.key", "fs.s3a.secret.key", "presto.s3.secret-key"}}
	KerberosKeytab    = Option[string]{Key: "security.kerberos.login.keytab", Type: text(), Optional: true, Doc: "Unset: the ticket cache"}
	KerberosPrincipal = Option[string]{Key: "security.kerberos.login.principal", Type: text(), Optional: true, Doc: "Principal in the keytab"}
	KerberosConfPath  = Option[string]{Key: "security.kerberos.krb5-conf.path", Type: text(), Optional: true, Doc: "Unset: KRB5_CONFIG or /etc/krb5.conf"}
	EnvHadoopConfDir  = Option[string]{Key: "env.hadoop.conf.dir", Type: text(), Optional: true, Doc: "Hadoop configuration. Unset: HADOOP_CONF_DIR", Older: []string{"fs.hdfs.hadoopconf"}}

	// State.
	StateBackendType           = Option[string]{Key: "state.backend.type", Type: stateBackend(), Default: "hashmap", Doc: "Keyed state in memory or on disk. rocksdb and forst mean pebble; filesystem means hashmap", Older: []string{"state.backend"}}
	StateBackendPebbleLocalDir = Option[string]{Key: "state.backend.pebble.localdir", Type: text(), Optional: true, Doc: "Directory of on-disk state. Unset: the worker's", Older: []string{"state.backend.rocksdb.localdir"}}

	// REST endpoint.
	RestAddress                = Option[string]{Key: "rest.address", Type: text(), Default: "localhost", Doc: "Host that clients use", Else: []string{"jobmanager.rpc.address"}}
	RestPort                   = Option[int]{Key: "rest.port", Type: port(), Default: 8081, Doc: "Port that clients use", Older: []string{"web.port"}}
	RestBindAddress            = Option[string]{Key: "rest.bind-address", Type: text(), Default: "localhost", Doc: "Interface to listen on", Older: []string{"jobmanager.web.address"}, Else: []string{"web.address"}}
	RestBindPort               = Option[Ports]{Key: "rest.bind-port", Type: ports(), Default: Ports{{8081, 8081}}, Doc: "Port or range to bind", Older: []string{"jobmanager.web.port"}, Else: []string{"rest.port"}}
	RestPath                   = Option[string]{Key: "rest.path", Type: text(), Optional: true, Doc: "URL prefix that clients use"}
	RestConnectionTimeout      = Option[time.Duration]{Key: "rest.connection-timeout", Type: duration(0), Default: 15 * time.Second, Doc: "Client connect timeout"}
	RestIdlenessTimeout        = Option[time.Duration]{Key: "rest.idleness-timeout", Type: duration(0), Default: 5 * time.Minute, Doc: "Idle connection timeout"}
	RestRetryMaxAttempts       = Option[int]{Key: "rest.retry.max-attempts", Type: integer(0, infinite), Default: 20, Doc: "Client retries"}
	RestRetryDelay             = Option[time.Duration]{Key: "rest.retry.delay", Type: duration(0), Default: 3 * time.Second, Doc: "Delay between retries"}
	RestAwaitLeaderTimeout     = Option[time.Duration]{Key: "rest.await-leader-timeout", Type: duration(0), Default: 5 * time.Second, Doc: "Wait for a leader before answering 503 (Flink: 30 s)"}
	RestAsyncStoreDuration     = Option[time.Duration]{Key: "rest.async.store-duration", Type: duration(0), Default: 5 * time.Minute, Doc: "Retention of asynchronous operations' results"}
	RestServerMaxContentLength = Option[int]{Key: "rest.server.max-content-length", Type: integer(1, infinite), Default: 104857600, Doc: "Largest request body"}
	RestClientMaxContentLength = Option[int]{Key: "rest.client.max-content-length", Type: integer(1, infinite), Default: 104857600, Doc: "Largest response body"}
	RestFlameGraphEnabled      = Option[bool]{Key: "rest.flamegraph.enabled", Type: boolean(), Default: true, Doc: "Serve flame graphs (Flink: false)"}
	RestFlameGraphRefresh      = Option[time.Duration]{Key: "rest.flamegraph.refresh-interval", Type: duration(0), Default: 10 * time.Second, Doc: "Cache time of a flame graph (Flink: 1 min)"}
	RestAuthType               = Option[string]{Key: "rest.auth.type", Type: enum("none", "token"), Default: "none", Doc: "Client authentication"}
	RestAuthTokenFile          = Option[string]{Key: "rest.auth.token-file", Type: text(), Optional: true, Doc: "Token file, readable only by its owner. Unset: rest.token in the working directory"}
	RestAllowedHosts           = Option[[]string]{Key: "rest.allowed-hosts", Type: list(), Optional: true, Doc: "Additional accepted Host headers"}

	// Metrics and traces, see MetricReporters.
	MetricsReporters             = Option[[]string]{Key: "metrics.reporters", Type: list(), Optional: true, Doc: "Reporters to start. Unset: all configured"}
	MetricsReporter              = Option[map[string]string]{Key: "metrics.reporter", Type: dict(), Optional: true, Doc: "Settings per reporter; see docs/metrics.md"}
	MetricsQueryServicePort      = Option[Ports]{Key: "metrics.internal.query-service.port", Type: ports(), Default: Ports{{0, 0}}, Doc: "Port or range of the metrics RPC"}
	MetricsLatencyInterval       = Option[time.Duration]{Key: "metrics.latency.interval", Type: duration(0), Doc: "Time between latency markers; 0: none"}
	MetricsLatencyGranularity    = Option[string]{Key: "metrics.latency.granularity", Type: enum("single", "operator", "subtask"), Default: "operator", Doc: "How finely latency metrics distinguish sources"}
	MetricsLatencyHistorySize    = Option[int]{Key: "metrics.latency.history-size", Type: integer(1, 100_000), Default: 128, Doc: "Markers per latency histogram"}
	MetricsFetcherUpdateInterval = Option[time.Duration]{Key: "metrics.fetcher.update-interval", Type: duration(0), Default: 10 * time.Second, Doc: "Maximum age of metrics in REST"}
	TracesReporters              = Option[[]string]{Key: "traces.reporters", Type: list(), Optional: true, Doc: "Trace reporters to start. Unset: all configured"}
	TracesReporter               = Option[map[string]string]{Key: "traces.reporter", Type: dict(), Optional: true, Doc: "Settings per trace reporter; see docs/metrics.md"}

	// SQL gateway.
	SQLGatewaySessionMaxNum      = Option[int]{Key: "sql-gateway.session.max-num", Type: integer(0, math.MaxInt32), Default: 100, Doc: "Most open sessions (Flink: 1000000)"}
	SQLGatewaySessionIdleTimeout = Option[time.Duration]{Key: "sql-gateway.session.idle-timeout", Type: duration(0), Default: 10 * time.Minute, Doc: "Time without requests before a session closes; 0: never"}
	SQLGatewayBinary             = Option[string]{Key: "sql-gateway.binary", Type: text(), Optional: true, Doc: "Path of flink-go. Unset: the JobManager's binary, or beside it"}

	SQLGatewayQueryMemory  = Option[MemorySize]{Key: "sql-gateway.query.memory", Type: memory(128 << 20), Default: 512 << 20, Doc: "Memory of a query that runs without a job"}
	SQLGatewayQueryTimeout = Option[time.Duration]{Key: "sql-gateway.query.timeout", Type: duration(0), Default: 30 * time.Second, Doc: "Time for which such a query may compute without giving rows; 0: every query is a job"}

	PostgresPort                     = Option[Ports]{Key: "postgres.port", Type: ports(), Optional: true, Doc: "Port or range for PostgreSQL clients, on rest.bind-address. Unset: none"}
	SQLGatewayPostgresPort           = Option[Ports]{Key: "sql-gateway.postgres.port", Type: ports(), Optional: true, Doc: "Like postgres.port, but connections begin in Flink's dialect"}
	SQLGatewayPostgresMaxConnections = Option[int]{Key: "sql-gateway.postgres.max-connections", Type: integer(1, math.MaxInt32), Default: 64, Doc: "Most clients of each of these ports; each has a session"}

	// Web dashboard.
	WebSubmitEnable             = Option[bool]{Key: "web.submit.enable", Type: boolean(), Default: true, Doc: "Allow uploads through /jars, and the SQL gateway", Older: []string{"jobmanager.web.submit.enable"}}
	WebCancelEnable             = Option[bool]{Key: "web.cancel.enable", Type: boolean(), Default: true, Doc: "Allow cancel and stop"}
	WebRefreshInterval          = Option[time.Duration]{Key: "web.refresh-interval", Type: duration(0), Default: 3 * time.Second, Doc: "Dashboard polling period", Older: []string{"jobmanager.web.refresh-interval"}}
	WebUploadDir                = Option[string]{Key: "web.upload.dir", Type: text(), Optional: true, Doc: "Persistent directory for uploads", Older: []string{"jobmanager.web.upload.dir"}}
	WebTmpDir                   = Option[string]{Key: "web.tmpdir", Type: text(), Optional: true, Doc: "Scratch directory. Unset: the first of io.tmp.dirs", Older: []string{"jobmanager.web.tmpdir"}}
	WebLogPath                  = Option[string]{Key: "web.log.path", Type: text(), Optional: true, Doc: "JobManager log file served over REST", Older: []string{"jobmanager.web.log.path"}}
	WebTimeout                  = Option[time.Duration]{Key: "web.timeout", Type: duration(0), Default: 10 * time.Minute, Doc: "Server-side request timeout"}
	WebAccessControlAllowOrigin = Option[string]{Key: "web.access-control-allow-origin", Type: text(), Optional: true, Doc: "CORS header. Unset: cross-site requests are rejected", Older: []string{"jobmanager.web.access-control-allow-origin"}}
	WebCheckpointsHistory       = Option[int]{Key: "web.checkpoints.history", Type: integer(0, 10_000), Default: 10, Doc: "Checkpoints listed per job", Older: []string{"jobmanager.web.checkpoints.history"}}
	WebExceptionHistorySize     = Option[int]{Key: "web.exception-history-size", Type: integer(0, infinite), Default: 16, Doc: "Exceptions kept per job"}
	WebGetCancelEnable          = Option[bool]{Key: "web.get-cancel.enable", Type: boolean(), Doc: "Allow GET /jobs/:jobid/yarn-cancel, which invites CSRF"}

	// Job store.
	JobStoreExpirationTime       = Option[time.Duration]{Key: "jobstore.expiration-time", Type: seconds(), Default: time.Hour, Doc: "Retention of ended jobs; a plain number means seconds"}
	JobStoreMaxCapacity          = Option[int]{Key: "jobstore.max-capacity", Type: integer(0, infinite), Default: 1000, Doc: "Ended jobs kept (Flink: unlimited)"}
	JobStoreCacheSize            = Option[MemorySize]{Key: "jobstore.cache-size", Type: memory(0), Default: 50 << 20, Doc: "Total size of ended jobs kept"}
	JobManagerArchiveFSDir       = Option[string]{Key: "jobmanager.archive.fs.dir", Type: text(), Optional: true, Doc: "Path or URL for archives of ended jobs. Unset on a launched cluster: `archive` in the checkpoint directory"}
	HistoryServerArchiveFSDir    = Option[string]{Key: "historyserver.archive.fs.dir", Type: text(), Optional: true, Doc: "Archive directories that this JobManager serves, separated by commas"}
	HistoryServerRefreshInterval = Option[time.Duration]{Key: "historyserver.archive.fs.refresh-interval", Type: duration(time.Millisecond), Default: 10 * time.Second, Doc: "Time between scans of them"}
	BlobStorageDirectory         = Option[string]{Key: "blob.storage.directory", Type: text(), Optional: true, Doc: "Directory for job binaries"}

	// Heartbeats and RPC.
	HeartbeatInterval              = Option[time.Duration]{Key: "heartbeat.interval", Type: duration(time.Millisecond), Default: 10 * time.Second, Doc: "Heartbeat period"}
	HeartbeatTimeout               = Option[time.Duration]{Key: "heartbeat.timeout", Type: duration(time.Millisecond), Default: 50 * time.Second, Doc: "Time without heartbeats before a peer is lost"}
	HeartbeatRPCFailureThreshold   = Option[int]{Key: "heartbeat.rpc-failure-threshold", Type: integer(-1, infinite), Default: 2, Doc: "Failed heartbeats before a peer is lost"}
	PekkoAskTimeout                = Option[time.Duration]{Key: "pekko.ask.timeout", Type: duration(0), Default: 10 * time.Second, Doc: "RPC timeout", Older: []string{"akka.ask.timeout"}}
	ClusterServicesShutdownTimeout = Option[time.Duration]{Key: "cluster.services.shutdown-timeout", Type: duration(0), Default: 30 * time.Second, Doc: "Graceful shutdown timeout"}

	// High availability.
	HighAvailabilityType            = Option[string]{Key: "high-availability.type", Type: availabilityType(), Default: "NONE", Doc: "raft: several JobManagers; storage: one that recovers from the storage directory", Older: []string{"recovery.mode", "high-availability"}}
	HighAvailabilityClusterID       = Option[string]{Key: "high-availability.cluster-id", Type: text(), Default: "/default", Doc: "Cluster name; JobManagers of other clusters are rejected", Older: []string{"high-availability.zookeeper.path.namespace", "recovery.zookeeper.path.namespace"}}
	HighAvailabilityStorageDir      = Option[string]{Key: "high-availability.storageDir", Type: text(), Optional: true, Doc: "Shared path or URL for job binaries. Unset: replicated to a quorum", Older: []string{"high-availability.zookeeper.storageDir", "recovery.zookeeper.storageDir"}}
	HighAvailabilityTakeOverTimeout = Option[time.Duration]{Key: "high-availability.takeover-timeout", Type: duration(time.Millisecond), Default: 10 * time.Second, Doc: "Time a new leader waits for tasks before restarting them"}
	HighAvailabilityOrphanTimeout   = Option[time.Duration]{Key: "high-availability.orphan-timeout", Type: duration(0), Default: 10 * time.Minute, Doc: "Time tasks keep running without a leader"}
	RaftPeers                       = Option[[]Peer]{Key: "high-availability.raft.peers", Type: peers(), Optional: true, Doc: "Initial JobManagers, in the same order everywhere: id@host or id@host:rpc/raft/rest"}
	RaftID                          = Option[string]{Key: "high-availability.raft.id", Type: text(), Optional: true, Doc: "This peer. Unset: the one at jobmanager.rpc.address and jobmanager.rpc.port"}
	RaftJoin                        = Option[bool]{Key: "high-availability.raft.join", Type: boolean(), Doc: "Wait to be added to an existing cluster"}
	RaftDir                         = Option[string]{Key: "high-availability.raft.dir", Type: text(), Optional: true, Doc: "Registry directory. Unset: in the working directory"}
	RaftPort                        = Option[int]{Key: "high-availability.raft.port", Type: port(), Default: 6124, Doc: "Raft port"}
	RaftBindHost                    = Option[string]{Key: "high-availability.raft.bind-host", Type: text(), Default: "localhost", Doc: "Interface to listen on", Else: []string{"jobmanager.bind-host"}}
	RaftBindPort                    = Option[int]{Key: "high-availability.raft.bind-port", Type: port(), Optional: true, Doc: "Raft port bound behind NAT"}

	// Metrics and reporters.

	// Logs and PID files.
	EnvLogDir   = Option[string]{Key: "env.log.dir", Type: text(), Optional: true, Doc: "Log directory"}
	EnvLogLevel = Option[string]{Key: "env.log.level", Type: enum("TRACE", "DEBUG", "INFO", "WARN", "ERROR", "OFF"), Default: "INFO", Doc: "Log level"}
	EnvLogMax   = Option[int]{Key: "env.log.max", Type: integer(0, infinite), Default: 10, Doc: "Rotated log files kept"}
	EnvPidDir   = Option[string]{Key: "env.pid.dir", Type: text(), Default: "/tmp", Doc: "PID file directory"}

	// Job pipelines.
	NettyConnectorTopicStorage       = Option[string]{Key: "nettyconnector.registerserver.topic.storage", Type: registryPath(), Default: "/flink/nettyconnector", Doc: "Registry path of topics, equal on all processes"}
	NettyConnectorRegistryAddress    = Option[string]{Key: "nettyconnector.registerserver.address", Type: text(), Optional: true, Doc: "REST addresses of a registry shared between clusters, comma-separated"}
	NettyConnectorRegistryTokenFile  = Option[string]{Key: "nettyconnector.registerserver.token-file", Type: text(), Optional: true, Doc: "Its token, of role submit"}
	NettyConnectorRegistryTruststore = Option[string]{Key: "nettyconnector.registerserver.truststore", Type: text(), Optional: true, Doc: "Its CA; implies HTTPS"}
	NettyConnectorRegistryKeystore   = Option[string]{Key: "nettyconnector.registerserver.keystore", Type: text(), Optional: true, Doc: "Client certificate for it"}
	NettyConnectorRegistryLease      = Option[time.Duration]{Key: "nettyconnector.registerserver.lease", Type: duration(time.Second), Default: 30 * time.Second, Doc: "Time until a shared registry or ZooKeeper frees a vanished publisher's topics"}
	NettyConnectorZookeeperQuorum    = Option[string]{Key: "nettyconnector.registerserver.zookeeper.quorum", Type: text(), Optional: true, Doc: "ZooKeeper servers: host:port,host:port[/chroot]", Else: []string{"high-availability.zookeeper.quorum"}}
	NettyConnectorZookeeperTimeout   = Option[time.Duration]{Key: "nettyconnector.registerserver.zookeeper.session-timeout", Type: duration(time.Second), Default: time.Minute, Doc: "ZooKeeper session timeout"}
	NettyConnectorZookeeperUser      = Option[string]{Key: "nettyconnector.registerserver.zookeeper.user", Type: text(), Optional: true, Doc: "ZooKeeper user. Unset: topics are open to all"}
	NettyConnectorZookeeperAuth      = Option[string]{Key: "nettyconnector.registerserver.zookeeper.auth", Type: enum("digest", "sasl"), Optional: true, Doc: "sasl is DIGEST-MD5, which a server in FIPS mode refuses. Unset: digest"}
	NettyConnectorZookeeperPassword  = Option[string]{Key: "nettyconnector.registerserver.zookeeper.password", Type: text(), Optional: true, Doc: "Digest password"}
	NettyConnectorPortRange          = Option[Ports]{Key: "nettyconnector.sinkserver.port.range", Type: ports(), Default: Ports{{28444, 28943}}, Doc: "Publisher ports, one per subtask"}
	NettyConnectorSubnet             = Option[netip.Prefix]{Key: "nettyconnector.sinkserver.subnet", Type: subnet(), Optional: true, Doc: "Subnet that publishers listen in; 0.0.0.0/32: all. Unset: the advertised address"}
	NettyConnectorSSLEnabled         = Option[bool]{Key: "nettyconnector.ssl.enabled", Type: boolean(), Doc: "Encrypt pipelines; also needs security.ssl.internal.enabled"}
	NettyConnectorBufferMemory       = Option[MemorySize]{Key: "nettyconnector.buffer.memory", Type: memory(64 << 10), Optional: true, Doc: "Unacknowledged records in memory per subtask. Unset: 512 mb, at most 1/16 of worker memory and 1/4 over all slots"}
	NettyConnectorBufferDisk         = Option[MemorySize]{Key: "nettyconnector.buffer.disk", Type: memory(0), Default: 10 << 30, Doc: "Unacknowledged records on disk per subtask"}
	NettyConnectorOnMissing          = Option[string]{Key: "nettyconnector.subscriber.on-missing", Type: enum("error", "earliest", "latest"), Default: "error", Doc: "Response to records that are no longer retained"}
	NettyConnectorSubscriberTimeout  = Option[time.Duration]{Key: "nettyconnector.subscriber.timeout", Type: duration(0), Default: time.Hour, Doc: "Time before a disconnected subscriber is dropped"}

	// TLS and security.
	SSLInternalEnabled    = Option[bool]{Key: "security.ssl.internal.enabled", Type: boolean(), Doc: "Mutual TLS 1.3 between all processes", Older: []string{"security.ssl.enabled"}}
	SSLInternalKeystore   = Option[string]{Key: "security.ssl.internal.keystore", Type: text(), Optional: true, Doc: "PEM certificate and key, or their directory", Older: []string{"security.ssl.keystore"}}
	SSLInternalTruststore = Option[string]{Key: "security.ssl.internal.truststore", Type: text(), Optional: true, Doc: "PEM CA certificates. Unset: ca.pem or ca.crt beside the keystore", Older: []string{"security.ssl.truststore"}}
	SSLRestEnabled        = Option[bool]{Key: "security.ssl.rest.enabled", Type: boolean(), Doc: "HTTPS for REST, the dashboard and Prometheus"}
	SSLRestAuthentication = Option[bool]{Key: "security.ssl.rest.authentication-enabled", Type: boolean(), Doc: "Require client certificates there"}
	SSLRestKeystore       = Option[string]{Key: "security.ssl.rest.keystore", Type: text(), Optional: true, Doc: "PEM certificate and key of the server or client, or their directory", Else: []string{"security.ssl.internal.keystore"}}
	SSLRestTruststore     = Option[string]{Key: "security.ssl.rest.truststore", Type: text(), Optional: true, Doc: "PEM CA certificates, or their directory. Unset: the keystore's and the system's", Else: []string{"security.ssl.internal.truststore"}}
	SSLAuthority          = Option[string]{Key: "security.ssl.authority", Type: text(), Optional: true, Doc: "PEM CA with its key, for launched clusters. Unset: a new one"}
	SecurityInsecure      = Option[bool]{Key: "security.insecure", Type: boolean(), Doc: "Allow non-loopback listeners without TLS and authentication"}
	SecuritySQLRoots      = Option[[]string]{Key: "security.sql-roots", Type: list(), Optional: true, Doc: "Paths or URLs under which SQL on the cluster may read and write files. Unset: any but the cluster's own"}
	SecuritySQLCloudRole  = Option[bool]{Key: "security.sql-cloud-role", Type: boolean(), Doc: "Let SQL on the cluster log in to services such as MSK and Glue with the cluster's own AWS credentials"}
	SecurityStorageRoots  = Option[[]string]{Key: "security.storage-roots", Type: list(), Optional: true, Doc: "Paths or URLs under which clients may access savepoints. Unset: any"}
)

// RaftSnapshotThreshold bounds the registry's log, which keeps half as many entries after a snapshot.
var RaftSnapshotThreshold = Option[int]{
	Key: "high-availability.raft.snapshot-threshold", Type: integer(16, infinite), Default: 8192,
	Doc: "Changes of the registry after which it takes a snapshot and shortens its log",
}

// sections lists every option under the heading of its part of the reference page.
func sections() []section {
	return []section{
		{"JobManager", []definition{
			JobManagerRPCAddress, JobManagerRPCPort, JobManagerRPCBindPort, JobManagerBindHost, JobManagerResourceID,
			JobManagerExecutionFailoverStrategy, JobManagerMemoryProcessSize, JobManagerProbePort, ContainerizedMasterEnv}},
		{"TaskManager", []definition{
			TaskManagerHost, TaskManagerBindHost, TaskManagerRPCPort, TaskManagerRPCBindPort,
			TaskManagerDataPort, TaskManagerDataBindPort, TaskManagerProbePort, TaskManagerForwardOutput, TaskManagerHandOffTimeout,
			TaskManagerResourceID, TaskManagerNumberOfTaskSlots, TaskManagerRegistrationTimeout, TaskManagerSlotTimeout,
			TaskManagerLogPath, TaskCancellationTimeout, IOTmpDirs, ProcessWorkingDir,
			WorkerEnv, ContainerizedTaskManagerEnv, WorkerSandbox,
		}},
		{"Memory", []definition{
			TaskManagerMemoryProcessSize, TaskManagerMemoryManagedSize, TaskManagerMemoryManagedFraction,
			TaskManagerMemoryNetworkFraction,
		}},
		{"Network", []definition{
			TaskManagerMemorySegmentSize, ExecutionBufferTimeoutInterval,
		}},
		{"Slots", []definition{
			SlotRequestTimeout, SlotIdleTimeout, SlotManagerNumberOfSlotsMax,
			SlotManagerNumberOfSlotsMin, SlotManagerRedundantTaskManagerNum, ResourceManagerTaskManagerTimeout,
			ResourceManagerTaskManagerRegistrationTimeout, ResourceManagerStandaloneStartUpTime, ResourceManagerDriver,
		}},
		{"Execution", []definition{
			ParallelismDefault, PipelineName, PipelineMaxParallelism, PipelineSQLPlannerVersion, PipelineObjectReuse,
			PipelineRestoredOperatorIDs,
			PipelineOperatorChainingEnabled, PipelineAutoWatermarkInterval, PipelineGlobalJobParameters, ExecutionRuntimeMode,
			ExecutionBatchShuffleMode, ExecutionBatchAutoParallelism, ExecutionBatchMinParallelism, ExecutionBatchMaxParallelism,
			ExecutionBatchAvgDataVolumePerTask, ExecutionTarget,
			ExecutionShutdownOnAttachedExit, ExecutionRescaleTimeout, ClientHeartbeatInterval, ClientHeartbeatTimeout,
		}},
		{"Application mode and launches", []definition{
			ApplicationProgram, ApplicationArgs, ApplicationEnv, ApplicationUpgradeMode, ApplicationAllowNonRestoredState,
			ApplicationRestartNonce, ApplicationRevision, ExecutionShutdownOnApplicationFinish, ClusterLaunchTimeout,
			ClusterRevision, ClusterRolloutTimeout,
			ClusterVolumes, ExecutionCheckpointingAllowEphemeral,
		}},
		kubernetesSection(),
		yarnSection(),
		mesosSection(),
		schedulerSection(),
		autoscalerSection(),
		savepointsSection(),
		{"Restart strategies", []definition{
			RestartStrategyType, RestartStrategyFixedDelayAttempts, RestartStrategyFixedDelayDelay,
			RestartStrategyFailureRateMaxFailuresPerInterval, RestartStrategyFailureRateFailureRateInterval,
			RestartStrategyFailureRateDelay, RestartStrategyExponentialDelayInitialBackoff,
			RestartStrategyExponentialDelayMaxBackoff, RestartStrategyExponentialDelayBackoffMultiplier,
			RestartStrategyExponentialDelayJitterFactor, RestartStrategyExponentialDelayResetBackoffThreshold,
			RestartStrategyExponentialDelayAttemptsBeforeResetBackoff,
		}},
		{"Checkpoints and savepoints", []definition{
			ExecutionCheckpointingInterval, ExecutionCheckpointingMode, ExecutionCheckpointingTimeout, ExecutionCheckpointingMinPause,
			ExecutionCheckpointingMaxConcurrentCheckpoints, ExecutionCheckpointingTolerableFailures, ExecutionCheckpointingRetention,
			ExecutionCheckpointingIntervalDuringIdle,
			ExecutionCheckpointingNumRetained, ExecutionCheckpointingMaxUnsettled, ExecutionCheckpointingDir, ExecutionCheckpointingSavepointDir, ExecutionCheckpointingStorage,
			ExecutionCheckpointingIncremental, ExecutionCheckpointingUnaligned, ExecutionCheckpointingAlignedTimeout,
			ExecutionCheckpointingAfterTasksFinish, ExecutionCheckpointingInlineThreshold, ExecutionCheckpointingLocalBackup,
			ExecutionStateRecoveryPath, ExecutionStateRecoveryIgnoreUnclaimed, ExecutionStateRecoveryAtOnce, ExecutionStateRecoveryClaimMode, ExecutionStateRecoveryFromLocal,
			ExecutionStateRecoveryResume,
		}},
		{"Remote storage", []definition{
			S3Endpoint, S3Region, S3PathStyleAccess, S3AccessKey, S3SecretKey,
			S3EncryptionAlgorithm, S3EncryptionKey, S3SSEEnabled, S3SSEType, EnvHadoopConfDir,
			KerberosKeytab, KerberosPrincipal, KerberosConfPath,
		}},
		{"State", []definition{
			StateBackendType, StateBackendPebbleLocalDir,
		}},
		{"REST endpoint", []definition{
			RestAddress, RestPort, RestBindAddress, RestBindPort, RestPath, RestConnectionTimeout,
			RestIdlenessTimeout, RestRetryMaxAttempts, RestRetryDelay, RestAwaitLeaderTimeout, RestAsyncStoreDuration,
			RestServerMaxContentLength, RestClientMaxContentLength, RestFlameGraphEnabled, RestFlameGraphRefresh, RestAuthType, RestAuthTokenFile, RestAllowedHosts,
		}},
		sqlSection(),
		{"SQL queries without a job", []definition{SQLGatewayQueryMemory, SQLGatewayQueryTimeout}},
		{"SQL gateway", []definition{
			SQLGatewaySessionMaxNum, SQLGatewaySessionIdleTimeout, SQLGatewayBinary, PostgresPort, SQLGatewayPostgresPort,
			SQLGatewayPostgresMaxConnections,
		}},
		{"Web dashboard", []definition{
			WebSubmitEnable, WebCancelEnable, WebRefreshInterval, WebUploadDir, WebTmpDir, WebLogPath, WebTimeout,
			WebAccessControlAllowOrigin, WebCheckpointsHistory, WebExceptionHistorySize, WebGetCancelEnable,
		}},
		{"Job store", []definition{
			JobStoreExpirationTime, JobStoreMaxCapacity, JobStoreCacheSize, JobManagerArchiveFSDir,
			HistoryServerArchiveFSDir, HistoryServerRefreshInterval, BlobStorageDirectory,
		}},
		{"Heartbeats and RPC", []definition{
			HeartbeatInterval, HeartbeatTimeout, HeartbeatRPCFailureThreshold, PekkoAskTimeout,
			ClusterServicesShutdownTimeout,
		}},
		{"High availability", []definition{
			HighAvailabilityType, HighAvailabilityClusterID, HighAvailabilityStorageDir, HighAvailabilityTakeOverTimeout, HighAvailabilityOrphanTimeout,
			HighAvailabilityStartEmpty, RegistryBackupInterval, RegistryBackupDir, RegistryBackupRetained,
			RegistryBackupKeyFile,
			RaftPeers, RaftID, RaftJoin, RaftDir, RaftPort, RaftBindHost, RaftBindPort, RaftSnapshotThreshold,
		}},
		{"Metrics and reporters", []definition{
			MetricsReporters, MetricsReporter, MetricsQueryServicePort, MetricsFetcherUpdateInterval, MetricsLatencyInterval, MetricsLatencyGranularity, MetricsLatencyHistorySize, TracesReporters, TracesReporter,
		}},
		{"Logs and PID files", []definition{
			EnvLogDir, EnvLogLevel, EnvLogMax, EnvPidDir,
		}},
		{"Job pipelines", []definition{
			NettyConnectorRegistryAddress, NettyConnectorRegistryTokenFile, NettyConnectorRegistryTruststore, NettyConnectorRegistryKeystore, NettyConnectorRegistryLease,
			NettyConnectorTopicStorage, NettyConnectorZookeeperQuorum, NettyConnectorZookeeperTimeout, NettyConnectorZookeeperUser, NettyConnectorZookeeperAuth, NettyConnectorZookeeperPassword,
			NettyConnectorPortRange, NettyConnectorSubnet, NettyConnectorSSLEnabled,
			NettyConnectorBufferMemory, NettyConnectorBufferDisk, NettyConnectorSubscriberTimeout, NettyConnectorOnMissing,
		}},
		{"TLS and security", []definition{
			SSLInternalEnabled, SSLInternalKeystore, SSLInternalTruststore, SSLRestEnabled, SSLRestAuthentication, SSLRestKeystore, SSLRestTruststore,
			SSLInternalFingerprints, SSLRestFingerprints, SSLProtocols, SSLAlgorithms,
			SSLAuthority, SecurityInsecure, SecurityStorageRoots, SecuritySQLRoots, SecuritySQLCloudRole,
		}},
	}
}

type section struct {
	title   string
	options []definition
}
