#!/usr/bin/env bash
# The observer of third-party nodes: no fault of the network reaches it, it records silence as such, and it compares
# only indices that can be compared.
# Tier: nightly real-time
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

can "the observer" 'local|programs' || finish

cat >echo.lua <<'END'
local python = "/usr/bin/python3"
local server = [[
import _socket as s, os, select
tcp, udp = s.socket(), s.socket(type=s.SOCK_DGRAM)
tcp.setsockopt(s.SOL_SOCKET, s.SO_REUSEADDR, 1)
tcp.bind(("", 7000)); udp.bind(("", 7000)); tcp.listen()
while True:
    if udp in select.select([tcp, udp], [], [])[0]: udp.sendto(*udp.recvfrom(9))
    else: fd = tcp._accept()[0]; os.write(fd, b"\n"); os.close(fd)
]]
local function answers(node, via)
  if via == "tcp" or via == "udp" then
    return process.run { "bash", "-c", ("(echo >&0; read -r) <>/dev/%s/%s/7000"):format(via, node.address) } == 0
  end
  local socket = tcp.connect(node.address, 7000)
  local line = socket and socket:receive("line")
  if socket then socket:close() end
  return line ~= nil
end
local polls = 0
local indices = {
  zero = function() return 0 end,
  apart = function(id) return id == 3 and 1 or 1001 end,
  groups = function(id) return id == 3 and 1 or 1001, id // 3 end,
  epochs = function(id) -- n3 misses the 7 entries of the second epoch
    if polls < 8 or id == 3 then return 1000, nil, 1 end
    return 7, nil, 2
  end,
}
return {
  doc = "nodes that only answer",
  settings = { via = "module", leader = "leader", other = "follower", index = "zero" },
  recovery = 1.5,
  promises = function(_, size) return { reads = size > 1 and "stale" or "linearizable" } end,
  node = function() return { argv = { python, "-Sc", server } } end,
  ready = function(_, node) return answers(node) end,
  status = function(cluster, node)
    local s = cluster.settings
    if not answers(node, node.id == 1 and s.via) then return nil end
    polls = polls + 1
    local applied, group, epoch = indices[s.index](node.id)
    return { role = node.id == 1 and s.leader or s.other, term = 1, applied = applied, group = group, epoch = epoch }
  end,
  open = function(_, node) return node end,
  operations = { read = function(node) return answers(node) and ok(nil) or retry("silent") end,
    write = function() return ok(nil) end },
}
END
sed '/^  status = /,/^  end,/c leader = function() return 1 end,' echo.lua >named.lua
cat >watch.lua <<'END'
local faults = { cut = network.loss { p = 1, clients = "only" }, pause = process.pause(1) }
local fault, entries = faults[param("fault", "none")], param("lag", 0)
return {
  nodes = 3, time = 3, min_ops = 1, client = { timeout = 0.3 },
  workload = register { clients = 1, keys = 1, rate = 5, mix = { read = 1 } },
  nemesis = fault and function(cluster) sleep(0.5) cluster:during(fault, 1.8) end,
  checks = { linearizable(), entries > 0 and lag { entries = entries } or nil },
}
END

watch() { run run watch.lua --target "./$1" --seed 1 --no-report "${@:2}"; }
roles_of_n1() {
    "$harrow" convert last 2>/dev/null |
        jq -rs 'map(select(.node == "n1" and (.f == "role" or .f == "no-answer"))
            | if .f == "role" then .role else .f end) | join(" ")'
}

for world in sim local; do
    for via in module tcp udp; do
        [ $world/$via != local/udp ] || continue
        watch echo.lua:via=$via --set fault=cut --world $world
        expect_same "$world, $via: the leader is seen while the clients are cut off" "$(roles_of_n1)" leader
    done
done
unset world

watch named.lua --set fault=pause
expect_same "a paused node is silent, although leader() names it" "$(roles_of_n1)" "leader no-answer leader"
watch echo.lua --set fault=pause
expect_same "a paused leader is silent, not a follower" "$(roles_of_n1)" "leader no-answer leader"
expect_same "0 is an index, and a silent node has none" \
    "$("$harrow" convert last 2>/dev/null | jq -c 'select(.f == "applied") | .value' | uniq | tr -d '\n" ')" \
    '[0,0,0][null,0,0][0,0,0]'

watch echo.lua:leader=Leader:other=witness
expect_run "roles have any letter case, and an unknown one is named" 0 "unknown role 'witness'"
watch echo.lua:index=apart
expect_run "the target's recovery time is the default of settle" 1 'recovers +invalid .*\(1\.[5-9] s after'
watch echo.lua:index=apart --set settle=2.5
expect_run "the scenario's settle comes first" 1 'recovers +invalid .*\(2\.[5-9] s after'

watch echo.lua:index=apart --set lag=5
expect_run "the indices of one group are compared" 1 'lag +invalid .*1000 entries'
watch echo.lua:index=groups --set lag=5
expect_run "those of different groups are not" 0 'lag +valid'
watch echo.lua:index=epochs --set lag=5
expect_run "an epoch continues the one before it" 1 'lag +invalid .*n3.* 7 entries'

cat >stale.lua <<'END'
return { nodes = 1, time = 1, min_ops = 1, extra_reads = false, checks = { linearizable() },
  workload = generator { clients = 1, { { f = "write", key = "k", value = 1 }, { f = "read", key = "k" } } } }
END
run run stale.lua --target ./echo.lua --no-report --seed 1
expect_run "one node promises linearizable reads" 1 'linearizable +invalid'
run run stale.lua --target ./echo.lua --no-report --seed 1 --set nodes=2
expect_run "two nodes do not" 2 'linearizable +unknown .*promises'
finish
