"""The action `cluster`: queries run from Kafka to Kafka, exactly once, and a file keeps the runs that have ended."""

import argparse
import contextlib
import hashlib
import json
import os
import re
import shutil
import statistics
import uuid
from pathlib import Path
from typing import Any

import harness
import local
import sqlbench
from cluster import CLUSTERS, Cluster
from harness import Failed

LEAST_CHECKPOINTS = 3  # of flink-go in a stateful query, besides the one at the job's end
WARM_UP = {"flink": 150, "flink-go": 5}  # CPU seconds of a new cluster
WARM_UP_LIMIT = 150  # seconds of one job in that time
SOURCE = """'connector' = 'kafka', 'properties.bootstrap.servers' = '$BROKER', 'topic' = '\\1',
  'properties.group.id' = '$OUTPUT', 'properties.isolation.level' = 'read_committed',
  'scan.startup.mode' = 'earliest-offset', 'scan.bounded.mode' = 'latest-offset'"""
# The last two options give Flink batches of the size that flink-go sends. Its defaults cost more CPU.
SINK = """'properties.bootstrap.servers' = '$BROKER', 'topic' = '$OUTPUT', 'value.format' = 'json',
  'sink.delivery-guarantee' = 'exactly-once', 'sink.transactional-id-prefix' = '$OUTPUT',
  'properties.transaction.timeout.ms' = '900000', 'properties.batch.size' = '1000000', 'properties.linger.ms' = '10'"""


class Comparison:
    def __init__(self, suite: Any, args: argparse.Namespace):
        self.suite, self.args, self.broker = suite, args, f"127.0.0.1:{args.port}"
        self.file = args.results or args.work / "results.jsonl"
        self.builds: dict[str, str] = {}
        self.clusters: dict[str, Cluster] = {}
        self.running = contextlib.ExitStack()
        if os.environ.get("FLINK_HOME") or args.engine == "flink":
            self.builds["flink"] = next(harness.flink_home().glob("lib/flink-dist*.jar")).stem
            # Flink's scripts add the second to its class path, where the connector stays compiled between jobs.
            os.environ["FLINK_CLASSPATH"] = os.environ["HADOOP_CLASSPATH"] = harness.run("flink-kafka.sh", "dir") + "/*"
        if args.engine == "flink-go":
            self.builds["flink-go"] = hashlib.sha256(Path(shutil.which(harness.FLINK_GO)).read_bytes()).hexdigest()[:16]

    def script(self, query: str) -> str:
        text = self.suite.script(query, "", self.args.format, "$SINK")
        key = self.suite.keys.get(query)
        sink = (f", PRIMARY KEY ({key}) NOT ENFORCED) WITH ('connector' = 'upsert-kafka', 'key.format' = 'json', "
                if key else ") WITH ('connector' = 'kafka', ")
        text = text.replace(") WITH ($SINK", sink + SINK)
        return re.sub(r"'connector' = 'filesystem', 'path' = '/(\w+)'", SOURCE, text)

    def setup(self, query: str, engine: str) -> dict[str, Any]:
        """Returns what runs must have in common to count together."""
        return {"query": query, "engine": engine, "build": self.builds[engine],
                "size": self.suite.inputs(query, self.args.size)[0], "set": self.args.set * (engine == "flink"),
                "script": hashlib.sha256(self.script(query).encode()).hexdigest()[:16],
                **{key: vars(self.args)[key] for key in ("parallelism", "interval", "memory", "warmup")}}

    def runs(self, query: str, engine: str) -> list[dict[str, Any]]:
        """Returns the runs in the file, without those that a lower limit has stopped."""
        lines = self.file.read_text().splitlines() if self.file.exists() else []
        setup = self.setup(query, engine)
        return [run for run in map(json.loads, lines)
                if run["setup"] == setup and not (run.get("is_stopped") and run["wall"] < self.args.limit)]

    def pending(self, query: str) -> list[str]:
        """Returns the engines that need another run. One that has failed or was stopped gets none."""
        return [engine for engine in self.builds if len(runs := self.runs(query, engine)) < self.args.rounds
                and not any(run.get("error") or run["is_stopped"] for run in runs)]

    def topics(self, verb: str, topic: str, *paths: Path) -> None:
        harness.run("pyconfluent.sh", "run", sqlbench.HERE / "topics.py", self.broker, verb, topic,
                    self.args.parallelism, *paths)

    def run(self, cluster: Cluster, query: str, limit: float, is_checked: bool = True) -> dict[str, Any]:
        """Returns the figures of a job. One that was stopped has no result to check."""
        topic, out = f"{query}-{uuid.uuid4().hex[:8]}", cluster.home / "result"
        script = cluster.save(query, self.script(query).replace("$BROKER", self.broker).replace("$OUTPUT", topic))
        self.topics("create", topic)
        try:
            run = cluster.execute(script, limit)
            if is_checked and not run.is_stopped:
                out.mkdir(exist_ok=True)
                self.topics("read", topic, out / "rows.json")
                cluster.check_files(query, out)
            return vars(run)
        except Failed as e:
            return {"error": str(e)}
        finally:
            self.topics("delete", topic)

    def start(self, engine: str, query: str, data: Path) -> Cluster:
        """Starts a session cluster, and warms it up with a query."""
        cluster = self.running.enter_context(CLUSTERS[engine](self.suite, self.args, data, self.args.memory))
        seconds = WARM_UP[engine] * self.args.warmup
        while cluster.cpu_seconds() < seconds:
            run = self.run(cluster, query, WARM_UP_LIMIT, is_checked=False)
            if "error" in run:
                self.record(query, engine, run)
                break
        return cluster

    def measure(self, query: str, data: Path) -> None:
        """Runs the engines in turns. All queries share their clusters, so that Flink's code stays compiled."""
        while engines := self.pending(query):
            for engine in engines:
                if engine not in self.clusters:
                    self.clusters[engine] = self.start(engine, query, data)
                self.clusters[engine].data = data
                self.record(query, engine, self.run(self.clusters[engine], query, self.args.limit))

    def record(self, query: str, engine: str, run: dict[str, Any]) -> None:
        with self.file.open("a") as file:
            print(json.dumps({"setup": self.setup(query, engine), **run}), file=file)
        print(f"# {query} on {engine}:", run.get("error") or f"{run['cpu']:.1f} CPU s", flush=True)

    def report(self, queries: list[str]) -> bool:
        """Prints the run with the median CPU time, and returns whether all queries have passed."""
        ratios, passed = {}, True
        print(f"{'query':6}{'engine':9}{'wall s':>8}{'RSS MiB':>9}{'checkpoints':>13}{'largest MiB':>13}    CPU s")
        for query in queries:
            cpu, stopped, faults = {}, set(), []
            for engine in self.builds:
                runs = self.runs(query, engine)
                if errors := [run["error"] for run in runs if "error" in run]:
                    faults += errors
                    continue
                run = sorted(runs, key=lambda run: run["cpu"])[(len(runs) - 1) // 2]
                cpu[engine] = run["cpu"]
                fewest = min(max(run["checkpoints"] - (not run["is_stopped"]), 0) for run in runs)
                if any(run["is_stopped"] for run in runs):
                    stopped.add(engine)
                print(f"{query:6}{engine:9}{run['wall']:8.1f}{run['rss']:9.0f}{fewest:13}{run['state']:13.1f}"
                      + sqlbench.median_and_range([run["cpu"] for run in runs], 9) + " or more" * (engine in stopped))
                if engine == "flink-go" and query not in self.suite.stateless and fewest < LEAST_CHECKPOINTS:
                    faults.append("flink-go has too few checkpoints; raise --size or lower --interval")
            if faults := faults + ["flink-go has not ended; raise --limit"] * ("flink-go" in stopped):
                passed = False
                print(f"{query:6}FAILED: {'; '.join(faults)}")
            elif len(cpu) == 2:
                ratio = cpu["flink"] / cpu["flink-go"]
                print(f"{query:6}CPU ratio {ratio:.1f}" + " or more, which is not in the mean" * bool(stopped))
                ratios |= {} if stopped else {query: ratio}
        if ratios:
            print(f"CPU ratio of {len(ratios)} of {len(self.suite.queries())} queries: geometric mean "
                  f"{statistics.geometric_mean(ratios.values()):.1f}; weakest",
                  ", ".join(f"{query} {ratios[query]:.1f}" for query in sorted(ratios, key=ratios.get)[:3]))
        return passed


def compare(suite: Any, args: argparse.Namespace) -> bool:
    """Makes the runs that the file lacks, and reports on all. Returns whether all queries have passed."""
    comparison, queries = Comparison(suite, args), args.queries or suite.queries()
    print(f"# {suite.name}, size {args.size:.10g}, a checkpoint every {args.interval:g} s, {args.memory} MiB for state "
          f"on each TaskManager, builds {' and '.join(comparison.builds.values())}, in {comparison.file}", flush=True)
    inputs = {query: suite.inputs(query, args.size) for query in queries if comparison.pending(query)}
    with harness.workspace(), comparison.running:
        for size, *flags in dict.fromkeys(inputs.values()):  # a broker for each input, which bounds the disk space
            data = sqlbench.generate(suite, args, size, True, *flags)
            with local.server("kafka", args.port):
                for table in filter(Path.is_dir, data.iterdir()):
                    comparison.topics("create", table.name, *sorted(table.iterdir()))
                for query in inputs:
                    if inputs[query] == (size, *flags):
                        comparison.measure(query, data)
    return comparison.report(queries)
