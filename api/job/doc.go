// Package job runs a program: it translates what the program built into a JobGraph and executes or submits it.
//
// A program's binary is client, embedded cluster and worker in one. FLINKGO_ROLE selects which:
//
//   - unset: the job runs in an embedded cluster in this process;
//   - submit: the binary and the graph go to the JobManager at FLINKGO_REST, and this process follows the job;
//   - plan: the JobGraph is written to file descriptor 3 and the process exits;
//   - worker: a TaskManager started this process to run subtasks, and Execute does not return.
//
// Settings that the program leaves open come from FLINKGO_SETTINGS, a JSON object of configuration keys, from the
// environment and from the file in FLINK_CONF_DIR. Command-line flags belong to the program.
//
// Everything before Execute runs in the client and again in each worker, and must build the same graph each time. See
// [Main] and [ReadFile].
//
// Execute may be called from any goroutine, and only once per process except in embedded mode.
package job
