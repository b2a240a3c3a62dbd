#!/usr/bin/env bash
# Each step of a comment "The safety argument" in targets/protocols names invariants, and each of them is in the code
# that observes the step's protocol.
# Tier: check
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

list_steps() { # file; prints each numbered step on one line
    awk '/^ \* The safety argument/ { inside = 1 }
        inside && /^ \* [0-9]+\. / { if (step) print step; step = " " }
        step { step = step $0 }
        inside && /\*\/$/ { print step; exit }' "$tree/targets/protocols/$1"
}

list_strings() { # files in targets/protocols...; a name in a comment does not count
    (cd "$tree/targets/protocols" && grep -hvE '^ */?\*' "$@" "$tree/harness/worlds/sim/oracle.c") |
        grep -oE '"[^"]+"' | tr -d '"'
}

check_argument() { # file with the argument, other files of the observer...
    list_strings "$@" >known.txt
    list_steps "$1" >steps.txt
    sed 's/.*Checked by//' steps.txt | awk -F '`' '{ for (i = 2; i < NF; i += 2) print $i }' >names.txt
    expect "$1 has an argument" [ -s names.txt ]
    expect_none "each step names invariants" "$(grep -v 'Checked by `' steps.txt)"
    expect_none "its invariants exist" "$(grep -nvxFf known.txt names.txt)"
}

check_argument {raft/,log_}invariants.c
check_argument slots_invariants.{h,c}
check_argument epaxos/{,recovery_}invariants.c
check_argument {vr/,log_}invariants.c
check_argument {zab/,log_}invariants.c
check_argument {chain/,log_,read_}invariants.c
check_argument pbft/invariants.c
check_argument read_invariants.{h,c}
finish
