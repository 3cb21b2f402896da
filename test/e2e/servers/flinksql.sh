#!/usr/bin/env bash
# Flink's SQL client and JDBC driver, from Maven Central. client runs the former with the further arguments,
# and jdbc runs a Java source file with the latter.
. "$(dirname "$0")/lib.sh"
CLIENT=2.2.1 DRIVER=2.3.0
TOP=$LIB/flink-sql-$CLIENT-$DRIVER
OPTIONS=(-XX:TieredStopAtLevel=1 -XX:+UseSerialGC)
case ${1:-} in
install)
  "$HERE/flink.sh" install
  [ -e "$TOP/gateway/.installed" ] || maven_jars "$TOP/gateway" "org.apache.flink:flink-sql-gateway:$CLIENT"
  [ -e "$TOP/jdbc/.installed" ] || maven_jars "$TOP/jdbc" "org.apache.flink:flink-sql-jdbc-driver:$DRIVER"
  need_jdk ;;
status)
  [ -e "$TOP/jdbc/.installed" ] || missing "Flink's JDBC driver"
  has_jdk17 || missing "JDK 17"
  "$HERE/flink.sh" home >/dev/null ;;
client)
  # Flink's distribution on PyPI lacks the gateway's jar, which has the messages of the protocol.
  home=$("$HERE/flink.sh" home)
  export FLINK_CONF_DIR=$home/conf
  # On Java 25, the client's search for services fails at the one for YARN, since Hadoop's classes are absent.
  exec "$JAVA17_HOME/bin/java" "${OPTIONS[@]}" \
    -cp "$home/lib/*:$home/opt/flink-sql-client-$CLIENT.jar:$TOP/gateway/flink-sql-gateway-$CLIENT.jar" \
    org.apache.flink.table.client.SqlClient "${@:2}" ;;
jdbc) exec "${JAVA_HOME:+$JAVA_HOME/bin/}java" "${OPTIONS[@]}" -cp "$TOP/jdbc/*" "${@:2}" ;;
*) echo "usage: $0 install|status|client ARG...|jdbc FILE ARG..." >&2; exit 2 ;;
esac
