#!/usr/bin/env bash
# fuzz.sh DURATION [PATTERN [GO TEST FLAGS...]]: runs every fuzz target whose "folder name" matches PATTERN.
# A failing target does not stop the others.
set -euo pipefail
cd "$(dirname "$0")/.."
passed=0 failed=0
while read -r dir target; do
  echo "== $dir $target"
  # By default, minimizing one large input may take a whole minute.
  if go test "./$dir" -run '^$' -fuzz "^$target\$" -fuzztime "$1" -fuzzminimizetime 200x "${@:3}" </dev/null; then
    passed=$((passed + 1))
  else
    failed=$((failed + 1))
  fi
done < <(git grep --untracked -oE '^func Fuzz[A-Za-z0-9_]*' -- '*_test.go' | sed 's|/[^/]*:func | |' | grep -E "${2:-.}")
echo "fuzz: $passed passed, $failed failed"
[ "$failed" = 0 ] && [ "$passed" -gt 0 ]
