"""The command line of a suite of sqlbench, and its actions."""

import argparse
import contextlib
import json
import os
import re
import statistics
import sys
import tempfile
from pathlib import Path
from typing import Any

import beside
import cluster
import streams
from harness import Failed, Figures
from sqlbench import ENGINES, DuckDB, Flink, ScriptEngine, generate, median_and_range


def arguments(suite):
    action = getattr(suite, "action", "compare" if os.environ.get("FLINK_HOME") else "time")
    p = argparse.ArgumentParser(description=suite.__doc__, epilog=f"The default is `{action} flink-go`.")
    p.add_argument("action", choices=["check", "time", "compare", "beside", "cluster", "curve", "record"],
                   help="compare with expected.json, measure, do both in turns with Flink or with DuckDB, do both on "
                        "a cluster from Kafka to Kafka or with ever less memory, or write expected.json")
    p.add_argument("engine", choices=ENGINES)
    p.add_argument("queries", nargs="*", help="default: all")
    p.add_argument("--size", type=float,
                   help=f"default: 20e6 in `cluster`, {suite.size} to measure, else {suite.check_size}")
    p.add_argument("--format", choices=suite.formats, default=suite.formats[0])
    p.add_argument("--parallelism", type=int, default=2)
    p.add_argument("--warmup", type=int, default=1, help="unmeasured runs of each query before it is timed")
    p.add_argument("--runs", type=int, default=1, help="timed runs; the one with the median CPU time is printed")
    p.add_argument("--rounds", type=int, default=1, help="how often `compare` times a query; in `cluster` 3")
    p.add_argument("--production", action="store_true", help="state on disk, and periodic checkpoints")
    p.add_argument("--interval", type=float, default=10, help="seconds between those checkpoints; in `cluster` 0.5")
    p.add_argument("--memory", type=int, help="MiB for state on each TaskManager; in `cluster` Flink's default, 512")
    p.add_argument("--limit", type=float, default=1200, help="seconds after which `cluster` stops a job")
    p.add_argument("--results", type=Path, help="the file of `cluster` with finished runs; default: under --work")
    p.add_argument("--port", type=int, default=18081, help="the first of Kafka's three ports in `cluster`")
    p.add_argument("--fresh", action="store_true", help="one JVM per query, so that peak memory is the query's own")
    p.add_argument("--heap", default="8g", help="Flink's heap limit")
    p.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="a Flink setting")
    p.add_argument("--work", type=Path, default=Path(tempfile.gettempdir(), "sqlbench"), help="data, scripts and logs")
    argv = sys.argv[1:]
    if not set(argv) & set(ENGINES):
        argv = ["cluster", "flink-go", *argv[1:]] if argv[:1] == ["cluster"] else [action, "flink-go", *argv]
    if "cluster" in argv:
        p.set_defaults(rounds=3, interval=0.5, memory=512, size=2e6)
    args = p.parse_intermixed_args(argv)
    args.size = args.size or (suite.size if args.action not in ("check", "record") else suite.check_size)
    if args.action in ("cluster", "curve"):
        args.production = True
        if not checks_any_size(suite, args.engine):
            p.error(f"{args.action} needs flink or flink-go, and a suite that checks any size, such as Nexmark")
    args.work = args.work.resolve() / suite.name
    if args.rounds < 1:
        p.error("--rounds must be at least 1")
    if args.action == "beside" and args.engine == "duckdb":
        p.error("beside needs an engine other than duckdb")
    if unknown := set(args.queries) - set(suite.queries()):
        p.error(f"unknown queries: {' '.join(sorted(unknown))}")
    return args


def measure(engine, query, args):
    runs = [engine.time(query) for _ in range(args.warmup + args.runs)][args.warmup:]
    return sorted(runs, key=lambda run: run[1])[len(runs) // 2]


def checks_any_size(suite: Any, engine: str) -> bool:
    return hasattr(suite, "result") and issubclass(ENGINES[engine], ScriptEngine)


def print_comparison(query: str, rounds: list[list[Figures]]) -> None:
    """Prints the medians of the rounds, each of which has the figures of both engines."""
    columns = ""
    for of_engine in zip(*rounds):
        wall, cpu, mib = map(statistics.median, zip(*of_engine))
        columns += f"{wall:9.2f}{cpu:9.2f}{mib:7.0f}"
    print(f"{query:6}{columns}{median_and_range(cpu_ratios(rounds), 11)}", flush=True)


def cpu_ratios(rounds: list[list[Figures]]) -> list[float]:
    return [flink[1] / other[1] for flink, other in rounds]


def compare(suite, args, expected):
    """Checks and measures each query on Flink and on the other engine. A wrong result gets no figure."""
    small, large = generate(suite, args, suite.check_size, False), generate(suite, args, args.size, True)
    engines = [Flink(suite, args, small), ENGINES[args.engine](suite, args, small)]
    checks_large = checks_any_size(suite, args.engine)
    print(f"# {suite.name}, size {args.size:.10g}, {args.format}, parallelism {args.parallelism}, heap {args.heap}"
          + ", state on disk, checkpoints" * args.production)
    print(f"# results are checked at size {suite.check_size:.10g}" + f" and {args.size:.10g}" * checks_large)
    print(f"{'':6}{'flink':>25}{args.engine:>25}")
    print(f"{'query':6}" + f"{'wall s':>9}{'CPU s':>9}{'MiB':>7}" * 2 + "  CPU ratio")
    queries = args.queries or suite.queries()
    measured: dict[str, list[list[Figures]]] = {query: [] for query in queries}
    try:
        for number in range(args.rounds):
            if args.rounds > 1:
                print(f"# round {number + 1}")
            for query in list(measured):
                try:
                    figures = []
                    for engine in engines:
                        engine.data = small
                        if number == 0 and (got := engine.check(query)[1]) != expected[query]:
                            raise Failed(f"{type(engine).__name__} got {got}, want {expected[query]}")
                        engine.data = large
                        if number == 0 and checks_large:
                            engine.check_with_duckdb(query)
                        figures.append(measure(engine, query, args))
                    measured[query].append(figures)
                    print_comparison(query, [figures])
                except Failed as e:
                    del measured[query]
                    print(f"{query:6}FAILED: {e}", flush=True)
                if args.fresh:
                    engines[0].close()
    finally:
        engines[0].close()
    if args.rounds > 1:
        print(f"# medians of {args.rounds} rounds")
        for query, rounds in measured.items():
            print_comparison(query, rounds)
    if measured:
        ratios = [cpu_ratios(rounds) for rounds in measured.values()]
        means = [statistics.geometric_mean(of_round) for of_round in zip(*ratios)]
        peaks = [max(figures[i][2] for rounds in measured.values() for figures in rounds) for i in (0, 1)]
        print(f"CPU ratio: geometric mean {median_and_range(means)}, lowest {min(map(statistics.median, ratios)):.1f}; "
              f"peak MiB: {peaks[0]:.0f} and {peaks[1]:.0f}")
    sys.exit(len(measured) < len(queries))


def main(suite):
    args = arguments(suite)
    if args.action in ("cluster", "curve"):
        sys.exit(not (streams.compare if args.action == "cluster" else cluster.curve)(suite, args))
    size = f"{args.size:.10g}"
    expected_file = suite.home / "expected.json"
    expected = json.loads(expected_file.read_text()) if expected_file.exists() else {}
    if args.action == "check" and size not in expected and not checks_any_size(suite, args.engine):
        sys.exit(f"nothing is recorded for size {size}; run `record duckdb --size {size}` first")
    if args.action == "compare":
        compare(suite, args, expected[f"{suite.check_size:.10g}"])
    if args.action == "beside":
        data = generate(suite, args, args.size, True)
        with contextlib.closing(ENGINES[args.engine](suite, args, data)) as engine:
            sys.exit(not beside.run(engine, DuckDB(suite, args, data), args.queries or suite.queries(), args, Failed))

    engine = ENGINES[args.engine](suite, args, generate(suite, args, args.size, args.action == "time"))
    print(f"# {suite.name}, {args.action}, {args.engine}, size {size}, {args.format}, parallelism {args.parallelism}")
    print(f"{'query':6}{'wall s':>9}{'CPU s':>9}{'MiB':>7}", flush=True)
    measured, failures = [], 0
    try:
        for query in args.queries or suite.queries():
            try:
                note = ""
                if args.action == "time":
                    figures = measure(engine, query, args)
                elif args.action == "check" and size not in expected:
                    figures, rows = engine.check_with_duckdb(query)
                    note = f"{rows:9} rows"
                else:
                    figures, got = engine.check(query)
                    if args.action == "record":
                        expected.setdefault(size, {})[query] = got
                    elif got != expected[size].get(query):
                        raise Failed(f"got {got}, want {expected[size].get(query)}")
                    note = f"{got['rows']:9} rows  {got['checksum']}"
                measured.append(figures)
                print(f"{query:6}{figures[0]:9.2f}{figures[1]:9.2f}{figures[2]:7.0f}{note}", flush=True)
            except Failed as e:
                failures += 1
                print(f"{query:6}FAILED: {e}", flush=True)
            if args.fresh:
                engine.close()
    finally:
        engine.close()
    if measured:
        wall, cpu, mib = zip(*measured)
        print(f"{'total':6}{sum(wall):9.2f}{sum(cpu):9.2f}{max(mib):7.0f}")
    if args.action == "record":
        expected_file.write_text(re.sub(r'\n {3}|\n {2}(?=})', " ", json.dumps(expected, indent=1)) + "\n")
    print(f"{len(measured)} passed, {failures} failed")
    sys.exit(1 if failures else 0)
