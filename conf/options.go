package conf

import (
	"math"
	"net/netip"
	"time"
)

// The options in force, by component, in the order of the reference page. Defaults are Flink's unless the option says why not.
var (
	// JobManager (RPC, processes, scheduler).
	JobManagerRPCAddress                = Option[string]{Key: "jobmanager.rpc.address", Type: text(), Default: "localhost", Doc: "host where TaskManagers find the JobManager"}
	JobManagerRPCPort                   = Option[int]{Key: "jobmanager.rpc.port", Type: port(), Default: 6123, Doc: "port of the internal RPC"}
	JobManagerRPCBindPort               = Option[int]{Key: "jobmanager.rpc.bind-port", Type: port(), Optional: true, Doc: "port really bound behind NAT"}
	JobManagerBindHost                  = Option[string]{Key: "jobmanager.bind-host", Type: text(), Default: "localhost", Doc: "local interface the JobManager listens on"}
	JobManagerResourceID                = Option[string]{Key: "jobmanager.resource-id", Type: text(), Optional: true, Doc: "fixed identity of this JobManager"}
	JobManagerExecutionFailoverStrategy = Option[string]{Key: "jobmanager.execution.failover-strategy", Type: enum("region", "full"), Default: "region", Doc: "restart region only or whole job"}

	// TaskManager.
	TaskManagerHost                = Option[string]{Key: "taskmanager.host", Type: text(), Optional: true, Doc: "address a TaskManager announces; unset: the one it is bound to, or, if that is 0.0.0.0, the one from which it reaches the JobManagers"}
	TaskManagerBindHost            = Option[string]{Key: "taskmanager.bind-host", Type: text(), Default: "localhost", Doc: "local interface a TaskManager listens on"}
	TaskManagerRPCPort             = Option[Ports]{Key: "taskmanager.rpc.port", Type: ports(), Default: Ports{{0, 0}}, Doc: "RPC port of a TaskManager, range allowed"}
	TaskManagerDataPort            = Option[int]{Key: "taskmanager.data.port", Type: port(), Doc: "port of the data exchange of a TaskManager"}
	TaskManagerDataBindPort        = Option[Ports]{Key: "taskmanager.data.bind-port", Type: ports(), Optional: true, Doc: "data port bound behind NAT"}
	TaskManagerResourceID          = Option[string]{Key: "taskmanager.resource-id", Type: text(), Optional: true, Doc: "fixed identity of this TaskManager"}
	TaskManagerNumberOfTaskSlots   = Option[int]{Key: "taskmanager.numberOfTaskSlots", Type: integer(1, 32768), Default: 1, Doc: "slots of one TaskManager"}
	TaskManagerRegistrationTimeout = Option[time.Duration]{Key: "taskmanager.registration.timeout", Type: duration(0), Default: 5 * time.Minute, Doc: "a TaskManager ends when it reaches no JobManager for so long", Older: []string{"taskmanager.maxRegistrationDuration"}}
	TaskManagerSlotTimeout         = Option[time.Duration]{Key: "taskmanager.slot.timeout", Type: duration(0), Default: 10 * time.Second, Doc: "inactive slot is freed after", Else: []string{"pekko.ask.timeout"}}
	TaskManagerLogPath             = Option[string]{Key: "taskmanager.log.path", Type: text(), Optional: true, Doc: "file served as the log of the TaskManager; unset: the log in env.log.dir"}
	TaskCancellationTimeout        = Option[time.Duration]{Key: "task.cancellation.timeout", Type: duration(0), Default: 3 * time.Minute, Doc: "a worker whose tasks ignore a cancel for so long is killed"}
	IOTmpDirs                      = Option[[]string]{Key: "io.tmp.dirs", Type: list(), Optional: true, Doc: "spill and scratch directories; unset: the system's", Older: []string{"taskmanager.tmp.dirs"}}
	ProcessWorkingDir              = Option[string]{Key: "process.working-dir", Type: text(), Optional: true, Doc: "base folder for process state; unset: the first of io.tmp.dirs"}
	WorkerEnv                      = Option[[]string]{Key: "worker.env", Type: list(), Default: storageVariables(), Doc: "environment variables of a TaskManager that its workers see, if set; they write checkpoints themselves"}
	WorkerSandbox                  = Option[string]{Key: "worker.sandbox", Type: enum("auto", "on", "off"), Default: "auto", Doc: "confines workers: auto as far as the system can, on refuses to start where it cannot"}

	// TaskManager memory (shown on the UI memory page, budget for a Go worker).
	TaskManagerMemoryProcessSize     = Option[MemorySize]{Key: "taskmanager.memory.process.size", Type: memory(32 << 20), Optional: true, Doc: "memory of all workers of a TaskManager; unset: what the machine or its cgroup has"}
	TaskManagerMemoryManagedSize     = Option[MemorySize]{Key: "taskmanager.memory.managed.size", Type: memory(0), Optional: true, Doc: "memory that state on disk may use, of all slots of a TaskManager together; unset: taskmanager.memory.managed.fraction of taskmanager.memory.process.size, or 128 mb per slot if that is not set either", Older: []string{"taskmanager.memory.size"}}
	TaskManagerMemoryManagedFraction = Option[float64]{Key: "taskmanager.memory.managed.fraction", Type: number(0, 1), Default: 0.4, Doc: "share of taskmanager.memory.process.size that state on disk may use"}

	// Network, buffers, back-pressure.
	TaskManagerMemorySegmentSize   = Option[MemorySize]{Key: "taskmanager.memory.segment-size", Type: memory(4 << 10), Default: 32 << 10, Doc: "size of one network buffer"}
	ExecutionBufferTimeoutInterval = Option[time.Duration]{Key: "execution.buffer-timeout.interval", Type: duration(0), Default: 150 * time.Microsecond, Doc: "longest wait of a record in a part-filled buffer (Flink: 100 ms); an idle task flushes at once when it is 0", Older: []string{"execution.buffer-timeout"}}

	// Slots and the resource manager.
	SlotRequestTimeout                            = Option[time.Duration]{Key: "slot.request.timeout", Type: duration(0), Default: 5 * time.Minute, Doc: "pending slot request fails after"}
	SlotIdleTimeout                               = Option[time.Duration]{Key: "slot.idle.timeout", Type: duration(0), Default: 50 * time.Second, Doc: "idle slot returns from pool"}
	SlotManagerNumberOfSlotsMax                   = Option[int]{Key: "slotmanager.number-of-slots.max", Type: integer(0, infinite), Default: infinite, Doc: "upper limit of cluster slots"}
	SlotManagerNumberOfSlotsMin                   = Option[int]{Key: "slotmanager.number-of-slots.min", Type: integer(0, infinite), Doc: "slots kept even when idle"}
	SlotManagerRedundantTaskManagerNum            = Option[int]{Key: "slotmanager.redundant-taskmanager-num", Type: integer(0, infinite), Doc: "spare TaskManagers kept ready"}
	ResourceManagerTaskManagerTimeout             = Option[time.Duration]{Key: "resourcemanager.taskmanager-timeout", Type: duration(0), Default: 30 * time.Second, Doc: "a TaskManager that is idle for so long is released", Older: []string{"slotmanager.taskmanager-timeout"}}
	ResourceManagerTaskManagerRegistrationTimeout = Option[time.Duration]{Key: "resourcemanager.taskmanager-registration.timeout", Type: duration(0), Default: 5 * time.Minute, Doc: "a TaskManager that was started must register within", Else: []string{"taskmanager.registration.timeout"}}
	ResourceManagerStandaloneStartUpTime          = Option[time.Duration]{Key: "resourcemanager.standalone.start-up-time", Type: duration(0), Optional: true, Doc: "grace period before failing requests"}
	ResourceManagerDriver                         = Option[string]{Key: "resourcemanager.driver", Type: enum("standalone", "process"), Default: "standalone", Doc: "standalone waits for TaskManagers, process starts them on this machine when slots are wanted"}

	// Parallelism, pipeline, execution.
	ParallelismDefault              = Option[int]{Key: "parallelism.default", Type: integer(1, 32768), Default: 1, Doc: "operator parallelism when unset"}
	PipelineName                    = Option[string]{Key: "pipeline.name", Type: text(), Optional: true, Doc: "job name shown everywhere"}
	PipelineMaxParallelism          = Option[int]{Key: "pipeline.max-parallelism", Type: integer(-1, 32768), Default: -1, Doc: "number of key groups cap"}
	PipelineObjectReuse             = Option[bool]{Key: "pipeline.object-reuse", Type: boolean(), Doc: "chained operators pass records without a deep copy; functions must not change or keep the slices, maps and pointers of their input"}
	PipelineOperatorChainingEnabled = Option[bool]{Key: "pipeline.operator-chaining.enabled", Type: boolean(), Default: true, Doc: "fuse neighbors into one task", Older: []string{"pipeline.operator-chaining"}}
	PipelineAutoWatermarkInterval   = Option[time.Duration]{Key: "pipeline.auto-watermark-interval", Type: duration(0), Optional: true, Doc: "time between two watermarks of a source (Flink: 200 ms); 0: only those that records carry; unset: when there is nothing more to read, and every 5 ms while there is"}
	PipelineGlobalJobParameters     = Option[map[string]string]{Key: "pipeline.global-job-parameters", Type: dict(), Optional: true, Doc: "user key values for UI"}
	ExecutionRuntimeMode            = Option[string]{Key: "execution.runtime-mode", Type: enum("STREAMING", "BATCH"), Default: "STREAMING", Doc: "BATCH: keyed aggregates emit final values only"}
	ExecutionTarget                 = Option[string]{Key: "execution.target", Type: enum("remote", "local", "per-job"), Optional: true, Doc: "where run submits to: remote, local or per-job"}
	ExecutionShutdownOnAttachedExit = Option[bool]{Key: "execution.shutdown-on-attached-exit", Type: boolean(), Doc: "a job ends with the client that waits for it: when that is interrupted, or is silent for client.heartbeat.timeout"}
	ClientHeartbeatInterval         = Option[time.Duration]{Key: "client.heartbeat.interval", Type: duration(time.Millisecond), Default: 30 * time.Second, Doc: "how often such a client says that it is there"}
	ClientHeartbeatTimeout          = Option[time.Duration]{Key: "client.heartbeat.timeout", Type: duration(time.Millisecond), Default: 3 * time.Minute, Doc: "silence after which its job is cancelled"}

	// Restart strategies.
	RestartStrategyType                                       = Option[string]{Key: "restart-strategy.type", Type: restartType(), Default: "exponential-delay", Doc: "none, fixed-delay, failure-rate, exponential-delay", Older: []string{"restart-strategy"}}
	RestartStrategyFixedDelayAttempts                         = Option[int]{Key: "restart-strategy.fixed-delay.attempts", Type: integer(0, infinite), Default: 1, Doc: "restarts before the job fails"}
	RestartStrategyFixedDelayDelay                            = Option[time.Duration]{Key: "restart-strategy.fixed-delay.delay", Type: duration(0), Default: time.Second, Doc: "wait between two restarts"}
	RestartStrategyFailureRateMaxFailuresPerInterval          = Option[int]{Key: "restart-strategy.failure-rate.max-failures-per-interval", Type: integer(0, infinite), Default: 1, Doc: "failures allowed in one window"}
	RestartStrategyFailureRateFailureRateInterval             = Option[time.Duration]{Key: "restart-strategy.failure-rate.failure-rate-interval", Type: duration(0), Default: time.Minute, Doc: "length of that window"}
	RestartStrategyFailureRateDelay                           = Option[time.Duration]{Key: "restart-strategy.failure-rate.delay", Type: duration(0), Default: time.Second, Doc: "wait between two restarts"}
	RestartStrategyExponentialDelayInitialBackoff             = Option[time.Duration]{Key: "restart-strategy.exponential-delay.initial-backoff", Type: duration(0), Default: time.Second, Doc: "first wait before restart"}
	RestartStrategyExponentialDelayMaxBackoff                 = Option[time.Duration]{Key: "restart-strategy.exponential-delay.max-backoff", Type: duration(0), Default: time.Minute, Doc: "largest wait before restart"}
	RestartStrategyExponentialDelayBackoffMultiplier          = Option[float64]{Key: "restart-strategy.exponential-delay.backoff-multiplier", Type: number(1, math.Inf(1)), Default: 1.5, Doc: "growth of the wait"}
	RestartStrategyExponentialDelayJitterFactor               = Option[float64]{Key: "restart-strategy.exponential-delay.jitter-factor", Type: number(0, 1), Default: 0.1, Doc: "random share of the wait"}
	RestartStrategyExponentialDelayResetBackoffThreshold      = Option[time.Duration]{Key: "restart-strategy.exponential-delay.reset-backoff-threshold", Type: duration(0), Default: time.Hour, Doc: "healthy time resets the wait"}
	RestartStrategyExponentialDelayAttemptsBeforeResetBackoff = Option[int]{Key: "restart-strategy.exponential-delay.attempts-before-reset-backoff", Type: integer(0, infinite), Default: infinite, Doc: "failures allowed before giving up"}

	// Fault tolerance: checkpoints.
	ExecutionCheckpointingInterval                 = Option[time.Duration]{Key: "execution.checkpointing.interval", Type: checkpointInterval(), Optional: true, Doc: "time between two checkpoints, at least 10 ms; 0: none; unset: jobs that set none take none. No folder has to be configured with it"}
	ExecutionCheckpointingMode                     = Option[string]{Key: "execution.checkpointing.mode", Type: enum("EXACTLY_ONCE", "AT_LEAST_ONCE"), Default: "EXACTLY_ONCE", Doc: "what a record counts after a failure: once, or once or more"}
	ExecutionCheckpointingTimeout                  = Option[time.Duration]{Key: "execution.checkpointing.timeout", Type: duration(10 * time.Millisecond), Default: 10 * time.Minute, Doc: "a checkpoint that is not complete by then is given up"}
	ExecutionCheckpointingMinPause                 = Option[time.Duration]{Key: "execution.checkpointing.min-pause", Type: duration(0), Doc: "least time from the end of a checkpoint to the next one"}
	ExecutionCheckpointingMaxConcurrentCheckpoints = Option[int]{Key: "execution.checkpointing.max-concurrent-checkpoints", Type: integer(1, 1000), Default: 1, Doc: "checkpoints that may be under way at once. A task writes the state of one at a time: when the barrier of the next comes, it first writes what is left, and reads nothing meanwhile"}
	ExecutionCheckpointingTolerableFailures        = Option[int]{Key: "execution.checkpointing.tolerable-failed-checkpoints", Type: integer(0, infinite), Default: infinite, Doc: "checkpoints that may fail in a row before the job does (Flink: 0); by default it goes on without, and says why"}
	ExecutionCheckpointingRetention                = Option[string]{Key: "execution.checkpointing.externalized-checkpoint-retention", Type: enum("NO_EXTERNALIZED_CHECKPOINTS", "DELETE_ON_CANCELLATION", "RETAIN_ON_CANCELLATION"), Default: "NO_EXTERNALIZED_CHECKPOINTS", Doc: "what becomes of the last checkpoints of a job that was canceled or failed: removed, kept if it failed, kept"}
	ExecutionCheckpointingNumRetained              = Option[int]{Key: "execution.checkpointing.num-retained", Type: integer(1, 1000), Default: 1, Doc: "complete checkpoints that are kept", Older: []string{"state.checkpoints.num-retained"}}
	ExecutionCheckpointingMaxUnsettled             = Option[int]{Key: "execution.checkpointing.max-unsettled-checkpoints", Type: integer(1, 1000), Default: 10, Doc: "complete checkpoints that may wait until the jobs that this one reads from can take nothing back any more; beyond it no new one begins"}
	ExecutionCheckpointingDir                      = Option[string]{Key: "execution.checkpointing.dir", Type: text(), Optional: true, Doc: "folder of checkpoints, a path or a URL (file, s3, gs, hdfs, mem) that JobManager and TaskManagers reach; unset: the folder checkpoints in the working directory of the JobManager, which only processes of the same machine reach", Older: []string{"state.checkpoints.dir", "state.backend.fs.checkpointdir"}}
	ExecutionCheckpointingSavepointDir             = Option[string]{Key: "execution.checkpointing.savepoint-dir", Type: text(), Optional: true, Doc: "folder of savepoints for which no other is named, a path or a URL", Older: []string{"state.savepoints.dir", "savepoints.state.backend.fs.dir"}}
	ExecutionCheckpointingStorage                  = Option[string]{Key: "execution.checkpointing.storage", Type: enum("jobmanager", "filesystem"), Default: "filesystem", Doc: "both mean files in execution.checkpointing.dir; small state is kept in the metadata in any case", Older: []string{"state.checkpoint-storage"}}
	ExecutionCheckpointingIncremental              = Option[bool]{Key: "execution.checkpointing.incremental", Type: boolean(), Default: true, Doc: "checkpoints of state on disk share files with earlier ones (Flink: false)", Older: []string{"state.backend.incremental"}}
	ExecutionCheckpointingUnaligned                = Option[bool]{Key: "execution.checkpointing.unaligned.enabled", Type: boolean(), Doc: "barriers overtake records that wait between tasks, which become part of the checkpoint", Older: []string{"execution.checkpointing.unaligned"}}
	ExecutionCheckpointingAlignedTimeout           = Option[time.Duration]{Key: "execution.checkpointing.aligned-checkpoint-timeout", Type: duration(0), Doc: "an aligned barrier that waits for so long becomes unaligned; 0: at once where unaligned checkpoints are enabled, else never", Older: []string{"execution.checkpointing.alignment-timeout"}}
	ExecutionCheckpointingAfterTasksFinish         = Option[bool]{Key: "execution.checkpointing.checkpoints-after-tasks-finish", Type: boolean(), Default: true, Doc: "checkpoints go on when some tasks have ended; false is not available", Older: []string{"execution.checkpointing.checkpoints-after-tasks-finish.enabled"}}
	ExecutionCheckpointingInlineThreshold          = Option[MemorySize]{Key: "execution.checkpointing.data-inline-threshold", Type: memoryUpTo(1 << 20), Default: 20 << 10, Doc: "state of a subtask up to this size is kept in the metadata instead of a file", Older: []string{"state.storage.fs.memory-threshold", "state.backend.fs.memory-threshold"}}
	ExecutionCheckpointingLocalBackup              = Option[bool]{Key: "execution.checkpointing.local-backup.enabled", Type: boolean(), Default: true, Doc: "TaskManagers keep what they wrote for the last checkpoint, so that a task that comes back need not fetch it (Flink: false)", Else: []string{"execution.state-recovery.from-local"}}

	// Fault tolerance: where a job starts from.
	ExecutionStateRecoveryPath            = Option[string]{Key: "execution.state-recovery.path", Type: text(), Optional: true, Doc: "savepoint or checkpoint that the job starts from", Older: []string{"execution.savepoint.path"}}
	ExecutionStateRecoveryIgnoreUnclaimed = Option[bool]{Key: "execution.state-recovery.ignore-unclaimed-state", Type: boolean(), Doc: "drop state of operators that the program no longer has; else the job is refused", Older: []string{"execution.savepoint.ignore-unclaimed-state"}}
	ExecutionStateRecoveryAtOnce          = Option[int]{Key: "execution.state-recovery.max-concurrent-restores", Type: integer(1, 1_000_000), Default: 256, Doc: "subtasks of a job that read their state at the same time after a great loss; the others wait until these run, so that the storage is not overrun"}
	ExecutionStateRecoveryClaimMode       = Option[string]{Key: "execution.state-recovery.claim-mode", Type: enum("NO_CLAIM", "CLAIM"), Default: "NO_CLAIM", Doc: "CLAIM: what the job started from is its own now, and removed when it is not needed any more", Older: []string{"execution.savepoint-restore-mode"}}
	ExecutionStateRecoveryFromLocal       = Option[bool]{Key: "execution.state-recovery.from-local", Type: boolean(), Default: true, Doc: "a task that comes back to its TaskManager reads what that kept (Flink: false)", Older: []string{"state.backend.local-recovery"}}

	// State.
	StateBackendType           = Option[string]{Key: "state.backend.type", Type: stateBackend(), Default: "hashmap", Doc: "where keyed state is kept: hashmap (memory) or pebble (local disk, for state larger than memory; rocksdb means the same)", Older: []string{"state.backend"}}
	StateBackendPebbleLocalDir = Option[string]{Key: "state.backend.pebble.localdir", Type: text(), Optional: true, Doc: "folder for state on disk; unset: the working directory of the worker", Older: []string{"state.backend.rocksdb.localdir"}}

	// REST endpoint.
	RestAddress                = Option[string]{Key: "rest.address", Type: text(), Default: "localhost", Doc: "address that clients use; of several JobManagers each has that in high-availability.raft.peers", Else: []string{"jobmanager.rpc.address"}}
	RestPort                   = Option[int]{Key: "rest.port", Type: port(), Default: 8081, Doc: "port that clients use", Older: []string{"web.port"}}
	RestBindAddress            = Option[string]{Key: "rest.bind-address", Type: text(), Default: "localhost", Doc: "interface the server listens on", Older: []string{"jobmanager.web.address"}, Else: []string{"web.address"}}
	RestBindPort               = Option[Ports]{Key: "rest.bind-port", Type: ports(), Default: Ports{{8081, 8081}}, Doc: "port or range really bound", Older: []string{"jobmanager.web.port"}, Else: []string{"rest.port"}}
	RestPath                   = Option[string]{Key: "rest.path", Type: text(), Optional: true, Doc: "client: path part of the address"}
	RestConnectionTimeout      = Option[time.Duration]{Key: "rest.connection-timeout", Type: duration(0), Default: 15 * time.Second, Doc: "client connect gives up"}
	RestIdlenessTimeout        = Option[time.Duration]{Key: "rest.idleness-timeout", Type: duration(0), Default: 5 * time.Minute, Doc: "idle connection is closed"}
	RestRetryMaxAttempts       = Option[int]{Key: "rest.retry.max-attempts", Type: integer(0, infinite), Default: 20, Doc: "client retries on connection trouble"}
	RestRetryDelay             = Option[time.Duration]{Key: "rest.retry.delay", Type: duration(0), Default: 3 * time.Second, Doc: "client wait between retries"}
	RestAwaitLeaderTimeout     = Option[time.Duration]{Key: "rest.await-leader-timeout", Type: duration(0), Default: 5 * time.Second, Doc: "a request waits so long for a JobManager that leads (Flink: 30 s), then the answer is 503"}
	RestAsyncStoreDuration     = Option[time.Duration]{Key: "rest.async.store-duration", Type: duration(0), Default: 5 * time.Minute, Doc: "how long the outcome of a savepoint and the like can be asked for"}
	RestServerMaxContentLength = Option[int]{Key: "rest.server.max-content-length", Type: integer(1, infinite), Default: 104857600, Doc: "largest request body accepted"}
	RestClientMaxContentLength = Option[int]{Key: "rest.client.max-content-length", Type: integer(1, infinite), Default: 104857600, Doc: "largest answer a client takes"}
	RestFlameGraphEnabled      = Option[bool]{Key: "rest.flamegraph.enabled", Type: boolean(), Default: true, Doc: "where tasks spend their time can be asked for (Flink: false)"}
	RestFlameGraphRefresh      = Option[time.Duration]{Key: "rest.flamegraph.refresh-interval", Type: duration(0), Default: 10 * time.Second, Doc: "how long a flame graph is shown before another one is taken (Flink: 1 min)"}
	RestAuthType               = Option[string]{Key: "rest.auth.type", Type: enum("none", "token"), Default: "none", Doc: "who may use REST: everybody who reaches it, or who sends the bearer token"}
	RestAuthTokenFile          = Option[string]{Key: "rest.auth.token-file", Type: text(), Optional: true, Doc: "file with the token, readable by its owner only; unset: rest.token in the working directory"}
	RestAllowedHosts           = Option[[]string]{Key: "rest.allowed-hosts", Type: list(), Optional: true, Doc: "names under which REST is called, besides its own addresses; protects against DNS rebinding"}

	// Metrics and traces, see MetricReporters.
	MetricsReporters             = Option[[]string]{Key: "metrics.reporters", Type: list(), Optional: true, Doc: "names of the reporters to start; unset: all that have a factory.class"}
	MetricsReporter              = Option[map[string]string]{Key: "metrics.reporter", Type: dict(), Optional: true, Doc: "settings of reporters: metrics.reporter.<name>.factory.class (prometheus, or Flink's name of it), .port, .host and more, see docs/metrics.md"}
	MetricsLatencyInterval       = Option[time.Duration]{Key: "metrics.latency.interval", Type: duration(0), Doc: "time between two latency markers of a source, which measure how long records take to each operator; 0: none"}
	MetricsLatencyGranularity    = Option[string]{Key: "metrics.latency.granularity", Type: enum("single", "operator", "subtask"), Default: "operator", Doc: "what latencies are told apart by: nothing, the source, or the subtask of the source; always by operator and subtask that the markers come to"}
	MetricsLatencyHistorySize    = Option[int]{Key: "metrics.latency.history-size", Type: integer(1, 100_000), Default: 128, Doc: "how many of the latest markers a distribution of latencies is about"}
	MetricsFetcherUpdateInterval = Option[time.Duration]{Key: "metrics.fetcher.update-interval", Type: duration(0), Default: 10 * time.Second, Doc: "how old the metrics may be that REST shows"}
	TracesReporters              = Option[[]string]{Key: "traces.reporters", Type: list(), Optional: true, Doc: "names of the reporters of traces to start; unset: all that have a factory.class"}
	TracesReporter               = Option[map[string]string]{Key: "traces.reporter", Type: dict(), Optional: true, Doc: "settings of reporters of traces: traces.reporter.<name>.factory.class (otel, or Flink's name of it), .exporter.endpoint and more, see docs/metrics.md"}

	// Web dashboard.
	WebSubmitEnable             = Option[bool]{Key: "web.submit.enable", Type: boolean(), Default: true, Doc: "jar upload page on or off", Older: []string{"jobmanager.web.submit.enable"}}
	WebCancelEnable             = Option[bool]{Key: "web.cancel.enable", Type: boolean(), Default: true, Doc: "cancel button on or off"}
	WebRefreshInterval          = Option[time.Duration]{Key: "web.refresh-interval", Type: duration(0), Default: 3 * time.Second, Doc: "UI poll period, job cache age", Older: []string{"jobmanager.web.refresh-interval"}}
	WebUploadDir                = Option[string]{Key: "web.upload.dir", Type: text(), Optional: true, Doc: "uploaded jars survive restarts here", Older: []string{"jobmanager.web.upload.dir"}}
	WebTmpDir                   = Option[string]{Key: "web.tmpdir", Type: text(), Optional: true, Doc: "scratch folder of the REST server; unset: the first of io.tmp.dirs", Older: []string{"jobmanager.web.tmpdir"}}
	WebLogPath                  = Option[string]{Key: "web.log.path", Type: text(), Optional: true, Doc: "file served as the log of the JobManager", Older: []string{"jobmanager.web.log.path"}}
	WebTimeout                  = Option[time.Duration]{Key: "web.timeout", Type: duration(0), Default: 10 * time.Minute, Doc: "server side request gives up"}
	WebAccessControlAllowOrigin = Option[string]{Key: "web.access-control-allow-origin", Type: text(), Optional: true, Doc: "CORS header on each answer; unset: none is sent, and pages of other sites are refused", Older: []string{"jobmanager.web.access-control-allow-origin"}}
	WebCheckpointsHistory       = Option[int]{Key: "web.checkpoints.history", Type: integer(0, 10_000), Default: 10, Doc: "checkpoints listed per job", Older: []string{"jobmanager.web.checkpoints.history"}}
	WebExceptionHistorySize     = Option[int]{Key: "web.exception-history-size", Type: integer(0, infinite), Default: 16, Doc: "exceptions kept per job"}
	WebGetCancelEnable          = Option[bool]{Key: "web.get-cancel.enable", Type: boolean(), Doc: "lets GET /jobs/:jobid/yarn-cancel cancel, as the dashboard of Flink does; a GET that changes something invites CSRF"}

	// Job store, results, cleanup.
	JobStoreExpirationTime = Option[time.Duration]{Key: "jobstore.expiration-time", Type: seconds(), Default: time.Hour, Doc: "time until finished jobs vanish; a plain number counts seconds"}
	JobStoreMaxCapacity    = Option[int]{Key: "jobstore.max-capacity", Type: integer(0, infinite), Default: infinite, Doc: "number of finished jobs kept"}
	JobStoreCacheSize      = Option[MemorySize]{Key: "jobstore.cache-size", Type: memory(0), Default: 50 << 20, Doc: "memory for finished jobs; the oldest leave first"}
	JobManagerArchiveFSDir = Option[string]{Key: "jobmanager.archive.fs.dir", Type: text(), Optional: true, Doc: "folder that gets a file for each finished job"}
	BlobStorageDirectory   = Option[string]{Key: "blob.storage.directory", Type: text(), Optional: true, Doc: "artifact cache folder"}

	// Heartbeats, RPC, client.
	HeartbeatInterval              = Option[time.Duration]{Key: "heartbeat.interval", Type: duration(time.Millisecond), Default: 10 * time.Second, Doc: "period of liveness messages"}
	HeartbeatTimeout               = Option[time.Duration]{Key: "heartbeat.timeout", Type: duration(time.Millisecond), Default: 50 * time.Second, Doc: "silence that means lost"}
	HeartbeatRPCFailureThreshold   = Option[int]{Key: "heartbeat.rpc-failure-threshold", Type: integer(-1, infinite), Default: 2, Doc: "failed sends that mean lost"}
	PekkoAskTimeout                = Option[time.Duration]{Key: "pekko.ask.timeout", Type: duration(0), Default: 10 * time.Second, Doc: "internal call gives up", Older: []string{"akka.ask.timeout"}}
	ClusterServicesShutdownTimeout = Option[time.Duration]{Key: "cluster.services.shutdown-timeout", Type: duration(0), Default: 30 * time.Second, Doc: "orderly stop gives up"}

	// High availability.
	HighAvailabilityType            = Option[string]{Key: "high-availability.type", Type: availabilityType(), Default: "NONE", Doc: "raft: several JobManagers, of which one leads and any minority may die; NONE: one, whose jobs are there again when it is started in the same directory", Older: []string{"recovery.mode", "high-availability"}}
	HighAvailabilityClusterID       = Option[string]{Key: "high-availability.cluster-id", Type: text(), Default: "/default", Doc: "tells two clusters apart: a JobManager of another cluster is refused", Older: []string{"high-availability.zookeeper.path.namespace", "recovery.zookeeper.path.namespace"}}
	HighAvailabilityStorageDir      = Option[string]{Key: "high-availability.storageDir", Type: text(), Optional: true, Doc: "folder that all JobManagers share, for the programs of jobs; unset: a majority of JobManagers gets a copy of each", Older: []string{"high-availability.zookeeper.storageDir", "recovery.zookeeper.storageDir"}}
	HighAvailabilityTakeOverTimeout = Option[time.Duration]{Key: "high-availability.takeover-timeout", Type: duration(time.Millisecond), Default: 10 * time.Second, Doc: "a new leader waits so long for the tasks of a job to be reported; those that are missing then are restarted"}
	HighAvailabilityOrphanTimeout   = Option[time.Duration]{Key: "high-availability.orphan-timeout", Type: duration(0), Default: 10 * time.Minute, Doc: "a TaskManager keeps tasks for so long while no JobManager leads"}
	RaftPeers                       = Option[[]Peer]{Key: "high-availability.raft.peers", Type: peers(), Optional: true, Doc: "the JobManagers that make a new cluster, in the same order everywhere: id@host, or with ports id@host:rpc/raft/rest; ports left out are jobmanager.rpc.port, high-availability.raft.port and rest.port"}
	RaftID                          = Option[string]{Key: "high-availability.raft.id", Type: text(), Optional: true, Doc: "which of the peers this JobManager is; unset: the one at jobmanager.rpc.address and jobmanager.rpc.port"}
	RaftJoin                        = Option[bool]{Key: "high-availability.raft.join", Type: boolean(), Doc: "this JobManager comes to a cluster that there is already: it waits until flink-go registry add or replace takes it in"}
	RaftDir                         = Option[string]{Key: "high-availability.raft.dir", Type: text(), Optional: true, Doc: "folder of this JobManager's part of the registry; unset: in its working directory"}
	RaftPort                        = Option[int]{Key: "high-availability.raft.port", Type: port(), Default: 6124, Doc: "port over which JobManagers agree"}
	RaftBindHost                    = Option[string]{Key: "high-availability.raft.bind-host", Type: text(), Default: "localhost", Doc: "local interface of that port", Else: []string{"jobmanager.bind-host"}}
	RaftBindPort                    = Option[int]{Key: "high-availability.raft.bind-port", Type: port(), Optional: true, Doc: "port really bound behind NAT"}

	// Metrics and reporters.

	// Process environment (read by the shell scripts).
	EnvLogDir   = Option[string]{Key: "env.log.dir", Type: text(), Optional: true, Doc: "folder of log files"}
	EnvLogLevel = Option[string]{Key: "env.log.level", Type: enum("TRACE", "DEBUG", "INFO", "WARN", "ERROR", "OFF"), Default: "INFO", Doc: "root logger level"}
	EnvLogMax   = Option[int]{Key: "env.log.max", Type: integer(0, infinite), Default: 10, Doc: "old log files kept"}
	EnvPidDir   = Option[string]{Key: "env.pid.dir", Type: text(), Default: "/tmp", Doc: "folder of pid files"}

	// Job pipelines.
	NettyConnectorTopicStorage      = Option[string]{Key: "nettyconnector.registerserver.topic.storage", Type: registryPath(), Default: "/flink/nettyconnector", Doc: "where the registry keeps topics; the same on all JobManagers and TaskManagers"}
	NettyConnectorZookeeperQuorum   = Option[string]{Key: "nettyconnector.registerserver.zookeeper.quorum", Type: text(), Optional: true, Doc: "servers, host:port with commas between, of programs that keep their topics in ZooKeeper", Else: []string{"high-availability.zookeeper.quorum"}}
	NettyConnectorZookeeperTimeout  = Option[time.Duration]{Key: "nettyconnector.registerserver.zookeeper.session-timeout", Type: duration(time.Second), Default: time.Minute, Doc: "a session with ZooKeeper outlives a lost connection for so long"}
	NettyConnectorZookeeperUser     = Option[string]{Key: "nettyconnector.registerserver.zookeeper.user", Type: text(), Optional: true, Doc: "who pipelines are there (scheme digest); unset: anybody may read and change topics"}
	NettyConnectorZookeeperPassword = Option[string]{Key: "nettyconnector.registerserver.zookeeper.password", Type: text(), Optional: true, Doc: "its password"}
	NettyConnectorPortRange         = Option[Ports]{Key: "nettyconnector.sinkserver.port.range", Type: ports(), Default: Ports{{28444, 28943}}, Doc: "ports of sinks, one for each subtask; the first free one is taken"}
	NettyConnectorSubnet            = Option[netip.Prefix]{Key: "nettyconnector.sinkserver.subnet", Type: subnet(), Optional: true, Doc: "sinks listen on the interface of a TaskManager that is in this subnet; 0.0.0.0/32: on all; unset: on the address that the TaskManager announces"}
	NettyConnectorSSLEnabled        = Option[bool]{Key: "nettyconnector.ssl.enabled", Type: boolean(), Doc: "encrypts pipelines, if security.ssl.internal.enabled is true as well"}
	NettyConnectorBufferMemory      = Option[MemorySize]{Key: "nettyconnector.buffer.memory", Type: memory(64 << 10), Optional: true, Doc: "what a subtask of a sink keeps in memory for subscribers that have not acknowledged it; unset: 512 mb, but not more than a 16th of the worker's memory, nor a quarter for all of its slots"}
	NettyConnectorBufferDisk        = Option[MemorySize]{Key: "nettyconnector.buffer.disk", Type: memory(0), Default: 10 << 30, Doc: "what it keeps on disk beyond that; then it waits for its subscribers, or drops those that are behind, as the program says"}
	NettyConnectorOnMissing         = Option[string]{Key: "nettyconnector.subscriber.on-missing", Type: enum("error", "earliest", "latest"), Default: "error", Doc: "what a source does when records that it has yet to read are not kept any more, unless the program says so: fail the job, or go on with the earliest that is kept or with what comes next"}
	NettyConnectorSubscriberTimeout = Option[time.Duration]{Key: "nettyconnector.subscriber.timeout", Type: duration(0), Default: time.Hour, Doc: "a subscriber that is away for so long is forgotten, with what was kept for it"}

	// TLS and security.
	SSLInternalEnabled    = Option[bool]{Key: "security.ssl.internal.enabled", Type: boolean(), Doc: "mutual TLS 1.3 between all processes of the cluster: RPC, programs, data, metrics, agreement of JobManagers", Older: []string{"security.ssl.enabled"}}
	SSLInternalKeystore   = Option[string]{Key: "security.ssl.internal.keystore", Type: text(), Optional: true, Doc: "PEM file with certificate and private key of this process, or a folder that has it as ROLE-ID.pem, ROLE.pem, or tls.crt and tls.key; flink-go certs makes one", Older: []string{"security.ssl.keystore"}}
	SSLInternalTruststore = Option[string]{Key: "security.ssl.internal.truststore", Type: text(), Optional: true, Doc: "PEM file of the authorities that are trusted; unset: ca.pem or ca.crt beside the keystore", Older: []string{"security.ssl.truststore"}}
	SSLRestEnabled        = Option[bool]{Key: "security.ssl.rest.enabled", Type: boolean(), Doc: "REST, the dashboard and pages for Prometheus speak HTTPS"}
	SSLRestAuthentication = Option[bool]{Key: "security.ssl.rest.authentication-enabled", Type: boolean(), Doc: "clients of REST, the dashboard and pages for Prometheus prove themselves with a certificate by an authority in security.ssl.rest.truststore"}
	SSLRestKeystore       = Option[string]{Key: "security.ssl.rest.keystore", Type: text(), Optional: true, Doc: "PEM file with certificate and private key of the REST server, or a folder with them; with authentication-enabled that of a client, too, in a folder as client.pem", Else: []string{"security.ssl.internal.keystore"}}
	SSLRestTruststore     = Option[string]{Key: "security.ssl.rest.truststore", Type: text(), Optional: true, Doc: "PEM file of the authorities that clients of REST trust, or a folder with ca.pem; unset: that beside the keystore, and the system's", Else: []string{"security.ssl.internal.truststore"}}
	SecurityInsecure      = Option[bool]{Key: "security.insecure", Type: boolean(), Doc: "lets listeners without TLS and authentication bind more than loopback"}
	SecurityStorageRoots  = Option[[]string]{Key: "security.storage-roots", Type: list(), Optional: true, Doc: "folders, paths or URLs, in and below which clients may have savepoints written, read and removed; unset: any local folder, any of s3, gs and hdfs, and the configured folders"}
)

// storageVariables are how the libraries for checkpoint storage are told about identities and places.
func storageVariables() []string {
	return []string{"AWS_REGION", "AWS_DEFAULT_REGION", "AWS_PROFILE", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN",
		"AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "AWS_CA_BUNDLE", "AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE", "AWS_ROLE_ARN",
		"AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
		"GOOGLE_APPLICATION_CREDENTIALS", "STORAGE_EMULATOR_HOST", "HADOOP_CONF_DIR", "HADOOP_USER_NAME"}
}

// sections lists every option under the heading of its part of the reference page.
func sections() []section {
	return []section{
		{"JobManager (RPC, processes, scheduler)", []definition{
			JobManagerRPCAddress, JobManagerRPCPort, JobManagerRPCBindPort, JobManagerBindHost, JobManagerResourceID,
			JobManagerExecutionFailoverStrategy}},
		{"TaskManager", []definition{
			TaskManagerHost, TaskManagerBindHost, TaskManagerRPCPort, TaskManagerDataPort, TaskManagerDataBindPort,
			TaskManagerResourceID, TaskManagerNumberOfTaskSlots, TaskManagerRegistrationTimeout, TaskManagerSlotTimeout,
			TaskManagerLogPath, TaskCancellationTimeout, IOTmpDirs, ProcessWorkingDir,
			WorkerEnv, WorkerSandbox,
		}},
		{"TaskManager memory (shown on the UI memory page, budget for a Go worker)", []definition{
			TaskManagerMemoryProcessSize, TaskManagerMemoryManagedSize, TaskManagerMemoryManagedFraction,
		}},
		{"Network, buffers, back-pressure", []definition{
			TaskManagerMemorySegmentSize, ExecutionBufferTimeoutInterval,
		}},
		{"Slots and the resource manager", []definition{
			SlotRequestTimeout, SlotIdleTimeout, SlotManagerNumberOfSlotsMax,
			SlotManagerNumberOfSlotsMin, SlotManagerRedundantTaskManagerNum, ResourceManagerTaskManagerTimeout,
			ResourceManagerTaskManagerRegistrationTimeout, ResourceManagerStandaloneStartUpTime, ResourceManagerDriver,
		}},
		{"Parallelism, pipeline, execution", []definition{
			ParallelismDefault, PipelineName, PipelineMaxParallelism, PipelineObjectReuse,
			PipelineOperatorChainingEnabled, PipelineAutoWatermarkInterval, PipelineGlobalJobParameters, ExecutionRuntimeMode, ExecutionTarget,
			ExecutionShutdownOnAttachedExit, ClientHeartbeatInterval, ClientHeartbeatTimeout,
		}},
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
			ExecutionCheckpointingNumRetained, ExecutionCheckpointingMaxUnsettled, ExecutionCheckpointingDir, ExecutionCheckpointingSavepointDir, ExecutionCheckpointingStorage,
			ExecutionCheckpointingIncremental, ExecutionCheckpointingUnaligned, ExecutionCheckpointingAlignedTimeout,
			ExecutionCheckpointingAfterTasksFinish, ExecutionCheckpointingInlineThreshold, ExecutionCheckpointingLocalBackup,
			ExecutionStateRecoveryPath, ExecutionStateRecoveryIgnoreUnclaimed, ExecutionStateRecoveryAtOnce, ExecutionStateRecoveryClaimMode, ExecutionStateRecoveryFromLocal,
		}},
		{"State", []definition{
			StateBackendType, StateBackendPebbleLocalDir,
		}},
		{"REST endpoint", []definition{
			RestAddress, RestPort, RestBindAddress, RestBindPort, RestPath, RestConnectionTimeout,
			RestIdlenessTimeout, RestRetryMaxAttempts, RestRetryDelay, RestAwaitLeaderTimeout, RestAsyncStoreDuration,
			RestServerMaxContentLength, RestClientMaxContentLength, RestFlameGraphEnabled, RestFlameGraphRefresh, RestAuthType, RestAuthTokenFile, RestAllowedHosts,
		}},
		{"Web dashboard", []definition{
			WebSubmitEnable, WebCancelEnable, WebRefreshInterval, WebUploadDir, WebTmpDir, WebLogPath, WebTimeout,
			WebAccessControlAllowOrigin, WebCheckpointsHistory, WebExceptionHistorySize, WebGetCancelEnable,
		}},
		{"Job store, results, cleanup", []definition{
			JobStoreExpirationTime, JobStoreMaxCapacity, JobStoreCacheSize, JobManagerArchiveFSDir,
			BlobStorageDirectory,
		}},
		{"Heartbeats, RPC, client", []definition{
			HeartbeatInterval, HeartbeatTimeout, HeartbeatRPCFailureThreshold, PekkoAskTimeout,
			ClusterServicesShutdownTimeout,
		}},
		{"High availability", []definition{
			HighAvailabilityType, HighAvailabilityClusterID, HighAvailabilityStorageDir, HighAvailabilityTakeOverTimeout, HighAvailabilityOrphanTimeout,
			RaftPeers, RaftID, RaftJoin, RaftDir, RaftPort, RaftBindHost, RaftBindPort,
		}},
		{"Metrics and reporters", []definition{
			MetricsReporters, MetricsReporter, MetricsFetcherUpdateInterval, MetricsLatencyInterval, MetricsLatencyGranularity, MetricsLatencyHistorySize, TracesReporters, TracesReporter,
		}},
		{"Process environment (read by the shell scripts)", []definition{
			EnvLogDir, EnvLogLevel, EnvLogMax, EnvPidDir,
		}},
		{"Job pipelines", []definition{
			NettyConnectorTopicStorage, NettyConnectorZookeeperQuorum, NettyConnectorZookeeperTimeout, NettyConnectorZookeeperUser, NettyConnectorZookeeperPassword,
			NettyConnectorPortRange, NettyConnectorSubnet, NettyConnectorSSLEnabled,
			NettyConnectorBufferMemory, NettyConnectorBufferDisk, NettyConnectorSubscriberTimeout, NettyConnectorOnMissing,
		}},
		{"TLS and security", []definition{
			SSLInternalEnabled, SSLInternalKeystore, SSLInternalTruststore, SSLRestEnabled, SSLRestAuthentication, SSLRestKeystore, SSLRestTruststore,
			SecurityInsecure, SecurityStorageRoots,
		}},
	}
}

type section struct {
	title   string
	options []definition
}
