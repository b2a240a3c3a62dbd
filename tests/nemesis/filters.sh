#!/usr/bin/env bash
# In simulated time, a fault with a filter hits the packets of one port, and no others on the same link.
#
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

scenario() { # FAULT
    echo "return { nodes = 2, time = 2, min_ops = 1, workload = register { rate = 5, mix = { read = 1 } },
      nemesis = function(c) sleep(0.5) c:during($1, 1) end }" >s.lua
}
scenario 'network.loss { filter = "tcp port 1" }'
expect_refused "a bundled protocol is told where filters work" 'process=true .* --world local' run s.lua
can "filters in simulated time" programs || finish

# n1 sends to four echo servers on n2, and reports what goes wrong on each.
cat >echo.py <<'END'
import socket, sys, threading, time

def serve(kind, port):
    s = socket.socket(socket.AF_INET, kind)
    s.bind(("", port))
    while kind == socket.SOCK_DGRAM:
        s.sendto(*s.recvfrom(9))
    s.listen()
    c = s.accept()[0]
    try:
        while c.send(c.recv(9)):
            pass
    except OSError:
        pass

def ask(kind, port):
    name = ("udp" if kind == socket.SOCK_DGRAM else "tcp") + str(port)
    time.sleep(0.2)
    s = socket.socket(socket.AF_INET, kind)
    s.connect((sys.argv[2], port))
    s.settimeout(0.5)
    while True:
        began = time.monotonic()
        try:
            s.send(b"x")
            s.recv(9)
        except OSError as e:
            return print("saw", name, "reset" if isinstance(e, ConnectionError) else "lost", flush=True)
        if time.monotonic() - began > 0.1:
            return print("saw", name, "slow", flush=True)
        time.sleep(0.05)

for kind in socket.SOCK_STREAM, socket.SOCK_DGRAM:
    for port in 7001, 7002:
        threading.Thread(target=ask if sys.argv[1] == "1" else serve, args=(kind, port)).start()
time.sleep(1000)
END
cat >echo.lua <<'END'
return {
  doc = "echo servers on two ports",
  node = function(cluster, node)
    return { argv = { "/usr/bin/python3", "-S", cluster.here .. "/echo.py", node.id, cluster.nodes[2].address } }
  end,
  ready = function() return true end,
  open = function() return {} end,
  operations = { read = function() return ok(nil) end },
}
END
hits() { # FAULT, WHAT n1 MUST SEE
    scenario "$1"
    rm -rf runs
    run run s.lua --target ./echo.lua --seed 1 --no-report --out runs
    expect_same "$1" "$status $(sed -n 's/.*saw //p' runs/*/n1/log | sort | xargs)" "$2"
}
hits 'network.delay { by = 0.1, filter = "tcp port 7001" }' '0 tcp7001 slow'
hits 'network.loss { p = 1, filter = "udp dst port 7002" }' '0 udp7002 lost'
hits 'partition.one(1, { filter = "port 7002" })' '0 tcp7002 lost udp7002 lost'
hits 'network.reset { filter = "tcp dst port 7002" }' '0 tcp7002 reset'
hits 'network.loss { p = 1, filter = "port 9" }' '2 '
scenario 'network.loss { filter = "tcp prot 1" }'
expect_refused "a wrong filter is named" 's.lua:2: .*"tcp prot 1" is not a tcpdump' run s.lua --target ./echo.lua
finish
