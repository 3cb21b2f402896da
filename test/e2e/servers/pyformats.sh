#!/usr/bin/env bash
# fastavro, pyarrow and protobuf from PyPI in their own Python environment: independent implementations of the formats.
#   run ARGS...   runs Python with these arguments
. "$(dirname "$0")/lib.sh"
packages=(fastavro==1.12.1 pyarrow==21.0.0 protobuf==6.33.0)
VENV=$LIB/pyformats
ready() { [ "$(cat "$VENV/ready" 2>/dev/null)" = "${packages[*]}" ]; }
case ${1:-} in
install)
  if ready; then exit 0; fi
  python3 -c 'import ensurepip' 2>/dev/null || apt_install python3 python3-venv
  rm -rf "$VENV"
  python3 -m venv "$VENV"
  "$VENV/bin/pip" install --quiet --disable-pip-version-check --no-compile "${packages[@]}"
  echo "${packages[*]}" >"$VENV/ready" ;;
run)
  ready || missing "Python with fastavro, pyarrow and protobuf"
  exec "$VENV/bin/python" "${@:2}" ;;
status) ready ;;
*) echo "usage: $0 install|run|status" >&2; exit 2 ;;
esac
