"""Starts the servers and the local cluster that a workload runs against."""

import contextlib
import json
import os
from collections.abc import Generator
from pathlib import Path

from harness import FLINK_GO, run


def family(pids: list[int]) -> dict[int, list[str]]:
    """Returns the fields after the name in /proc/PID/stat, for some processes and their descendants."""
    stats = {}
    for path in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):  # it has ended
            stats[int(path.parent.name)] = path.read_text().rpartition(")")[2].split()
    members = [pid for pid in pids if pid in stats]
    for member in members:
        members += [pid for pid, fields in stats.items() if int(fields[1]) == member]
    return {pid: stats[pid] for pid in members}


def cpu_seconds(*pids: int) -> float:
    """Returns the time of running processes and their descendants, with those that have ended."""
    return sum(int(ticks) for fields in family([*pids]).values() for ticks in fields[11:15]) / os.sysconf("SC_CLK_TCK")


@contextlib.contextmanager
def server(name: str, port: int, *flags: str) -> Generator[str]:
    """Installs and starts a server of test/e2e/servers, and yields its address. Later calls of its script reach it."""
    os.environ[f"{name.upper()}_PORT"] = str(port)
    run(f"{name}.sh", "install")
    try:
        yield run(f"{name}.sh", "start", *flags)
    finally:
        run(f"{name}.sh", "stop")


class Cluster:
    """Is what `flink-go cluster start` gives with some flags, on free ports and with its files in a folder."""

    def __init__(self, work: Path, *flags: str, binary: object = FLINK_GO):
        (work / "config.yaml").write_text(f"rest.port: 0\njobmanager.rpc.port: 0\nio.tmp.dirs: {work}\n")
        self.command = ["env", f"FLINK_CONF_DIR={work}", f"FLINK_PID_DIR={work}", f"FLINK_LOG_DIR={work}", binary]
        state = json.loads(run(*self.command, "cluster", "start", "--json", *flags))
        self.address = ",".join(member["rest"] for member in state["jobmanagers"])
        self.daemons: list[int] = [member["pid"] for member in state["jobmanagers"]] + (state["taskmanagers"] or [])

    def cli(self, *args: object) -> str:
        return run(*self.command, "-m", self.address, *args)

    def processes(self) -> list[int]:
        return list(family(self.daemons))

    def __enter__(self) -> Cluster:
        return self

    def __exit__(self, *_: object) -> None:
        run(*self.command, "cluster", "stop")
