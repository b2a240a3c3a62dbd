#!/usr/bin/env bash
# Work takes simulated time, and what harrow skips beyond that is never blamed on the system.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

can "programs that never wait" 'local|programs' || finish

cat >server.py <<'END'
import select, signal, socket, sys, time
mode, listener = sys.argv[2], socket.create_server((sys.argv[1], 7000))
sockets = [listener]
while True:
    for s in select.select(sockets, [], [], 0 if mode == "polls" else None)[0]:
        if s is listener:
            sockets.append(listener.accept()[0])
        elif s.recv(1):
            if mode == "watchdog":
                signal.setitimer(signal.ITIMER_REAL, 0.3)
            for _ in range({"slices": 3000, "long_job": 10300, "watchdog": 10300}.get(mode, 0)):
                select.select([], [], [], 0)
            time.sleep(0.6 if mode == "slow" else 0)
            s.send(b"\n")
        else:
            sockets.remove(s)
END
cat >server.lua <<'END'
return {
  doc = "answers each line", settings = { mode = "" },
  node = function(cluster, node)
    return { argv = { "python3", cluster.here .. "/server.py", node.address, cluster.settings.mode } }
  end,
  ready = function(_, node) return tcp.connect(node.address, 7000) ~= nil end,
  open = function(_, node) return tcp.connect(node.address, 7000) end,
  operations = { read = function(c) return c:send("\n") and c:receive("line") and ok(nil) or fail("no answer") end },
}
END
cat >quick.lua <<'END'
local read = { f = "read", key = "k" }
return { nodes = 1, time = 5, min_ops = 1, checks = { latency { p99 = 0.05 } },
  workload = generator { clients = 1, gen.phases(read, gen.sleep(2), read) } }
END
try() { run run quick.lua --target "./server.lua:mode=$1" --seed 1 --no-report; }

try polls
expect_status "a server that polls without a timeout answers at once" 0
try slices
expect_status "so does one that works in slices" 0
try long_job
expect_said "a longer job is delayed, which is not its fault" 2 'latency +unknown .*harrow delayed a thread' \
    'delayed: python3 on n1 .*skipped [0-9.]+ s, at most 5 ms at a time'
try watchdog
expect_said "nor is it if a watchdog then ends the server" 2 '^why +simulator: a node exited while harrow delayed'
try slow
expect_status "a server that sleeps is still too slow" 1

cat >counter.py <<'END'
#!/usr/bin/env python3
# A counter that reads and then writes, without a compare-and-set.
import json, sys
waiting, last_id = {}, 0
def send(src, dest, **body):
    print(json.dumps({"src": src, "dest": dest, "body": body}), flush=True)
def ask(request, **body):
    global last_id
    last_id += 1
    waiting[last_id] = request
    send(request["dest"], "lin-kv", msg_id=last_id, key="sum", **body)
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    request = waiting.pop(body.get("in_reply_to"), message)
    asked, value = request["body"], body.get("value", 0)
    if request is message and body["type"] != "init":
        ask(request, type="read")
    elif asked["type"] == "add" and body["type"] != "write_ok":
        ask(request, type="write", value=value + asked["delta"])
    else:
        send(request["dest"], request["src"], type=asked["type"] + "_ok", in_reply_to=asked["msg_id"], value=value)
END
chmod +x counter.py
run run g-counter --target ./counter.py --seed 1 --time 5 --set latency=0 --set rate=400 --no-report
expect_said "operations of node programs overlap without latency" 1 '^why +g-counter: '
finish
