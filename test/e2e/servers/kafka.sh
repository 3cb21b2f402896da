#!/usr/bin/env bash
# Kafka: one KRaft broker from Maven Central, on Java 17. It listens on ${KAFKA_HOST:-127.0.0.1} at ${KAFKA_PORT:-19092} in plain text,
# at the next port as controller, and at the one after that with SASL: PLAIN and SCRAM-SHA-512 as alice / alice-secret, or an unsigned token.
# crash kills it and starts it again on its data. java runs a class or source file with Kafka's jars.
. "$(dirname "$0")/lib.sh"
VERSION=4.1.2 HOST=${KAFKA_HOST:-127.0.0.1} PORT=${KAFKA_PORT:-19092}
NAME=kafka-$PORT JAVA=${JAVA:-java}
TOP=$DATA/$NAME
artifacts=(org.apache.kafka:kafka_2.13:$VERSION org.apache.kafka:kafka-tools:$VERSION org.slf4j:slf4j-simple:1.7.36)
tool() { "$JAVA" -Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Dorg.slf4j.simpleLogger.defaultLogLevel=warn -cp "$LIB/kafka/*" "$@"; }
run() {
  background "$NAME" "$JAVA" -Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp "$LIB/kafka/*" kafka.Kafka "$TOP/server.properties"
  until_ok 300 grep -q 'Kafka Server started' "$RUN/$NAME.log" || { tail -20 "$RUN/$NAME.log" >&2; exit 1; }
  echo "$HOST:$PORT"
}
kill_broker() {
  alive "$NAME" || return 0
  local pid
  pid=$(cat "$RUN/$NAME.pid")
  kill -KILL "$pid"
  until_ok 60 not_listening
  rm -f "$RUN/$NAME.pid" "$RUN/$NAME.log"
}
not_listening() { ! (exec 3<>"/dev/tcp/$HOST/$PORT"); }
case ${1:-} in
install)
  [ -e "$LIB/kafka/.installed" ] || maven_jars "$LIB/kafka" "${artifacts[@]}" ;;
start)
  [ -e "$LIB/kafka/.installed" ] || missing Kafka
  command -v "$JAVA" >/dev/null || missing Java
  mkdir -p "$TOP"
  cat >"$TOP/server.properties" <<X
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:$((PORT + 1))
listeners=PLAINTEXT://$HOST:$PORT,CONTROLLER://127.0.0.1:$((PORT + 1)),SASL_PLAINTEXT://127.0.0.1:$((PORT + 2))
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT
controller.listener.names=CONTROLLER
inter.broker.listener.name=PLAINTEXT
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512,OAUTHBEARER
listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="broker";
listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="alice-secret";
listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
log.dirs=$TOP/logs
auto.create.topics.enable=false
offsets.topic.num.partitions=2
offsets.topic.replication.factor=1
transaction.state.log.num.partitions=2
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.abort.timed.out.transaction.cleanup.interval.ms=1000
log.cleaner.enable=false
# A broker that was killed may register again only when its session has expired.
broker.heartbeat.interval.ms=500
broker.session.timeout.ms=4000
X
  [ -d "$TOP/logs" ] || tool kafka.tools.StorageTool format -t flinkGoTestClusterAAAA -c "$TOP/server.properties" \
    --add-scram 'SCRAM-SHA-512=[name=alice,password=alice-secret]' >&2
  run ;;
crash)
  kill_broker
  run ;;
java) tool "${@:2}" ;;
stop) kill_broker; rm -rf "$TOP" ;;
status) alive "$NAME" ;;
*) echo "usage: $0 install|start|crash|java ARG...|stop|status" >&2; exit 2 ;;
esac
