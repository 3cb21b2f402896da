#!/usr/bin/env bash
# Apache Flink, of PyPI: home says where it is. Tests use the default version, and benchmarks name one.
. "$(dirname "$0")/lib.sh"
VERSION=${2:-2.2.1}
TOP=$LIB/flink-$VERSION
case ${1:-} in
install)
  [ -e "$TOP/.installed" ] && exit 0
  rm -rf "$TOP"
  # One package has the jars, the other one scripts and configuration, and is made for a Python that need not be this one.
  python3 -m pip install --quiet --disable-pip-version-check --root-user-action ignore --no-cache-dir --no-compile --no-deps --only-binary :all: \
    --python-version 3.11 --platform manylinux2014_x86_64 --target "$TOP" "apache-flink-libraries==$VERSION" "apache-flink==$VERSION"
  chmod +x "$TOP"/pyflink/bin/*
  touch "$TOP/.installed" ;;
home)
  [ -e "$TOP/.installed" ] || missing "Apache Flink"
  # Flink's scripts take the Java of JAVA_HOME before that of PATH.
  "${JAVA_HOME:+$JAVA_HOME/bin/}java" -version 2>&1 | grep -E 'version "(1[7-9]|[2-9][0-9])' >/dev/null || { echo "there is no Java 17 or later" >&2; exit 3; }
  echo "$TOP/pyflink" ;;
*) echo "usage: $0 install|home [VERSION]" >&2; exit 2 ;;
esac
