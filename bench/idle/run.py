"""Measures what idle jobs cost on a local cluster, and how soon they wake. Each case has a cluster of its own."""

import argparse
import concurrent.futures
import contextlib
import random
import socket
import statistics
import struct
import threading
import time
from collections.abc import Callable, Generator
from pathlib import Path

import local
from harness import Failed, build, memory, workspace

DEFAULT_SLOTS = 129  # up to which `cluster start` grows
LAYERS = 4
PATIENCE = 120  # seconds for a change to arrive


@contextlib.contextmanager
def start(jobs: int, *flags: str) -> Generator[tuple[Path, local.Cluster]]:
    if jobs > DEFAULT_SLOTS:
        flags += ("-D", f"slotmanager.number-of-slots.max={jobs + 32}",
                  "-D", f"nettyconnector.sinkserver.port.range=28444-{28444 + 2 * jobs}")
    with workspace() as work, local.Cluster(work, *flags, *args.cluster.split()) as cluster:
        yield work, cluster


def add_file(folder: Path, text: str) -> None:
    folder.mkdir(exist_ok=True)
    name = str(time.time_ns())
    (folder / f".{name}").write_text(text)
    (folder / f".{name}").rename(folder / name)


def source(folder: Path, interval: str) -> str:
    return f"""CREATE TABLE {folder.name} (id INT, k INT) WITH ('connector' = 'filesystem', 'path' = '{folder}',
        'format' = 'csv', 'source.monitor-interval' = '{interval}');"""


def expect(what: str, get: Callable[[], object], want: object, pause: float = 0.5) -> None:
    deadline = time.monotonic() + PATIENCE
    while (got := get()) != want:
        if time.monotonic() > deadline:
            raise Failed(f"{what}: {got} instead of {want} after {PATIENCE} s")
        time.sleep(pause)


def usage(pids: list[int]) -> dict[int, tuple[float, int]]:
    """Returns the CPU seconds of each process, and the bytes that it has written to storage. Both include its children
    that have ended. A process's CPU clock is the sum of its threads' schedstat, also of those that have ended."""
    used = {}
    for pid, stat in local.family(pids).items():
        with contextlib.suppress(OSError):  # it has ended
            own = time.clock_gettime_ns(~pid << 3 | 2) / 1e9
            written = int(Path(f"/proc/{pid}/io").read_text().split("\nwrite_bytes:")[1].split()[0])
            used[pid] = own + (int(stat[13]) + int(stat[14])) / 100, written
    return used


def cpu_time(cluster: local.Cluster) -> float:
    return sum(seconds for seconds, _ in usage(cluster.daemons).values())


def role(pid: int) -> str:
    if "FLINKGO_WORKER=" in Path(f"/proc/{pid}/environ").read_text():
        return "worker"
    command = Path(f"/proc/{pid}/cmdline").read_text().split("\0")[1]
    return command if command in ("jobmanager", "taskmanager") else "other"


def idle_cost(what: str, cluster: local.Cluster) -> tuple[float, float]:
    """Prints what the cluster takes while nothing happens, and returns its share of a core and its MiB."""
    time.sleep(args.settle)
    before, began = usage(cluster.daemons), time.monotonic()
    time.sleep(args.seconds)
    after, seconds = usage(cluster.daemons), time.monotonic() - began
    core, written = ((sum(u[i] for u in after.values()) - sum(u[i] for u in before.values())) / seconds for i in (0, 1))
    pss = {pid: memory(pid, "Pss", "smaps_rollup") for pid in after}
    print(f"{what}: {core:.2%} of a core, {written / 1000:.1f} kB/s written, {sum(pss.values()):.0f} MiB (PSS)")
    for name in "jobmanager", "taskmanager", "worker", "other":
        if pids := [pid for pid in after if role(pid) == name]:
            share = sum(after[pid][0] - before.get(pid, (0, 0))[0] for pid in pids) / seconds / len(pids)
            rss, own = (statistics.mean(memory(pid, field) for pid in pids) for field in ("VmRSS", "RssAnon"))
            print(f"  {len(pids):4} x {name:12}{share:8.3%} of a core,{statistics.mean(map(pss.get, pids)):6.1f} MiB "
                  f"PSS,{rss:6.1f} RSS,{own:6.1f} of that anonymous", flush=True)
    return core, sum(pss.values())


def empty() -> None:
    with start(0) as (_, cluster):
        idle_cost("No jobs", cluster)


def tables() -> None:
    """Grows a cluster to each size. One table follows a folder, and the others read that table."""
    with start(max(args.tables)) as (work, cluster):
        def check(count: int, rows: int) -> None:
            for first in range(2, count + 1, 25):
                numbers = range(first, min(first + 25, count + 1))
                query = f"SELECT SUM(n) FROM ({' UNION ALL '.join(f'SELECT n FROM t{i}' for i in numbers)})"
                expect(f"the sum of the tables from t{first}", lambda: cluster.cli("sql", "-e", query).split(",")[-1],
                       str(sum(rows + 10 * i for i in numbers)))

        def create(statement: str) -> float:
            began = time.monotonic()
            cluster.cli("sql", "-e", statement)
            return time.monotonic() - began

        def change(count: int, rows: int) -> tuple[float, float]:
            """Adds the last of some rows, and reads each table until it has that. Returns the cluster's CPU time until
            then, and until it has settled."""
            before, began = cpu_time(cluster), time.monotonic()
            add_file(work / "files", f"{rows - 1},1\n")
            check(count, rows)
            read, seconds = cpu_time(cluster) - before, time.monotonic() - began
            time.sleep(args.settle)
            settled = cpu_time(cluster) - before
            print(f"One change through {count} tables, and a read of each: {read:.2f} s of CPU time in "
                  f"{seconds:.1f} s, and {settled:.2f} s with the next {args.settle:g} s", flush=True)
            return read, settled

        rows, costs, changes = 200, [], []
        add_file(work / "files", "".join(f"{i},{i % 10}\n" for i in range(rows)))
        times = [create(source(work / "files", "1 s")
                        + "CREATE MATERIALIZED TABLE t1 AS SELECT id, MAX(k) AS k FROM files GROUP BY id")]
        for count in sorted(args.tables):
            times += [create(f"CREATE MATERIALIZED TABLE t{i} AS SELECT k, COUNT(*) + {i} AS n FROM t1 GROUP BY k")
                      for i in range(len(times) + 1, count + 1)]
            check(count, rows)
            costs.append(idle_cost(f"{count} idle tables", cluster))
            if len(costs) > 1:
                print(f"  {costs[-1][0] / costs[0][0]:.1f} times the CPU time of {min(args.tables)} tables, "
                      f"and {costs[-1][1] / costs[0][1]:.1f} times their memory")
            changes.append(change(count, rows := rows + 1))
            if len(changes) > 1:
                read, settled = (last / first for first, last in zip(changes[0], changes[-1]))
                print(f"  {read:.1f} and {settled:.1f} times the CPU time of {min(args.tables)} tables")
        if len(times) >= 14:
            tenth, last = statistics.median(times[5:14]), statistics.median(times[-9:])
            print(f"Creating table 10: {tenth:.2f} s; table {len(times)}: {last:.2f} s, {last / tenth:.2f} times that")


def subscribers() -> None:
    with start(args.subscribers + 1) as (work, cluster):
        def check(count: int) -> None:
            add_file(work / "files", "line\n")
            want = [f"line {n + 1}" for n in range(count)]
            expect(f"subscribers that have counted to {count}", lambda: sum(
                out.read_text().splitlines() == want for out in work.glob("worker-*.out")), args.subscribers)

        build(work, "./bench/idle")
        (work / "files").mkdir()
        cluster.cli("run", "-d", work / "idle", "publisher", work / "files", args.subscribers)
        for i in range(args.subscribers):
            cluster.cli("run", "-d", work / "idle", f"subscriber{i}")
        check(1)
        idle_cost(f"{args.subscribers} idle subscribers and their publisher", cluster)
        check(2)


class Connection:
    """Is the least client of PostgreSQL's protocol. Starting a command for each read would blur the delays."""

    def __init__(self, port: int):
        self.stream = socket.create_connection(("127.0.0.1", port)).makefile("rwb")
        self.send(b"", b"\0\3\0\0user\0bench\0\0")

    def send(self, kind: bytes, body: bytes) -> str:
        self.stream.write(kind + struct.pack("!i", len(body) + 4) + body)
        self.stream.flush()
        value = ""
        while kind != b"Z":
            kind, size = struct.unpack("!ci", self.stream.read(5))
            body = self.stream.read(size - 4)
            if kind == b"E":
                raise Failed(body.decode().replace("\0", " "))
            value = body[6:].decode() if kind == b"D" else value
        return value

    def query(self, text: str) -> str:
        """Returns the only value of the result."""
        return self.send(b"Q", text.encode() + b"\0")


def chain() -> None:
    """Follows one change through each of several unrelated chains after the idle time, and more while they are busy."""
    with start(args.chains * LAYERS, "-D", f"postgres.port={args.port}") as (work, cluster):
        chains, totals = [f"c{i}" for i in range(args.chains)], {}

        def follow(name: str) -> float:
            """Adds 1 to the row 0 at a random phase of the checkpoint interval, and returns how soon that shows."""
            time.sleep(random.random())
            totals[name], began = totals.get(name, 0) + 1, time.monotonic()
            add_file(work / name, "0,1\n")
            query = f"SELECT k FROM {name}_{LAYERS} WHERE id = 0"
            expect(f"the last table of {name}", lambda: connection.query(query), str(totals[name]), 0.005)
            return time.monotonic() - began

        def feed(name: str, stop: threading.Event) -> None:
            while not stop.wait(0.1):
                add_file(work / name, "1,1\n")

        def follow_busy(name: str) -> list[float]:
            stop = threading.Event()
            feeder = pool.submit(feed, name, stop)
            try:
                return [follow(name) for _ in range(2 + args.changes)][2:]  # the first ones find it idle
            finally:
                stop.set()
                feeder.result()

        connection = Connection(args.port)
        for name in chains:
            (work / name).mkdir()
            connection.query(source(work / name, "20 ms"))
            for layer in range(1, LAYERS + 1):
                connection.query(f"CREATE MATERIALIZED TABLE {name}_{layer} AS SELECT id, SUM(k) AS k "
                                 f"FROM {name if layer == 1 else f'{name}_{layer - 1}'} GROUP BY id")
            follow(name)
        connection.stream.close()
        time.sleep(args.idle)
        connection = Connection(args.port)
        connection.query("SELECT 1 + 1")  # starts the process that answers queries, which is no part of the chain
        woken = [follow(name) for name in chains]
        with concurrent.futures.ThreadPoolExecutor() as pool:
            busy = [delay for name in chains for delay in follow_busy(name)]
        for what, delays in (f"after {args.idle:g} idle seconds", woken), ("on a busy chain", busy):
            print(f"A change through {LAYERS} layers {what}: median {statistics.median(delays) * 1000:.0f} ms, "
                  f"from {min(delays) * 1000:.0f} to {max(delays) * 1000:.0f} ({len(delays)} changes)")


CASES = {case.__name__: case for case in (empty, tables, subscribers, chain)}
p = argparse.ArgumentParser(description=__doc__)
p.add_argument("cases", nargs="*", help=f"default: {' '.join(CASES)}")
p.add_argument("--tables", type=lambda text: [int(n) for n in text.split(",")], default=[100, 500],
               help="the sizes at which to measure; default: 100,500")
p.add_argument("--subscribers", type=int, default=100)
p.add_argument("--settle", type=float, default=20, help="seconds without input before a measurement")
p.add_argument("--seconds", type=float, default=60, help="of a measurement")
p.add_argument("--idle", type=float, default=120, help="seconds without input or reads before a chain's change")
p.add_argument("--chains", type=int, default=9, help="each gives one delay after the idle time")
p.add_argument("--changes", type=int, default=5, help="delays of each chain while it is busy")
p.add_argument("--port", type=int, default=21806, help="for reads of the chains")
p.add_argument("--cluster", default="", help='more flags of `cluster start`, as in --cluster="--slots 50"')
args = p.parse_args()
if unknown := set(args.cases) - set(CASES):
    p.error(f"there is no case {unknown.pop()}")
for case in args.cases or CASES:
    CASES[case]()
