#!/usr/bin/env bash
# Builds a release archive for each of $PLATFORMS into $DIST (default dist/), with a SHA256SUMS file. The version is
# $VERSION, else the tag of HEAD, else the development version with the commit.
set -euo pipefail
cd "$(dirname "$0")/.."

commit=$(git rev-parse --short=7 HEAD)
development=$(sed -n 's/^const development = "\(.*\)"$/\1/p' runtime/cluster/version.go)
version=${VERSION:-$(git describe --tags --exact-match --match 'v*' 2>/dev/null || echo "$development.$commit")}
version=${version#v}
[[ $version =~ ^[0-9A-Za-z.+-]+$ ]] || { echo "VERSION=$version is not a version" >&2; exit 2; }

mkdir -p "${DIST:=dist}"
dist=$(cd "$DIST" && pwd)
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT

archives=()
for platform in ${PLATFORMS:-linux/amd64 linux/arm64 darwin/amd64 darwin/arm64}; do
  name=flink-go-$version-${platform/\//-}
  root=$stage/$name
  mkdir -p "$root"/{bin,conf,src}
  CGO_ENABLED=0 GOOS=${platform%/*} GOARCH=${platform#*/} go build -trimpath -o "$root/bin/" \
    -ldflags "-s -w -X github.com/flink-go/flink-go/runtime/cluster.release=$version -X main.commit=$commit" \
    ./cmd/flink-go ./cmd/jobmanager ./cmd/taskmanager
  # Modules that `flink-go init` creates build against src, so they need no published version.
  git ls-files -z | tar -c --null -T - -f - | tar -x -f - -C "$root/src"
  cp -R LICENSE README.md CHANGELOG.md docs deploy "$root"
  sed "s/^appVersion: .*/appVersion: $version/" deploy/helm/flink-go/Chart.yaml >"$root/deploy/helm/flink-go/Chart.yaml"
  cp conf/flink-conf.yaml "$root/conf"
  tar -czf "$dist/$name.tar.gz" -C "$stage" "$name"
  rm -rf "$root"
  archives+=("$name.tar.gz")
  echo "$dist/$name.tar.gz"
done

cd "$dist"
if command -v sha256sum >/dev/null; then sha256sum "${archives[@]}"; else shasum -a 256 "${archives[@]}"; fi >SHA256SUMS
