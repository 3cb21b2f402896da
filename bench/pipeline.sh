#!/usr/bin/env bash
# Job pipelines compared with bare TCP, Kafka and NATS, in turns: `make bench-pipeline`. The harness in peers/pipeline
# needs Java 17 and Maven for Kafka. Settings: PAIRS (1), RATES (records a second, 0: as fast as possible), DURATION of each
# run (10 s), ONLY (a regular expression on the peers' names), DELIVERIES. With KILLS it is another measurement, of flink-go alone: how soon
# records flow again after so many kills of a publisher's worker, and of a subscriber's.
set -euo pipefail
cd "$(dirname "$0")/.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
go build -o "$work/" ./cmd/flink-go ./bench/pipeline
if [ -n "${KILLS:-}" ]; then
  "$work/pipeline" failover "$KILLS" ${DELIVERIES:-exactly-once at-least-once}
  exit
fi

rates=${RATES:-10000,100000,300000,0}
only=${ONLY:-^(tcp/1x1/batch|kafka/1x1/go-(linger0|txn)|nats/1x1/core)}
deliveries=${DELIVERIES:-at-most-once at-least-once exactly-once exactly-once-committed}

cp -r bench/peers/pipeline "$work/peers"
go build -C bench/peers/pipeline -o "$work/peers/bin/pipelinepeers" .
cd "$work/peers"
mkdir -p work
[[ $only != *nats* ]] || GOBIN=$PWD/bin go install github.com/nats-io/nats-server/v2@v2.15.2
[[ $only != *kafka* ]] || mvn -q -B -f java/pom.xml compile dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory=target/lib

# Publisher and subscriber are embedded clusters that share the registry of three JobManagers.
cluster() { FLINKGO_IO_TMP_DIRS=$work FLINKGO_ENV_LOG_DIR=$work "$work/flink-go" cluster "$@"; }
trap 'cluster stop >&2; rm -rf "$work"' EXIT
registry=$(cluster start --jobmanagers 3 --taskmanagers 0 | grep -oE 'http://[^ ,]+' | sort -u | paste -sd,)

sync # what was built is not to be written while something is measured

run() { bin/pipelinepeers bench -work work -out "$work/results" -reps 1 -rates "$rates" -warm 3s -dur "${DURATION:-10s}" -patience 10s "$@"; }
for ((pair = 0; pair < ${PAIRS:-1}; pair++)); do
  run -only "$only"
  for delivery in $deliveries; do
    own="env DELIVERY=$delivery CHECKPOINTS=1s FLINKGO_NETTYCONNECTOR_REGISTERSERVER_ADDRESS=$registry $work/pipeline"
    run -only "^flink-go" -ext-name "flink-go/1x1/$delivery" -ext-send "$own send" -ext-recv "$own recv"
  done
done
bin/pipelinepeers report -in "$work/results"
