#!/usr/bin/env bash
# MySQL at 127.0.0.1:${MYSQL_PORT:-13306}, with a binary log that capture can read. root has no password.
# MYSQL_VERSION selects 8.4 (the default), 8.0 or 9 from conda-forge, or mariadb from Debian.
# start [FLAG...] passes the flags to the server, where they override ours, and prints the JDBC URL. The server's ID is
# its port. crash [FLAG...] kills the server and starts it again with its data. sql runs the client.
. "$(dirname "$0")/lib.sh"
PORT=${MYSQL_PORT:-13306}
VERSION=${MYSQL_VERSION:-8.4}
NAME=mysql-$PORT
TOP=${TMPDIR:-/tmp}/flink-go-$NAME-$(id -u)
HOME_DIR=$LIB/mysql-$VERSION
# Initializing takes seconds, so install does it once and every start copies the result.
TEMPLATE=$LIB/mysql-$VERSION-data
SERVER=$HOME_DIR/bin/mysqld CLIENT=$HOME_DIR/bin/mysql
small=(--innodb-redo-log-capacity=16M)
own=(--mysqlx=OFF --gtid-mode=ON --enforce-gtid-consistency=ON --innodb-use-fdatasync=ON)
case $VERSION in
8.0) release=8.0.33 ;;
8.4) release=8.4.2 ;;
9) release=9.6.0 ;;
mariadb)
  SERVER=/usr/sbin/mariadbd CLIENT=/usr/bin/mariadb
  small=(--innodb-log-file-size=16M)
  own=(--log-bin=binlog --binlog-format=ROW --log-slave-updates) ;;
*) echo "MYSQL_VERSION must be 8.0, 8.4, 9 or mariadb" >&2; exit 2 ;;
esac
initialize() {
  rm -rf "$TEMPLATE.new"
  if [ "$VERSION" = mariadb ]; then
    mariadb-install-db --no-defaults --datadir="$TEMPLATE.new" --auth-root-authentication-method=normal \
      --skip-test-db --skip-name-resolve "${small[@]}" >"$RUN/$NAME.log" 2>&1
  else
    "$SERVER" --no-defaults --user="$(id -un)" --datadir="$TEMPLATE.new" --initialize-insecure "${small[@]}" \
      >"$RUN/$NAME.log" 2>&1
  fi || { tail -20 "$RUN/$NAME.log" >&2; exit 1; }
  rm -f "$TEMPLATE.new/auto.cnf" # every server needs a UUID of its own
  mv "$TEMPLATE.new" "$TEMPLATE"
}
# answers also succeeds once the server has ended, so that a wrong flag is reported at once.
answers() {
  ! alive "$NAME" || { : <>"/dev/tcp/127.0.0.1/$PORT" && grep -q 'ready for connections' "$RUN/$NAME.log"; }
}
run() {
  background "$NAME" "$SERVER" --no-defaults --user="$(id -un)" --datadir="$TOP" --tmpdir="$TOP" --socket=server.sock \
    --bind-address=127.0.0.1 --port="$PORT" --server-id="$PORT" --binlog-row-metadata=FULL --max-connections=500 \
    --character-set-server=utf8mb4 --performance-schema=OFF --innodb-flush-log-at-trx-commit=2 --sync-binlog=0 \
    --innodb-doublewrite=0 "${small[@]}" "${own[@]}" "$@"
  { until_ok 120 answers && alive "$NAME"; } || { tail -20 "$RUN/$NAME.log" >&2; exit 1; }
  echo "jdbc:mysql://127.0.0.1:$PORT/?user=root"
}
halt() {
  if alive "$NAME"; then kill -KILL "$(cat "$RUN/$NAME.pid")"; fi
  end "$NAME"
}
case ${1:-} in
install)
  if [ -x "$SERVER" ] && [ -x "$CLIENT" ]; then :
  # Unlike mariadb-server, these packages start no service.
  elif [ "$VERSION" = mariadb ]; then apt_install mariadb-server-core mariadb-client-core
  elif command -v micromamba >/dev/null; then
    micromamba create -q -y -p "$HOME_DIR" --override-channels -c conda-forge mysql-{server,client}"=$release"
  else echo "MySQL needs micromamba, which is not installed" >&2; exit 0
  fi
  [ -d "$TEMPLATE" ] || initialize ;;
start)
  [ -d "$TEMPLATE" ] || missing "MySQL ($VERSION)"
  if ! alive "$NAME"; then
    rm -rf "$TOP"
    cp -a "$TEMPLATE" "$TOP"
  fi
  run "${@:2}" ;;
sql) exec "$CLIENT" --no-defaults --default-character-set=utf8mb4 -B -N -h 127.0.0.1 -P "$PORT" -u root "${@:2}" ;;
crash) halt; run "${@:2}" ;;
stop) halt; rm -rf "$TOP" ;;
status) alive "$NAME" ;;
*) echo "usage: $0 install|start [FLAG...]|sql ARG...|crash [FLAG...]|stop|status" >&2; exit 2 ;;
esac
