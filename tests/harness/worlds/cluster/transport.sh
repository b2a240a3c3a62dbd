#!/usr/bin/env bash
# A run of `harrow node` is invalid if a frame is damaged without a fault, or if an answer reaches the wrong client,
# although retries hide both from the history. A proxy inside the node plays the bug.
# Tier: ci real-time
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"
can "bugs of the transport" 'local|network|libpcap|confine' || finish

cp "$harrow" harrow
cat >correct <<'END'
#!/usr/bin/python3
import os, select, socket, sys
folder, bug = os.path.split(sys.argv[0])
host = sys.argv[sys.argv.index("--peers") + 1].split(":")[0]
listener, other, clients, count = socket.create_server((host, 7401)), {}, [], 0
if os.fork():
    os.execv(folder + "/harrow", sys.argv + ["--clients", host + ":7411"])
while True:
    source = select.select([listener, *other], [], [])[0][0]
    if source is listener:
        client, node = listener.accept()[0], socket.create_connection((host, 7411))
        other[client], other[node] = node, client
        clients.append(client)
        continue
    data, to = bytearray(source.recv(65536)), other[source]
    if not data:
        other.pop(source).close()
        other.pop(to).close()
        continue
    if (source in clients) == (bug == "bad-request"):
        count += 1
        if count == 10 and bug.startswith("bad"):
            data[-1] ^= 1
        if count == 10 and bug == "wrong-client":
            to = clients[to is clients[0]]
    to.sendall(data)
END
chmod +x correct
echo 'return { nodes = 1, time = 2, min_ops = 1, workload = register { clients = 2, rate = 50 } }' >s.lua

play() { # bug
    [ -e "$1" ] || cp correct "$1"
    run run s.lua --world local --target "raft:bin=$PWD/$1" --seed 1 --no-report
}
play correct
expect_valid "the proxy alone does no harm"
play bad-request
expect_run "a damaged request" 1 'frames arrive intact: n1 got a frame with a wrong checksum from a client'
play bad-answer
expect_run "a damaged answer" 1 'frames arrive intact: n1 sent a client a frame with a wrong checksum'
play wrong-client
expect_run "an answer to the wrong client" 1 'answers match requests: n1'

echo 'return { time = 2, min_ops = 1, workload = register { rate = 100 }, cluster = { segment_bytes = 256 },
  nemesis = function(cluster) sleep(1) cluster:during(network.corrupt { p = 0.3 }, 0.5) end }' >s.lua
run run s.lua --world local --seed 1 --no-report --record --out corrupted
expect_valid "a fault may damage frames"
expect "and the nodes log that" grep -q bad_frame corrupted/*/n?/log
run replay --node corrupted/s-*/n1/recording-1
expect_status "a recording keeps the size of the log's files" 0
finish
