#!/usr/bin/env bash
# Prints the comments that describe the Lua API, as "FILE:LINE:TEXT". docs/internals/lua-api.md has their format.
set -euo pipefail
export LC_ALL=C

directories=(base checkers harness history nemesis reports targets)
{
    grep -rEn --include='*.[ch]' --include='*.def' --include='*.lua' '^ *(--|/?\*)\|' "${directories[@]}"
    grep -rn --include=topics.help '' "${directories[@]}"
    # The headings and rows of this table continue the description at its top.
    awk -F '"' '{ place = FILENAME ":" FNR ":" }
        /^\/\* .*: \*\/$/ { print place "\n" place substr($0, 4) }
        /^CAUSE/ { print place "- `" $2 "`: " $4 }' base/causes.def
} | sort -s -t : -k 1,1 | sed -E 's/: *(--|\/?\*)\| ?/:/; s/ *\*\/$//'
