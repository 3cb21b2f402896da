#!/usr/bin/env bash
# Runs and measures the stages of make test-all. Their logs and times are in .cache/stages.
#   begin               forgets the last run
#   resume              keeps the stages that have passed, if the last run had this size, source and settings
#   run NAME CMD...     runs a stage, with its name before each line of its output
#   report              prints the times, and fails with the end of each failed stage's log
set -euo pipefail
dir=$(cd "$(dirname "$0")/.." && pwd)/.cache/stages

# The seconds since the machine has started, and those for which its processors were busy.
machine() {
  awk -v tick="$(getconf CLK_TCK)" 'NR == 1 { up = $1 } $1 == "cpu" { print up, ($2 + $3 + $4 + $7 + $8) / tick }' \
    /proc/uptime /proc/stat
}

# Prints a hash of the names and contents of the untracked files that match the patterns, and of all tracked ones.
source_hash() {
  {
    git rev-parse 'HEAD^{tree}'
    git --no-optional-locks diff HEAD
    git ls-files -z --others --exclude-standard -- "$@" | xargs -0 -r sha256sum --
  } | git hash-object --stdin
}

# What the result of a stage depends on. Without CI, tests whose servers are missing are skipped.
inputs() {
  source_hash '*.go'
  source_hash .
  go env GOFLAGS GOVERSION GOARCH CGO_ENABLED | sed -E "s/^-vet=off '[^']*' ?//" # make adds these flags
  env | grep -E '^(TEST_SIZE|CI|SEEDS?|FIRST|SINCE|PLATFORMS|RAPID_\w+|FLINKGO_\w+|KAFKA_VERSION|MYSQL_VERSIONS)=' | sort
}

# A stage counts only for the source with which the run has begun. Tests may leave files other than Go source.
check_source() {
  [ "$(source_hash '*.go')" != "$(head -1 "$dir/inputs")" ] || return 0
  echo "The source was edited during this run, so this stage does not count: start the run again."
  return 1
}

case ${1:-} in
begin)
  rm -rf "$dir"
  mkdir -p "$dir"
  touch "$dir/stages" "$dir/tests"
  inputs >"$dir/inputs"
  machine >"$dir/begin" ;;
resume)
  inputs | cmp -s - "$dir/inputs" || exec "$0" begin
  sed -i '/^[^ ]* 0 /!d' "$dir/stages"
  machine >"$dir/begin" ;;
run)
  name=$2 status=0 start=$(machine) TIMEFORMAT='%R %U %S'
  export TEST_TIMES=$dir/tests
  if grep -q "^$name 0 " "$dir/stages"; then
    echo "[$name] has passed before"
    exit
  fi
  : >"$dir/$name.log"
  # The output goes to a file, because a server that a failed test leaves behind would keep a pipe open. The stage runs
  # in the foreground, because background commands and their children ignore SIGINT.
  (
    stage=$BASHPID
    tail -n +1 -f -s 0.2 --pid $stage "$dir/$name.log" &
    { time { check_source && "${@:3}" && check_source; } >>"$dir/$name.log" 2>&1; } 2>"$dir/$name.time" || exit
  ) | sed -u "s/^/[$name] /" || status=$?
  echo "$name $status ${start% *} $(tail -1 "$dir/$name.time")" >>"$dir/stages"
  [ $status = 0 ] || echo "[$name] STAGE FAILED"
  exit $status ;;
report)
  printf '\nThe slowest tests, in seconds:\n'
  sort -rn "$dir/tests" | awk 'NR <= 20 { sub("^github.com/flink-go/flink-go/", "", $2); printf "%7s  %s %s\n", $1, $2, $3 }'
  read -r began busy <"$dir/begin"
  printf '\n%-16s %6s %6s %6s  in minutes; the CPU time of servers is only in the last line\n' Stage Start Wall CPU
  sort -nk 3 "$dir/stages" | awk -v began="$began" '{
    printf "%-16s %6.1f %6.1f %6.1f  %s\n", $1, ($3 - began) / 60, $4 / 60, ($5 + $6) / 60, $2 ? "FAILED" : "ok" }'
  machine | awk -v began="$began" -v busy="$busy" '{
    printf "%-16s %6.1f %6.1f %6.1f\n", "whole machine", 0, ($1 - began) / 60, ($2 - busy) / 60 }'
  # A stage that was killed has a log, but no status.
  failed=$(cd "$dir" && for log in *.log; do grep -q "^${log%.log} 0 " stages || echo "${log%.log}"; done)
  for name in $failed; do
    printf '\nSTAGE FAILED: %s. From %s:\n' "$name" "$dir/$name.log"
    grep -E '^\s*(--- )?FAIL' "$dir/$name.log" || true
    echo ...
    grep -v '^ok  ' "$dir/$name.log" | tail -40 || true
  done
  [ -z "$failed" ] ;;
*) echo "usage: $0 begin|run NAME CMD...|report" >&2; exit 2 ;;
esac
