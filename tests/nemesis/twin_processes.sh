#!/usr/bin/env bash
# Twins of real processes: their identity and disk, and who reaches which copy.
# Tier: ci sim
# Tier: nightly real-time local
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"
world=${1:-sim}
can "twins of processes" 'local|programs' || finish

# A node counts its starts on its disk, and answers with its host name and that count. So n1 is "n1.1", and a twin with
# its disk is "n1.2". At each restart, n2 prints who answers at the address of n1, over TCP and over UDP.
cat >node.py <<'END'
import os, select, socket, sys
own, first, folder = sys.argv[1:4]
with open(folder + "/starts", "a") as f:
    f.write(".")
    starts = f.seek(0, 2)
open(folder + "/scratch", "w").close()
os.remove(folder + "/scratch")  # a copied disk can still undo this
name = f"{socket.gethostname()}.{starts}".encode()
udp = socket.socket(type=socket.SOCK_DGRAM)
udp.bind((own, 80))
if own == first and starts > 1:
    print("panic: nobody judges a twin")
if own != first and starts > 1:
    by_tcp = []
    while len(by_tcp) < 30:
        try:
            by_tcp.append(socket.create_connection((first, 80)).recv(99))
        except ConnectionRefusedError:
            select.select([], [], [], 0.05)
    udp.sendto(b"?", (first, 80))
    by_udp = [udp.recv(99) for _ in set(by_tcp)]
    print("sees", *(b"+".join(sorted(set(names))).decode() for names in (by_tcp, by_udp)))
tcp = socket.create_server((own, 80))
while True:
    if udp in select.select([udp, tcp], [], [])[0]:
        udp.sendto(name, udp.recvfrom(9)[1])
    else:
        with tcp.accept()[0] as peer:
            peer.send(name)
END
cat >target.lua <<'END'
return { doc = "a test", promises = { byzantine = 1 }, shape = { quorum = 2 },
  node = function(c, n)
    return { argv = { "python3", "-uS", c.here .. "/node.py", n.address, c.nodes[1].address, n.folder } }
  end,
  ready = function(_, n) return tcp.connect(n.address, 80) ~= nil end,
  open = function() return {} end, operations = { read = function() return ok(nil) end } }
END
cat >s.lua <<'END'
return { nodes = 2, twins = 1, time = 12, min_ops = 1, disk_faults = true,
  workload = register { rate = 2, mix = { read = 1 } },
  nemesis = function(c)
    local function look() c:during(process.kill(2), 0.01) repeat sleep(0.1) until c:status(2).up end
    local function under(options) local twin = c:start(process.twin(1, options)) look() c:stop(twin) end
    local twin = c:start(process.twin(1, { peers = 2 }))
    look()
    under { peers = {} }
    under { both = 2 }
    c:stop(twin)
    look()
  end }
END
run run s.lua --target ./target.lua --world "$world" --seed 1 --no-report --json
expect_same "$world: a twin within the promise" '["valid",1,1]' "$(jq -c '[.verdict, .byzantine[]]' out.txt)"
expect_same "$world: a peer reaches the twin, the original, both, and the original again" \
    'n1.2 n1.2,n1.1 n1.1,n1.1+n1.2 n1.1+n1.2,n1.1 n1.1' "$(sed -n 's/^sees //p' store/s-*/n2/log | paste -sd ,)"

sed -i 's/print("panic/sys.exit("panic/' node.py
echo 'return { nodes = 2, time = 3, min_ops = 1, workload = register { rate = 5, mix = { read = 1 } },
  nemesis = timeline { { "twin", at = 0, nodes = 1, clients = 1 } } }' >s.lua
sed -i 's/open = function() return/open = function(c) tcp.connect(c.nodes[1].address, 80) return/' target.lua
run run s.lua --target ./target.lua --world "$world" --seed 1 --no-report
expect_said "$world: a twin that cannot start proves nothing" 2 'faults +unknown.*its twin never became ready'

cat >two.py <<'END'
import os, socket, sys, time
if sys.argv[3].endswith(("/n5", "/n5/data")):  # the second twin, in either world
    time.sleep(1000)
server = socket.create_server((sys.argv[1], 80))
while True:
    server.accept()[0].close()
END
sed 's/node.py/two.py/; s/byzantine = 1/byzantine = 2/; s/quorum = 2/quorum = 3/' target.lua >two.lua
# In real time, the first twin starts after the clients have connected. So each read connects again.
sed -i 's/return {} end/return c end/
    s/read = function()/read = function(c) tcp.connect(c.nodes[1].address, 80)/' two.lua
for twins in 'process.twin({ 1, 2 }, all)' 'all_of(process.twin(1, all), process.twin(2, all))'; do
    echo "local all = { clients = 1 }
      return { nodes = 3, twins = 2, time = 5, min_ops = 1, workload = register { rate = 5, mix = { read = 1 } },
        nemesis = function(c) c:during($twins, 4) end }" >s.lua
    run run s.lua --target ./two.lua --world "$world" --seed 1 --no-report
    expect_said "$world: one twin is no evidence for another in $twins" 2 \
        'faults +unknown.*the twin of n2; n2: its twin never became ready'
done

# This node answers "no" until `started` has unlocked it.
cat >node.py <<'END'
import socket, sys
server, answer = socket.create_server((sys.argv[1], 80)), b"no\n"
while True:
    with server.accept()[0] as peer:
        if peer.recv(999) == sys.argv[3].encode():
            answer = b"yes\n"
        peer.send(answer)
END
cat >locked.lua <<'END'
local target = require "target"
local function ask(node, text)
  local link = tcp.connect(node.address, 80)
  return link and link:send(text) and link:receive("line") == "yes"
end
target.shape = nil
function target.started(_, node)
  return process.run({ "touch", node.folder .. "/greeted" }, { node = node }) == 0 and ask(node, node.folder) or false
end
function target.ready(_, node) return ask(node, "?") end
function target.open(c) return c.nodes[1] end
function target.operations.read(node)
  ask(node, "?")
  return ok(nil)
end
return target
END
cat >s.lua <<'END'
return { nodes = 1, twins = 1, time = 6, min_ops = 1, workload = register { rate = 5, mix = { read = 1 } },
  nemesis = function(c)
    for _ = 1, 2 do
      local twin = c:start(process.twin(1, { clients = 1 }))
      assert(not c:status(c:status(1).twin).up)
      repeat sleep(0.1) until c:status(c:status(1).twin).up
      sleep(0.5)
      c:stop(twin)
    end
  end }
END
run run s.lua --target ./locked.lua --world "$world" --seed 1 --no-report
expect_said "$world: started and ready reach the twin, with its folder" 0 'every kind took effect'
expect_says "$world: and a second twin follows the first" "$out" '2 faults of 1 kind'
sed 's|ask(node, node.folder)|ask(node, (node.folder:gsub("/n2", "/n1")))|' locked.lua >stuck.lua
run run s.lua --target ./stuck.lua --world "$world" --seed 1 --no-report
expect_said "$world: a twin that talks, but is never ready, proves nothing" 2 'never became ready.*started\(\) fails'

# This node takes a second to boot, and its clients keep their connections.
cat >node.py <<'END'
import select, socket, sys, time
time.sleep(1)
sockets = [socket.create_server((sys.argv[1], 80))]
while True:
    for s in select.select(sockets, [], [])[0]:
        if s is sockets[0]:
            sockets.append(s.accept()[0])
        elif s.recv(9):
            print("serves", s.getpeername()[1])
            s.send(b"\n")
        else:
            sockets.remove(s)
END
cat >kept.lua <<'END'
local target = require "target"
target.shape = nil
function target.open(c) return tcp.connect(c.nodes[1].address, 80) end
function target.operations.read(link)
  assert(link:send("?") and link:receive(1))
  return ok(nil)
end
return target
END
echo 'return { nodes = 1, time = 8, min_ops = 1, workload = register { clients = 24, think = 0.1, mix = { read = 1 } },
  nemesis = timeline { { "twin", at = 1, nodes = 1, clients = 0.5 } } }' >s.lua
run run s.lua --target ./kept.lua --world "$world" --seed 1 --no-report --out kept
expect "$world: clients stay on the side of a twin that boots" [ "$(sort -u kept/s-*/n2/log | grep -c serves)" -ge 3 ]

if [ "$world" = local ]; then
    run run twins --target "$tree/tests/trust/toy/toy.py" --world local --seed 1 --time 8 --no-report
    expect_says "a node program has a twin in real time" "$out" 'every kind took effect'
    finish
fi

for target in raft:process=true "$tree/tests/trust/toy/toy.py"; do
    # A run depends on the compiler. In about one of eight, a node notices the twin and stops before a client does.
    for seed in {1..6}; do
        run run twins --target "$target" --seed "$seed" --time 6 --no-invariants --no-report --json
        [ "$status" -eq 0 ] || break
    done
    expect_said "a twin breaks ${target##*/}" 1 'linearizable: key'
    hash=$(field trace_hash <out.txt)
    run run twins --target "$target" --seed "$seed" --time 6 --no-invariants --no-report --json
    expect_same "and the run repeats" "$hash" "$(field trace_hash <out.txt)"
done
finish
