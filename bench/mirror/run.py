"""Measures a mirror from MySQL into Iceberg, and checks its tables with DuckDB. See README.md."""

import argparse
import collections
import contextlib
import os
import sys
import time
from collections.abc import Generator

import requests

import harness
import local
import sqlbench

sys.path.insert(0, str(harness.ROOT / "bench"))
from capture import run as capture

COLUMNS = """(id BIGINT PRIMARY KEY, customer INT, amount DECIMAL(12, 2), status VARCHAR(20), note VARCHAR(100),
    created DATETIME(3))"""
SUMS = "SELECT COUNT(*), SUM(id * customer), SUM(amount * id), SUM(LENGTH(status) * id) FROM "
sql = capture.MySQL().sql


def until(condition) -> None:
    deadline = time.monotonic() + capture.PATIENCE
    while not condition():
        if time.monotonic() > deadline:
            raise harness.Failed("the mirror has not caught up")
        time.sleep(1)


class Mirror:
    """Is a job for the tables whose names are a prefix and a number, alone in a worker of 512 MiB."""

    def __init__(self, args: argparse.Namespace, cluster: local.Cluster, prefix: str, count: int, rows: int):
        self.args, self.cluster, self.name = args, cluster, prefix
        self.tables, self.file = [f"{prefix}{i}" for i in range(count)], args.work / "pipeline.yaml"
        sql("".join(f"CREATE TABLE {t} {COLUMNS};" + (capture.insert(t, 0, rows) if rows else "") for t in self.tables))
        self.file.write_text(f"""pipeline: {{name: {prefix}}}
source: {{type: mysql, hostname: 127.0.0.1, port: {args.port}, username: root, tables: 'bench.{prefix}\\d+',
  jdbc.properties.useSSL: false}}
sink: {{type: iceberg, catalog.properties.type: rest, catalog.properties.uri: '{args.uri}'}}""")

    @contextlib.contextmanager
    def running(self, *flags: object) -> Generator[int]:
        """Yields the worker when all tables are live."""
        before = set(self.cluster.processes())
        self.id = self.cluster.cli(
            "run", "-d", f"-Dexecution.checkpointing.interval={self.args.interval}s",
            f"-Dexecution.checkpointing.dir={(self.args.work / 'checkpoints').as_uri()}", *flags, self.file).split()[-1]
        until(lambda: [t["phase"] for t in self.status()] == ["live"] * len(self.tables))
        yield max(set(self.cluster.processes()) - before, key=harness.memory)
        self.cluster.cli("stop", "--savepointPath", self.args.work / self.name, self.id)
        self.check()

    def status(self) -> list[dict]:
        address = self.cluster.address.removeprefix("http://")
        return requests.get(f"http://{address}/jobs/{self.id}/mirror").json().get("tables", [])

    def check(self) -> None:
        db = sqlbench.connect("avro", "iceberg")
        for name, want in zip(self.tables, sql("".join(f"{SUMS}{t};" for t in self.tables)), strict=True):
            table = requests.get(f"{self.args.uri}/v1/namespaces/bench/tables/{name}").json()
            got = db.execute(f"{SUMS}iceberg_scan('{table['metadata-location']}')").fetchone()
            if "\t".join("NULL" if x is None else str(x) for x in got) != want:
                raise harness.Failed(f"table {name} has {got}, but its source {want}")


def many_tables(args: argparse.Namespace, cluster: local.Cluster) -> None:
    print(f"{'tables':>7}{'CPU s':>8}{'MiB':>6}{'idle % of a core':>18}")
    times = []
    for prefix, count in ("few", args.tables // 10), ("many", args.tables):
        with Mirror(args, cluster, prefix, count, 100).running() as worker:
            times.append(local.cpu_seconds(worker))
            time.sleep(args.idle)
            idle = 100 * (local.cpu_seconds(worker) - times[-1]) / args.idle
            print(f"{count:7}{times[-1]:8.2f}{harness.memory(worker):6.0f}{idle:18.1f}", flush=True)
    print(f"ten times the tables take {times[1] / times[0]:.1f} times the CPU time")


def busy_tables(args: argparse.Namespace, cluster: local.Cluster) -> None:
    m = Mirror(args, cluster, "busy", args.busy, 0)
    with m.running():
        start = capture.MySQL().create("unused")
    workloads = [capture.workload(t, args.rows) for t in m.tables]
    sql(";".join(statement for turn in zip(*(text.split(";")[:-1] for text, _ in workloads)) for statement in turn))
    changes = sum(n for _, n in workloads)
    with m.running("-s", *(args.work / m.name).iterdir()) as worker:
        until(lambda: sum(t["rows-written"] - (changes if t["lag"] else 0) for t in m.status()) >= changes)
        ours = local.cpu_seconds(worker)
        print(f"{args.busy} busy tables: {changes / ours:.0f} rows per CPU second, {harness.memory(worker):.0f} MiB")
        sql(f"ALTER TABLE {m.tables[0]} ADD plan INT DEFAULT 1")
        lag, written = 0, m.status()[0]["rows-written"]
        while (first := m.status()[0])["rows-written"] == written or first["phase"] != "live":
            sql("".join(f"UPDATE {t} SET customer = customer + 1 WHERE id = 2;" for t in m.tables[1:]))
            lag = max(lag, *(t["lag"] for t in m.status()[1:]))
            time.sleep(0.2)
        print(f"while one is migrated, the others lag by at most {lag / 1000 / args.interval:.1f} checkpoint intervals")
        until(lambda: not any(t["lag"] for t in m.status()))
    if args.flink:
        print(f"flink-go has {flink_seconds(args, m.tables[1:], start) * args.busy / (args.busy - 1) / ours:.1f} "
              "times the rows per CPU second of Flink CDC")


def flink_seconds(args: argparse.Namespace, tables: list[str], start: str) -> float:
    """Times the second run of a job with a source for each table. It only prints a sample."""
    harness.run("flink-cdc.sh", "install")
    os.environ["FLINK_HOME"] = harness.run("flink-cdc.sh", "home")
    script = capture.script(args, "TABLE", start + ", 'server-id' = 'ID'", capture.SAMPLE)
    settings, source, rest = script.read_text().split("CREATE TABLE")
    sources = [f"CREATE TABLE{source}".replace(" source ", f" {t} ").replace("'TABLE'", f"'{t}'")
               .replace("'ID'", f"'{6000 + i}'") for i, t in enumerate(tables)]
    union = " UNION ALL ".join(f"SELECT * FROM {t}" for t in tables)
    script.write_text(settings + "".join(sources) + "CREATE TABLE" + rest.replace("FROM source", f"FROM ({union})"))
    want = sum((capture.MySQL().rows(t, capture.SAMPLE) for t in tables), collections.Counter())
    with contextlib.closing(capture.Flink(argparse.Namespace(flink={}), args, None)) as flink:
        return [flink.capture(script, want)[0] for _ in range(2)][1]


def main() -> None:
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("--tables", type=int, default=500, help="that are idle")
    p.add_argument("--idle", type=int, default=60, help="seconds")
    p.add_argument("--busy", type=int, default=40, help="tables")
    p.add_argument("--rows", type=int, default=20_000, help=f"of each busy table, a multiple of {capture.SAMPLE}")
    p.add_argument("--interval", type=int, default=10, help="seconds between checkpoints")
    p.add_argument("--flink", action="store_true", help="also run Flink CDC")
    p.add_argument("--heap", default="2g", help="of Flink")
    p.add_argument("--port", type=int, default=13306, help="for MySQL; the catalog has the next one")
    p.set_defaults(parallelism=1, set=[])  # what Flink's driver also reads
    args = p.parse_args()
    os.environ["MYSQL_VERSION"] = "8.0"
    with (harness.workspace() as args.work, local.server("iceberg", args.port + 1) as args.uri,
          local.server("mysql", args.port, "--default-time-zone=+00:00", "--innodb-buffer-pool-size=1G",
                       "--net-write-timeout=3600"),  # Flink's many readers are slow to take their logs.
          local.Cluster(args.work, "-Dtaskmanager.memory.process.size=512mb") as cluster):
        many_tables(args, cluster)
        busy_tables(args, cluster)


if __name__ == "__main__":
    main()
