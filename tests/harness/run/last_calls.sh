#!/usr/bin/env bash
# Last calls measure an outage while the only client waits for a lost request.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

try() { # LENGTH OF THE OUTAGE, WORKLOAD, MORE FIELDS
    echo "return { nodes = 3, time = 12, min_ops = 1, client = { timeout = 8, try_timeout = 8 }, ${3:-}
      workload = $2 { clients = 1, rate = 20 }, checks = { $2 {}, available { within = 3, during = true } },
      nemesis = function(c) sleep(2) c:during(process.pause('all'), 0.2) c:during(process.kill('all'), $1) end }" >s.lua
    rm -rf store
    run run s.lua --seed 1 --no-report
    calls=$(sqlite3 store/harrow.db 'SELECT count(*) FROM extra_reads NATURAL JOIN ops WHERE NOT final_phase')
}

for workload in register append counter set transactions; do
    try 4 $workload
    expect_said "$workload: a long outage is proven" 1 'available +invalid'
    expect_same "$workload: no other check fails" "$(grep -Ec '^  [-a-z_]+ +(invalid|unknown) ' out.txt)" 1
    expect_says "$workload: the calls are in the history" "$calls" '^[1-9]'
    try 1.5 $workload
    expect_status "$workload: a short one is valid" 0
done

# A shrunk scenario lists its operations. The calls must not write one of their values again.
declare -A writes=([register]='f = "write", key = "k0", value = N' [append]='f = "append", key = "k0", value = N'
    [counter]='f = "add", key = "k0", value = N' [set]='f = "set-add", key = "k0", value = N'
    [transactions]='f = "txn", value = { { "append", "k0", N } }')
for workload in "${!writes[@]}"; do
    listed=
    for n in 1 2 3; do listed+="{ at = $n.1, client = 1, ${writes[$workload]/N/$n} }, "; done
    try 4 "$workload" "extra_reads = true, operations = { $listed },"
    expect_said "$workload: listed operations get last calls" 1 'available +invalid'
    expect_same "$workload: which fail no other check" "$(grep -Ec '^  [-a-z_]+ +(invalid|unknown) ' out.txt)" 1
done

try 4 register 'extra_reads = false,'
expect_same "extra_reads = false turns them off" "$calls" 0
finish
