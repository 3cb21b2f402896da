#!/usr/bin/env bash
# Unpacks the release that compatibility is checked against, once, and prints its folder.
set -euo pipefail
cd "$(dirname "$0")/.."
release=9caea98
dir=$PWD/.cache/release-$release
if [ ! -d "$dir" ]; then
  git cat-file -e "$release^{commit}" || { echo "commit $release is missing: run git fetch --unshallow" >&2; exit 1; }
  mkdir -p "$dir.partial"
  git archive "$release" | tar -x -C "$dir.partial"
  mv "$dir.partial" "$dir"
fi
echo "$dir"
