#!/usr/bin/env bash
# Plain hunts on the Raft store in servers/. A language model wrote it, its target file and its 20 defects from the
# guides alone, without a look at what a hunt generates. docs/results.md has the figures.
#
#     hunts.sh first      hunts two of the defects
#     hunts.sh all        hunts each of them with 60 seeds, and the correct store with 300
# Tier: ci first
# Tier: weekly includes-lower all
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=tests/program.bash
. "$here/../../program.bash"
can "the independent store" 'programs|fuse' || finish

cp "$here/servers/store.lua" .
"${CC:-cc}" -O1 -g "$here"/servers/*.c -o server
hunt() { # DEFECT OPTION...
    run hunt --target "./store.lua:bin=$PWD/server:defect=$1" --no-shrink --no-report --no-coverage --json "${@:2}"
}

if [ "${1:-first}" = first ]; then
    for defect in ack-before-sync deposed-says-retry; do
        hunt "$defect" --seeds 1..60
        expect_status "a hunt finds $defect" 1
    done
    finish
fi

run bench hunt --target "./store.lua:bin=$PWD/server" --bugs "$here/servers/defects.tsv" --seeds 1..60 --json
sed 's/^/# /' err.txt
expect_json "60 seeds find at least 17 of the 20 defects" 0 \
    '[.figures.systems[].bugs[] | select(.found)] | length >= 17'
hunt none --seeds 1..300 -k
expect_status "no run of the correct store is invalid" 0
expect "and at most 4 % are unknown or have an idle fault" [ "$(missed_seeds)" -le 12 ]
finish
