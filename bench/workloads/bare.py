"""Measures the CPU time of Nexmark and word count in Go as a multiple of a bare loop's, and compares their results."""

import argparse
import json
import statistics

from harness import Failed, build, measure, words, workspace


def run_job(*command: object) -> tuple[float, tuple[int, str]]:
    """Returns the CPU nanoseconds per event of a whole process, and the count and checksum of its rows."""
    figures, printed = measure(*command, "-json")
    line = json.loads(printed.splitlines()[-1])
    return figures.cpu * 1e9 / line["events"], (line["count"], line["checksum"])


p = argparse.ArgumentParser(description=__doc__)
p.add_argument("jobs", nargs="*", default="q0 q1 q2 q3 q5 q7 q8 q11 q18 q20 wordcount".split(), help="default: all")
p.add_argument("--events", type=int, default=10_000_000, help="of Nexmark; word count reads 10 million words")
p.add_argument("--runs", type=int, default=3)
args = p.parse_args()
with workspace() as work:
    build(work, "./examples/nexmark", "./examples/wordcount")
    nexmark = [work / "nexmark", "-events", args.events, "-query"]
    generator = statistics.median(run_job(*nexmark, "generator", "-bare")[0] for _ in range(args.runs))
    print(f"Median CPU ns per event, or per byte in word count. Nexmark's generator alone takes {generator:.0f}.")
    ratios = {}
    for job in args.jobs:
        command = [work / job, "-input", words() / "words-0.txt"] if job == "wordcount" else [*nexmark, job]
        pairs = [(run_job(*command, "-bare"), run_job(*command, "-p", 2)) for _ in range(args.runs)]
        for (_, want), (_, got) in pairs:
            if got != want:
                raise Failed(f"{job} has the result {got}, and {want} in the bare loop")
        bare, engine = (statistics.median(nanos for nanos, _ in side) for side in zip(*pairs))
        ratios[job] = engine / bare
        print(f"{job}: bare loop {bare:.0f}, flink-go {engine:.0f}, ratio {ratios[job]:.1f}", flush=True)
    print(f"geometric mean {statistics.geometric_mean(ratios.values()):.2f}; weakest {max(ratios.values()):.1f}")
