"""Runs a workload so that none of its clusters or servers outlives it, however it ends."""

import contextlib
import ctypes
import os
import signal
import subprocess
import sys
import time

from local import family

PR_SET_CHILD_SUBREAPER = 36
GRACE = 30  # seconds
INTERRUPTIONS = signal.SIGINT, signal.SIGTERM, signal.SIGHUP


def descendants() -> list[int]:
    return [pid for pid, fields in family([os.getpid()]).items() if pid != os.getpid() and fields[0] != "Z"]


def send(number: int, only_in_group: bool = False) -> None:
    for pid in descendants():
        with contextlib.suppress(ProcessLookupError):
            if not only_in_group or os.getpgid(pid) == os.getpgrp():
                os.kill(pid, number)


def interrupt(number: int, _: object) -> None:
    """Gives the workload what Ctrl-C would, so that it stops its servers and removes its files."""
    if number != signal.SIGINT:  # A terminal has sent that one to the whole group.
        send(signal.SIGINT, only_in_group=True)
    for other in INTERRUPTIONS:
        signal.signal(other, lambda *_: send(signal.SIGKILL))
    sys.exit(128 + number)


def wait(pid: int, seconds: float | None = None) -> int | None:
    """Returns the exit code of a child, or None after some seconds. It reaps the other children meanwhile, because a
    workload may wait until they are gone."""
    began = time.monotonic()
    while seconds is None or time.monotonic() < began + seconds:
        ended, status = os.waitpid(-1, 0 if seconds is None else os.WNOHANG)
        if ended == pid:
            return os.waitstatus_to_exitcode(status)
        if not ended:
            time.sleep(0.1)
    return None


def run(command: list[str]) -> int | None:
    """Returns the exit code of a workload."""
    # Daemons whose parent ends become children of this process, where it finds them.
    if ctypes.CDLL(None, use_errno=True).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0):
        raise OSError(ctypes.get_errno(), "cannot adopt the workload's daemons")
    for number in INTERRUPTIONS:
        if number == signal.SIGINT or signal.getsignal(number) != signal.SIG_IGN:  # nohup keeps working
            signal.signal(number, interrupt)
    workload = None
    try:
        workload = subprocess.Popen(command)  # A signal may come when the workload runs, but before this returns.
        return wait(workload.pid)
    except SystemExit:
        with contextlib.suppress(ChildProcessError):
            if workload:
                wait(workload.pid, GRACE)
        raise
    finally:
        send(signal.SIGTERM)
        deadline = time.monotonic() + GRACE
        while descendants():
            if time.monotonic() > deadline:
                send(signal.SIGKILL)
            time.sleep(0.1)
