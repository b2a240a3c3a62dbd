#!/usr/bin/env bash
# TLS for `http` and `tcp`, against a server that demands a client's certificate, in both worlds.
# With the argument "check", it runs only the first cases.
# Tier: check
# Tier: nightly includes-lower check-all
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

can "TLS" 'local|programs' || finish

cat >server.py <<'END'
import socket, ssl, sys, threading
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain("node.pem", "node.key")
context.load_verify_locations("ca.pem")
context.verify_mode = ssl.CERT_REQUIRED
context.verify_flags |= ssl.VERIFY_X509_STRICT
context.maximum_version = ssl.TLSVersion[sys.argv[2]]

def serve(plain):
    try:
        with context.wrap_socket(plain, server_side=True) as s:
            for line in s.makefile("rb"):
                if line == b"\r\n":
                    s.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 40000\r\n\r\n" + b"x" * 40000)
    except OSError:
        pass

listener = socket.create_server((sys.argv[1], 8443))
while True:
    threading.Thread(target=serve, args=listener.accept()[:1]).start()
END
cat >tls.lua <<'END'
local SIZE = 40000 -- several records
-- An authority that did not sign the certificate of the server.
local OTHER = [[
-----BEGIN CERTIFICATE-----
MIIBdzCCAR2gAwIBAgIUdgGqdRxWaFsxmKOWGwMYZLchyywwCgYIKoZIzj0EAwIw
EDEOMAwGA1UEAwwFb3RoZXIwIBcNMjYxMjI2MDgyNzEzWhgPMjEyNjEyMDIwODI3
MTNaMBAxDjAMBgNVBAMMBW90aGVyMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE
Yy/W6O+Yp36D8p2s4s0DV46tWPU7t//sjvq0S6Ux5mHT9LCg2mexdt6WEbhhGIWw
bFBIfTFe/yrivBow5hI4EqNTMFEwHQYDVR0OBBYEFEdu0oTfoGF8B6Qhi+Ne8a3E
f5RBMB8GA1UdIwQYMBaAFEdu0oTfoGF8B6Qhi+Ne8a3Ef5RBMA8GA1UdEwEB/wQF
MAMBAf8wCgYIKoZIzj0EAwIDSAAwRQIhAIB6y9P61wXNDD7EZBiHyo0vem+npzxU
3d0E6ctS3zYwAiBjKKzQGi1YplPAZQoWRmwuZnHc6zOnMB0h2v+cD0y9+Q==
-----END CERTIFICATE-----
]]
local function credentials(cluster)
  local tls = cluster.tls
  return ({ all = tls, other = { ca = OTHER }, anonymous = { ca = tls.ca }, path = { ca = "ca.pem" },
    keyless = { ca = tls.ca, certificate = tls.certificate } })[cluster.settings.with]
end
local function get(cluster, node)
  if cluster.settings.by == "http" then
    local c <close> = http.connect("https://" .. node.address .. ":8443", credentials(cluster))
    local status, body = c:get("/")
    return status and body, body
  end
  local c <close>, word = tcp.connect(node.address, 8443)
  if not c then return nil, word end
  local done
  done, word = c:start_tls(credentials(cluster))
  if done then done, word = c:send("GET / HTTP/1.1\r\n\r\n") end
  while done and done ~= "" do done, word = c:receive("line") end
  if done and cluster.settings.by == "any" then
    os.sleep(0.1)
    return c:receive("any")
  end
  if done then return c:receive(SIZE) end
  return nil, word
end
return {
  doc = "a server with TLS",
  settings = { by = { "http", "tcp", "any" }, with = "all", version = "TLSv1_3" },
  node = function(cluster, node)
    local tls = cluster.tls
    return { argv = { "python3", cluster.here .. "/server.py", node.address, cluster.settings.version },
      files = { ["ca.pem"] = tls.ca, ["node.pem"] = tls.certificate, ["node.key"] = tls.key } }
  end,
  ready = function(cluster, node) return tcp.connect(node.address, 8443) ~= nil end,
  open = function(cluster, node) return { cluster, node } end,
  operations = {
    read = function(to)
      local body, word = get(table.unpack(to))
      return body == ("x"):rep(SIZE) and ok(nil) or fail(word or "another body")
    end,
  },
}
END
cat >reads.lua <<'END'
return {
  nodes = 1, time = 1, settle = 1, min_ops = 1,
  workload = register { keys = 1, clients = 2, rate = 10, mix = { read = 1 } },
}
END
try() { run run reads.lua --seed 1 --no-report --target "tls.lua:$1" "${@:2}"; }

for by in http tcp; do
    try by=$by --repeat 2
    expect_status "$by: a simulated run is valid and repeats" 0
    try by=$by:with=other
    expect_says "$by: another authority is refused" "$(tr '\n' ' ' <out.txt)" ' 0 operations ok.*certificate'
done
try by=any --repeat 2
expect_said "one call receives all records that have arrived" 0 ' ok, 0 failed, 0 with unknown outcome'
mkdir a
cp tls.lua reads.lua a
{ echo "print(__file__, flush=True)" && cat server.py; } >a/server.py
cd a
try by=tcp
run replay last
expect_said "a replay repeats the run" 0 'the same as in the stored run'
cd ..
mv a a-longer-path
cd a-longer-path
run replay last
expect_said "a replay that differs because the server has moved says so" 0 'the path of the target has changed'
cd ..
[ "${1:-}" = check-all ] || finish

for by in http tcp; do
    try by=$by:version=TLSv1_2 --repeat 2
    expect_status "$by: a run with TLS 1.2 is valid and repeats" 0
    try by=$by --world local --set settle=60
    expect_valid "$by: a run in real time is valid"
    try by=$by:with=anonymous
    expect_says "$by: without its certificate, the server refuses the client" "$out" '^0 operations ok'
done
try with=path
expect_says "a path in place of a certificate is a mistake" "$out" "tls.lua:[0-9]+: TLS: 'ca' must be the text"
try by=tcp:with=keyless
expect_says "a certificate without its key is a mistake" "$out" "tls.lua:[0-9]+: TLS: 'certificate' needs its own"
finish
