#!/usr/bin/env bash
# The libraries of a client see no real time in a simulated run, and send a request as the target file wrote it.
# To test another libcurl, name its folder in LD_LIBRARY_PATH.
# Tier: ci real-time
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

can "the libraries of clients" 'local|programs' || finish
gcc -D_GNU_SOURCE -shared -fPIC -o shim.so "$tree/tests/targets/runtime/servers/curl_shim.c"

# Answers with the request's path, and its number on the connection.
cat >server.py <<'END'
import itertools, socket, ssl, threading, time, urllib.parse
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain("node.pem")

def serve(s):
    if s.recv(1, socket.MSG_PEEK) == b"\x16":
        s = context.wrap_socket(s, server_side=True)
    for number in itertools.count(1):
        request = s.recv(4096)
        if not request: return
        path = request.split(b" ")[1]
        if path.startswith(b"/raw/"):
            s.sendall(urllib.parse.unquote_to_bytes(path[5:]))
            break
        if path == b"/body" and not request.endswith(b"last"): s.recv(4)
        body = b"%s %d" % (path, number)
        s.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % len(body) + body * (request[:4] != b"HEAD"))
        if path.startswith(b"/close"): break
        if path == b"/stray":
            time.sleep(0.01)
            s.sendall(b"HTTP/1.1 408 Timeout\r\nContent-Length: 0\r\n\r\n")
    time.sleep(0.01)
    if path == b"/close-408": s.sendall(b"HTTP/1.1 408 Timeout\r\nContent-Length: 0\r\n\r\n")
    try:
        s.setblocking(False)
        if path == b"/close-notify": s.unwrap()
    except OSError:
        pass
    s.close()

listener = socket.create_server(("", 8000))
while True:
    threading.Thread(target=serve, args=listener.accept()[:1]).start()
END
cat >echo.lua <<'END'
local function after(c, path)
  assert(c:get(path))
  os.sleep(0.5)
  return c:get("/next")
end
local function ask(cluster, node)
  local c = http.connect("http://" .. node.address .. ":8000")
  local secure = http.connect("https://" .. node.address .. ":8000", cluster.tls)
  print("open", after(c, "/"))
  print("closed", after(c, "/close"))
  print("closed-tls", after(secure, "/close"))
  print("notified", after(secure, "/close-notify"))
  print("timed-out", after(c, "/close-408"))
  print("stray", after(c, "/stray"))
  print("stray", after(secure, "/close-408"))
  assert(tcp.connect(node.address, 8000):start_tls(cluster.tls))
  for _, path in ipairs { "/k/..", "/./a/../b", "/k/%2E%2e", "//%2f%C3%a9?%2f%C3", "/k?", "/a#1", "/\u{e9}?\u{e9}" } do
    print("path", c:get(path))
  end
  print("path", http.connect("http://" .. node.address .. ":8000/prefix/"):get("/.."))
  print("control", c:get("/\127\1?\27"))
  local function raw(name, text)
    local base, path = "http://" .. node.address .. ":8000", "/raw/" .. http.escape(text)
    print(name, http.connect(base):get(path))
    print(name, http.connect(base):stream(path, ""))
  end
  local status, interim = "HTTP/1.1 200 OK\r\n", "HTTP/1.1 100 Continue\r\n\r\n"
  for _, text in ipairs { "HTTP/1.1 200", status, status .. "Content-Le", status .. "Content-Length: 0\r\n\r", interim,
    interim .. status } do
    raw("cut", text)
  end
  for _, text in ipairs { status .. "\r\n", "HTTP/1.0 200 OK\n\n", interim .. status .. "\r\n",
    status .. "Transfer-Encoding: chunked\r\n\r\n0\r\nTrailer: 1\r\n\r\n" } do
    raw("whole", text)
  end
  print("expect", c:post("/body", "last", { headers = { Expect = "100-continue" }, timeout = 0.5 }))
  print("header", pcall(c.get, c, "/", { headers = { Name = "a\r\nOther: b" } }))
  c:request("HEAD", "/", "body")
  print("name", http.connect("https://n1:8000", cluster.tls):get("/"))
  print("random", math.randomseed(), math.random(1 << 40))
  print("time", os.time())
end
return {
  doc = "prints the answers to some requests",
  node = function(cluster)
    return { argv = { "/usr/bin/python3", cluster.here .. "/server.py" },
      files = { ["node.pem"] = cluster.tls.certificate .. cluster.tls.key } }
  end,
  ready = function(_, node) return http.connect("http://" .. node.address .. ":8000"):get("/") == 200 end,
  setup = function(cluster) ask(cluster, cluster.nodes[1]) end,
  open = function() return {} end,
  operations = { read = function() return ok(nil) end },
}
END
echo 'return { nodes = 1, time = 0.2, settle = 0.2, min_ops = 0, checks = {},
  workload = register { keys = 1, clients = 1, rate = 20, mix = { read = 1 } } }' >s.lua

ask() { LD_PRELOAD=$PWD/shim.so run run s.lua --target ./echo.lua --seed 1 --no-report "$@"; }
answers() { sed -En "s/^echo: ($1) //p" err.txt | cut -d ' ' -f "$2" | paste -sd ' '; } # names, fields

check_requests() { # world
    expect_same "$1: an open connection is reused" "$(answers open 1-)" "200 /next 2"
    expect_same "$1: a closed one is replaced" "$(answers 'closed|closed-tls|notified|timed-out' 1,3)" \
        "200 1 200 1 200 1 200 1"
    expect_same "$1: unread bytes are not the next answer" "$(answers stray 1,3)" "200 1 200 1"
    expect_same "$1: paths arrive as they were written" "$(answers path 2)" \
        '/k/.. /./a/../b /k/%2E%2e //%2f%C3%a9?%2f%C3 /k? /a%231 /%c3%a9?'$'\xc3\xa9'' /prefix/..'
    expect_same "$1: control characters are escaped" "$(answers control 2)" '/%7f%01?%1b'
    expect_says "$1: an answer that ends in its headers is lost" "$(answers cut 1-)" '^(nil lost true ?){12}$'
    expect_says "$1: one that ends after them is not" "$(answers whole 1)" '^(200 ?){8}$'
    expect_same "$1: a node's name needs no resolver" "$(answers name 1)" 200
}

ask
check_requests sim
expect_says "a line break in a header is an error" "$(answers header 1-)" '^false .*a header has a line break'
expect_says "a body that is not sent gets a warning" "$err" 'echo.lua:[0-9]+: warning: the body of a HEAD'
expect_same "no request waits for 100 Continue" "$(answers expect 1)" 200
expect_none "the libraries see the simulated time of day" \
    "$(awk -v now="$(answers time 1)" '/^clocks / && ($3 < now - 60 || $3 > now + 60)' err.txt | head -n 3)"
clocks=$(grep '^clocks ' err.txt | cksum) random=$(answers random 1-)
ask
expect_same "their clocks repeat" "$(grep '^clocks ' err.txt | cksum)" "$clocks"
expect_same "math.randomseed() repeats" "$(answers random 1-)" "$random"
ask --world local
check_requests local
finish
