#!/usr/bin/env bash
# ZooKeeper: one server at 127.0.0.1:${ZOOKEEPER_PORT:-12181}, from Maven Central. restart keeps what it holds.
# It accepts SASL (DIGEST-MD5) for the users in jaas.conf below, and nothing else if ZOOKEEPER_REQUIRE_SASL is true.
. "$(dirname "$0")/lib.sh"
VERSION=3.10.0 PORT=${ZOOKEEPER_PORT:-12181} TOP=$DATA/zookeeper
JARS=$LIB/zookeeper-$VERSION JAVA=${JAVA:-java}
# The two that the server needs beside its own are optional in its description.
artifacts=(org.apache.zookeeper:zookeeper:$VERSION io.dropwizard.metrics:metrics-core:4.2.40
  org.xerial.snappy:snappy-java:1.1.10.13 org.slf4j:slf4j-{api,simple}:2.0.20)
answers() { [ "$(exec 3<>"/dev/tcp/127.0.0.1/$PORT" && printf ruok >&3 && timeout 2 cat <&3)" = imok ]; }
run() {
  # ZooKeeper is in FIPS mode by default, and then refuses DIGEST-MD5.
  background zookeeper "$JAVA" -Xmx192m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp "$JARS/*" \
    -Dzookeeper.fips-mode=false \
    "-Djava.security.auth.login.config=$TOP/jaas.conf" "-Dzookeeper.sessionRequireClientSASLAuth=${ZOOKEEPER_REQUIRE_SASL:-false}" \
    org.apache.zookeeper.server.quorum.QuorumPeerMain "$TOP/zoo.cfg"
  until_ok 120 answers || { tail -20 "$RUN/zookeeper.log" >&2; exit 1; }
  echo "127.0.0.1:$PORT"
}
case ${1:-} in
install)
  [ -e "$JARS/.installed" ] || maven_jars "$JARS" "${artifacts[@]}" ;;
start)
  [ -e "$JARS/.installed" ] || missing ZooKeeper
  command -v "$JAVA" >/dev/null || missing Java
  alive zookeeper || rm -rf "$TOP" # A run that was killed has left its topics.
  mkdir -p "$TOP"
  printf '%s\n' tickTime=500 "dataDir=$TOP" "clientPort=$PORT" clientPortAddress=127.0.0.1 admin.enableServer=false '4lw.commands.whitelist=ruok' >"$TOP/zoo.cfg"
  echo authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider >>"$TOP/zoo.cfg"
  echo 'Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_pipelines="secret" user_other="g\"eheim"; };' >"$TOP/jaas.conf"
  run ;;
restart)
  end zookeeper
  run ;;
stop) end zookeeper; rm -rf "$TOP" ;;
status) alive zookeeper ;;
*) echo "usage: $0 install|start|restart|stop|status" >&2; exit 2 ;;
esac
