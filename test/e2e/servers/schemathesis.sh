#!/usr/bin/env bash
# Schemathesis, of PyPI, in a Python environment of its own: it asks a REST server what an OpenAPI file describes.
#   check FILE URL CONFIG [ARGS...]   what st run says; it is ended when it takes half an hour
. "$(dirname "$0")/lib.sh"
VERSION=4.32.5
VENV=$LIB/schemathesis-$VERSION
ready() { has_venv "$VENV" "schemathesis==$VERSION"; }
case ${1:-} in
install) make_venv "$VENV" "schemathesis==$VERSION" ;;
check)
  ready || missing Schemathesis
  [ $# -ge 4 ] || { echo "usage: $0 check FILE URL CONFIG [ARGS...]" >&2; exit 2; }
  file=$2 url=$3 config=$4
  shift 4
  # What it asks for is the same in each run.
  exec timeout -k 5 900 "$VENV/bin/st" --config-file "$config" run "$file" --url "$url" --generation-deterministic \
    --suppress-health-check all --warnings off --continue-on-failure --no-color "$@" ;;
status) ready ;;
*) echo "usage: $0 install|check|status" >&2; exit 2 ;;
esac
