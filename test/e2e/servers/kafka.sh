#!/usr/bin/env bash
# Kafka: one KRaft broker from Maven Central. It listens on ${KAFKA_HOST:-127.0.0.1} at ${KAFKA_PORT:-19092} in plain text,
# at the next port as controller, and at the one after that with SASL: PLAIN and SCRAM-SHA-512 as alice / alice-secret, or an unsigned token.
# KAFKA_CLUSTER lists the KAFKA_PORT of each broker of a replicated cluster. Start them side by side: they wait for a quorum.
# crash kills it and starts it again on its data. shutdown stops it in order and keeps its data. java runs a class or source file with Kafka's jars.
# KAFKA_VERSION installs and runs another release. One before 4.0 is a single broker, with its ZooKeeper at the controller's port.
# KAFKA_JVM_OPTIONS replaces the broker's JVM options, which favor a quick start.
. "$(dirname "$0")/lib.sh"
VERSION=${KAFKA_VERSION:-4.4.0} HOST=${KAFKA_HOST:-127.0.0.1} PORT=${KAFKA_PORT:-19092}
NAME=kafka-$PORT JARS=$LIB/kafka-$VERSION
TOP=$DATA/$NAME
NODE=1 VOTERS= SIZE=0
for port in ${KAFKA_CLUSTER:-$PORT}; do
  SIZE=$((SIZE + 1)) VOTERS+=${VOTERS:+,}$SIZE@127.0.0.1:$((port + 1))
  if [ "$port" = "$PORT" ]; then NODE=$SIZE; fi
done
CONTROLLER=CONTROLLER://127.0.0.1:$((PORT + 1)),
if [ "${VERSION%%.*}" -lt 4 ]; then
  CONTROLLER=
  # Their SASL calls Subject.getSubject, which always fails from Java 24 on.
  JAVA=${JAVA:-$JAVA17_HOME/bin/java}
fi
JAVA=${JAVA:-java}
artifacts=(org.apache.kafka:kafka_2.13:$VERSION org.apache.kafka:kafka-tools:$VERSION org.slf4j:slf4j-{api,simple}:2.0.20)
tool() { "$JAVA" -Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Dorg.slf4j.simpleLogger.defaultLogLevel=warn -cp "$JARS/*" "$@"; }
run() {
  read -ra options <<<"${KAFKA_JVM_OPTIONS:--Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1}"
  background "$NAME" "$JAVA" "${options[@]}" "${UNVERIFIED[@]}" \
    -cp "$JARS/*" kafka.Kafka "$TOP/server.properties"
  until_ok 300 grep -Eq 'Kafka Server started|KafkaServer id=.*] started' "$RUN/$NAME.log" || { tail -20 "$RUN/$NAME.log" >&2; exit 1; }
  echo "$HOST:$PORT"
}
with_controller() {
  cat >>"$TOP/server.properties" <<X
process.roles=broker,controller
node.id=$NODE
controller.quorum.voters=$VOTERS
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT
controller.listener.names=CONTROLLER
X
  [ -d "$TOP/logs" ] || tool kafka.tools.StorageTool format -t flinkGoTestClusterAAAA -c "$TOP/server.properties" \
    --add-scram 'SCRAM-SHA-512=[name=alice,password=alice-secret]'
}
with_zookeeper() {
  local at=127.0.0.1:$((PORT + 1))
  printf '%s\n' "zookeeper.connect=$at" >>"$TOP/server.properties"
  printf '%s\n' "dataDir=$TOP/zookeeper" "clientPort=${at#*:}" clientPortAddress=127.0.0.1 admin.enableServer=false >"$TOP/zoo.cfg"
  background "$NAME-zookeeper" "$JAVA" -Xmx128m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Dzookeeper.jmx.log4j.disable=true \
    -cp "$JARS/*" org.apache.zookeeper.server.ZooKeeperServerMain "$TOP/zoo.cfg"
  [ -d "$TOP/logs" ] || tool kafka.admin.ConfigCommand --zookeeper "$at" --alter --entity-type users --entity-name alice \
    --add-config 'SCRAM-SHA-512=[password=alice-secret]'
}
# end_broker SIGNAL
end_broker() {
  alive "$NAME" || return 0
  kill "-$1" "$(cat "$RUN/$NAME.pid")"
  until_ok 120 has_ended
  rm -f "$RUN/$NAME.pid" "$RUN/$NAME.log"
}
# A process that nobody reaps stays as a zombie, without a command line.
has_ended() { ! (exec 3<>"/dev/tcp/$HOST/$PORT") && ! ps -o args= -p "$(cat "$RUN/$NAME.pid")" | grep -q kafka.Kafka; }
case ${1:-} in
install)
  [ -n "$CONTROLLER" ] || command -v "$JAVA" >/dev/null || need_jdk17
  [ -e "$JARS/.installed" ] || maven_jars "$JARS" "${artifacts[@]}"
  rm -f "$JARS"/slf4j-{log4j12,reload4j}-* ;; # in 3.x they would take the log from slf4j-simple
start)
  [ -e "$JARS/.installed" ] || missing Kafka
  command -v "$JAVA" >/dev/null || missing Java
  mkdir -p "$TOP"
  cat >"$TOP/server.properties" <<X
listeners=PLAINTEXT://$HOST:$PORT,${CONTROLLER}SASL_PLAINTEXT://127.0.0.1:$((PORT + 2))
inter.broker.listener.name=PLAINTEXT
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512,OAUTHBEARER
listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="broker" unsecuredValidatorAllowableClockSkewMs="600000";
# A session ends with its token. The skew above only keeps a slow machine from refusing a token of a few seconds.
listener.name.sasl_plaintext.oauthbearer.connections.max.reauth.ms=3600000
listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="alice-secret";
listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
log.dirs=$TOP/logs
auto.create.topics.enable=false
offsets.topic.num.partitions=2
offsets.topic.replication.factor=$SIZE
transaction.state.log.num.partitions=$((SIZE + 1))
transaction.state.log.replication.factor=$SIZE
transaction.state.log.min.isr=$((SIZE / 2 + 1))
min.insync.replicas=$((SIZE / 2 + 1))
initial.broker.registration.timeout.ms=300000
transaction.abort.timed.out.transaction.cleanup.interval.ms=1000
log.cleaner.enable=false
# A broker that was killed may register again only when its session has expired.
broker.heartbeat.interval.ms=500
broker.session.timeout.ms=4000
X
  if [ -n "$CONTROLLER" ]; then with_controller; else with_zookeeper; fi >&2
  run ;;
crash)
  end_broker KILL
  run ;;
shutdown) end_broker TERM ;;
java) tool "${@:2}" ;;
stop) end_broker KILL; end "$NAME-zookeeper"; rm -rf "$TOP" "$RUN/$NAME-zookeeper.log" ;;
status) alive "$NAME" ;;
*) echo "usage: $0 install|start|crash|shutdown|java ARG...|stop|status" >&2; exit 2 ;;
esac
