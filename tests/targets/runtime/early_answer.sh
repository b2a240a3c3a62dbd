#!/usr/bin/env bash
# A server answers a large request early, ends its side of the connection, and never reads the rest. Simulated time must
# go on until the request's timeout.
#
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

cat >server.py <<'END'
import socket, time
listener, kept = socket.create_server(("", 8000)), []
while True:
    kept.append(listener.accept()[0])
    kept[-1].sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
    time.sleep(0.1)
    kept[-1].shutdown(socket.SHUT_WR)
END
cat >early.lua <<'END'
return {
  doc = "answers early",
  node = function(cluster) return { argv = { "python3", cluster.here .. "/server.py" } } end,
  ready = function(_, node) return http.connect("http://" .. node.address .. ":8000"):get("/") == 200 end,
  open = function(_, node) return http.connect("http://" .. node.address .. ":8000") end,
  operations = {
    read = function(connection)
      local _, reason = connection:post("/", ("x"):rep(8 << 20), { headers = { Expect = "none" } })
      return fail("the request ended with " .. tostring(reason))
    end,
  },
}
END
cat >s.lua <<'END'
return { nodes = 1, time = 1, settle = 1, min_ops = 0, client = { timeout = 0.5 }, checks = {},
  workload = register { keys = 1, clients = 1, rate = 2, steady = true, mix = { read = 1 } } }
END
timeout -s KILL 60 "$harrow" run s.lua --target ./early.lua --seed 1 --no-report >out.txt 2>&1 || true
expect_says "the requests time out" "$(cat out.txt)" 'unknown outcome: timeout'
finish
