"""Runs job pipelines in turns with bare TCP, Kafka and NATS. Kafka needs Java 25 and Maven."""

import argparse
import os
import shutil
import sys

import local
from harness import FLINK_GO, build, run, workspace

DELIVERIES = ["at-most-once", "at-least-once", "exactly-once", "exactly-once-committed"]

p = argparse.ArgumentParser(description=__doc__)
p.add_argument("deliveries", nargs="*", help=f"default: {' '.join(DELIVERIES)}")
p.add_argument("--rates", default="10000,100000,300000,0", help="records per second; 0 is as fast as possible")
p.add_argument("--duration", default="10s", help="of each run")
p.add_argument("--pairs", type=int, default=1, help="runs of each side")
p.add_argument("--only", default="^(tcp/1x1/batch|kafka/1x1/go-(linger.-acksall|txn)|nats/1x1/core)",
               help="the peers to run")
p.add_argument("--kills", type=int, help="instead, kill each side's worker so often, and time how soon records flow")
args = p.parse_args()
with workspace() as work:
    build(work, "./bench/pipeline")
    if args.kills:
        (work / "flink-go").symlink_to(os.path.abspath(shutil.which(FLINK_GO) or FLINK_GO))  # It is looked for there.
        print(run(work / "pipeline", "failover", args.kills, *args.deliveries or ["exactly-once", "at-least-once"]))
        sys.exit()
    build(work / "peers", ".", module="bench/peers/pipeline")
    shutil.copytree("bench/peers/pipeline/java", work / "java")
    os.chdir(work)
    if "nats" in args.only:
        run("env", f"GOBIN={work}/bin", "go", "install", "github.com/nats-io/nats-server/v2@v2.15.2")
    if "kafka" in args.only:
        # The peer runs on the Java of PATH, and JAVA_HOME may name the older one of Flink.
        run("env", "-u", "JAVA_HOME", "mvn", "-q", "-B", "-f", "java/pom.xml", "compile",
            "dependency:copy-dependencies", "-DincludeScope=runtime", "-DoutputDirectory=target/lib")
    bench = ["peers/pipeline", "bench", "-work", work, "-reps", 1, "-rates", args.rates, "-warm", "3s",
             "-dur", args.duration, "-patience", "10s"]
    # Publisher and subscriber are embedded clusters that share the registry of three JobManagers.
    with local.Cluster(work, "--jobmanagers", "3", "--taskmanagers", "0") as cluster:
        registry = f"FLINKGO_NETTYCONNECTOR_REGISTERSERVER_ADDRESS={cluster.address}"
        os.sync()  # What was built must not be written during a measurement.
        for _ in range(args.pairs):
            print(run(*bench, "-only", args.only), flush=True)
            for delivery in args.deliveries or DELIVERIES:
                own = f"env DELIVERY={delivery} CHECKPOINTS=1s {registry} {work}/pipeline"
                print(run(*bench, "-only", "^flink-go", "-ext-name", f"flink-go/1x1/{delivery}",
                          "-ext-send", f"{own} send", "-ext-recv", f"{own} recv"), flush=True)
    print(run("peers/pipeline", "report", "-in", "results.jsonl"))
