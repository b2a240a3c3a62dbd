#!/usr/bin/env bash
# A history of each format gives the same operations in all the ways in which people save it. HARROW names the program.
# Tier: check
# shellcheck disable=SC2317  # the functions are called by name
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

harrow=${HARROW:-$PWD/build/harrow}
samples=tests/checkers/recorded/import

no_final_newline() { printf %s "$(cat)"; }
windows() { printf '\xef\xbb\xbf' && sed 's/$/\r/'; }
title() { printf 'Run of Tuesday, second try\n\n' && cat; }
fence() { printf '# The history\n\n```clojure\n' && cat && printf '```'; }
indented() { sed 's/^/    /'; }
slow_pipe() { dd bs=1 count=1 status=none && sleep 0.2 && cat; }
slow_title() { printf 'Run of Tuesday\n' && sleep 0.2 && cat; }
slow_gzip() { gzip | slow_pipe; }
numbers_as_text() { sed -E 's/("process":|"time":|:process |:time )([0-9]+)/\1"\2"/g'; }

for sample in fault.jsonl publish.edn no-newline-nil.txt; do
    expected=$("$harrow" convert -q "$samples/$sample")
    for saved in no_final_newline windows title fence indented numbers_as_text slow_pipe slow_title slow_gzip; do
        got=$(printf '%s\n' "$(cat "$samples/$sample")" | "$saved" | "$harrow" convert -q - 2>&1) || true
        if [ -n "$expected" ] && [ "$got" = "$expected" ]; then
            ok "$sample: $saved"
        else
            not_ok "$sample: $saved" "$got"
        fi
    done
done
finish
