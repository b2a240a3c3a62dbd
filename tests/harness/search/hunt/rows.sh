#!/usr/bin/env bash
# A row of a table of the generator takes over some decisions, and changes no other. --set can take a row out, so this
# compares the generator with the one that lacks the row.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

draw() { "$harrow" draw --set classic=none --seed "$@" | sed 1d; }

changes_only_its_own() { # KEY NAME PATTERN OPTION...: the pattern finds the row in a scenario
    local seed with=0 changed=''
    for seed in {1..60}; do
        draw "$seed" "${@:4}" >with.lua
        if grep -Eq "$3" with.lua; then
            with=$((with + 1))
        elif ! cmp -s with.lua <(draw "$seed" "${@:4}" --set "$1=-$2"); then
            changed+=" $seed"
        fi
    done
    expect "some seeds have the row $2, and some do not" between $with 1 50
    expect_none "those without it are the same if the row does not exist" "$changed"
}
changes_only_its_own faults disorder 'network\.(duplicate|reorder)'
changes_only_its_own faults preempt 'process\.preempt' --target etcd
changes_only_its_own situations new_leader '"new_leader"' --set episodes=true
changes_only_its_own faults loss 'network\.loss' --target "$tree/docs/examples/billing/billing.lua" --set episodes=true

# In a seed that has the row, the other episodes stay, and so do the strikes of its own.
for seed in {1..20}; do
    diff <(draw "$seed" --set episodes=true) <(draw "$seed" --set episodes=true --set situations=-steady) || true
done | grep '^<' >replaced.txt
expect "a new situation changes some lines" grep -q '"steady"' replaced.txt
expect_none "but no setting" "$(grep -E 'nodes = [0-9]|workload|election_timeout|latency' replaced.txt || true)"
finish
