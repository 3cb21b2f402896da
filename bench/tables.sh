#!/usr/bin/env bash
# Measures the memory of a default local cluster with some small materialized tables that are idle. Linux only.
#
#   bench/tables.sh [TABLES]
#
# FLINK_GO names the command. The cluster has its default ports, unless FLINKGO_* variables set others.
set -euo pipefail
tables=${1:-30}
flink_go=${FLINK_GO:-flink-go}
dir=$(mktemp -d)
export FLINK_PID_DIR=$dir/pid FLINK_LOG_DIR=$dir/log
trap '"$flink_go" cluster stop >/dev/null; rm -rf "$dir"' EXIT

mkdir "$dir/project" "$dir/orders"
seq 1000 | awk '{ print $1 % 100 ",1" }' >"$dir/orders/1.csv"
echo "CREATE TABLE orders (usr INT, amount INT) WITH ('connector' = 'filesystem', 'path' = '$dir/orders',
  'format' = 'csv', 'source.monitor-interval' = '1 s');" >"$dir/project/orders.sql"
all="SELECT total FROM t1"
for i in $(seq "$tables"); do
  echo "CREATE MATERIALIZED TABLE t$i AS SELECT usr, SUM(amount * $i) AS total FROM orders GROUP BY usr;" \
    >"$dir/project/t$i.sql"
  if ((i > 1)); then all+=" UNION ALL SELECT total FROM t$i"; fi
done

"$flink_go" cluster start >/dev/null
"$flink_go" sql apply "$dir/project" >/dev/null
sleep "${IDLE:-45}"

# The processes of the cluster are its daemons and their descendants.
read -ra pids <<<"$(cat "$FLINK_PID_DIR"/*.pid | xargs)"
for ((i = 0; i < ${#pids[@]}; i++)); do
  read -ra children <<<"$(cat /proc/"${pids[i]}"/task/*/children)"
  pids+=("${children[@]}")
done
for pid in "${pids[@]}"; do cat "/proc/$pid/smaps_rollup"; done | awk -v n="${#pids[@]}" -v tables="$tables" '
  /^Pss:/ { pss += $2 }
  /^Rss:/ { rss += $2 }
  END { printf "%d tables, %d processes: %d MiB (PSS); %d MiB if shared pages count in each (RSS)\n",
    tables, n, pss / 1024, rss / 1024 }'

sum=$("$flink_go" sql -t remote -D execution.runtime-mode=batch -e "SELECT SUM(total) FROM ($all)" | tail -n 1)
if ((sum != 1000 * tables * (tables + 1) / 2)); then
  echo "the tables sum to $sum, which is wrong" >&2
  exit 1
fi
