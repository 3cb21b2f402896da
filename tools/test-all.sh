#!/usr/bin/env bash
# Runs the stages of make test-all, which are targets of the Makefile. It goes on after a failure, and ends with the
# times and the failures. Stages that start servers or have timeouts run one at a time. They often wait, and stages
# without deadlines get the CPU time that they leave.
set -uo pipefail
cd "$(dirname "$0")/.." || exit
unset MAKEFLAGS MAKELEVEL

stages() { for target; do tools/stage.sh run "$target" make -k --no-print-directory "$target"; done; }

if [ "${1:-}" = idle ]; then
  # Linux shares the processors between sessions first, and each server has its own.
  echo 19 2>/dev/null >/proc/self/autogroup
  chrt --idle --pid 0 $$ 2>/dev/null
fi
if [ $# -gt 0 ]; then
  stages "${@:2}"
  exit
fi

sessions=()
in_background() {
  setsid "$@" &
  sessions+=("-$!")
}
when_idle() { in_background nice -n 19 tools/test-all.sh idle "$@"; }
meanwhile() { in_background tools/test-all.sh now "$@"; }
trap 'kill -- "${sessions[@]}" 2>/dev/null; exit 130' INT TERM

tools/stage.sh begin || exit
when_idle programs releases
stages test-deps
wait
# lint comes first, because it also compiles the tests for the later stages.
when_idle lint typecheck api-check
when_idle ui-check race-compile sim-compile
stages e2e servers setups clusters ui-test
IN_TEST_ALL=1 stages test
wait
# The simulations have their own clock, but would not repeat if they stood still for long, as idle stages can.
FIRST=1001 SEEDS=$([ "${FLINKGO_LONG:-}" = 1 ] && echo 10000 || echo 100) meanwhile sim-unit sim
stages race
wait
tools/stage.sh report
