#!/usr/bin/env bash
# HDFS: a namenode at 127.0.0.1:${HDFS_PORT:-19100} and a datanode, from Maven Central. The superuser is who starts it.
# "add N" starts datanode N (1 to 3) beside it, and "kill N" kills that without notice.
. "$(dirname "$0")/hadoop.sh"
PORT=${HDFS_PORT:-19100} HTTP=${HDFS_HTTP_PORT:-19970} TOP=$DATA/hdfs CONF=$DATA/hdfs/conf
JARS=$LIB/hdfs-$VERSION
run=("${jvm[@]}" "-Dhadoop.log.dir=$TOP/logs" -cp "$CONF:$JARS/*")
configure() {
  conf_dir "$CONF"
  mkdir -p "$TOP/logs"
  { echo '<configuration>'
    property fs.defaultFS "hdfs://127.0.0.1:$PORT"
    property hadoop.tmp.dir "$TOP/tmp"
    echo '</configuration>'; } >"$CONF/core-site.xml"
  { echo '<configuration>'
    property dfs.replication 3
    hdfs_properties "$TOP" "$HTTP"
    echo '</configuration>'; } >"$CONF/hdfs-site.xml"
}
ready() { curl -sf "http://127.0.0.1:$HTTP/jmx?qry=Hadoop:service=NameNode,name=FSNamesystem" | grep -q "\"NumLiveDataNodes\" : $1"; }
case ${1:-} in
install) hadoop_jars "$JARS" ;;
start)
  [ -e "$JARS/.installed" ] || missing HDFS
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
