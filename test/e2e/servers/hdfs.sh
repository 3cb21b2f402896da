#!/usr/bin/env bash
# HDFS: a namenode at 127.0.0.1:${HDFS_PORT:-19100} and a datanode, from Maven Central, on Java 17. The superuser is who starts it.
# "add N" starts datanode N (1 to 3) beside it, and "kill N" kills that without notice.
. "$(dirname "$0")/lib.sh"
VERSION=3.4.2 PORT=${HDFS_PORT:-19100} HTTP=${HDFS_HTTP_PORT:-19970} TOP=$DATA/hdfs CONF=$DATA/hdfs/conf
JAVA=${JAVA:-java}
run=("$JAVA" -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Djava.net.preferIPv4Stack=true "-Dhadoop.log.dir=$TOP/logs"
  --add-opens=java.base/java.lang=ALL-UNNAMED --add-opens=java.base/java.util=ALL-UNNAMED --add-opens=java.base/java.io=ALL-UNNAMED
  --add-opens=java.base/java.net=ALL-UNNAMED -cp "$CONF:$LIB/hdfs/*")
property() { printf '<property><name>%s</name><value>%s</value></property>\n' "$1" "$2"; }
configure() {
  # The daemons want folders of web pages, which the jar does not have.
  mkdir -p "$CONF"/webapps/{hdfs,datanode}/WEB-INF "$TOP/logs"
  { echo '<configuration>'
    property fs.defaultFS "hdfs://127.0.0.1:$PORT"
    property hadoop.tmp.dir "$TOP/tmp"
    echo '</configuration>'; } >"$CONF/core-site.xml"
  { echo '<configuration>'
    property dfs.replication 3
    property dfs.namenode.redundancy.considerLoad false
    property dfs.namenode.name.dir "file://$TOP/namenode"
    property dfs.datanode.data.dir "file://$TOP/datanode"
    property dfs.namenode.http-address "127.0.0.1:$HTTP"
    property dfs.namenode.rpc-bind-host 127.0.0.1
    property dfs.datanode.address "127.0.0.1:$((HTTP + 1))"
    property dfs.datanode.http.address "127.0.0.1:$((HTTP + 2))"
    property dfs.datanode.ipc.address "127.0.0.1:$((HTTP + 3))"
    property dfs.datanode.hostname 127.0.0.1
    property dfs.namenode.safemode.extension 0
    property dfs.namenode.datanode.registration.ip-hostname-check false
    echo '</configuration>'; } >"$CONF/hdfs-site.xml"
  printf 'log4j.rootLogger=INFO,c\nlog4j.appender.c=org.apache.log4j.ConsoleAppender\nlog4j.appender.c.layout=org.apache.log4j.SimpleLayout\n' >"$CONF/log4j.properties"
}
ready() { curl -sf "http://127.0.0.1:$HTTP/jmx?qry=Hadoop:service=NameNode,name=FSNamesystem" | grep -q "\"NumLiveDataNodes\" : $1"; }
case ${1:-} in
install)
  [ -e "$LIB/hdfs/.installed" ] && exit 0
  mkdir -p "$LIB/hdfs"
  { echo '<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion><groupId>servers</groupId><artifactId>hdfs</artifactId><version>1</version><packaging>pom</packaging><dependencies>'
    for a in hadoop-common hadoop-hdfs hadoop-hdfs-client; do
      echo "<dependency><groupId>org.apache.hadoop</groupId><artifactId>$a</artifactId><version>$VERSION</version></dependency>"
    done
    echo '</dependencies></project>'; } >"$LIB/hdfs/pom.xml"
  mvn -q -B -f "$LIB/hdfs/pom.xml" dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$LIB/hdfs"
  touch "$LIB/hdfs/.installed" ;;
start)
  [ -e "$LIB/hdfs/.installed" ] || missing HDFS
  command -v "$JAVA" >/dev/null || missing Java
  configure
  namenode=org.apache.hadoop.hdfs.server.namenode.NameNode
  [ -d "$TOP/namenode" ] || "${run[@]}" $namenode -format -nonInteractive >"$RUN/format.log" 2>&1
  background namenode "${run[@]}" $namenode
  background datanode "${run[@]}" org.apache.hadoop.hdfs.server.datanode.DataNode
  until_ok 300 ready '[1-9]' || { tail -20 "$RUN/namenode.log" "$RUN/datanode.log" >&2; exit 1; }
  echo "hdfs://127.0.0.1:$PORT" ;;
add)
  base=$((HTTP + 3 * $2))
  background "datanode$2" "${run[@]}" org.apache.hadoop.hdfs.server.datanode.DataNode "-Ddfs.datanode.data.dir=file://$TOP/datanode$2" \
    "-Ddfs.datanode.address=127.0.0.1:$((base + 1))" "-Ddfs.datanode.http.address=127.0.0.1:$((base + 2))" \
    "-Ddfs.datanode.ipc.address=127.0.0.1:$((base + 3))"
  until_ok 300 ready $(($2 + 1)) || { tail -20 "$RUN/datanode$2.log" >&2; exit 1; } ;;
kill) kill -KILL "$(cat "$RUN/datanode$2.pid")"; end "datanode$2" ;;
stop) end datanode1; end datanode2; end datanode3; end datanode; end namenode; rm -rf "$TOP" ;;
status) alive namenode && alive datanode ;;
*) echo "usage: $0 install|start|add N|kill N|stop|status" >&2; exit 2 ;;
esac
