#!/usr/bin/env bash
# Clients of PostgreSQL's protocol, from PyPI, npm, Maven Central and Debian. postgres.sh has psql and postgres_fdw.
# PGCLIENTS selects a set: sample (the default), newest, older, or superset. TEST_SIZE=release installs all four.
#   python ARGS...   runs Python with the drivers
#   java ARGS...     runs a Java source file with pgjdbc
#   node ARGS...     runs a script with node-postgres
. "$(dirname "$0")/lib.sh"
SET=${PGCLIENTS:-sample} PGJDBC=42.7.15 NODE_PG=8 DEBIAN=()
case $SET in
sample) PIP=('psycopg[binary]==3.3.11' psycopg2-binary asyncpg sqlalchemy) ;;
newest)
  PIP=('psycopg[binary]' psycopg2-binary asyncpg sqlalchemy pandas pyarrow connectorx adbc-driver-postgresql pyodbc)
  DEBIAN=(odbc-postgresql unixodbc pgbouncer) ;;
older)
  PGJDBC=42.6.0 NODE_PG=8.7.3 PYTHON_RELEASE=3.11 # the last for which all of these have builds
  PIP=('psycopg[binary]==3.1.18' psycopg2-binary==2.9.5 asyncpg==0.27.0 sqlalchemy==1.4.54 pandas==2.1.4 'numpy<2'
    pyarrow==15.0.2 connectorx==0.3.3 adbc-driver-postgresql==1.0.0 pyodbc==5.0.1) ;;
superset)
  PYTHON_RELEASE=3.11 # Superset needs pandas 2.1, which has no build for Python 3.13 or later
  PIP=(apache-superset psycopg2-binary rich cachetools flask-caching==2.3.1) ;;
*) echo "PGCLIENTS is sample, newest, older or superset" >&2; exit 2 ;;
esac
DIR=$LIB/pgclients-$SET JAR=$LIB/pgjdbc/postgresql-$PGJDBC.jar
ready() { has_venv "$DIR/python" "${PIP[@]}" && [ -f "$JAR" ] && [ -f "$DIR/.installed" ]; }
case ${1:-} in
install)
  if ! ready; then
    make_venv "$DIR/python" "${PIP[@]}"
    npm install --silent --no-audit --no-fund --ignore-scripts --prefix "$DIR" "pg@$NODE_PG"
    [ -f "$JAR" ] || maven_file "$LIB/pgjdbc" "org.postgresql:postgresql:$PGJDBC"
    touch "$DIR/.installed"
  fi
  need_jdk
  [ ${#DEBIAN[@]} = 0 ] || dpkg -s "${DEBIAN[@]}" >/dev/null 2>&1 || apt_install "${DEBIAN[@]}"
  if [ "${TEST_SIZE:-}" = release ] && [ -z "${PGCLIENTS:-}" ]; then
    for set in newest older superset; do PGCLIENTS=$set "$0" install; done
  fi ;;
status) ready || missing "the set $SET of PostgreSQL clients" ;;
python) exec "$DIR/python/bin/python" "${@:2}" ;;
node) NODE_PATH=$DIR/node_modules exec node "${@:2}" ;;
java) exec "${JAVA_HOME:+$JAVA_HOME/bin/}java" -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$JAR" "${@:2}" ;;
*) echo "usage: $0 install|status|python ARG...|java FILE ARG...|node FILE ARG..." >&2; exit 2 ;;
esac
