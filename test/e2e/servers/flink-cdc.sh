#!/usr/bin/env bash
# Flink CDC's connector for MySQL with the last Flink that it runs on, from Maven Central, for bench/capture. It cannot
# read MySQL 8.4. home prints a directory that can be FLINK_HOME for bench/sqlbench.
. "$(dirname "$0")/lib.sh"
CDC=3.5.0 FLINK=1.20.3
TOP=$LIB/flink-cdc-$CDC
case ${1:-} in
install)
  [ ! -e "$TOP/lib/.installed" ] || exit 0
  need_jdk
  mkdir -p "$TOP/conf"
  echo "env.java.opts.all:" --add-opens=java.base/java.{lang,net,io,nio,text,time,util,util.concurrent}=ALL-UNNAMED \
    >"$TOP/conf/config.yaml"
  maven_file "$TOP/lib" "org.apache.flink:flink-sql-connector-mysql-cdc:$CDC"
  maven_jars "$TOP/lib" com.mysql:mysql-connector-j:8.4.0 \
    org.apache.flink:flink-{clients,table-api-java-bridge,table-runtime,table-planner-loader,connector-base}":$FLINK" ;;
status) [ -e "$TOP/lib/.installed" ] || missing "Flink CDC" ;;
home) "$0" status && echo "$TOP" ;;
*) echo "usage: $0 install|status|home" >&2; exit 2 ;;
esac
