#!/usr/bin/env bash
# CPU seconds to rebuild a job after an edit, compared with a small net/http server.
set -euo pipefail
cd "$(dirname "$0")/.."
export CGO_ENABLED=0 TIMEFORMAT='%U %S'
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
printf 'package main\nimport "net/http"\nfunc main() { http.ListenAndServe("", nil) }\n' >"$work/server.go"

# rebuild PACKAGE FILE: the CPU seconds of the second of two builds, each with a new variable in FILE
rebuild() {
  echo "{\"Replace\": {\"$2\": \"$work/edited.txt\"}}" >"$work/overlay.json"
  for _ in warm counted; do
    { cat "$2"; echo "var edited = $(date +%s%N)"; } >"$work/edited.txt"
    { time go build -overlay "$work/overlay.json" -o "$work/out" "$1" 2>&3; } 3>&2 2>"$work/time" || return
  done
  awk '{print $1 + $2}' "$work/time"
}
server=$(rebuild "$work/server.go" "$work/server.go")
echo "net/http server: $server CPU s"
for job in bench/compile examples/nexmark; do
  seconds=$(rebuild "./$job" "$PWD/$job/main.go")
  awk -v job="$job" -v j="$seconds" -v s="$server" 'BEGIN {printf "%s: %.1f CPU s, ratio %.1f\n", job, j, j / s}'
done
