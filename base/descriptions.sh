#!/usr/bin/env bash
# Prints the comments that describe the Lua API, as "FILE:LINE:TEXT". docs/internals/lua-api.md has their format.
set -euo pipefail
export LC_ALL=C

directories=(base checkers harness history nemesis reports targets)
{
    grep -rEn --include='*.[ch]' --include='*.def' --include='*.lua' '^ *(--|/?\*)\|' "${directories[@]}"
    grep -rn --include=topics.help '' "${directories[@]}"
} | sort -s -t : -k 1,1 | sed -E 's/: *(--|\/?\*)\| ?/:/; s/ *\*\/$//'
