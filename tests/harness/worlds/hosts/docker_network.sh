#!/usr/bin/env bash
# The DNS server, published ports and lost replies, in both worlds.
# Tier: ci real-time
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"
can "Docker's network" 'local|programs' || finish

cat >app.py <<'END'
import socket, struct, sys

def query_of(name, kind):
    labels = b"".join(bytes([len(word)]) + word.encode() for word in name.split("."))
    return struct.pack(">6H", 7, 256, 1, 0, 0, 0) + labels + struct.pack(">B2H", 0, kind, 1)

def reverse_over_tcp():
    query = query_of("1.0.77.10.in-addr.arpa", 12)
    with socket.create_connection(("127.0.0.11", 53), 10) as s:
        s.sendall(struct.pack(">H", len(query)) + query)
        return s.recv(512)[2 + len(query) + 13:-1].decode()

def lookup(name, kind=1):
    query = query_of(name, kind)
    with socket.socket(type=socket.SOCK_DGRAM) as s:
        s.settimeout(10)
        s.sendto(b"not a query", ("127.0.0.11", 53))
        s.sendto(query, ("127.0.0.11", 53))
        answer = s.recv(512)
    return answer[3] & 15, *(socket.inet_ntoa(answer[at + 12:at + 16]) for at in range(len(query), len(answer), 16))

if sys.argv[1] == "serve":
    print("web", *sorted({lookup("WEB") for _ in range(30)}), "IPv6", lookup("web", 28), "other", lookup("a.invalid"))
    print("PTR", reverse_over_tcp(), "long", *lookup("web-2.shop.svc.cluster.local"))
    server = socket.create_server(("", 80))
    while True:
        with server.accept()[0] as peer:
            try:
                request = peer.makefile("rb").read()
                print("got", len(request))
                peer.sendall(request)
            except OSError:
                pass

with socket.create_connection(("localhost", 18080), 10) as s:
    print("client", lookup("web")[0])
    print("libc", *sorted({socket.getaddrinfo(b"web", 80)[0][4][0] for _ in range(30)}))
    s.sendall(b"x" * 200000)
    s.shutdown(socket.SHUT_WR)
    s.settimeout(1)
    try:
        print("echo", len(s.makefile("rb").read()))
    except TimeoutError:
        print("no reply")
END
cat >app.lua <<'END'
local function app(mode) return { "python3", "-uS", "./app.py", mode } end
return { doc = "a test", tests = app "test",
  services = { web = { command = app "serve", count = 2, ready = 80, publish = { "18080:80" } } } }
END
cat >s.lua <<'END'
return { time = 3, workload = tests { pause = 0.1 }, nemesis = function(cluster)
  sleep(0.3)
  cluster:during(network.lose_replies { from = "web", clients = "only" }, 2.6)
end }
END

for world in local sim; do
    rm -rf store
    run run s.lua --target ./app.lua --world "$world" --seed 1 --no-report
    expect_valid "$world: a test command reaches a published port at localhost"
    capture cat store/s-*/{web-2/log,tests.log}
    expect_said "$world: the DNS server gives all addresses, in changing order" 0 '^client 0$' \
        "^web \(0, '10.77.0.1', '10.77.0.2'\) \(0, '10.77.0.2', '10.77.0.1'\) IPv6 \(0,\) other \(2,\)$"
    expect_said "$world: so programs that take the first address reach each replica" 0 '^libc 10.77.0.1 10.77.0.2$'
    expect_said "$world: it knows TCP, addresses and the names of a cluster" 0 '^PTR web-1 long 0 10.77.0.2$'
    expect_said "$world: the reply arrives, except during the fault" 0 '^echo 200000$' '^no reply$'
    expect "$world: each request arrives, also on a new connection" \
        [ "$(grep -c '^got 200000' store/s-*/web-1/log)" -ge "$(grep -c '^client' store/s-*/tests.log)" ]
done
finish
