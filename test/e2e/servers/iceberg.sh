#!/usr/bin/env bash
# Apache Iceberg's own REST catalog, from Maven Central, at ${ICEBERG_PORT:-18181}; start prints its URL. The same JVM
# reads, writes and compacts tables as another engine would: see IcebergServer.java. If ICEBERG_S3 is the URL of s3.sh's
# server, tables may also be there.
#   python ARGS...   runs Python with PyIceberg, and DuckDB with its Iceberg extension
#   flink            prints the jars with which Flink uses Iceberg, and fetches them first
. "$(dirname "$0")/lib.sh"
# DuckDB 2.0.0 returns rows that Java finds deleted, as in a partition of NaN. Later releases lack these extensions.
VERSION=1.12.0 DUCKDB=1.5.5 PORT=${ICEBERG_PORT:-18181}
NAME=iceberg-$PORT TOP=$LIB/iceberg-$VERSION URL=http://127.0.0.1:$PORT
packages=(pyiceberg==0.12.0 pytz "duckdb==$DUCKDB" duckdb-extension-{iceberg,avro,httpfs}"==$DUCKDB")
artifacts=(org.apache.iceberg:iceberg-{core,data,parquet,aws,aws-bundle}":$VERSION" org.xerial:sqlite-jdbc:3.55.0.0
  org.eclipse.jetty.ee10:jetty-ee10-servlet:12.1.16 org.apache.hadoop:hadoop-client-{api,runtime}:3.5.0)
CONTENTS="Python $PYTHON_RELEASE ${packages[*]} ${artifacts[*]}"
ready() { [ "$(cat "$TOP/ready" 2>/dev/null)" = "$CONTENTS" ]; }
case ${1:-} in
install)
  "$HERE/pyformats.sh" install
  if ready; then exit 0; fi
  need_jdk
  rm -rf "$TOP"
  "$HERE/pyformats.sh" run -m pip install --quiet --disable-pip-version-check --no-compile --target "$TOP/python" \
    "${packages[@]}"
  maven_file "$TOP/jars" "org.apache.iceberg:iceberg-core:$VERSION:jar:tests"
  maven_jars "$TOP/jars" "${artifacts[@]}"
  echo "$CONTENTS" >"$TOP/ready" ;;
start)
  ready || missing Iceberg
  classes=$TOP/classes-$(cksum <"$HERE/IcebergServer.java" | cut -d' ' -f1)
  if [ ! -d "$classes" ]; then
    javac -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC -proc:none -nowarn -cp "$TOP/jars/*" \
      -d "$classes.$$" "$HERE/IcebergServer.java"
    mv -T "$classes.$$" "$classes" || rm -rf "$classes.$$"
  fi
  mkdir -p "$DATA/$NAME"
  AWS_EC2_METADATA_DISABLED=true background "$NAME" java -Xmx768m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 \
    "${UNVERIFIED[@]}" -cp "$classes:$TOP/jars/*" IcebergServer "$DATA/$NAME" "$PORT" "${ICEBERG_S3:-}"
  until_ok 300 curl -fsS "$URL/v1/config" || { tail -20 "$RUN/$NAME.log" >&2; exit 1; }
  echo "$URL" ;;
stop) end "$NAME"; rm -rf "${DATA:?}/$NAME" ;;
status) alive "$NAME" ;;
python)
  ready || missing PyIceberg
  AWS_EC2_METADATA_DISABLED=true PYTHONPATH=$TOP/python${PYTHONPATH:+:$PYTHONPATH} \
    exec "$HERE/pyformats.sh" run "${@:2}" ;;
flink)
  ready || missing Iceberg
  [ -d "$TOP/flink" ] || maven_file "$TOP/flink" "org.apache.iceberg:iceberg-flink-runtime-2.1:$VERSION" >&2
  printf '%s:' "$TOP"/flink/*.jar "$TOP"/jars/{hadoop-client,commons-logging}*.jar ;;
*) echo "usage: $0 install|start|stop|status|flink|python ARG..." >&2; exit 2 ;;
esac
