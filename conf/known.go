package conf

// known are keys of Flink that mean nothing to this version: the ones of the Java virtual machine are taken in
// silence, so that a configuration of Flink can be used as it is; the others give a warning, because who sets them
// expects something. A name in angle brackets stands for any text without a dot, a trailing ".*" for any text.
// classes.go has the keys of SQL and of Flink's Kubernetes operator, and security.go those that demand security.
const known = `
warn   bool     execution.buffer-timeout.enabled
warn   int      jobmanager.execution.attempts-history-size job-manager.max-attempts-history-size
warn   duration task.cancellation.interval task.cancellation-interval
warn   duration taskmanager.network.partition-request-timeout
warn   duration slot.request.max-interval
warn   duration resourcemanager.job.timeout
warn   bool     execution.attached
warn   text     rest.url-prefix
warn   text     jobstore.type
warn   duration client.timeout akka.client.timeout
warn   duration client.retry-period
warn   duration cluster.registration.error-delay
warn   duration cluster.registration.initial-timeout
warn   duration cluster.registration.max-timeout
warn   int      taskmanager.network.request-backoff.initial taskmanager.net.request-backoff.initial
warn   int      taskmanager.network.request-backoff.max taskmanager.net.request-backoff.max
warn   int      jobmanager.adaptive-scheduler.rescale-trigger.max-checkpoint-failures
warn   duration jobmanager.adaptive-scheduler.rescale-trigger.max-delay
warn   bool     jobmanager.adaptive-scheduler.prefer-minimal-taskmanagers
silent memory   jobmanager.memory.flink.size
silent memory   jobmanager.memory.heap.size
silent text     jobmanager.failure-enrichers
warn   bool     jobmanager.retrieve-taskmanager-hostname
warn   text     taskmanager.network.bind-policy
silent bool     taskmanager.jvm-exit-on-oom
silent text     process.taskmanager.working-dir
warn   memory   taskmanager.memory.flink.size
silent memory   taskmanager.memory.framework.heap.size
silent memory   taskmanager.memory.framework.off-heap.size
silent memory   taskmanager.memory.task.heap.size
silent memory   taskmanager.memory.task.off-heap.size
warn   memory   taskmanager.memory.network.min taskmanager.network.memory.min
warn   memory   taskmanager.memory.network.max taskmanager.network.memory.max
silent memory   taskmanager.memory.jvm-metaspace.size
silent float    taskmanager.memory.jvm-overhead.fraction
warn   bool     taskmanager.network.memory.buffer-debloat.enabled
warn   duration taskmanager.network.memory.buffer-debloat.target
warn   duration taskmanager.network.memory.buffer-debloat.period
warn   bool     taskmanager.network.detailed-metrics
warn   bool     taskmanager.network.tcp-connection.enable-reuse-across-jobs
warn   int      taskmanager.network.retries taskmanager.network.retries
warn   text     taskmanager.network.compression.codec
warn   float    slotmanager.max-total-resource.cpu
warn   memory   slotmanager.max-total-resource.memory
warn   int      resourcemanager.rpc.port
warn   text     pipeline.jars
silent text     pipeline.classpaths
warn   bool     pipeline.operator-chaining.chain-operators-with-different-max-parallelism
warn   bool     pipeline.auto-generate-uids
warn   text     pipeline.vertex-description-mode
warn   bool     pipeline.vertex-name-include-index-prefix
silent text     pipeline.closure-cleaner-level
silent bool     pipeline.generic-types
warn   bool     execution.submit-failed-job-on-application-error
warn   bool     execution.checkpointing.create-subdir state.checkpoints.create-subdir
warn   bool     execution.checkpointing.unaligned.forced
warn   duration execution.checkpointing.interval-during-backlog
silent bool     execution.checkpointing.snapshot-compression
silent int      execution.checkpointing.write-buffer-size state.storage.fs.write-buffer-size state.backend.fs.write-buffer-size
warn   bool     execution.checkpointing.file-merging.enabled
silent bool     execution.checkpointing.cleaner.parallel-mode state.checkpoint.cleaner.parallel-mode
warn   bool     state.changelog.enabled state.backend.changelog.enabled
silent text     state.changelog.storage state.backend.changelog.storage
silent duration state.changelog.periodic-materialize.interval state.backend.changelog.periodic-materialize.interval
warn   bool     state.latency-track.keyed-state-enabled state.backend.latency-track.keyed-state-enabled
warn   bool     state.size-track.keyed-state-enabled
silent int      rest.server.numThreads
warn   duration rest.cache.checkpoint-statistics.timeout
silent int      rest.cache.checkpoint-statistics.size
warn   int      rest.flamegraph.num-samples
warn   duration rest.flamegraph.delay-between-samples
warn   int      rest.flamegraph.stack-depth
silent duration rest.flamegraph.cleanup-interval
warn   bool     rest.profiling.enabled
warn   duration rest.profiling.duration-max
warn   int      rest.profiling.history-size
warn   text     rest.profiling.dir
warn   bool     web.rescale.enable
silent int      web.history jobmanager.web.history
warn   text     job-result-store.storage-path
warn   bool     job-result-store.delete-on-commit
warn   text     cleanup-strategy.type cleanup-strategy
warn   text     blob.server.port
silent text     pekko.framesize akka.framesize
warn   int      cluster.thread-dump.stacktrace-max-depth
silent text     cluster.uncaught-exception-handling
warn   text     high-availability.jobmanager.port recovery.jobmanager.port
silent text     high-availability.zookeeper.quorum recovery.zookeeper.quorum
silent text     high-availability.zookeeper.path.root recovery.zookeeper.path.root
silent duration high-availability.zookeeper.client.session-timeout recovery.zookeeper.client.session-timeout
warn   duration high-availability.kubernetes.leader-election.lease-duration
warn   duration high-availability.kubernetes.leader-election.renew-deadline
warn   duration high-availability.kubernetes.leader-election.retry-period
warn   text     metrics.scope.delimiter
warn   text     metrics.scope.jm
warn   text     metrics.scope.tm
warn   text     metrics.scope.jm-job metrics.scope.jm.job
warn   text     metrics.scope.tm-job metrics.scope.tm.job
warn   text     metrics.scope.task
warn   text     metrics.scope.operator
warn   bool     metrics.system-resource
warn   text     metrics.job.status.enable
warn   text     security.ssl.internal.keystore-password
warn   text     security.ssl.internal.key-password
warn   text     security.ssl.internal.truststore-password
warn   text     security.ssl.rest.keystore-password
warn   text     security.ssl.rest.key-password
warn   text     security.ssl.rest.truststore-password
warn   text     historyserver.web.address
warn   int      historyserver.web.port
warn   duration historyserver.web.refresh-interval
warn   text     historyserver.web.tmpdir
warn   bool     historyserver.archive.clean-expired-jobs
warn   int      historyserver.archive.retained-jobs
warn   text     historyserver.log.jobmanager.url-pattern
warn   text     historyserver.log.taskmanager.url-pattern
warn   int      kubernetes.jobmanager.replicas
warn   text     kubernetes.jobmanager.entrypoint.args
warn   text     kubernetes.flink.conf.dir
warn   text     kubernetes.flink.log.dir
silent bool     kubernetes.hostnetwork.enabled
warn   text     env.ssh.opts
warn   bool     env.stdout-err.redirect-to-file
silent text     env.java.opts.all env.java.opts
silent text     env.java.opts.jobmanager
silent text     env.java.opts.taskmanager
warn   text     nettyconnector.message.delimiter
silent text     state.backend.rocksdb.*
silent text     state.backend.forst.*
warn   text     fs.*
warn   text     s3.*
warn   text     gs.*
warn   text     yarn.*
warn   text     containerized.*
silent text     env.*
silent text     plugin.*
silent text     classloader.*
silent text     akka.*
silent text     pekko.*
silent text     python.*
silent text     blob.*
silent text     queryable-state.*
`
