#!/usr/bin/env bash
# Prints the CPU time that harrow and porcupine need for the same valid histories of registers, and their ratio. Run it
# from the top of the tree. It needs Go and Python.
set -euo pipefail
harrow=${HARROW:-build/harrow}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
(cd docs/examples/porcupine && go build -buildvcs=false -o "$work/porcupine" .)

cpu_seconds() { # COMMAND...: it must find the history valid
    local TIMEFORMAT='%U %S'
    { time "$@" >"$work/answer"; } 2>&1 | awk '{ print $1 + $2 }'
    grep -qw valid "$work/answer"
}

row() { # NAME OPERATIONS CLIENTS KEYS VALUES
    local own other reading
    python3 tests/checkers/draw_registers.py 1 "${@:2}" 0 >"$work/history.jsonl"
    "$harrow" check "$work/history.jsonl" --quiet \
        --program "cat >'$work/input' && echo '{\"verdict\":\"valid\"}'" >/dev/null
    # The example only reads operations that have failed without a result.
    sed -E 's/"result":[^,]*,"status":"[a-z]*"/"result":null,"status":"fail"/' "$work/input" >"$work/failed"

    own=$(cpu_seconds "$harrow" check "$work/history.jsonl" --model cas-register --quiet)
    other=$(cpu_seconds "$work/porcupine" <"$work/input")
    reading=$(cpu_seconds "$work/porcupine" <"$work/failed")
    awk -v name="$1" -v own="$own" -v other="$other" -v reading="$reading" 'BEGIN {
        printf "%s: harrow %.2f s, porcupine %.2f s; ratio %.1f, or %.1f without its reading\n",
            name, own, other, other / own, (other - reading) / own }'
}

row "unique values, 5 clients, 2,000 keys" 200000 5 2000 0
row "five values, 5 clients, 2,000 keys" 200000 5 2000 5
row "five values, 20 clients, 500 keys" 100000 20 500 5
row "unique values, 500 clients, 500 keys" 100000 500 500 0
row "five values, 500 clients, 500 keys" 100000 500 500 5
