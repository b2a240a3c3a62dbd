#!/usr/bin/env bash
# New addresses and faults of name lookups, as programs inside the nodes see them.
# Tier: ci sim
# Tier: ci real-time local
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"
world=${1:-sim}
can "names and addresses" 'local|programs' || finish

# `web` tells its host name. `probe` prints what it sees at each of its starts, and `test` does so on the clients' host.
cat >app.py <<'END'
import errno, socket, struct, sys, time

def by_libc(name):
    try:
        return "+".join(sorted(a[4][0] for a in socket.getaddrinfo(name, 80, type=socket.SOCK_STREAM)))
    except socket.gaierror as e:
        return {socket.EAI_AGAIN: "again", socket.EAI_NONAME: "unknown"}[e.errno]

def by_query(name):
    with socket.socket(type=socket.SOCK_DGRAM) as s:
        s.settimeout(1)
        s.sendto(struct.pack(">6HB", 7, 256, 1, 0, 0, 0, len(name)) + name.encode() + b"\0\0\1\0\1", ("127.0.0.11", 53))
        try:
            answer = s.recv(512)
        except TimeoutError:
            return "silence"
    return answer[3] & 15 or socket.inet_ntoa(answer[-4:])

def call(host, port=80):
    try:
        with socket.create_connection((host, port)) as s:
            return s.recv(99).decode().strip()
    except OSError as e:
        return errno.errorcode.get(e.errno)

if sys.argv[1] == "web":
    own = by_libc(socket.gethostname())
    print("starts at", own, "as", socket.gethostbyaddr(own)[0])
    server = socket.create_server(("", 80))
    while True:
        with server.accept()[0] as peer:
            peer.send(socket.gethostname().encode() + b"\n")
elif sys.argv[1] == "test":
    print("client", by_libc("web-1"), call("localhost", 18080))
else:
    with open("starts", "a") as starts:
        print("sees", *eval(sys.argv[2 + starts.seek(0, 2)] + ","))
        starts.write(".")
    server = socket.create_server(("", 80))
    time.sleep(1e6)
END
write_target() { # WHAT THE PROBE EVALUATES AT EACH START...
    cat >app.lua <<END
local function app(...) return { "python3", "-uS", "./app.py", ... } end
return { doc = "a test", uses_names = true, tests = app "test",
  services = {
    web = { command = app "web", count = 2, ready = 80, publish = { "18080:80" } },
    probe = { command = app("probe"$(printf ', [[%s]]' "$@")), ready = 80, serves = false,
      addresses = { "172.20.0.5" }, env = { RES_OPTIONS = "timeout:1 attempts:1" } } },
  open = function(_, node) return { name = node.name, address = node.address } end,
  operations = { read = function(to)
    local c = tcp.connect(to.address, 80)
    local name = c and c:receive("line")
    return not name and fail("down") or ok(not name:find(to.name, 1, true) and 1 or nil)
  end } }
END
}
reads='workload = register { rate = 10, mix = { read = 1 } }'
# On a busy machine, each start of the probe can take seconds. So this workload ends with the nemesis.
until_done='time = 100, checks = { linearizable() },
    workload = gen.stagger(0.1, function() return not is_done and { f = "read", key = "k" } or nil end)'
try() { # FIELDS, CODE OF A NEMESIS, OPTIONS...
    cat >s.lua <<END
local is_done = false
return { min_ops = 1, $1, nemesis = function(c)
  local function await(name) repeat sleep(0.1) until c:status(c:pick(name)[1]).up end
  local function look() c:during(process.kill("probe"), 0.01) await("probe") end
  local function under(fault) local handle = c:start(fault) look() c:stop(handle) end
  local function move(...) c:during(process.move("web-1", ...), 0.1) await("web-1") end
  $2
  is_done = true
end }
END
    rm -rf store
    run run s.lua --target ./app.lua --world "$world" --seed 1 --no-report "${@:3}"
}
expect_seen() { # WHAT, LINES...
    local seen
    seen=$(sed -n 's/^sees //p' store/s-*/probe/log)
    if [ "$world" = local ] && [ "$status" -eq 2 ] && [ "$(wc -l <<<"$seen")" -lt $(($# - 1)) ]; then
        skip "$1: the machine stood still"
    else
        expect_same "$world: $1" "$(printf '%s\n' "${@:2}")" "$seen"
    fi
}
expect_replay() { [ "$world" = local ] || { run replay last && expect_status "$1" 0; }; }

both='by_libc("web-1"), by_query("web-1")'
write_target "$both" "$both, by_libc('web'), by_libc('probe')" "$both" "$both" "$both" "$both" "call('web-1')" \
    "$both, by_libc('web')" "$both"
try "$until_done" 'under(dns.fail { nodes = "probe", names = { "WEB-*", "probe" } })
    under(dns.fail { error = "nxdomain" }) under(dns.hang {}) under(dns.wrong {})
    under(dns.wrong { address = "192.0.2.1" }) under(dns.wrong { address = "web-2" })
    under(process.terminate("web-1", { drop_names = true })) under(dns.fail { nodes = "web", clients = true })'
expect_valid "$world: each fault of lookups proves its effect"
expect_says "$world: a function gets dynamic names when it asks" "$out$err" 'name_faults'
expect_seen "libc and direct queries get the faults" '10.77.0.2 10.77.0.2' 'again 2 10.77.0.2+10.77.0.3 172.20.0.5' \
    'unknown 3' 'again silence' '10.77.0.254 10.77.0.254' '192.0.2.1 192.0.2.1' web-2 'unknown 3 10.77.0.3' \
    '10.77.0.2 10.77.0.2'
expect_replay "faults of lookups replay"

write_target 0 "$both, call('web-1'), call('10.77.0.2')" "$both" "$both, call('web-1'), call('10.77.0.102')" "$both"
try "name_faults = true, $until_done" 'move() look() under(dns.stale {})
    move { names_after = 3000, old_address = "web-2" } look() move { names_after = 0.3 } sleep(0.3) look()'
expect_valid "$world: the clients and the observer follow a node"
expect_seen "names follow, and the old address is dead or another node's" 0 \
    '10.77.0.101 10.77.0.101 web-1 EHOSTUNREACH' '10.77.0.2 10.77.0.2' '10.77.0.101 10.77.0.101 web-2 web-1' \
    '10.77.0.103 10.77.0.103'
expect "$world: the node knows its new address" grep -q '^starts at 10.77.0.101 as web-1$' store/s-*/web-1/log
expect_replay "moves replay"

try 'time = 3, name_faults = true, workload = tests { pause = 0.3 }' \
    'move() c:during(dns.fail { clients = "only" }, 1.5)'
capture cat store/s-*/tests.log
expect_said "$world: test commands and published ports follow" 0 '^client again web-1$' '^client 10.77.0.101 web-1$'
[ "$world" = sim ] || finish

refuses() { # WHAT, PATTERN, FAULT, OPTIONS...
    echo "return { $reads, nemesis = every { fault = $3, after = 0.1 } }" >s.lua
    expect_refused "$1" "$2" run s.lua --no-report "${@:4}"
}
sed 's/uses_names = true, //' app.lua >plain.lua
refuses "the simulator has no lookups" 'needs faults of name lookups, which raft lacks' 'dns.hang {}'
refuses "nor has a bundled process" 'needs names that' 'process.kill(1, { drop_names = true })' --world local
refuses "a move needs uses_names" 'needs new addresses.*uses_names' 'process.move()' --target ./plain.lua
refuses "and one machine" 'remove --hosts' 'process.move()' --target ./app.lua --world local --hosts a,b --connect false
refuses "a fixed address stays" 'probe has fixed addresses' 'process.move("probe")' --target ./app.lua
refuses "also among others" 'probe cannot move' 'process.move("all")' --target ./app.lua
refuses "a wrong address is an address" 'not an IPv4' 'dns.wrong { address = "1.2.3" }' --target ./app.lua
refuses "names are patterns" 'names must list' 'dns.fail { names = {} }'
finish
