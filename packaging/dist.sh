#!/usr/bin/env bash
# Writes FOLDER/harrow-VERSION.tar.gz from the files that git tracks or, without git, from all that were not built.
#
#     packaging/dist.sh VERSION FOLDER
set -euo pipefail

mkdir -p "$2"
if [ -e .git ]; then
    git ls-files -z
else
    find . -path ./build -prune -o -path ./store -prune -o ! -type d -printf '%P\0' | sort -z
fi | tar --null --files-from - --owner 0 --group 0 --transform "s|^|harrow-$1/|S" -czf "$2/harrow-$1.tar.gz"
echo "$2/harrow-$1.tar.gz"
