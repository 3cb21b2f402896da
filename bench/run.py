#!/usr/bin/env python3
"""Builds flink-go, installs what a workload needs, and runs it. `make bench` calls this; see README.md."""

import os
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent / "sqlbench"))
import harness
import supervisor

# A workload is a summary, a command, and the scripts of test/e2e/servers that install what the command needs.
WORKLOADS = {
    "clicks": ("Web logs in files, beside bare loops and Flink", "python3 bench/workloads/clicks.py"),
    "patterns": ("Patterns in Go, beside Flink's CEP", "python3 bench/workloads/patterns.py"),
    "kafka": ("The same jobs from topic to topic", "bench/kafka/run.sh"),
    "kafka latency": ("From a topic to a read_committed consumer, beside Flink", "bench/kafka/run.sh -latency"),
    "json": ("The JSON format, beside sonic, goccy/go-json and encoding/json", "go run -C bench/peers/json ."),
    "checkpoint": ("The CPU time of a checkpoint, beside the last release", "python3 bench/workloads/checkpoint.py"),
    "sql": ("Nexmark in SQL, beside Flink", "pybench.sh run bench/nexmark-sql/run.py", "pybench"),
    "sql cluster": ("The same on a cluster, from Kafka to Kafka", "pybench.sh run bench/nexmark-sql/run.py cluster",
                    "pybench", "pyconfluent", "flink-kafka"),
    "sql latency": ("The time of one row in SQL", "go test -run ^$ -bench Latency -benchtime 1000x ./api/table"),
    "sql start": ("The time of a small SQL script", "python3 bench/workloads/sql_start.py"),
    "sql state": ("Nexmark with five times its memory, beside the heap",
                  "pybench.sh run bench/workloads/beyond_memory.py", "pybench"),
    "growth": ("Streaming SQL on ten times the rows", "pybench.sh run bench/growth/run.py", "pybench"),
    "tpch": ("TPC-H, beside DuckDB or Flink", "pybench.sh run bench/tpch/run.py", "pybench"),
    "tpcds": ("TPC-DS, beside DuckDB", "pybench.sh run bench/tpcds/run.py", "pybench"),
    "operators": ("Single operators of batch SQL, beside DuckDB", "pybench.sh run bench/operators/run.py", "pybench"),
    "sql spill": ("Batch SQL on ten times its memory", "pybench.sh run bench/tpch/spill.py", "pybench"),
    "spill": ("Go batch jobs on ten times their memory", "go run ./bench/spill"),
    "memory": ("A small worker on ten times the backlog, partitions or row width", "go run ./bench/memory", "kafka"),
    "trees": ("Tree models, beside XGBoost", "pytrees.sh run bench/workloads/trees.py", "pytrees"),
    "learning": ("Online learning, beside River", "pylearn.sh run bench/workloads/learn.py learning", "pylearn"),
    "embedding": ("Embeddings from llama.cpp, beside a bare client", "python3 bench/workloads/learn.py embedding"),
    "mirror": ("A mirror of many tables, beside Flink CDC", "iceberg.sh python bench/mirror/run.py", "iceberg"),
    "capture": ("Changes from MySQL, beside Flink CDC", "python3 bench/capture/run.py"),
    "iceberg": ("Upserts into Iceberg, beside Flink", "iceberg.sh python bench/iceberg/run.py", "iceberg"),
    "search": ("Upserts into OpenSearch, beside a bare loop", "python3 bench/workloads/search.py"),
    "reads": ("Reads of materialized tables, beside PostgreSQL", "go run ./bench/reads", "postgres"),
    "service": ("Views and pushed input, beside Redis and PostgreSQL", "go run ./bench/service", "postgres", "redis"),
    "idle": ("What hundreds of idle jobs cost, and how soon they wake", "python3 bench/idle/run.py"),
    "refill": ("The CPU time and output gap of a refill", "python3 bench/workloads/refill.py"),
    "autoscale": ("The autoscaler under a load that changes", "go run ./bench/autoscale", "kafka"),
    "scheduler": ("A simulated cluster that loses a tenth of its TaskManagers, at two sizes",
                  "go test ./bench/scheduler -count 1 -v -taskmanagers 1000"),
    "pipeline": ("Job pipelines, beside bare TCP, Kafka and NATS", "python3 bench/workloads/pipeline.py"),
    "pipeline backlog": ("A backlog that exceeds a pipeline's buffers", "go run ./bench/pipeline backlog"),
    "compile": ("Rebuilding a job after an edit", "python3 bench/workloads/compile.py"),
    "bare": ("Nexmark and word count in Go, beside bare loops", "python3 bench/workloads/bare.py"),
    "release": ("Nexmark in Go and SQL, and TPC-DS, beside the last release",
                "pybench.sh run bench/workloads/release.py", "pybench"),
}
# These are the workloads of the Go program in this folder. They share its flags, and one run can have several.
GO_WORKLOADS = {
    "q0 q1 q2 q3 q20": "Nexmark in Go: projections, filters and joins, beside Flink",
    "q5 q5panes q7 q8 q11 q18": "Nexmark in Go: windows and deduplication, beside Flink",
    "wordcount": "80 million words, beside Flink",
    "latency": "Latency across two TaskManagers, beside Flink",
    "start": "The start-up time and idle memory of a cluster, beside Flink",
    "scale": "Deploying a job with a high parallelism, beside Flink",
    "state": "Random updates of state on disk, beside Flink",
    "failover failover-state": "The output gap after a kill, with little or much state, beside Flink",
    "upgrade": "The output gap of an upgrade, beside Flink",
    "moves": "The output gap of a grow, a drain, a rescale and a kill of an adaptive job, beside Flink",
    "backpressure": "Checkpoints under backpressure, beside Flink",
    "ha": "Losing the leading JobManager, beside Flink",
    "sync": "How long a snapshot pauses a subtask",
    "restore": "Restoring gigabytes of state",
    "dashboard": "The REST API and the dashboard with many jobs",
    "churn": "The JobManager's memory over thousands of jobs",
}
GO_NAMES = " ".join(GO_WORKLOADS).split()
DEFAULT = [["clicks"], ["compile"], ["kafka"], ["sql"],
           [name for name in GO_NAMES if name not in ("upgrade", "moves", "restore", "churn")]]


def usage() -> str:
    summaries = {name: summary for name, (summary, *_) in WORKLOADS.items()} | GO_WORKLOADS
    return ('Usage: make bench BENCH="WORKLOAD [flags]"\n\n'
            + "".join(f"  {name:24} {summary}\n" for name, summary in summaries.items())
            + '\nBENCH="WORKLOAD -h" lists the flags. Flink runs if FLINK_HOME is set; see bench/README.md.')


def prepare(args: list[str]) -> list[str]:
    """Installs what the workload that the arguments name needs, and returns its command."""
    for name in " ".join(args[:2]), args[0]:
        if name in WORKLOADS:
            _, command, *servers = WORKLOADS[name]
            for server in servers:
                harness.run(f"{server}.sh", "install")
            return [*command.split(), *args[len(name.split()):]]
    names, flags = [arg for arg in args if arg in GO_NAMES], [arg for arg in args if arg not in GO_NAMES]
    if not names:
        sys.exit(f'There is no workload in "{" ".join(args)}".\n\n{usage()}')
    text = ["-text", str(harness.words())] if "wordcount" in names else []
    return ["go", "run", "./bench", *text, *flags, *names]


def main(args: list[str]) -> None:
    if args in (["-h"], ["--help"]):
        return print(usage())
    os.chdir(harness.ROOT)
    os.environ.update(CGO_ENABLED="0", PYTHONPATH=str(harness.ROOT / "bench/sqlbench"),
                      PATH=os.environ["PATH"] + os.pathsep + str(harness.ROOT / "test/e2e/servers"))
    commands = [prepare(workload) for workload in ([args] if args else DEFAULT)]
    if not os.environ.get("FLINK_GO"):
        harness.build(harness.ROOT / "bin", "./cmd/flink-go")
        os.environ["FLINK_GO"] = str(harness.ROOT / "bin/flink-go")
    for command in commands:
        if status := supervisor.run(command):
            sys.exit(status)


if __name__ == "__main__":
    try:
        main(sys.argv[1:])
    except harness.Failed as e:
        sys.exit(str(e))
