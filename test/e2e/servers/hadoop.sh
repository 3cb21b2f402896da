# Shared by hdfs.sh and yarn.sh, which run Hadoop from Maven Central.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
VERSION=3.5.0 JAVA=${JAVA:-java}
jvm=("$JAVA" -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Xshare:auto -Djava.net.preferIPv4Stack=true
  "${UNVERIFIED[@]}" -XX:-UsePerfData
  --add-opens=java.base/java.{lang,util,io,net}=ALL-UNNAMED)

# hadoop_jars DIR NAME...: install the artifacts hadoop-NAME and HDFS, unless DIR has them
hadoop_jars() {
  local name artifacts=()
  for name in common hdfs hdfs-client "${@:2}"; do artifacts+=("org.apache.hadoop:hadoop-$name:$VERSION"); done
  [ -e "$1/.installed" ] || maven_jars "$1" "${artifacts[@]}"
}

property() { printf '<property><name>%s</name><value>%s</value></property>\n' "$1" "$2"; }

# conf_dir DIR: create what every configuration folder needs
conf_dir() {
  # The daemons want folders of web pages, which the jar does not have.
  mkdir -p "$1"/webapps/{hdfs,datanode}/WEB-INF
  printf '%s\n' log4j.rootLogger=INFO,c log4j.appender.c=org.apache.log4j.ConsoleAppender \
    log4j.appender.c.layout=org.apache.log4j.PatternLayout \
    'log4j.appender.c.layout.ConversionPattern=%d{ABSOLUTE} %p %m%n' >"$1/log4j.properties"
}

# hdfs_properties DIR PORT: data below DIR, and four ports from PORT on for the namenode's pages and the datanode
hdfs_properties() {
  property dfs.namenode.redundancy.considerLoad false
  property dfs.namenode.name.dir "file://$1/namenode"
  property dfs.datanode.data.dir "file://$1/datanode"
  property dfs.namenode.http-address "127.0.0.1:$2"
  property dfs.namenode.rpc-bind-host 127.0.0.1
  property dfs.datanode.address "127.0.0.1:$(($2 + 1))"
  property dfs.datanode.http.address "127.0.0.1:$(($2 + 2))"
  property dfs.datanode.ipc.address "127.0.0.1:$(($2 + 3))"
  property dfs.datanode.hostname 127.0.0.1
  property dfs.namenode.safemode.extension 0
  property dfs.namenode.datanode.registration.ip-hostname-check false
}
