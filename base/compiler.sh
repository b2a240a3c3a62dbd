#!/usr/bin/env bash
# Chooses the compiler, unless the user sets CC: the machine's gcc if it supports C23, or else the first fallback that
# does. The Makefile builds with it, and .ci/deps installs a fallback if there is none.
#
#     base/compiler.sh              prints the compiler, or fails if this machine has none
#     base/compiler.sh fallbacks    prints the fallbacks as an entry of .ci/packages
set -euo pipefail

# Debian and Ubuntu name the packages like the programs. Ubuntu 24.04 has gcc-14, and Debian 12 has only clang-22.
fallbacks='gcc-16|gcc-15|gcc-14|clang-22'
[ "${1:-}" != fallbacks ] || exec echo "$fallbacks"

for compiler in gcc ${fallbacks//|/ }; do
    ! "$compiler" -std=c23 -E -x c /dev/null >/dev/null 2>&1 || exec echo "$compiler"
done
exit 1
