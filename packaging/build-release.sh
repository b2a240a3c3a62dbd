#!/usr/bin/env bash
# Prints the path of the program of a commit, such as a release in packaging/releases. The first call builds it from
# git's history. Prints nothing if the history lacks the commit.
#
#     packaging/build-release.sh COMMIT              without optimization, which is quicker, for the tests of upgrades
#     packaging/build-release.sh COMMIT optimized    as `make` builds it, for measurements
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
commit=$1 folder=$PWD/build/releases/$1 settings=(OPT=-O0 CFLAGS=-g0)
[ "${2:-}" != optimized ] || folder+=-optimized settings=()

mkdir -p "$folder"
exec 9<"$folder"
flock 9 # several tests may ask at once
if [ ! -x "$folder/harrow" ]; then
    git cat-file -e "$commit^{commit}" 2>/dev/null || exit 0
    rm -rf "$folder/tree"
    git archive --prefix=tree/ "$commit" | tar -x -C "$folder"
    CC=${CC:-$(base/compiler.sh)} MAKEFLAGS='' \
        make -s -C "$folder/tree" -j"$(nproc)" "${settings[@]}" WERROR= build/harrow >/dev/null
    mv "$folder/tree/build/harrow" "$folder"
    rm -rf "$folder/tree"
fi
echo "$folder/harrow"
