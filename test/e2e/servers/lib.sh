# Shared by the scripts of this folder, each of which gives one real server to the tests: X.sh install | start | stop | status.
# install needs a package registry; start and stop do not. All is below $SERVERS_DIR and listens on 127.0.0.1.
# Exit code 3: not installed.
set -euo pipefail
HERE=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
SERVERS_DIR=${SERVERS_DIR:-${XDG_CACHE_HOME:-$HOME/.cache}/flink-go/servers}
BIN=$SERVERS_DIR/bin LIB=$SERVERS_DIR/lib RUN=$SERVERS_DIR/run DATA=$SERVERS_DIR/data
mkdir -p "$BIN" "$LIB" "$RUN" "$DATA"

# Verifying classes is a fifth of a Java server's start.
UNVERIFIED=(-XX:+UnlockDiagnosticVMOptions -XX:-BytecodeVerificationRemote)

# Python packages are installed without bytecode. Unless Python may store it, every start compiles them again.
unset PYTHONDONTWRITEBYTECODE

# The checkout names Python 3.14, because PyIceberg and ConnectorX have no build for 3.15.
PYTHON_RELEASE=$(<"$HERE/../../../.python-version")

missing() { echo "$1 is not installed: run $0 install" >&2; exit 3; }

as_root() { if [ "$(id -u)" = 0 ]; then "$@"; else sudo "$@"; fi; }

# apt_install PACKAGE...: install Debian packages, one caller at a time
apt_install() (
  command -v apt-get >/dev/null || { echo "install the equivalents of these Debian packages: $*" >&2; exit 1; }
  exec 9>"$RUN/apt.lock"
  flock 9
  if [ -z "$(find "$RUN" -name apt-updated -mmin -30)" ]; then
    as_root apt-get update -qq
    touch "$RUN/apt-updated"
  fi
  as_root env DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends "$@" >/dev/null 9>&-
)

# need_jdk: install a JDK, unless the one on PATH is that of Java 25 or later
need_jdk() {
  javac -version 2>/dev/null | grep -E '^javac (2[5-9]|[3-9][0-9])' >/dev/null || apt_install openjdk-25-jdk-headless ||
    { echo "install the JDK of Java 25 or later, so that java and javac are on PATH" >&2; exit 1; }
}

# Peers that do not run on Java 25 get Debian's JDK 17, unless JAVA17_HOME names another one.
JAVA17_HOME=${JAVA17_HOME:-$(printf '%s\n' /usr/lib/jvm/java-17-openjdk-* | tail -1)}
has_jdk17() { [ -x "$JAVA17_HOME/bin/javac" ]; }
need_jdk17() { has_jdk17 || apt_install openjdk-17-jdk-headless; }

# go_program PACKAGE@VERSION: build a program into $BIN. It takes this module's versions of the libraries that both use,
# so these are compiled once. The others are not optimized, which would take longer than the tests use them.
go_program() (
  cd "$HERE/../../.."
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  cp go.mod go.sum "$work"
  go get -modfile "$work/go.mod" "$1"
  flags=()
  for module in $(go list -modfile "$work/go.mod" -deps -f '{{with .Module}}{{.Path}}{{end}}' "${1%@*}" | sort -u); do
    grep -qF "$module " go.mod || flags+=("-gcflags=$module/...=-N -l -dwarf=false")
  done
  go build -modfile "$work/go.mod" "${flags[@]}" -ldflags '-s -w' -o "$BIN/" "${1%@*}"
)

# Maven ends before optimizing its code could pay.
maven() { MAVEN_OPTS="${MAVEN_OPTS:-} -XX:TieredStopAtLevel=1 -XX:+UseSerialGC" mvn -q -B "$@"; }

# maven_jars DIR GROUP:NAME:VERSION...: copy these artifacts and their dependencies to DIR, and create DIR/.installed
maven_jars() {
  local dir=$1 a group name version
  mkdir -p "$dir"
  { echo '<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion><groupId>servers</groupId><artifactId>jars</artifactId><version>1</version><packaging>pom</packaging><dependencies>'
    for a in "${@:2}"; do
      IFS=: read -r group name version <<<"$a"
      echo "<dependency><groupId>$group</groupId><artifactId>$name</artifactId><version>$version</version></dependency>"
    done
    echo '</dependencies></project>'; } >"$dir/pom.xml"
  maven -f "$dir/pom.xml" dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$dir"
  touch "$dir/.installed"
}

# maven_file DIR GROUP:NAME:VERSION[:TYPE:CLASSIFIER]: copy one artifact to DIR, without its dependencies
maven_file() { mkdir -p "$1" && (cd "$1" && maven dependency:copy -Dartifact="$2" -DoutputDirectory="$1"); }

# base_python ARG...: run Python $PYTHON_RELEASE. Left alone, pyenv would choose by the working directory.
base_python() { PYENV_VERSION=$PYTHON_RELEASE "python$PYTHON_RELEASE" "$@"; }

# has_venv DIR PACKAGE...: whether make_venv has made DIR with these packages and this release of Python
has_venv() { [ -x "$1/bin/python" ] && [ "$(cat "$1/ready" 2>/dev/null)" = "Python $PYTHON_RELEASE ${*:2}" ]; }

# make_venv DIR PACKAGE...: make DIR a Python environment with these packages, unless it is one
make_venv() {
  if has_venv "$@"; then return 0; fi
  base_python -c 'import ensurepip' 2>/dev/null || apt_install "python$PYTHON_RELEASE-venv" ||
    { echo "install Python $PYTHON_RELEASE, so that python$PYTHON_RELEASE is on PATH" >&2; exit 1; }
  rm -rf "$1"
  base_python -m venv "$1"
  "$1/bin/pip" install --quiet --disable-pip-version-check --no-compile "${@:2}"
  echo "Python $PYTHON_RELEASE ${*:2}" >"$1/ready"
}

# python_environment WHAT install|status|run ARG...: a Python environment with ${packages[@]}, named after the script
python_environment() {
  local venv
  venv=$LIB/$(basename "$0" .sh)
  ready() { has_venv "$venv" "${packages[@]}"; }
  case ${2:-} in
  install) make_venv "$venv" "${packages[@]}" ;;
  run)
    ready || missing "Python with $1"
    exec "$venv/bin/python" "${@:3}" ;;
  status) ready ;;
  *) echo "usage: $0 install|run|status" >&2; exit 2 ;;
  esac
}

alive() { [ -s "$RUN/$1.pid" ] && kill -0 "$(cat "$RUN/$1.pid")" 2>/dev/null; }

# background NAME CMD...: start CMD in a session of its own, its output in $RUN/NAME.log, unless it runs already
background() {
  local name=$1
  shift
  if alive "$name"; then return 0; fi
  rm -f "$RUN/$name.pid"
  setsid bash -c 'echo $$ >"$0"; exec "$@"' "$RUN/$name.pid" "$@" >"$RUN/$name.log" 2>&1 </dev/null &
  disown
  until_ok 60 test -s "$RUN/$name.pid"
}

# end NAME: TERM, and KILL what is left after ten seconds
end() {
  local pid
  alive "$1" || { rm -f "$RUN/$1.pid"; return 0; }
  pid=$(cat "$RUN/$1.pid")
  kill -TERM -- "-$pid" 2>/dev/null || true
  until_ok 10 gone "$pid" || kill -KILL -- "-$pid" 2>/dev/null || true
  rm -f "$RUN/$1.pid"
}
gone() { ! kill -0 -- "-$1" 2>/dev/null; }

# until_ok SECONDS CMD...: repeat CMD until it succeeds
until_ok() {
  local limit=$1 start=$SECONDS
  shift
  until "$@" >/dev/null 2>&1; do
    [ $((SECONDS - start)) -lt "$limit" ] || return 1
    sleep 0.1
  done
}
