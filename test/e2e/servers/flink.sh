#!/usr/bin/env bash
# Apache Flink, of PyPI: home says where it is. Tests use the default version, and benchmarks name one.
# java-home prints the JDK 17 for its scripts. On a later Java they allow the Security Manager, which Java 25 refuses.
. "$(dirname "$0")/lib.sh"
VERSION=${2:-2.2.1}
TOP=$LIB/flink-$VERSION
case ${1:-} in
install)
  need_jdk17
  [ -e "$TOP/.installed" ] && exit 0
  rm -rf "$TOP"
  # One package has the jars, the other one scripts and configuration, and is made for a Python that need not be this one.
  python3 -m pip install --quiet --disable-pip-version-check --root-user-action ignore --no-cache-dir --no-compile --no-deps --only-binary :all: \
    --python-version 3.11 --platform manylinux2014_x86_64 --target "$TOP" "apache-flink-libraries==$VERSION" "apache-flink==$VERSION"
  chmod +x "$TOP"/pyflink/bin/*
  touch "$TOP/.installed" ;;
home)
  [ -e "$TOP/.installed" ] || missing "Apache Flink"
  echo "$TOP/pyflink" ;;
java-home)
  has_jdk17 || missing "JDK 17"
  echo "$JAVA17_HOME" ;;
*) echo "usage: $0 install [VERSION]|home [VERSION]|java-home" >&2; exit 2 ;;
esac
