"""Runs queries on a JobManager and two TaskManagers, with state on disk, and has the action `curve`."""

import argparse
import contextlib
import dataclasses
import json
import math
import os
import re
import shutil
import subprocess
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

import harness
import sqlbench
from local import cpu_seconds, family
from sqlbench import Failed

TASK_MANAGERS = 2
MIB = 1 << 20
LEAST_MEMORY = 8  # MiB; flink-go uses no less
AMPLE_MEMORY = 1024
STATE_BY_MEMORY = [0.25, 1, 2, 5, 10]
PATIENCE = 600  # seconds for a job to checkpoint or recover


@dataclasses.dataclass
class Run:
    """The figures of a job. Sizes are in MiB."""

    wall: float
    cpu: float
    rss: float  # the peak of all TaskManagers together
    checkpoints: int
    state: float  # the largest checkpoint
    uploaded: float  # by the mean checkpoint
    exchanged: int  # records that its tasks have received
    recovery: float | None  # seconds
    restored: float | None
    is_stopped: bool  # before its end, so its times are lower bounds


class Cluster(sqlbench.ScriptEngine):
    """Runs scripts on a cluster that bench/serve.go starts and stops."""

    name: str

    def __init__(self, suite: Any, args: argparse.Namespace, data: Path, memory: int):
        super().__init__(suite, args, data)
        self.home = args.work.resolve() / f"cluster-{self.name}"
        self.fail_after = 0  # exchanged records; 0 means that the next job keeps its TaskManagers
        self.settings = {
            "taskmanager.memory.managed.size": f"{memory}m",
            "taskmanager.memory.process.size": f"{memory + 1600}m",
            "heartbeat.interval": "1 s",
            "restart-strategy.type": "fixed-delay",
            "restart-strategy.fixed-delay.attempts": 30 if args.action == "curve" else 0,
            "restart-strategy.fixed-delay.delay": "200 ms",
        }

    def submit(self, script: Path) -> str:
        """Returns the ID of the job."""
        raise NotImplementedError

    def __enter__(self) -> Cluster:
        shutil.rmtree(self.home, ignore_errors=True)
        self.home.mkdir(parents=True)
        (self.home / "flink-go").symlink_to(Path(shutil.which(harness.FLINK_GO) or harness.FLINK_GO).resolve())
        self.server = subprocess.Popen(["go", "run", "-C", harness.ROOT, "./bench", "serve"],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.request({"engine": self.name, "work": str(self.home), "taskManagers": TASK_MANAGERS,
                      "slots": -(-self.args.parallelism // TASK_MANAGERS),
                      "conf": "".join(f"{key}: {value}\n" for key, value in self.settings.items())})
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.server.communicate()

    def request(self, message: object) -> None:
        """Sends the harness a request, and notes what the cluster is afterwards."""
        assert self.server.stdout
        print(json.dumps(message), file=self.server.stdin, flush=True)
        answer = json.loads(self.server.stdout.readline() or sys.exit(f"the cluster has failed; see {self.home}"))
        self.address: str = answer["url"].removeprefix("http://")
        self.pids: list[int] = answer["pids"]  # The JobManager comes first.
        self.environment = {**os.environ, "FLINK_CONF_DIR": answer["dir"], "FLINK_LOG_DIR": answer["dir"]}

    def rest(self, path: str, method: str = "GET") -> Any:
        request = urllib.request.Request(f"http://{self.address}{path}", b"{}" if method == "POST" else None,
                                         {"Content-Type": "application/json"}, method=method)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=PATIENCE) as answer:
            return json.load(answer)

    def is_up(self) -> bool:
        with contextlib.suppress(OSError):
            return bool(self.rest("/overview")["taskmanagers"] == TASK_MANAGERS)
        return False

    def wait(self, what: str, is_done: Callable[[], bool], pause: float = 0.1, patience: float = PATIENCE) -> None:
        deadline = time.monotonic() + patience
        while not is_done():
            if any(Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] == "Z" for pid in self.pids):
                sys.exit(f"a daemon has ended during {what}; see {self.home}")
            if time.monotonic() > deadline:
                sys.exit(f"{what} takes more than {patience} s; see {self.home}")
            time.sleep(pause)

    def cpu_seconds(self) -> float:
        return cpu_seconds(*self.pids)

    def rss(self) -> float:
        stats = family(self.pids[1:])
        return sum(int(fields[21]) for fields in stats.values()) * os.sysconf("SC_PAGE_SIZE") / MIB

    def has_ended(self, job: str) -> bool:
        return self.rest(f"{job}/status")["status"] in ("FINISHED", "FAILED", "CANCELED")

    def exchanged(self, job: str) -> int:
        return sum(vertex["metrics"]["read-records"] for vertex in self.rest(job)["vertices"])

    def recover(self, job: str) -> tuple[float | None, float | None]:
        """Replaces a TaskManager after a checkpoint. Returns the seconds until all tasks run again, and the MiB that
        they have restored, unless the job ends too early."""
        def checkpoints() -> Any:
            return self.rest(f"{job}/checkpoints")

        def runs_again() -> bool:
            return checkpoints()["counts"]["restored"] > 0 and all(
                vertex["tasks"]["RUNNING"] + vertex["tasks"]["FINISHED"] == vertex["parallelism"]
                for vertex in self.rest(job)["vertices"])

        self.wait("the job", lambda: self.has_ended(job) or self.exchanged(job) >= self.fail_after, 0.5, math.inf)
        earlier = checkpoints()["counts"]["completed"]
        with contextlib.suppress(urllib.error.HTTPError):  # the job has ended, or a periodic checkpoint comes first
            self.rest(f"{job}/checkpoints", "POST")
        self.wait("a checkpoint", lambda: self.has_ended(job) or checkpoints()["counts"]["completed"] > earlier)
        if self.has_ended(job):
            return None, None
        restored = checkpoints()["latest"]["completed"]["state_size"] / MIB
        start = time.monotonic()
        self.request("replace a TaskManager")
        self.wait("the recovery", lambda: self.has_ended(job) or runs_again())
        seconds = time.monotonic() - start
        self.wait("the new TaskManager", self.is_up)
        return (seconds, restored) if checkpoints()["counts"]["restored"] else (None, None)

    def execute(self, script: Path, limit: float = math.inf) -> Run:
        """Runs a job to its end, or stops it after `limit` seconds."""
        before = self.cpu_seconds()
        job = f"/jobs/{self.submit(script)}"
        recovery = self.recover(job) if self.fail_after else (None, None)
        deadline, rss = time.monotonic() + limit, []

        def is_measured() -> bool:
            rss.append(self.rss())
            return self.has_ended(job) or time.monotonic() >= deadline

        self.wait("the job", is_measured, pause=0.5, patience=math.inf)
        cpu = self.cpu_seconds() - before
        if is_stopped := not self.has_ended(job):
            with contextlib.suppress(urllib.error.HTTPError):  # it has just ended
                self.rest(f"{job}?mode=cancel", "PATCH")
        self.wait("the job's details", lambda: self.rest(job)["end-time"] > 0)  # Flink caches them
        details, checkpoints = self.rest(job), self.rest(f"{job}/checkpoints")
        if details["state"] == "FAILED" or checkpoints["counts"]["restored"] and not self.fail_after:
            raise Failed(f"the job of {self.name} has failed or restarted; see {self.home}")
        sizes = checkpoints["summary"]
        return Run(limit if is_stopped else details["duration"] / 1000, cpu, max(rss),
                   checkpoints["counts"]["completed"], sizes["state_size"]["max"] / MIB,
                   sizes["checkpointed_size"]["avg"] / MIB, self.exchanged(job), *recovery, is_stopped)

    def measure(self, query: str) -> Run:
        """Times a query, after a run on little data that loads and compiles the engine's code."""
        data, self.data = self.data, sqlbench.generate(self.suite, self.args, self.suite.check_size, False)
        for _ in range(self.args.warmup):
            self.time(query)
        self.data = data
        return self.time(query)

    def check_recovery(self, query: str, measured: Run) -> Run:
        """Checks the results of a run that loses a TaskManager halfway, unless the query exchanges no records."""
        self.fail_after = measured.exchanged // 2
        try:
            return self.check_with_duckdb(query)[0]
        finally:
            self.fail_after = 0


class FlinkGoCluster(Cluster):
    name = "flink-go"

    def submit(self, script: Path) -> str:
        done = subprocess.run([harness.FLINK_GO, "sql", "-m", self.address, "-d", "-f", script],
                              env=self.environment, stdin=subprocess.DEVNULL, capture_output=True, text=True)
        output = " ".join((done.stderr + done.stdout).split())
        ids = re.findall(r"\b[0-9a-f]{32}\b", output)
        if done.returncode or not ids:
            raise Failed(f"{self.name} has not submitted a job: {output[-300:]}")
        return ids[-1]


class FlinkCluster(Cluster):
    name = "flink"
    client: sqlbench.FlinkRunner | None = None  # plans all jobs, because a new JVM would need many seconds for each

    def __init__(self, suite: Any, args: argparse.Namespace, data: Path, memory: int):
        super().__init__(suite, args, data, memory)
        self.settings = {
            **self.suite.flink, **self.settings,
            "env.java.opts.all": " ".join(sqlbench.java_options()),
            "jobmanager.memory.process.size": "1600m",
            "pipeline.object-reuse": "true",
            "execution.checkpointing.timeout": "1 d",  # a barrier behind a backlog must not fail the job
            "resourcemanager.standalone.start-up-time": "30 d",  # a restarted job waits for the new TaskManager
            # A restart must not use the slots of the dead TaskManager. It would be canceled, and a mini-batch join that
            # is closed before it is open ends the other TaskManager too. A new JVM takes longer than this delay anyway.
            "heartbeat.rpc-failure-threshold": 1,
            "restart-strategy.fixed-delay.delay": "3 s",
            "pekko.ask.timeout": "10 min", "pekko.startup-timeout": "10 min",
            "web.refresh-interval": "100 ms",
            "metrics.fetcher.update-interval": "1 s",
            **dict(pair.split("=", 1) for pair in self.args.set),
        }

    def submit(self, script: Path) -> str:
        if not self.client or self.client.poll() is not None:
            host, port = self.address.split(":")
            self.client = sqlbench.FlinkRunner(
                {**self.settings, "execution.target": "remote", "rest.address": host, "rest.port": port},
                self.home / "client.log", "-XX:TieredStopAtLevel=1", f"-Djava.io.tmpdir={self.home}",
                env=self.environment)
        return self.client.ask(script)

    def close(self) -> None:
        super().close()
        if self.client:
            self.client.close()


CLUSTERS = {cluster.name: cluster for cluster in (FlinkCluster, FlinkGoCluster)}
HEADINGS = (f"{'wall s':>8}{'CPU s':>8}{'events/s':>10}{'RSS MiB':>9}{'checkpoints':>13}{'largest MiB':>13}"
            f"{'upload MiB':>12}{'recovery s':>12}{'of MiB':>8}")


def columns(size: float, timed: Run, checked: Run) -> str:
    recovery = f"{'-':>12}{'-':>8}" if checked.recovery is None else f"{checked.recovery:12.1f}{checked.restored:8.0f}"
    return (f"{timed.wall:8.1f}{timed.cpu:8.1f}{size / timed.wall:10.0f}{timed.rss:9.0f}{timed.checkpoints:13}"
            f"{timed.state:13.1f}{timed.uploaded:12.1f}{recovery}")


def curve(suite: Any, args: argparse.Namespace) -> bool:
    """Measures one engine on files, with ever less memory or with that of the arguments. Returns whether all passed."""
    data, start, passed = sqlbench.generate(suite, args, args.size, True), CLUSTERS[args.engine], True
    print(f"# {suite.name}, size {args.size:.10g}, {args.format}, parallelism {args.parallelism} on {TASK_MANAGERS} "
          f"TaskManagers, a checkpoint every {args.interval:g} s")
    print(f"{'query':6}{'memory MiB':>11}{'state/memory':>14}{HEADINGS}", flush=True)
    for query in args.queries or suite.queries():
        try:
            with start(suite, argparse.Namespace(**{**vars(args), "interval": 1}), data, AMPLE_MEMORY) as c:
                state = c.time(query).state / TASK_MANAGERS
            for memory in dict.fromkeys(args.memory or max(round(state / n), LEAST_MEMORY) for n in STATE_BY_MEMORY):
                with start(suite, args, data, memory) as cluster:
                    run = cluster.measure(query)
                    figures = columns(args.size, run, cluster.check_recovery(query, run))
                print(f"{query:6}{memory:11}{state / memory:14.1f}{figures}", flush=True)
        except Failed as e:
            passed = False
            print(f"{query:6}FAILED: {e}", flush=True)
    return passed
