#!/usr/bin/env bash
# Measures whether the tests of --write still find their bugs after harmless changes, for docs/results.md.
#
#     lasting-tests.sh [COUNT | MUTANT...]    that many planted bugs, drawn with a fixed seed; default 30
#
# Prints a line for each bug: how many of three changes the test survives, the same for the shrunk scenario with its
# single seed, the verdict without the bug, the CPU seconds of that test and of the hunt with --write, and its lines.
set -euo pipefail
harrow=$(realpath -e "${HARROW:-$(dirname "$0")/../../build/harrow}")
TIMEFORMAT='%U %S'

draw_bugs() { # count
    "$harrow" mutants --json | jq -r '.[] | select(.scenario).id' |
        while read -r bug; do echo "$(cksum <<<"105 $bug") $bug"; done |
        sort -n | awk -v count="$1" 'NR <= count { print $3 }'
}

cpu_seconds() { # output file, command...
    { time "${@:2}" >"$1" 2>"$1.err" || true; } 2>&1 | awk '{ print $1 + $2 }'
}

scaled() { # file, setting, its default, factor
    awk -v name="$2" -v value="$3" -v factor="$4" '
        /^(--\|)? *\{ / { next } # an event of the timeline
        match($0, "[ {]" name " = [0-9.e-]+") { split(substr($0, RSTART, RLENGTH), parts, "= "); value = parts[2] }
        END { printf "%s=%.9f\n", name, value * factor }' "$1"
}

# A longer election timeout, more heartbeats, and other message delays.
changes() { # file
    scaled "$1" election_timeout 0.3 1.1
    scaled "$1" heartbeat 0.05 0.9
    scaled "$1" jitter 0.0002 0.8
}

survived() { # file, bug, cause, command, jq filter
    local change count=0 settings=$1
    # The shrunk scenario has a copy of the scenario that the test extends.
    ! grep -q '^  extends = ' "$1" || settings=$(jq -r .shrinking.smallest hunt.json)
    for change in $(changes "$settings"); do
        "$harrow" "$4" "$1" --mutant "$2" --set "$change" --json >try.json 2>try.err || true
        ! jq -e --arg cause "$3" "$5" try.json >/dev/null || count=$((count + 1))
    done
    echo $count
}

measure() { # bug
    local scenario writing testing cause new old
    scenario=$("$harrow" mutants --json | jq -r --arg bug "$1" '.[] | select(.id == $bug) | .scenario')
    writing=$(cpu_seconds hunt.json "$harrow" hunt "$scenario" --mutant "$1" --seeds 1..20000 --write test.lua \
        --no-report --json)
    [ -f test.lua ] || { echo "$1 was not found" && return; }
    cause=$(jq -r .shrinking.cause_id hunt.json)
    # shellcheck disable=SC2016 # the variable is jq's
    old=$(survived "$(jq -r .shrinking.smallest hunt.json)" "$1" "$cause" run '.cause_id == $cause')
    new=$(survived test.lua "$1" "$cause" test '.scenarios[0].regression.failed_now > 0')
    testing=$(cpu_seconds fixed.json "$harrow" test test.lua --json)
    echo "$1 test=$new shrunk=$old fixed=$(jq -r .verdict fixed.json) testing=$testing writing=$writing" \
        "lines=$(wc -l <test.lua)" \
        "$(jq -r '.shrinking.test | "rate=\(.failed)/\(.tried) weak=\(.weak) \(.form)"' hunt.json)"
}

bugs=("$@")
[[ ! ${1:-30} =~ ^[0-9]+$ ]] || mapfile -t bugs < <(draw_bugs "${1:-30}")
for bug in "${bugs[@]}"; do
    mkdir -p "lasting-tests/$bug"
    (cd "lasting-tests/$bug" && measure "$bug")
done
