#!/usr/bin/env bash
# Each step in docs/internals/safety-arguments.md names invariants, and each of them is in a file that observes the
# step's protocol.
# Tier: check
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

list_names() { # heading
    awk -F ' *[|] *' -v heading="## $1" '/^## / { inside = $0 == heading }
        inside && NF > 1 && $2 != "step" && $2 != "---" { gsub(/`/, "", $4); gsub(/, /, "\n", $4); print $4 }' \
        "$tree/docs/internals/safety-arguments.md"
}

check_section() { # heading, files in targets/protocols...
    (cd "$tree/targets/protocols" && grep -ohE '"[^"]+"' "${@:2}" "$tree/harness/worlds/sim/oracle.c") |
        tr -d '"' >known.txt
    list_names "$1" >names.txt
    expect "$1 has an argument" [ -s names.txt ]
    expect_none "its invariants exist" "$(grep -nvxFf known.txt names.txt)"
}

check_section Raft {raft/,log_}invariants.c
check_section "Basic Paxos and Multi-Paxos" slots_invariants.c
check_section EPaxos epaxos/{,recovery_}invariants.c
check_section "Viewstamped Replication" {vr/,log_}invariants.c
check_section Zab {zab/,log_}invariants.c
check_section "Chain replication" {chain/,log_,read_}invariants.c
finish
