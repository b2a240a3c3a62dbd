#!/usr/bin/env bash
# A workload in the list `checks` stands for its default checks.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

checks_of() { # WORKLOAD, CHECKS
    echo "return { nodes = 3, time = 2, min_ops = 1, workload = $1, checks = { $2 } }" >s.lua
    run run s.lua --seed 1 --no-report --json
    jq -c '[.checks[] | [.name, .verdict]]' out.txt
}
reads='gen.rate(20, gen.repeated { f = "read", key = "x" })'
for workload in 'bank {}' 'register {}' 'transactions { lists = false }' "generator { $reads }" \
    "generator { checks = { 'register', 'old-reads' }, $reads }"; do
    listed=$(checks_of "$workload" "$workload")
    expect_says "$workload is accepted" "$listed" '"valid"'
    expect_same "and has its default checks" "$listed" "$(checks_of "$workload" '')"
done
echo 'return { workload = bank {}, checks = { { checks = { "bank" } } } }' >s.lua
run run s.lua
expect_says "another table is refused" "$err" 'element 1 is .*, not a check'
finish
