#!/usr/bin/env bash
# Each node has a /run of its own, and process.run can run a command on a node.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
can "commands on nodes" 'local|programs' || finish

cat >store.lua <<'END'
local function on(node, script)
  local status, out = process.run({ "sh", "-c", script }, { node = node, env = { WORD = "given" } })
  return status and out or "failed: " .. out
end
-- On a busy machine, a node may not have written its line yet.
local function look(lines)
  local wait = ("until [ $(cat /run/store.pid | wc -l) -ge %d ]; do sleep 0.05; done 2>/dev/null; "):format(lines)
  return function(_, node) print(on(node, wait .. "echo $WORD $(cat /run/store.pid data/x)")) return ok(nil) end
end
return {
  doc = "a server with a pid file",
  node = function()
    return { argv = { "sh", "-c", "echo up >data/x; ls /run/store.pid; hostname >>/run/store.pid; exec sleep 1000" } }
  end,
  ready = function(_, node) return on(node, "cat /run/store.pid") ~= "" end,
  open = function(_, node) return node end,
  upkeep = {
    look = look(1),
    look_again = look(2),
    linger = function(_, node) return ok(on(node, "sleep 1000")) end,
    astray = function() return ok(on(9, "true")) end,
  },
  operations = { read = function(node)
    if on(node, "true") == "failed: the node is down" then print("down") end
    return ok(nil)
  end },
}
END
try() { # nemesis
    echo "return { nodes = 2, time = 1.5, min_ops = 1,
        workload = register { clients = 2, rate = 20, mix = { read = 1 } },
        nemesis = function(c) $1 end }" >s.lua
    run run s.lua --target ./store.lua --world "$world" --seed 1 --no-report
}
for world in sim local; do
    try 'c:during(upkeep("look", 2), 0.3) c:during(process.kill(2), 0.3)
        sleep(0.3) c:during(upkeep("look_again", 2), 0.3)'
    expect_says "$world: a command sees its node's /run and folder, and its variables" "$err" ' given n2 up$'
    expect_says "$world: /run survives a kill" "$err" ' given n2 n2 up$'
    expect_says "$world: no command runs on a node that is down" "$err" ' down$'
    can "$world: a power loss" fuse || continue
    try 'c:during(upkeep("linger", 2), 0.2) c:during(disk.power_loss(2), 0.3)
        sleep(0.3) c:during(upkeep("look", 2), 0.3)'
    expect_says "$world: a power loss ends the command, and empties /run" "$err" ' given n2 up$'
done
expect "the machine's /run stays as it was" [ ! -e /run/store.pid ]
sed 's/{ read = /{ status = /' store.lua >no-store.lua
run target check no-store.lua --world sim
expect_said "target check sends no requests to a system that is no store" 0 '^ok +runs .*no request was sent'
world=sim
try 'c:during(upkeep("astray", 1), 0.3)'
expect_says "a node that does not exist is an error" "$out$err" 'store.lua:2: .*node must be a node'
finish
