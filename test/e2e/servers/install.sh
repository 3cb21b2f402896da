#!/usr/bin/env bash
# Installs the tools and servers that `make test-all` needs. Whatever is already there is kept.
. "$(dirname "$0")/lib.sh"
packages=()
need() { command -v "$1" >/dev/null || packages+=("${@:2}"); }
need gcc gcc libc6-dev # the race detector
need curl curl
need ip iproute2   # network partitions
need strace strace # slow disks
need iptables iptables # firewalls
need mkfs.ext4 e2fsprogs # power cuts
need bindfs bindfs # disks that hang
need mvn maven
need pip3 python3-pip
need node nodejs
need npm npm
need chromium chromium
need openssl openssl
[ -e /usr/share/i18n/locales/de_DE ] || packages+=(locales) # a database with decimal commas
[ ${#packages[@]} = 0 ] || apt_install "${packages[@]}"
need_jdk

install() { for server; do "$HERE/$server.sh" install; done; }

install pyformats # both queues use its Python

# Downloads mostly wait, so there are two queues. All users of Maven share one, and all of micromamba the other.
install hdfs yarn zookeeper kafka registry flink flink-kafka flinksql pgclients iceberg &
java=$!
trap wait EXIT
install postgres pyconfluent pytrees pylearn llama duckdb prometheus schemathesis kubernetes
POSTGRES_VERSION=18 install postgres
install mysql opensearch
MYSQL_VERSION=mariadb install mysql
# These come last, when test-all has compiled many of their libraries.
install s3 gcs
wait $java
