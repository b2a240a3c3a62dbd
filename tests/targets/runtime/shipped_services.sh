#!/usr/bin/env bash
# Each shipped target works as a service of one line, with the default count and with three nodes, and
# recovers from the restart of a node.
#
#     shipped_services.sh [TARGET...]    only these targets
# Tier: weekly
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
export XDG_CACHE_HOME=$temporary/cache CHECKPOINT_DISABLE=1

cat >short.lua <<'END'
local nodes = target_facts().services[2].nodes
local names_leader = param("system", "") == "nats" -- its file finds the leader by name
local function sees_all(history)
  local seen
  for op in history:ops { f = "members", status = "ok" } do
    if op.completed < 2 then seen = table.concat(op.result[2], " ") end
  end
  return seen == (#nodes == 1 and "1" or "1 2 3"), seen
end
local scenario = { time = 3, min_ops = 5, workload = register { rate = 10, clients = 2, keys = 1 } }
if supports "members" then
  scenario.workload = generator { clients = 1, gen.delay(0.2, gen.repeated { f = "members", key = "" }) }
  scenario.checks = { check("sees all", sees_all) }
end
function scenario.nemesis(cluster)
  sleep(2)
  for _, node in ipairs(nodes) do
    local status = cluster:status(node)
    assert(status.leader or not names_leader, "a node names no leader")
  end
  cluster:during(process.kill(nodes[#nodes]), 0.2)
end
return scenario
END

[ $# -gt 0 ] || set -- "$tree"/targets/shipped/*.lua
for target in "$@"; do
    target=$(basename "$target" .lua)
    [ "$target" != hashicorp-raft ] || build_raft_service
    can "$target" "local|programs|$target" || continue
    # Neither the service's name nor its place after another one may be mistaken for the numbers of its nodes.
    for count in nil 3; do
        if [ "$target $count" = "mariadb 3" ] && ! command -v rsync >/dev/null; then
            skip "Galera: rsync is not installed"
            continue
        fi
        echo "return { doc = 'one line', services = { idle = { command = { 'sleep', '9999' }, serves = false },
          s9 = { target = '$target', count = $count } } }" >app.lua
        run run short.lua --target ./app.lua --set "system=$target" --seed 1 --no-report
        expect_valid "$target as a service with count = $count"
    done
done
finish
