#!/usr/bin/env bash
# Runs the stages of make test-all and make test-long, which are targets of the Makefile. It goes on after a failure,
# and ends with the times and the failures. Stages that start servers or have timeouts run one at a time. They often
# wait, and stages without deadlines get the CPU time that they leave.
set -uo pipefail
cd "$(dirname "$0")/.." || exit
unset MAKEFLAGS MAKELEVEL

# A server that a stage leaves behind must not keep the lock in descriptor 9.
stages() { for target; do tools/stage.sh run "$target" make -k --no-print-directory "$target" 9>&-; done; }

if [ "${1:-}" = idle ]; then
  # Linux shares the processors between sessions first, and each server has its own.
  echo 19 2>/dev/null >/proc/self/autogroup
  chrt --idle --pid 0 $$ 2>/dev/null
fi
if [ $# -gt 0 ]; then
  stages "${@:2}"
  exit
fi

if ! git rev-parse --quiet --verify HEAD >/dev/null; then
  echo "These tests need a git clone, because they build the releases from its history." >&2
  exit 2
fi
mkdir -p .cache
exec 9>.cache/test-all.lock
if ! flock --nonblock 9; then
  echo "Another make test-all or make test-long is running in this checkout: wait for it, or use another clone." >&2
  exit 2
fi

sessions=()
in_background() {
  setsid env --default-signal=INT,QUIT "$@" &
  sessions+=("-$!")
}
when_idle() { in_background nice -n 19 tools/test-all.sh idle "$@"; }
trap 'kill -- "${sessions[@]}" 2>/dev/null; exit 130' HUP INT TERM

if [ "$TEST_SIZE" = release ]; then tools/stage.sh resume; else tools/stage.sh begin; fi || exit
when_idle programs releases
stages test-deps
wait
# lint comes first, because it also compiles the tests for the later stages.
when_idle lint typecheck api-check
when_idle ui-check race-compile
if [ "$TEST_SIZE" = release ]; then
  in_background tools/test-all.sh beside campaigns
  when_idle sim sim-pipelines
  stages e2e servers setups clusters ui-test test race
  wait
else
  stages e2e servers setups clusters ui-test
  TEST_SIZE='' TEST_DAY='' stages test # make test, as in the README
  wait
  stages race
fi
tools/stage.sh report
