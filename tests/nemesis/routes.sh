#!/usr/bin/env bash
# The addresses of routes and the DNS of a cluster, as nodes, test commands and Lua clients see them.
# Tier: ci sim
# Tier: ci real-time local
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"
world=${1:-sim}
can "routes" 'local|programs' || finish

# A node answers HTTP with the value of the Python expression in the path, and UDP with its name and an echo. At each of
# its starts, `probe` prints the value of its next argument, and only then becomes ready.
cat >app.py <<'END'
import _socket as socket, _thread, errno, struct, sys, time
me = socket.gethostname()

def attempt(function, *arguments):
    try:
        return function(*arguments)
    except TimeoutError:
        return "timeout"
    except socket.gaierror as e:
        return {socket.EAI_AGAIN: "again", socket.EAI_NONAME: "unknown"}[e.errno]
    except OSError as e:
        return errno.errorcode[e.errno]

def connect(host, port, kind=socket.SOCK_STREAM, timeout=20):
    s = socket.socket(socket.AF_INET, kind)
    s.settimeout(timeout)
    s.connect((host.encode(), port))
    return s

def read_all(s):
    return b"".join(iter(lambda: s.recv(9999), b""))

def ask(s, code="me"):
    s.sendall(b"GET /%s HTTP/1.0\r\n\r\n" % code.replace(" ", "").encode())
    answer = read_all(s).decode()
    return answer.split("\r\n\r\n")[1] if " 200 " in answer else answer.split()[1]

def echo(s, size):
    s.send(b"x" * size)
    return s.recv(9999).decode().replace("x" * size, "")

def call(host, port=80, timeout=20): return attempt(lambda: ask(connect(host, port, timeout=timeout)))
def udp(host, port=80, size=9): return attempt(lambda: echo(connect(host, port, socket.SOCK_DGRAM), size))
def on(host, code): return ask(connect(host, 8080), code)
def every(values): return "+".join(sorted(set(values)))
def spread(function, *arguments): return every(function(*arguments) for _ in range(24))
def find(name): return attempt(lambda: every(a[4][0] for a in socket.getaddrinfo(name.encode(), 0)))
def reverse(address): return socket.getnameinfo((address, 0), 0)[0]
def full_name(): return socket.getaddrinfo(me.encode(), 0, 0, 0, 0, socket.AI_CANONNAME)[0][3]

def until(value, function, *arguments):
    while function(*arguments) != value:
        time.sleep(0.1)
    return value

def srv(name, kind=socket.SOCK_DGRAM):
    labels = b"".join(bytes([len(word)]) + word.encode() for word in (name + ".svc.cluster.local").split("."))
    query = struct.pack(">6H", 7, 256, 1, 0, 0, 0) + labels + struct.pack(">B2H", 0, 33, 1)
    s = connect("127.0.0.11", 53, kind)
    if kind == socket.SOCK_DGRAM:
        s.send(query)
        answer = s.recv(9999)
        if answer[2] & 2:
            return "truncated," + srv(name, socket.SOCK_STREAM)
    else:
        for part in struct.pack(">H", len(query)), query:
            s.send(part)
        s.shutdown(socket.SHUT_WR)
        answer = read_all(s)[2:]
    records, rest = [], answer[len(query):]
    while rest:
        size, port = struct.unpack(">H4xH", rest[10:18])
        records.append(f"{rest[19:19 + rest[18]].decode()}:{port}")
        rest = rest[12 + size:]
    return every(records)

def share_port(): # both datagrams would have the same addresses and ports on the link
    s = listen(7000, socket.SOCK_DGRAM)
    s.settimeout(20)
    def source_of_answer(*address):
        s.sendto(b"", address)
        return s.recvfrom(99)[1][0]
    return [source_of_answer(*address) for address in [("10.96.0.12", 81), (find("web-1.web"), 8080)] * 2]

def outlive_readiness():
    s = connect("mixed", 81)
    on("web-1.web", "health.close()")
    until("unknown", find, "web-1.web")
    return ask(s)

def listen(port, kind=socket.SOCK_STREAM):
    s = socket.socket(socket.AF_INET, kind)
    s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    s.bind(("", port))
    if kind == socket.SOCK_STREAM:
        s.listen(500)
    return s

def answer(s):
    request = s.recv(9999).split()
    if request:
        text = str(eval(request[1][1:], globals())).encode()
        s.sendall(b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(text), text))
    s.close()

def serve(server):
    while True:
        _thread.start_new_thread(attempt, (answer, socket.socket(fileno=server._accept()[0])))

def serve_udp(s):
    while True:
        data, peer = s.recvfrom(9999)
        s.sendto(me.encode() + data, peer)

if sys.argv[1] == "test":
    print("test", call("front")[:3], udp("front")[:3], find("front"), find("probe"),
          srv("_http._tcp.front.shop", socket.SOCK_STREAM))
    sys.exit()
_thread.start_new_thread(serve, (listen(int(sys.argv[1])),))
_thread.start_new_thread(serve_udp, (listen(8080, socket.SOCK_DGRAM),))
if me == "probe":
    with open("starts", "a") as starts:
        print("sees", *eval("(" + sys.argv[2 + starts.seek(0, 2)] + ",)"))
        starts.write(".")
health = listen(8081)
time.sleep(1e6)
END
long=$(printf 'n%.0s' {1..63})
write_target() { # WHAT THE PROBE EVALUATES AT EACH START...
    cat >app.lua <<END
local function app(...) return { "python3", "-uIS", "./app.py", ... } end
local routes = {
  { name = "front", namespace = "shop", address = "10.96.0.11", to = { "web" }, ports = {
    { name = "http", port = 80, target = 8080 }, { port = 80, protocol = "udp", target = 8080 },
    { port = 9, protocol = "udp" } } },
  { name = "web", namespace = "shop", to = { "web" }, ports = { { name = "http", port = 80, target = 8080 } } },
  { name = "all", namespace = "shop", to = { "web" }, not_ready = true },
  { name = "mixed", namespace = "shop", address = "10.96.0.12", to = { "web-1", "probe" }, not_ready = true, ports = {
    { port = 80, target = { web = 8080, probe = 9000 } }, { port = 81, target = { web = 8080 } },
    { port = 81, protocol = "udp", target = { web = 8080 } } } },
  { name = "empty", namespace = "shop", address = "10.96.0.13", to = {},
    ports = { { port = 80 }, { port = 80, protocol = "udp" } } },
  { name = "$long", namespace = "$long", to = { "db" }, ports = { { port = 5 } } },
}
for i = 1, 30 do routes[#routes + 1] = { name = "r" .. i, address = "10.96.1." .. i } end
return { doc = "a test", uses_names = true, tests = app "test", routes = routes,
  services = {
    db = { command = { "sleep", "9999" }, count = 3, from_zero = true, namespace = "$long", subdomain = "$long" },
    web = { command = app "8080", count = 2, from_zero = true, ready = 8081, namespace = "shop", subdomain = "web",
      serves = true },
    probe = { command = app("9000"$(printf ', [[%s]]' "$@")), ready = 8081, namespace = "shop",
      after = { "db", "web" }, serves = false } },
  open = function() return {} end,
  operations = { read = function()
    local status, name = http.connect("http://front"):get("/me")
    if not tcp.connect("front.shop.svc", 80) or status ~= 200 then return fail("down") end
    return ok(not name:find("^web") and 1 or nil)
  end } }
END
}
expect_seen() { # WHAT, THE FIRST WORD OF A LINE, A PATTERN FOR THE REST
    expect_says "$world: $1" "$(grep -h "^sees $2 " store/s-*/probe/log)" "^sees $2 $3\$"
}

write_target "'spread', spread(call, 'front'), spread(udp, 'front'), spread(udp, 'front', 80, 4000),
      *connect('front', 80).getpeername(),
      '\nsees refused', call('empty'), udp('empty'), call('front', 8080), udp('front', 9),
      '\nsees itself', spread(call, 'mixed'), on('web-0.web', 'spread(udp, \"front\", 80, 4000)'),
      '\nsees shared', *share_port(),
      '\nsees names', find('front.shop'), find('r30.default.svc'), find('web'), find('web-1.web'),
      '\nsees unknown', *map(find, ['db', 'web-1', 'n1', 'r1', 'web-1.all', 'a.invalid']),
      '\nsees reverse', reverse('10.96.0.11'), reverse('10.77.0.5'), on('web-0.web', 'full_name()'),
      '\nsees srv', srv('_http._tcp.front.shop'), srv('web.shop'), srv('$long.$long')" \
    "'cut', call('mixed', 81, 0.3), until('web-0', call, 'front', 80, 0.3)" \
    "'http', spread(call, 'front')" \
    "'dns', find('front'), find('mixed'), find('empty')" \
    "'moved', find('web-1.web'), call('mixed', 81), on('web-1.web', 'find(me)')" \
    "'unready', outlive_readiness(), spread(call, 'front'), spread(udp, 'front'), find('web'), find('all')"
cat >s.lua <<'END'
local is_done = false
return { min_ops = 1, time = 100, checks = { linearizable() },
  workload = gen.stagger(0.2, function() return not is_done and { f = "read", key = "k" } or nil end),
  nemesis = function(c)
    local function await(name) repeat sleep(0.1) until c:status(name).up end
    local function look() c:during(process.kill("probe"), 0.01) await("probe") end
    local function under(fault) local handle = c:start(fault) look() c:stop(handle) end
    under(partition.link("probe", "web-1"))
    under(network.http_error { from = "probe", to = "web-1", status = 503 })
    under(dns.fail { nodes = "probe", names = { "front.shop.svc.cluster.local", "mixed" }, error = "nxdomain" })
    c:during(process.move("web-1"), 0.1) await("web-1") look()
    look() c:during(process.kill("web-1"), 0.1)
    is_done = true
  end }
END
run run s.lua --target ./app.lua --world "$world" --seed 1 --no-report
expect_valid "$world: Lua clients reach a route by name"
expect_seen "a route spreads TCP and UDP, also before the run begins" spread '(web-0.web-1 ){3}10.96.0.11 80 '
expect_seen "it refuses without a node or a port" refused '(ECONNREFUSED ){4}'
expect_seen "a node reaches itself, and each service has its port" itself 'probe.web-1 web-0.web-1 '
expect_seen "one socket can use a route and its node" shared '(10.96.0.12 10.77.0.5 ){2}'
expect_seen "routes and pods have names" names '10.96.0.11 10.96.1.30 10.77.0.4.10.77.0.5 10.77.0.5 '
expect_seen "nothing else has" unknown '(unknown ){6}'
expect_seen "addresses have names" reverse \
    'front.shop.svc.cluster.local web-1.web.shop.svc.cluster.local web-0.web.shop.svc.cluster.local '
expect_seen "SRV records name ports, and long answers need TCP" srv \
    'front:80 web-0:8080.web-1:8080 truncated,db-0:5.db-1:5.db-2:5'
expect_seen "a partition cuts the link to one node" cut 'timeout web-0'
expect_seen "an HTTP fault acts on one node" http '503.web-0'
expect_seen "a DNS fault matches full and short names" dns 'unknown unknown 10.96.0.13'
expect_seen "names, routes and /etc/hosts follow a move" moved '10.77.0.101 web-1 10.77.0.101'
expect_seen "a node that is not ready keeps its connections, and gets no more" unready \
    'web-1 web-0 web-0 10.77.0.4 10.77.0.101.10.77.0.4'
[ "$world" = local ] || { run replay last && expect_status "the run replays" 0; }

write_target 0
echo 'return { time = 0.5, workload = tests { pause = 0.3 } }' >tests.lua
rm -rf store
run run tests.lua --target ./app.lua --world "$world" --seed 1 --no-report
capture cat store/tests-*/tests.log
expect_said "$world: test commands reach routes and services" 0 '^test web web 10.96.0.11 10.77.0.6 front:80$'
[ "$world" = sim ] || finish

refuses() { # WHAT, PATTERN, ROUTES
    echo "return { doc = 'a test', services = { a = { command = { 'sleep', '9' } } }, routes = { $3 } }" >bad.lua
    expect_refused "$1" "$2" run tests.lua --target ./bad.lua --no-report
}
refuses "a name is a label" 'bad.lua:1: .*must have 1 to 63' "{ name = 'n$long' }"
refuses "a route leads to services" 'route r: no service or node is called "b"' "{ name = 'r', to = { 'b' } }"
refuses "names are unique" 'two routes of this name' "{ name = 'r' }, { name = 'r', namespace = 'default' }"
refuses "so are addresses" 'route s: the route r already has' \
    "{ name = 'r', address = '10.96.0.1' }, { name = 's', address = '10.96.0.1' }"
refuses "and ports" 'the port 1 twice' "{ name = 'r', ports = { { port = 1 }, { port = 1, target = 2 } } }"
refuses "harrow keeps its network" 'outside 10.77.0.0/24' "{ name = 'r', address = '10.77.0.9' }"
refuses "a target is a port" 'target.* 1 to 65535' "{ name = 'r', ports = { { port = 1, target = { a = 0 } } } }"
echo 'return { workload = register { mix = { read = 1 } } }' >reads.lua
expect_refused "routes need one machine" 'needs the .routes. of its target.*remove --hosts' \
    run reads.lua --target ./app.lua --world local --hosts a,b --connect false
finish
