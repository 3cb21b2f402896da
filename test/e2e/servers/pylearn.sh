#!/usr/bin/env bash
# River from PyPI, beside scikit-learn of pytrees.sh: independent learners, and the data sets that they ship.
#   run ARGS...   runs Python with these arguments
. "$(dirname "$0")/lib.sh"
VERSION=0.28.0 TARGET=$LIB/river-python$PYTHON_RELEASE
ready() { [ -d "$TARGET/river-$VERSION.dist-info" ] && "$HERE/pytrees.sh" status; }
case ${1:-} in
install)
  if ready; then exit 0; fi
  "$HERE/pytrees.sh" install
  rm -rf "$TARGET"
  "$HERE/pytrees.sh" run -m pip install --quiet --disable-pip-version-check --no-compile --no-deps --target "$TARGET" \
    "river==$VERSION" ;;
run)
  ready || missing River
  PYTHONPATH=$TARGET${PYTHONPATH:+:$PYTHONPATH} exec "$HERE/pytrees.sh" "$@" ;;
status) ready ;;
*) echo "usage: $0 install|run|status" >&2; exit 2 ;;
esac
