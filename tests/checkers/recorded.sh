#!/usr/bin/env bash
# Checks histories as people record them. Each line of a table in recorded/ is one case:
#
#     ARGUMENTS | STATUS | PATTERN
#
# `harrow check ARGUMENTS` runs in recorded/, and must exit with STATUS. Its output and errors, joined into one line,
# must match the extended regular expression PATTERN, or must not if it begins with "!". Arguments are separated by
# spaces, without quoting. The samples of the table NAME.txt are in recorded/NAME/.
#
#     tests/checkers/recorded.sh [NAME...]
# Tier: ci
# shellcheck source=tests/lib.sh
source "$(dirname "$0")/../lib.sh"
harrow=$(realpath "${HARROW:-build/harrow}")
cd tests/checkers/recorded

matches() { # pattern, text
    if [[ $1 == '!'* ]]; then [[ ! $2 =~ ${1#!} ]]; else [[ $2 =~ $1 ]]; fi
}

run_case() { # a line of a table
    local format='^([^|]*[^ |]) +\| +([0-9]+) +\| +(.+)$' arguments expected pattern output status=0
    [[ $1 =~ $format ]] || { not_ok "a line of a table is not ARGUMENTS | STATUS | PATTERN" "$1" && return; }
    read -ra arguments <<<"${BASH_REMATCH[1]}"
    expected=${BASH_REMATCH[2]} pattern=${BASH_REMATCH[3]}
    output=$("$harrow" check "${arguments[@]}" 2>&1 </dev/null) || status=$?
    if [ "$status" -eq "$expected" ] && matches "$pattern" "${output//$'\n'/ }"; then
        ok "${arguments[*]}"
    else
        not_ok "${arguments[*]}" "expected status $expected and '$pattern', but got status $status:"$'\n'"$output"
    fi
}

[ $# -gt 0 ] || set -- *.txt
for table in "$@"; do
    while IFS= read -r line || [ -n "$line" ]; do
        [[ -z $line || $line == '#'* ]] || run_case "$line"
    done <"${table%.txt}.txt"
done
finish
