#!/usr/bin/env bash
# `cluster:transfer` moves the leadership of a third-party system, through its target file.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

can "a leadership transfer in etcd" 'local|programs|etcd' || finish

cat >transfer.lua <<'END'
local outcome = "the nemesis did not finish"
return {
  nodes = 3, time = 3, min_ops = 1,
  workload = register { clients = 1, rate = 5 },
  nemesis = function(cluster)
    local leader = cluster:await_leader(2)
    local successor = leader % 3 + 1
    local accepted = cluster:transfer(successor)
    sleep(1)
    local names = { [leader] = "the old leader", [successor] = "the successor" }
    outcome = ("%s, and %s leads"):format(accepted, names[cluster:leader()])
  end,
  checks = { linearizable(), check("outcome", function() return true, outcome end) },
}
END
run run transfer.lua --target etcd --seed 1 --no-report
expect_said "the chosen node becomes the leader" 0 'true, and the successor leads' 'faults +valid +1 fault'
finish
