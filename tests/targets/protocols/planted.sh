#!/usr/bin/env bash
# Each planted bug has a shrunk scenario in planted/. It fails with the bug, for the cause that its first line names,
# and is valid without the bug.
#
#     tests/targets/protocols/planted.sh [write [NAME...] [HUNT-OPTION...]]
#
# `write` writes the scenarios of the named bugs or protocols anew, by default all; see docs/mutants.md.
#
# Tier: check
# shellcheck disable=SC2317 # expect calls the functions
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
folder=$OLDPWD/tests/targets/protocols/planted

list_bugs() { "$harrow" mutants "$@" | awk 'NR > 1 { print $1, $3 }'; } # each with its own scenario

# Prints the first line for the file of a bug. The cause of a failure is its check, and the name of the invariant.
heading() { # bug, file
    run run "$2" --mutant "$1" --no-report
    [ "$status" != 1 ] || sed -nE "s|^why +(invariants: [^:]*\|[^:]*).*|-- $1 fails \1.|p" out.txt
}

is_valid() { # file
    run run "$1" --no-report
    [ "$status" = 0 ]
}

check_all() {
    local bug file
    list_bugs >bugs.txt
    while read -r bug _; do
        file=$folder/$bug.lua
        if [ ! -f "$file" ]; then
            not_ok "$bug has a stored scenario" "to write it: tests/targets/protocols/planted.sh write $bug"
        elif heading "$bug" "$file" >heading.txt && ! head -n 1 "$file" | cmp -s - heading.txt; then
            not_ok "its stored scenario shows $bug" "expected: $(head -n 1 "$file")"$'\n'"$(evidence)"
        else
            expect "its stored scenario shows $bug, and is valid without it" is_valid "$file"
        fi
    done <bugs.txt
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
    run shrink last --runs 300 -j 1 --write shrunk.lua --no-report
    if [ "$status" = 0 ] && grep -q '^  operations = ' shrunk.lua; then # a run that keeps its workload costs far more
        run shrink last --runs 3000 -j 1 --write shrunk.lua --no-report
    fi
    [ "$status" = 0 ] || return 1
    sed -n '/^-- harrow: /,$p' shrunk.lua | fold_lines >new.lua
    heading "$1" new.lua >heading.txt
    [ -s heading.txt ] && is_valid new.lua || return 1
    mkdir -p "$folder/${1%/*}"
    cat heading.txt new.lua >"$folder/$1.lua"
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
