#!/usr/bin/env bash
# A schema registry: Apicurio, of Maven Central, with its data in memory. start prints the URL of its API for Confluent's
# clients, at ${REGISTRY_PORT:-18081}.
. "$(dirname "$0")/lib.sh"
# Apicurio 3.3 fails to return a Protobuf schema in the serialized form, in which Confluent's client has registered it.
VERSION=3.0.9 PORT=${REGISTRY_PORT:-18081}
NAME=registry-$PORT TOP=$LIB/apicurio-$VERSION URL=http://127.0.0.1:$PORT/apis/ccompat/v7
case ${1:-} in
install)
  [ -e "$TOP/.installed" ] && exit 0
  maven_file "$TOP" "io.apicurio:apicurio-registry-app:$VERSION:tar.gz:all"
  tar -xzf "$TOP"/*.tar.gz -C "$TOP"
  rm "$TOP"/*.tar.gz
  touch "$TOP/.installed" ;;
start)
  [ -e "$TOP/.installed" ] || missing "The schema registry"
  background "$NAME" java -Xmx384m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 "${UNVERIFIED[@]}" -Dquarkus.http.host=127.0.0.1 \
    -Dquarkus.http.port="$PORT" -Dquarkus.oidc.tenant-enabled=false -jar "$TOP"/*runner.jar
  until_ok 300 curl -fsS "$URL/subjects" || { tail -20 "$RUN/$NAME.log" >&2; exit 1; }
  echo "$URL" ;;
stop) end "$NAME" ;;
status) alive "$NAME" ;;
*) echo "usage: $0 install|start|stop|status" >&2; exit 2 ;;
esac
