#!/usr/bin/env bash
# DuckDB from PyPI, another independent implementation of Parquet, beside the packages of pyformats.sh.
#   run ARGS...   runs Python with these arguments
. "$(dirname "$0")/lib.sh"
VERSION=2.0.1 TARGET=$LIB/duckdb-python$PYTHON_RELEASE
ready() { [ -d "$TARGET/duckdb-$VERSION.dist-info" ] && "$HERE/pyformats.sh" status; }
case ${1:-} in
install)
  if ready; then exit 0; fi
  "$HERE/pyformats.sh" install
  rm -rf "$TARGET"
  "$HERE/pyformats.sh" run -m pip install --quiet --disable-pip-version-check --no-compile --target "$TARGET" \
    "duckdb==$VERSION" ;;
run)
  ready || missing DuckDB
  PYTHONPATH=$TARGET exec "$HERE/pyformats.sh" "$@" ;;
status) ready ;;
*) echo "usage: $0 install|run|status" >&2; exit 2 ;;
esac
