#!/usr/bin/env bash
# Each planted bug has a shrunk scenario in planted/. It fails with the bug, for the cause that its first line names,
# and is valid without the bug.
#
#     tests/targets/protocols/planted.sh [write [NAME...] [HUNT-OPTION...]]
#
# `write` writes the scenarios of the named bugs or protocols anew, by default all; see docs/internals/testing.md.
#
# Tier: check
# shellcheck disable=SC2317 # expect calls the functions
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
folder=$tree/tests/targets/protocols/planted

list_bugs() { "$harrow" mutants "$@" | awk 'NR > 1 && $3 != "-" { print $1, $3 }'; } # those with a scenario

# Runs a file with a bug. If it fails, sets `heading` to its first line, which names the check and the invariant.
show() { # bug, file
    local pattern=$'\nwhy +[^:]*: (invariants: [^:]*|[^:]*)'
    heading=
    run run "$2" --mutant "$1" --no-report
    if [[ $status = 1 && $out =~ $pattern ]]; then heading="-- $1 fails ${BASH_REMATCH[1]}."; fi
}

check_all() {
    local bug file expected
    list_bugs >bugs.txt
    while read -r bug _; do
        file=$folder/$bug.lua
        if [ ! -f "$file" ]; then
            not_ok "$bug has a stored scenario" "to write it: tests/targets/protocols/planted.sh write $bug"
            continue
        fi
        [ "$bug" != store/data-folder-not-synced ] || can "$bug" 'local|programs|fuse' || continue
        read -r expected <"$file"
        show "$bug" "$file"
        expect "${expected#-- }" [ "$heading" = "$expected" ]
    done <bugs.txt
    run test "$folder"
    expect_status "each stored scenario is valid without its bug" 0
    expect_none "each stored scenario belongs to a planted bug" \
        "$(find "$folder" -type f -printf '%P\n' | grep -vxFf <(sed 's/ .*/.lua/' bugs.txt))"
}

# Breaks each line of more than 120 characters after a comma.
fold_lines() {
    awk '{
        indent = $0
        sub(/[^ ].*/, "", indent)
        while (length($0) > 120 && match(substr($0, 1, 121), /^.*, /)) {
            print substr($0, 1, RLENGTH - 1)
            $0 = indent "  " substr($0, RLENGTH + 1)
        }
        print
    }'
}

write_from() { # bug, scenario, options of the hunt...
    run hunt "${@:2}" --mutant "$1" -j 1 --no-shrink --no-report
    [ "$status" = 1 ] || return 1
    shrink_into shrunk.lua shrink last --runs 300 -j 1 --no-report
    if [ "$status" = 0 ] && grep -q '^  operations = ' shrunk.lua; then # a run that keeps its workload costs far more
        shrink_into shrunk.lua shrink last --runs 3000 -j 1 --no-report
    fi
    [ "$status" = 0 ] || return 1
    sed -n '/^-- harrow: /,$p' shrunk.lua | fold_lines >new.lua
    show "$1" new.lua
    [ -n "$heading" ] || return 1
    run test new.lua
    [ "$status" = 0 ] || return 1
    mkdir -p "$folder/${1%/*}"
    cat - new.lua <<<"$heading" >"$folder/$1.lua"
}

# Another seed of the stored scenario usually shows a rare bug soonest. A short run is the cheapest to shrink.
write_one() { # bug, its own scenario, options of the hunt...
    if [ -f "$folder/$1.lua" ] && write_from "$1" "$folder/$1.lua" --seeds 1..2000; then return 0; fi
    if [ "$2" != anything ] && write_from "$1" "$2" --time 3 --seeds 1..200; then return 0; fi
    write_from "$@"
}

write_all() {
    local names=() bug scenario
    while [[ ${1:--} != -* ]]; do names+=("$1") && shift; done
    [ $# -gt 0 ] || set -- --for 600
    list_bugs "${names[@]}" >bugs.txt
    while read -r bug scenario; do
        expect "write the scenario of $bug" write_one "$bug" "$scenario" "$@"
    done <bugs.txt
}

case ${1:-} in
'') check_all ;;
write) write_all "${@:2}" ;;
*) not_ok "the only argument that planted.sh knows is write, not $1" ;;
esac
finish
