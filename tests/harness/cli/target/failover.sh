#!/usr/bin/env bash
# `harrow target check` measures the failover after a kill, a pause and a partition, and advises from the slowest.
# The times of standby.py are known by construction.
# Tier: ci quick
# Tier: nightly rest
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

can "the failover of target check" programs || finish
cp "$tree/tests/harness/cli/target/standby.py" .

check_standby() { # SECONDS AFTER A KILL, A PAUSE, A PARTITION; FIELDS
    cat >standby.lua <<END
local function role(node)
  local connection <close> = tcp.connect(node.address, 7000)
  return connection and connection:receive("line")
end
return { doc = "a test", shape = { leaders = "one", serves = "any" }, ${4:-}
  node = function(cluster, node)
    return { argv = { "python3", "-IS", cluster.here .. "/standby.py", tostring(node.id), node.address,
      cluster.nodes[1].address, cluster.nodes[2].address, "$1", "$2", "$3" } }
  end,
  ready = function(_, node) return role(node) ~= nil end,
  status = function(_, node) local answer = role(node) return answer and { role = answer } end,
  open = function(_, node) return node end,
  operations = { read = function(node) return role(node) == "leader" and ok() or retry("not the leader") end } }
END
    run target check standby.lua --world sim --json
}
# A measurement is an upper bound. A client may wait for its timeout of 1 s, and then for the next try.
expect_measured() { # WHAT, the true seconds by fault
    expect_same "$1" '0 true' "$status $(jq --argjson truth "$2" '.steps[] | select(.step == "failover") |
        .seconds as $seen | ($seen | keys) == ($truth | keys) and .advised_seconds == (3 * ([$seen[]] | max) | ceil) and
        all($truth | to_entries[]; $seen[.key] - .value | . > -0.5 and . < 1.5)' out.txt)"
}

if [ "${1:-quick}" = quick ]; then
    check_standby 0.5 4.5 2.5 'failover = 6,' # a short limit makes the runs short
    expect_measured "the advice is for the pause" '{"kill":0.5,"pause":4.5,"partition":2.5}'
    finish
fi

check_standby 1 4 8
expect_measured "the advice is for the partition" '{"kill":1,"pause":4,"partition":8}'
check_standby 1 4 8 "failover = $(jq '.steps[].advised_seconds // empty' out.txt),"
expect_status "the system keeps the advised limit" 0
check_standby 6 2 2
expect_measured "the advice is for the kill" '{"kill":6,"pause":2,"partition":2}'
check_standby 1 4 2 'lacks = { "restarts" },'
expect_measured "a node that cannot restart is not killed" '{"pause":4,"partition":2}'

# standby.py takes no writes, so each of its faults has a run of its own. A follower of etcd waits for one to two
# election timeouts, and a tie takes as long again.
if can "the failovers in one run" etcd; then
    run target check etcd:election=2000:heartbeat=200 --world sim --json --out shared
    expect_json "etcd's failovers follow its election timeout" 0 \
        '.steps[] | select(.step == "failover").seconds | length == 3 and all(. > 1.7 and . < 8)'
    expect_same "and need no run beside the shared ones and that of txn" "$(find shared -name 'steps-*' | wc -l)" 3
fi

check_standby 1 2 8 'failover = 5,'
expect_same "a declared limit must hold for each fault" '1 failed true' \
    "$status $(jq -r '.steps[-1] | "\(.outcome) \(.replay | contains("lost_by=partition"))"' out.txt)"
finish
