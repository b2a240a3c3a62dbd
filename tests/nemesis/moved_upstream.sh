#!/usr/bin/env bash
# A proxy that looks its upstream up only once fails after a move, and a correct one stays valid while the names lag.
# Also covers TLS, a target file without services, and a Compose file with an image.
# Tier: ci real-time
# Tier: nightly real-time includes-lower shrink
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"
can "a moved upstream" 'local|programs' || finish

cat >proxy.py <<'END'
import socket, ssl, sys
address, lookups = sys.argv[1:]
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("tls.pem")
upstream = socket.gethostbyname("n1") if lookups == "once" else "n1"
server = socket.create_server((address, 443))
backend = socket.create_server((address, 80), backlog=400)
while True:
    try:
        with tls.wrap_socket(server.accept()[0], server_side=True) as peer:
            peer.recv(999)
            socket.create_connection((upstream, 80), 0.1).close()
            peer.send(b"HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n")
    except OSError:
        pass
END
cat >proxy.lua <<'END'
local function open(cluster, node) return http.connect("https://" .. node.address, cluster.tls) end
local kept
return { doc = "a test", uses_names = true, recovery = 3, settings = { lookups = { "always", "once" } }, open = open,
  node = function(cluster, node)
    return { argv = { "python3", "-S", cluster.here .. "/proxy.py", node.address, cluster.settings.lookups },
      files = { ["tls.pem"] = cluster.tls.certificate .. cluster.tls.key } }
  end,
  ready = function(cluster, node)
    kept = kept or open(cluster, node)
    return kept:get("/") == 200
  end,
  operations = { read = function(c) return c:get("/") == 200 and ok(nil) or fail("down") end } }
END
cat >move.lua <<'END'
assert(supports "new_address" and supports "dns_faults")
return { nodes = 2, clients = 2, time = 3, min_ops = 1, workload = register { rate = 4, keys = 1, mix = { read = 1 } },
  nemesis = every { fault = process.move(1, { names_after = 100 }), min = 1, max = 1, duration = 0.2, times = 1 } }
END
for world in local sim; do
    run run move.lua --target ./proxy.lua --world "$world" --seed 1 --no-report
    expect_valid "$world: a correct proxy is valid, although the names lag until the end"
done
run run move.lua --target ./proxy.lua:lookups=once --seed 1 --no-report
expect_run "a proxy that keeps the address does not recover" 1 'recovers +invalid'
if [ "${1:-}" = shrink ]; then
    shrink_into small.lua shrink last --runs 60 -j 1 --no-report # the likely edits alone change no option of a fault
    expect_says "shrinking keeps the move, and drops the lag" "$(cat small.lua)" '\{ process.move\(1\), at'
fi

export XDG_CACHE_HOME=$PWD/cache HARROW_IMAGES=$PWD/app.tar
"$tree/docs/examples/make-image.sh" app:latest app.tar --programs 'sleep getent' >/dev/null
cat >compose.json <<'END'
{ "x-harrow": { "tests": ["true"] }, "services": {
  "web": { "image": "app", "entrypoint": ["sleep", "999"] },
  "probe": { "image": "app", "entrypoint": ["sh", "-c", "while sleep 0.2; do getent hosts web || echo none; done"] } } }
END
cat >s.lua <<'END'
return { time = 3, workload = tests { pause = 0.5 }, nemesis = timeline {
  { "dns", at = 0, lasts = 1.5, nodes = "probe", nxdomain = true },
  { "kill", at = 0.5, lasts = 0.1, nodes = "web", move = true } } }
END
for world in local sim; do
    rm -rf store
    run run s.lua --target compose.json --world "$world" --seed 1 --no-report
    expect_valid "$world: a service of a Compose file can move"
    capture cat store/s-*/probe/log
    expect_said "$world: both faults reach a container" 0 '^none$' '^10.77.0.101 '
done
finish
