"""Runs and measures commands, for all workloads in Python. Linux only."""

import contextlib
import os
import re
import signal
import subprocess
import sys
import tempfile
from collections.abc import Generator
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]
FLINK_GO = os.environ.get("FLINK_GO") or "flink-go"

# A child inherits its parent's peak RSS, so a small process starts the command.
LAUNCHER = """import os, sys, time
start = time.monotonic()
_, status, usage = os.wait4(os.posix_spawnp(sys.argv[1], sys.argv[1:], os.environ), 0)
cpu, code = usage.ru_utime + usage.ru_stime, os.waitstatus_to_exitcode(status)
print("", time.monotonic() - start, cpu, usage.ru_maxrss / 1024)
sys.exit(f"(exit code {code} after {cpu:.1f} CPU seconds)" if code else 0)"""


class Failed(Exception):
    pass


class Figures(NamedTuple):
    wall: float  # seconds
    cpu: float  # seconds
    mib: float  # peak RSS


def run(*command: object, input: str = "") -> str:
    """Returns the output of a command."""
    done = subprocess.run(list(map(str, command)), input=input, stdout=subprocess.PIPE, text=True)
    if done.returncode:
        raise Failed(f"{' '.join(map(str, command))[:200]} has ended with exit code {done.returncode}")
    return done.stdout.strip()


def measure(*command: object) -> tuple[Figures, str]:
    """Returns the figures of a command, with the children that it waits for, and its output."""
    done = subprocess.run([sys.executable, "-S", "-c", LAUNCHER, *map(str, command)],
                          stdin=subprocess.DEVNULL, capture_output=True, text=True)
    if done.returncode:
        raise Failed(" ".join(done.stderr.split())[-350:])
    output, *figures = done.stdout.rsplit(" ", 3)
    return Figures(*map(float, figures)), output.strip()


def reset_peak(pid: int | str) -> None:
    Path(f"/proc/{pid}/clear_refs").write_text("5")


def memory(pid: int | str, field: str = "VmHWM", file: str = "status") -> float:
    """Returns the MiB of a running process, by default its peak RSS."""
    return int(re.findall(rf"^{field}:\s*(\d+)", Path(f"/proc/{pid}/{file}").read_text(), re.M)[0]) / 1024


def build(folder: Path, *packages: str, module: object = ROOT) -> None:
    run("go", "build", "-C", module, "-trimpath", "-o", f"{folder}/", *packages)


def words() -> Path:
    """Returns the folder with the input of word count, and writes that once."""
    folder = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "flink-go/bench-words-80m")
    if not (folder / "words-7.txt").exists():
        folder.mkdir(parents=True, exist_ok=True)
        run("go", "run", "./bench/oracle", "-words", folder)
    return folder


def flink_home() -> Path:
    return Path(os.environ.get("FLINK_HOME") or sys.exit("set FLINK_HOME"))


def with_flink(program: str, *classes: Path) -> list[str | Path]:
    """Returns the command of java or javac with Flink on its class path."""
    classpath = filter(None, [*map(str, classes), f"{flink_home()}/lib/*", os.environ.get("FLINK_CLASSPATH")])
    home = os.environ.get("JAVA_HOME")
    return [Path(home, "bin", program) if home else program, "-cp", os.pathsep.join(classpath)]


@contextlib.contextmanager
def workspace() -> Generator[Path]:
    """Yields a temporary folder. SIGTERM still stops what was started, and a failure ends with its message."""
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    with tempfile.TemporaryDirectory(prefix="flink-go-bench-") as folder:
        try:
            yield Path(folder)
        except Failed as e:
            sys.exit(f"FAILED: {e}")
