"""The action `beside`: each query runs on an engine and on DuckDB in turns. The measured runs are checked."""

import argparse
import datetime
import decimal
import math
import statistics
from collections.abc import Sequence
from typing import Any

Row = Sequence[Any]


def same(got: Any, want: Any) -> bool:
    """DuckDB divides in floating point. Flink rounds a quotient of decimals to six or more places, and goes on."""
    if got is None or want is None:
        return got is None and want is None
    if isinstance(want, float):
        return math.isclose(float(got), want, rel_tol=1e-6, abs_tol=1e-4)
    return bool(got == (want.isoformat() if isinstance(want, datetime.date) else want))


def difference(got: list[Row], want: list[Row]) -> str | None:
    """Compares rows in any order. It sorts them by their exact columns first, which both engines have alike."""
    if len(got) != len(want):
        return f"{len(got)} rows, not {len(want)}"
    columns = sorted(range(len(want[0]) if want else 0), key=lambda i: any(isinstance(row[i], float) for row in want))

    def order(row: Row) -> list[tuple[int, decimal.Decimal | float | str]]:
        return [(0, 0) if row[i] is None else (1, row[i]) for i in columns]

    for a, b in zip(sorted(got, key=order), sorted(want, key=order)):
        if len(a) != len(b) or not all(map(same, a, b)):
            return f"got {list(a)}, want {list(b)}"
    return None


def run(engine: Any, duckdb: Any, queries: list[str], args: argparse.Namespace, failure: type[Exception]) -> bool:
    """Prints the figures of each query, and reports whether all results are right. A wrong one gets no figure."""
    print(f"{'':6}{args.engine:>25}{'duckdb':>25}")
    print(f"{'query':6}" + f"{'wall s':>9}{'CPU s':>9}{'MiB':>7}" * 2 + "  times DuckDB's CPU time")
    ratios: dict[str, float] = {}
    peak = 0.0
    for query in queries:
        try:
            runs = [(engine.rows(query), duckdb.execute(query, "")) for _ in range(args.warmup + args.runs)]
            for (_, got), (_, want) in runs:
                if problem := difference(got, want):
                    raise failure(problem)
        except failure as e:
            print(f"{query:6}FAILED: {e}", flush=True)
            continue
        ours, theirs = (sorted((figures for figures, _ in side), key=lambda f: f[1])[args.runs // 2]
                        for side in zip(*runs[args.warmup:]))
        ratios[query], peak = ours[1] / theirs[1], max(peak, ours[2])
        columns = "".join(f"{wall:9.2f}{cpu:9.3f}{mib:7.0f}" for wall, cpu, mib in (ours, theirs))
        print(f"{query:6}{columns}{ratios[query]:7.1f}", flush=True)
    if ratios:
        weakest = ", ".join(f"{q} {ratios[q]:.1f}" for q in sorted(ratios, key=lambda q: -ratios[q])[:5])
        mean = statistics.geometric_mean(ratios.values())
        print(f"geometric mean {mean:.2f}; weakest {weakest}; peak {peak:.0f} MiB")
    return len(ratios) == len(queries)
