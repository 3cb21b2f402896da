#!/usr/bin/env bash
# The clicks jobs from topic to topic: [FLINK_HOME=DIR] bench/kafka/run.sh [-n CLICKS] [-engines flink-sql,flink-go-sql] [-protobuf] [-h]
# It needs Java and Maven. With FLINK_HOME, Apache Flink runs too, which needs a JDK, and protoc for -protobuf.
cd "$(dirname "$0")/../.."
. test/e2e/servers/lib.sh
test/e2e/servers/kafka.sh install >&2
out=$PWD/.cache/bench-kafka classpath=
CGO_ENABLED=0 go build -o "$out/bench" ./bench/kafka
if [ -n "${FLINK_HOME:-}" ]; then
  connector=$LIB/flink-connector-kafka-5.0.0
  [ -e "$connector/.installed" ] || maven_jars "$connector" org.apache.flink:flink-connector-kafka:5.0.0-2.2 >&2
  classpath="$out:$FLINK_HOME/lib/*:$connector/*"
  javac -proc:none -cp "$classpath" -d "$out" bench/kafka/KafkaClicks.java bench/sqlbench/FlinkRunner.java
  if [[ " $* " = *" -protobuf "* ]]; then
    version=$(basename "$FLINK_HOME"/lib/flink-dist-*.jar .jar | cut -d- -f3)
    format=$LIB/flink-protobuf-$version
    [ -e "$format/.installed" ] || maven_jars "$format" "org.apache.flink:flink-protobuf:$version" >&2
    mkdir -p "$out/protobuf"
    protoc --java_out="$out/protobuf" bench/kafka/sql/clicks.proto
    classpath="$out/protobuf:$format/*:$classpath"
    javac -proc:none -nowarn -cp "$classpath" "$out"/protobuf/bench/*.java
  fi
fi
if [[ " $* " = *" -latency "* ]]; then
  # With a small heap, the pauses of the broker's garbage collector can decide the p99 of both engines.
  export KAFKA_JVM_OPTIONS=${KAFKA_JVM_OPTIONS:-"-Xms3g -Xmx3g -Xmn2g -XX:+UseG1GC -XX:+AlwaysPreTouch \
    -Dorg.slf4j.simpleLogger.log.kafka.coordinator.transaction=warn"}
fi
exec "$out/bench" -flink "$classpath" "$@"
