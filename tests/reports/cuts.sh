#!/usr/bin/env bash
# Reports treat each fault that drops all traffic on its links as a cut, whatever further fields it has.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

try() { # FAULT ARGUMENTS...: the fault parts the two nodes
    rm -rf store
    echo "return { nodes = 2, time = 4, min_ops = 1, workload = register { rate = 20 },
      checks = { available { within = 0.5, during = true } },
      nemesis = function(c) sleep(1.5) $1 sleep(2) end }" >cut.lua
    run run cut.lua --seed 1 "${@:2}"
}
link() { echo "c:inject { kind = 'link', name = 'mine', links = { { 2 }, { 1 } }, $1 }"; }
page() {
    "$harrow" report last >/dev/null 2>&1
    tr '\n' ' ' <store/*/report.html | perl -pe 's/<(style|script)\b.*?<\/\1>|<[^>]*>/ /g' | tr -s ' '
}
expect_cut() { # WHAT FURTHER FIELDS
    local text
    text=$(page)
    expect_says "$1 is named as a cut, with its further fields" "$text" "n1 cut off \($2\)"
    expect_says "$1 counts in the outage" "$text" 'cut off from .* n2 for [0-9]'
}

try "$(link 'cut = true, delay = 0.1')"
expect_cut "a cut with a delay" 'delay 0.1 s'

try "$(link 'cut = true, message = "append"')"
expect_says "a cut of some messages is not named as a cut" "$(page)" 'mine between n1 and n2'

try "$(link 'cut = true')" --without link
expect_says "a fault that was left out is not shown" "$(page)" 'faults 0 \( ?1 left out'
expect_same "nor is it in the view" "$(sqlite3 store/harrow.db 'SELECT count(*) FROM v_faults')" 0

if can "network.unreachable" programs; then
    try 'c:during(network.unreachable { nodes = 1 }, 2)' --target raft:process=true
    expect_cut network.unreachable unreachable
    sqlite3 store/harrow.db 'DROP TABLE cuts'
    expect_cut "network.unreachable in a run of 0.6.0" unreachable
fi
finish
