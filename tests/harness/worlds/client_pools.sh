#!/usr/bin/env bash
# Clients share what they know, connect before they are needed, and return to their own node.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

# Runs a scenario whose check demands a condition of each operation that was due after a time.
expect_all() { # what, target, fields, time, condition, exit status
    cat >s.lua <<END
return { nodes = 3, time = 40, min_ops = 1, $3, checks = { check("all", function(history)
  for op in history:ops { final = false } do
    local took, own = op.completed - op.invoked, op.process % 3 + 1
    if op.intended > $4 and not ($5) then return false, "it took " .. took .. " on n" .. op.node, { op.index } end
  end
  return true
end) } }
END
    run run s.lua --seed 1 --no-report --target "$2"
    expect_status "$2: $1" "${6:-0}"
}

check_return() { # target, time by which all clients have left, faults...
    for fault in "${@:3}"; do
        expect_all "nobody asks n3 during $fault, and its clients return" "$1" "workload = register { clients = 300,
          rate = 20, mix = { read = 1 } }, nemesis = function(c) sleep(3) c:during($fault, 25) end" "$2" \
            'took < 0.5 and (op.intended < 30 or op.node == own)'
    done
}

check_return epaxos 8 'process.kill(3)' 'process.pause(3)' 'partition.one(3)'

slow='network = { latency = 0.02, jitter = 0 }, workload = register { clients = 600, rate = 100, start = 4 },
  cluster = { reads = "lease" }'
expect_all "no client pays for a session or a redirect" raft "$slow" 6 'took < 0.115'
expect_all "but some do without preconnect" raft "$slow, preconnect = false" 6 'took < 0.115' 1
expect_all "a rarely used client knows the new leader" raft \
    "$slow, nemesis = function(c) sleep(15) c:start(process.pause 'leader') end" 20 'took < 0.115'
expect_all "reads and writes keep their own routes" chain "$slow" 6 'op.f ~= "read" or took < 0.06'

for share in 0.5 0.95; do
    run run saturation --seed 1 --no-report --set clients=1000 --set time=0.8 --set nodes=3 --set read_share=$share
    expect_said "a closed loop opens no more sessions than the store keeps" 0 ' 0 with unknown outcome'
done

fault='network.delay { clients = true, by = 0.2, jitter = 0,'
calm='cluster = { leader = 1 }, workload = register { clients = 90, rate = 10 }, nemesis = function(c) sleep(5) c:start'
for way in to from; do
    expect_all "a delay $way a follower spares the clients" raft "$calm($fault $way = 2 }) end" 6 'took < 0.1'
    expect_all "a delay $way the leader hits them in one direction" raft "$calm($fault $way = 1, by = 0.05 }) end" 6 \
        'op.f == "read" or op.intended > 39 or took > 0.1 and took < 0.14'
done

can "the clients of a target file" 'local|programs' || finish
cat >server.py <<'END'
import socket, threading
def serve(c):
    while c.recv(64): c.send(b"\n")
server = socket.create_server(("", 7000))
while True: threading.Thread(target=serve, args=server.accept()[:1]).start()
END
cat >store.lua <<'END'
local function read(c)
  c.socket = c.socket or tcp.connect(c.address, 7000)
  if not c.socket then return retry("no connection") end
  return c.socket:send("\n") and c.socket:receive(1) and ok(nil) or info("no answer")
end
return {
  doc = "an empty store",
  node = function(cluster) return { argv = { "python3", "-S", cluster.here .. "/server.py" } } end,
  ready = function(_, node) local c = tcp.connect(node.address, 7000) if c then c:close() return true end end,
  open = function(_, node) return { address = node.address } end,
  operations = { read = read },
}
END
check_return ./store.lua 9 'process.kill(3)' 'partition.isolate(3, { clients = true })'
slow='network = { latency = 0.02, jitter = 0 }, workload = register { clients = 90, rate = 50, mix = { read = 1 } }'
expect_all "no client pays for a connection" ./store.lua "$slow" 1 'took < 0.06'
expect_all "but some do without preconnect" ./store.lua "$slow, preconnect = false" 1 'took < 0.06' 1
finish
