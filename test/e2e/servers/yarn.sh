#!/usr/bin/env bash
# YARN with one nodemanager and an HDFS of its own. "start" prints the folder for HADOOP_CONF_DIR.
# Two clusters can run side by side; the second argument names one:
#   simple    no authentication (the default). "failover" kills the active resourcemanager and activates the other.
#   kerberos  an MIT KDC and encrypted RPC. The folder also has krb5.conf, and alice.keytab for alice@FLINK.TEST.
# With YARN_ROLL_KEYS set, the keys of tokens roll over every minute. YARN_HEARTBEAT_MS is the nodemanager's interval,
# and YARN_RPC_PROTECTION and YARN_DATA_PROTECTION replace the Kerberos cluster's privacy.
. "$(dirname "$0")/hadoop.sh"
PATH=$PATH:/usr/sbin
MODE=${2:-simple}
case $MODE in
simple) PORT=${YARN_PORT:-18100} ;;
kerberos) PORT=$((${YARN_PORT:-18100} + 50)) ;;
*) echo "unknown cluster $MODE" >&2; exit 2 ;;
esac
NAME=yarn-$MODE REALM=FLINK.TEST
TOP=$DATA/$NAME CONF=$DATA/$NAME/conf JARS=$LIB/yarn-$VERSION
export KRB5_CONFIG=$CONF/krb5.conf KRB5_KDC_PROFILE=$TOP/kdc.conf
run=("${jvm[@]}" "-Dhadoop.log.dir=$TOP/logs" "-Djava.security.krb5.conf=$KRB5_CONFIG"
  "-Djdk.net.hosts.file=$TOP/hosts" -cp "$CONF:$JARS/*")

# resourcemanager_properties SUFFIX PORT
resourcemanager_properties() {
  local service port=$2
  for service in address {scheduler,resource-tracker,admin,webapp}.address; do
    property "yarn.resourcemanager.$service$1" "localhost:$((port++))"
  done
}

# Every site file gets them, since the defaults of HDFS and YARN override core-site.xml.
kerberos_properties() {
  [ "$MODE" = kerberos ] || return 0
  property hadoop.security.authentication kerberos
  property hadoop.rpc.protection "${YARN_RPC_PROTECTION:-privacy}"
  property hadoop.security.auth_to_local 'RULE:[2:$1](hadoop)s/.*/'"$(id -un)"'/ DEFAULT'
  property dfs.block.access.token.enable true
  property dfs.data.transfer.protection "${YARN_DATA_PROTECTION:-privacy}"
  property dfs.encrypt.data.transfer.cipher.suites AES/CTR/NoPadding
  property ignore.secure.ports.for.testing true # no HTTPS for the daemons' pages
  property dfs.namenode.kerberos.principal "hadoop/_HOST@$REALM"
  property yarn.resourcemanager.principal "hadoop/_HOST@$REALM"
  property dfs.datanode.kerberos.principal "hadoop/localhost@$REALM"
  property yarn.nodemanager.principal "hadoop/localhost@$REALM"
  property dfs.web.authentication.kerberos.principal "HTTP/localhost@$REALM"
  for key in dfs.{name,data}node.keytab.file yarn.{resource,node}manager.keytab dfs.web.authentication.kerberos.keytab; do
    property "$key" "$TOP/hadoop.keytab"
  done
}

configure() {
  conf_dir "$CONF"
  mkdir -p "$TOP/logs"
  echo "127.0.0.1 localhost $(uname -n)" >"$TOP/hosts" # principals and node names must not depend on the machine
  { echo '<configuration>'
    property fs.defaultFS "hdfs://localhost:$PORT"
    property hadoop.tmp.dir "$TOP/tmp"
    property ipc.client.connect.retry.interval 200
    kerberos_properties
    echo '</configuration>'; } >"$CONF/core-site.xml"
  { echo '<configuration>'
    property dfs.replication 1
    kerberos_properties
    hdfs_properties "$TOP" $((PORT + 1))
    echo '</configuration>'; } >"$CONF/hdfs-site.xml"
  { echo '<configuration>'
    if [ "$MODE" = simple ]; then
      property yarn.resourcemanager.ha.enabled true
      property yarn.resourcemanager.ha.automatic-failover.enabled false
      property yarn.resourcemanager.ha.rm-ids rm1,rm2
      property yarn.resourcemanager.cluster-id test
      property yarn.resourcemanager.recovery.enabled true
      property yarn.resourcemanager.fs.state-store.uri "file://$TOP/resourcemanager"
      property yarn.resourcemanager.work-preserving-recovery.scheduling-wait-ms 1000
      property yarn.resourcemanager.connect.retry-interval.ms 200
      resourcemanager_properties .rm1 $((PORT + 10))
      resourcemanager_properties .rm2 $((PORT + 20))
    else
      resourcemanager_properties '' $((PORT + 10))
    fi
    if [ -n "${YARN_ROLL_KEYS:-}" ]; then # an interval must exceed three expiry intervals
      property yarn.am.liveness-monitor.expiry-interval-ms 20000
      property yarn.nm.liveness-monitor.expiry-interval-ms 20000
      property yarn.resourcemanager.am-rm-tokens.master-key-rolling-interval-secs 61
      property yarn.resourcemanager.nm-tokens.master-key-rolling-interval-secs 61
    fi
    kerberos_properties
    property yarn.resourcemanager.am.max-attempts 4
    property yarn.resourcemanager.nodemanagers.heartbeat-interval-ms "${YARN_HEARTBEAT_MS:-200}"
    property yarn.scheduler.minimum-allocation-mb 32
    property yarn.scheduler.maximum-allocation-mb 4096
    property yarn.nodemanager.hostname localhost
    property yarn.nodemanager.address "localhost:$((PORT + 30))"
    property yarn.nodemanager.localizer.address "localhost:$((PORT + 31))"
    property yarn.nodemanager.webapp.address "localhost:$((PORT + 32))"
    property yarn.nodemanager.local-dirs "$TOP/nodemanager"
    property yarn.nodemanager.log-dirs "$TOP/containers"
    property yarn.nodemanager.resource.memory-mb 32768
    property yarn.nodemanager.resource.cpu-vcores 64
    # One cluster keeps YARN's limit on virtual memory, which would hide the limit on physical memory in the other.
    [ "$MODE" = kerberos ] || property yarn.nodemanager.vmem-check-enabled false
    property yarn.nodemanager.resource.memory.enforced false # by polling, as there are no cgroups
    property yarn.nodemanager.container-monitor.interval-ms 1000
    property yarn.nodemanager.disk-health-checker.enable false
    property yarn.nodemanager.disk-health-checker.max-disk-utilization-per-disk-percentage 100 # still checked at start
    property yarn.nodemanager.env-whitelist PATH
    echo '</configuration>'; } >"$CONF/yarn-site.xml"
  { echo '<configuration>'
    property yarn.scheduler.capacity.root.queues default,streams,full
    property yarn.scheduler.capacity.maximum-am-resource-percent 1
    for queue in default streams; do
      property "yarn.scheduler.capacity.root.$queue.capacity" 50
    done
    property yarn.scheduler.capacity.root.full.capacity 0 # accepts applications, and never starts one
    property yarn.scheduler.capacity.root.full.maximum-capacity 0
    property yarn.scheduler.capacity.root.full.maximum-applications 10
    property yarn.scheduler.capacity.root.streams.maximum-allocation-mb 2048
    echo '</configuration>'; } >"$CONF/capacity-scheduler.xml"
}

start_kdc() {
  local at=127.0.0.1:$((PORT + 40))
  cat >"$KRB5_CONFIG" <<X
[libdefaults]
  default_realm = $REALM
  dns_lookup_kdc = false
  dns_lookup_realm = false
  udp_preference_limit = 1
[realms]
  $REALM = {
    kdc = $at
  }
X
  cat >"$KRB5_KDC_PROFILE" <<X
[kdcdefaults]
  kdc_listen = $at
  kdc_tcp_listen = $at
[realms]
  $REALM = {
    database_name = $TOP/principals
    key_stash_file = $TOP/stash
  }
[logging]
  kdc = STDERR
X
  kdb5_util create -s -P test
  printf '%s\n' 'addprinc -randkey '{hadoop/localhost,HTTP/localhost,'+requires_preauth alice'} \
    "ktadd -k $TOP/hadoop.keytab hadoop/localhost HTTP/localhost" "ktadd -k $CONF/alice.keytab alice" | kadmin.local
  background "$NAME-kdc" krb5kdc -n
  await kdc 'commencing operation'
}

# await DAEMON TEXT: wait for a line in its log
await() {
  settled() { grep -q "$2" "$RUN/$NAME-$1.log" || ! alive "$NAME-$1"; }
  until_ok 300 settled "$@" && alive "$NAME-$1" || { tail -30 "$RUN/$NAME-$1.log" >&2; exit 1; }
}

daemon() { background "$NAME-$1" "${run[@]}" "org.apache.hadoop.$2" "${@:3}"; }
resourcemanager() { daemon "$1" yarn.server.resourcemanager.ResourceManager "-Dyarn.resourcemanager.ha.id=$1"; }
activate() {
  await "$1" 'IPC Server listener on .*: starting'
  "${run[@]}" org.apache.hadoop.yarn.client.cli.RMAdminCLI -transitionToActive --forceactive "$1"
}

running() { alive "$NAME-nodemanager" && alive "$NAME-namenode" && [ -e "$TOP/ready" ]; }

stop() {
  end "$NAME-nodemanager" # which ends the containers
  for daemon in rm1 rm2 datanode namenode kdc; do end "$NAME-$daemon" & done
  wait
  chmod -Rf u+w "$TOP" || true # the nodemanager makes what it has fetched read-only
  rm -rf "$TOP"
}

start() {
  stop
  configure
  [ "$MODE" = simple ] || start_kdc
  resourcemanager rm1
  "${run[@]}" org.apache.hadoop.hdfs.server.namenode.NameNode -format -nonInteractive
  daemon namenode hdfs.server.namenode.NameNode
  daemon datanode hdfs.server.datanode.DataNode
  daemon nodemanager yarn.server.nodemanager.NodeManager
  [ "$MODE" = kerberos ] || activate rm1
  await datanode 'Successfully sent block report'
  await rm1 'Added node'
  if [ "$MODE" = kerberos ]; then
    export KRB5CCNAME=$TOP/hadoop.tickets
    kinit -k -t "$TOP/hadoop.keytab" hadoop/localhost
    "${run[@]}" org.apache.hadoop.fs.FsShell -D fs.permissions.umask-mode=000 -mkdir /user
  fi
  touch "$TOP/ready"
}

case ${1:-} in
install)
  hadoop_jars "$JARS" yarn-client yarn-server-{resourcemanager,nodemanager,timelineservice}
  command -v krb5kdc kadmin.local kinit | wc -l | grep -qx 3 || apt_install krb5-kdc krb5-admin-server krb5-user ;;
start)
  [ -e "$JARS/.installed" ] || missing YARN
  command -v "$JAVA" >/dev/null || missing Java
  [ "$MODE" = simple ] || command -v krb5kdc >/dev/null || missing Kerberos
  running || start >&2
  echo "$CONF" ;;
failover)
  if alive "$NAME-rm1"; then old=rm1 new=rm2; else old=rm2 new=rm1; fi
  resourcemanager $new
  await $new 'IPC Server listener on .*: starting'
  kill -KILL "$(cat "$RUN/$NAME-$old.pid")"
  end "$NAME-$old"
  activate $new
  await $new 'Added node' ;;
stop) stop ;;
status) running ;;
*) echo "usage: $0 install|start|failover|stop|status [simple|kerberos]" >&2; exit 2 ;;
esac
