#!/usr/bin/env bash
# refill.sh [ORDERS]: the cost of a refill of a join and aggregation, while input continues. It needs Linux and the
# PostgreSQL of test/e2e/servers, and uses PORT (21800) and the next two ports.
#
# It prints the cluster's CPU time for starting the new query afresh and for the refill, and the longest pause between
# two writes to the target during the refill and during a plain upgrade. It fails if a result is wrong.
set -euo pipefail
cd "$(dirname "$0")/.."
orders=${1:-10000000} customers=100000 port=${PORT:-21800} postgres=$PWD/test/e2e/servers/postgres.sh
if [ -z "${FLINK_GO:-}" ]; then
  CGO_ENABLED=0 go build -o bin/ ./cmd/flink-go
  FLINK_GO=$PWD/bin/flink-go
fi
work=$(mktemp -d)
cd "$work"
mkdir conf pid log tmp orders customers
export FLINK_CONF_DIR=$work/conf FLINK_PID_DIR=$work/pid FLINK_LOG_DIR=$work/log POSTGRES_PORT=$((port + 2))
cat >conf/config.yaml <<END
rest.port: $port
jobmanager.rpc.port: $((port + 1))
io.tmp.dirs: $work/tmp
taskmanager.numberOfTaskSlots: 4
END
trap 'kill $(jobs -p) 2>/dev/null || true; "$FLINK_GO" cluster stop >/dev/null; "$postgres" stop; rm -rf "$work"' EXIT
"$postgres" start >/dev/null
"$FLINK_GO" cluster start >/dev/null
query() { "$postgres" psql -c "$1"; }
query "CREATE TABLE totals (k int PRIMARY KEY, total bigint); CREATE TABLE fresh (LIKE totals INCLUDING ALL);
  CREATE TABLE writes (at timestamptz DEFAULT clock_timestamp());
  CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO writes DEFAULT VALUES; RETURN NULL; END';
  CREATE TRIGGER note AFTER INSERT ON totals FOR EACH STATEMENT EXECUTE FUNCTION note()" >/dev/null

awk -v n=$customers 'BEGIN { for (i = 0; i < n; i++) print i "," i % 50 "," i % 1000 }' >customers/all.csv
awk -v n="$orders" -v c=$customers 'BEGIN { srand(1); for (i = 0; i < n; i++) print int(rand() * c) ",1" >("orders/" i % 8 ".csv") }'
# script NAME TABLE KEY
script() {
  cat >"$1.sql" <<END
SET 'pipeline.name' = '$2'; SET 'parallelism.default' = '2'; SET 'execution.checkpointing.interval' = '10 s';
CREATE TABLE orders (customer INT, amount INT) WITH ('connector' = 'filesystem', 'path' = '$work/orders',
  'format' = 'csv', 'source.monitor-interval' = '100 ms');
CREATE TABLE customers (id INT, region INT, city INT) WITH ('connector' = 'filesystem', 'path' = '$work/customers',
  'format' = 'csv', 'source.monitor-interval' = '1 s');
CREATE TABLE target (k INT PRIMARY KEY NOT ENFORCED, total BIGINT) WITH ('connector' = 'jdbc', 'table-name' = '$2',
  'url' = 'jdbc:postgresql://127.0.0.1:$POSTGRES_PORT/postgres', 'username' = 'postgres');
INSERT INTO target SELECT $3, SUM(amount) FROM orders JOIN customers ON customer = id GROUP BY $3;
END
}
script fresh fresh city
script old totals region
script new totals city

family() {
  local child
  echo "$1"
  for child in $(pgrep -P "$1"); do family "$child"; done
}
# cpu prints the seconds of the cluster's processes, with those of the children that have ended.
cpu() {
  local pid
  for pid in $(grep -lsz "^FLINK_PID_DIR=$work/pid" /proc/[0-9]*/environ | cut -d/ -f3); do
    if [ "/proc/$pid/exe" -ef "$FLINK_GO" ]; then family "$pid"; fi
  done | sort -u | while read -r pid; do cat "/proc/$pid/stat" 2>/dev/null || true; done |
    awk -v hz="$(getconf CLK_TCK)" '{ sum += $14 + $15 + $16 + $17 } END { print sum / hz }'
}
await() { until [ "$(query "$1")" = t ]; do sleep 0.2; done; }
# gap COMMAND... prints the longest pause in the output while the command runs.
gap() {
  query "TRUNCATE writes" >/dev/null
  await "SELECT count(*) > 0 FROM writes"
  "$@" >&2
  await "SELECT max(at) > '$(query 'SELECT now()')' FROM writes"
  query "SELECT round(extract(epoch FROM max(pause)), 2) FROM (SELECT at - lag(at) OVER (ORDER BY at) pause FROM writes) p"
}
submit() { "$FLINK_GO" sql -m "127.0.0.1:$port" -d -f "$1.sql" >/dev/null; }

(for ((i = 0; ; i++)); do
  [ ! -e stop ] || exit 0
  echo "$((i % customers)),1" >.next && mv .next "orders/more-$i.csv" && sleep 0.1
done) &
feeder=$!

before=$(cpu)
submit fresh
await "SELECT sum(total) >= $orders FROM fresh"
"$FLINK_GO" checkpoint fresh >/dev/null # like a refill, it ends with its state stored
afresh=$(awk "BEGIN { print $(cpu) - $before }")
"$FLINK_GO" cancel fresh >/dev/null

submit old
await "SELECT sum(total) >= $orders FROM totals"
before=$(cpu)
refill_gap=$(gap "$FLINK_GO" upgrade --refill totals new.sql)
refill=$(awk "BEGIN { print $(cpu) - $before }")
upgrade_gap=$(gap "$FLINK_GO" upgrade totals new.sql)

touch stop
wait $feeder
cat orders/*.csv | awk -F, '{ sum[$1 % 1000] += $2 } END { for (k in sum) print k ":" sum[k] }' | sort -n >want
for ((tries = 0; ; tries++)); do
  query "SELECT k || ':' || total FROM totals ORDER BY k" | cmp -s - want && break
  [ $tries -lt 100 ] || { echo "the target does not have the result of the new query" >&2 && exit 1; }
  sleep 0.2
done
awk "BEGIN { printf \"CPU time: %.1f s afresh, %.1f s for the refill (%.2f times)\n\", $afresh, $refill, $refill / $afresh }"
echo "Output gap: $refill_gap s in the refill, $upgrade_gap s in a plain upgrade"
