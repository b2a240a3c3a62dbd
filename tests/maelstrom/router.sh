#!/usr/bin/env bash
# harrow as the network of node programs: a node in C sees each fault, a seed gives one hash, and awkward programs do
# not hang harrow. With the argument check-all, each fault is also tested in real time.
# Tier: ci real-time
# Tier: nightly real-time includes-lower check-all
# shellcheck source=tests/program.bash
servers=$(cd "$(dirname "${BASH_SOURCE[0]}")/servers" && pwd)
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

can "node programs" 'local|programs' || finish
cc -O1 -o node "$servers/node.c" -ljansson

run_node() { # scenario, target, options...
    rm -rf store
    run run "$1" --target "$2" --seed 1 --out store --json --no-report "${@:3}"
}
seen() { find store -name log -exec sed -n 's/^saw //p' {} + | sort -u | paste -sd ,; }
write_scenario() { # a fault
    echo "return { nodes = 2, time = 2.5, settle = 1, min_ops = 1, cluster = { topology = 'line' },
      client = { pinned = true, timeout = 0.5 }, workload = maelstrom.broadcast { clients = 2, converge = 1 },
      nemesis = function(cluster) sleep(0.5) cluster:during($1, 1) end, checks = { check 'broadcast' } }" >fault.lua
}

# In simulated time, the nodes must see nothing else. Real time may add stalls and late messages.
check_fault() { # world, fault, what the nodes see
    local what="$1: $2"
    if [[ $2 == disk.* ]] && ! can "$what" fuse; then return; fi
    if [[ $1$2 == localclock.* ]] && ! can "$what" clocks; then return; fi
    write_scenario "$2"
    run_node fault.lua ./node --world "$1"
    expect_says "$what has evidence" "${out//$'\n'/}" '"faults", *"verdict": "valid", *"detail": "[^"]*took effect'
    if [ "$1" = sim ]; then
        expect_says "$what: the nodes see ${3:-nothing}" "$(seen)" "^$3$"
    else
        expect_says "$what: the nodes see ${3:-nothing}" "$(seen)" "${3//,/.*}"
    fi
}

check_faults() { # world
    check_fault "$1" 'partition.halves()' 'a gap'
    check_fault "$1" 'network.loss { p = 0.5 }' 'a gap'
    check_fault "$1" 'network.loss { p = 1, message = "gossip", nth = 2 }' 'a gap'
    check_fault "$1" 'network.delay { by = 0.6 }' 'an old message'
    check_fault "$1" 'network.rate { bytes_per_s = 300 }' 'an old message'
    check_fault "$1" 'network.clog { nodes = 1, step = 0.05 }' 'an old message'
    check_fault "$1" 'network.duplicate { p = 1 }' 'a duplicate'
    check_fault "$1" 'network.reorder { p = 1, jitter = 0.3 }' 'a gap,a wrong order'
    check_fault "$1" 'network.late { p = 0.5, by = 0.6 }' 'a gap,a wrong order,an old message'
    check_fault "$1" 'process.pause(1)' 'a stall,an old message'
    check_fault "$1" 'clock.skew(1, { offset = 5 })' 'an old message,the clock jump'
    check_fault "$1" 'process.kill(1)' 'a duplicate,a gap,a restart with all data'
    check_fault "$1" 'disk.power_loss(1, { keep = 0, tear = 0 })' 'a duplicate,a gap,a restart that lost data'
}

check_faults sim
check_fault sim 'process.preempt("all")' ''
if [ "${1:-check}" = check-all ]; then check_faults local; else check_fault local 'partition.halves()' 'a gap'; fi

write_scenario 'partition.halves()'
run_node fault.lua ./node
expect_status "the node is valid under a partition" 0
expect_says "a partition spares the clients" "$err" ' 0 failed, 0 with unknown outcome; 1 fault'
hash=$(field trace_hash <<<"$out")
UNRELATED=1 run_node fault.lua ./node
expect "a seed gives one hash, in any environment" [ "${hash:-none}" = "$(field trace_hash <<<"$out")" ]
run_node fault.lua ./node --seed 2
expect "another seed gives another hash" [ "$hash" != "$(field trace_hash <<<"$out")" ]

run_node fault.lua ./node:first_id=0
expect_status "nodes can be numbered from 0" 0
expect "and then the last one is n0" grep -q 'saw the name n0' "$(find store -path '*/n2/log')"

echo "return { nodes = 25, time = 0.5, settle = 0.1, min_ops = 1, client = { pinned = true },
  workload = maelstrom.echo { clients = 25, rate = 100 }, checks = { check 'echo' },
  nemesis = function(cluster) sleep(0.1) cluster:during(partition.one_way(17, { 18, 25 }), 0.25) end }" >large.lua
run_node large.lua ./node
expect_status "25 nodes are valid" 0
expect_says "only n18 and n25 miss messages when they are cut off from n17" \
    "$(grep -rl --include log '^saw a gap' store | grep -o '/n[0-9]*/' | sort | tr -d '/\n')" '^n18n25$'
expect_refused "30 nodes are refused" 'from 1 to 29' run large.lua --target ./node --set nodes=30
expect_refused "a protocol cannot have 16 nodes" 'from 1 to 15' run leader-kill --target raft --set nodes=16
echo "return { nodes = 29, workload = register {}, network = { regions = { names = { 'a', 'b' } } } }" >regions.lua
expect_refused "nodes and regions must fit together" 'at most 30 nodes and regions' run regions.lua --target ./node

cp node echo
run_node echo ./echo --time 1
expect_status "a program does not hide the scenario of the same name" 0

expect_refused "--pcap is refused" 'not packets' run fault.lua --target ./node --pcap
expect_refused "--hosts is refused" "one machine" run fault.lua --target ./node --world local --hosts a --connect false
write_scenario 'network.corrupt {}'
expect_refused "corruption is refused" 'no checksums' run fault.lua --target ./node
echo 'return { workload = register {}, nemesis = churn {} }' >churn.lua
expect_refused "changes of members are refused" 'needs membership changes' run churn.lua --target ./node

mkdir awkward
echo 'PADDING = "x" * 3000000' >awkward/sibling.py
cat >awkward/node.py <<'END'
#!/usr/bin/env python3
import json, os, sys, time
from sibling import PADDING
assert os.environ["last"] == "2" and sys.argv[1:] == ["a", "b"]

def send(dest, **body):
    line = json.dumps({"src": me, "dest": dest, "body": body}) + "\n"
    for piece in line[:9], line[9:]:
        print(piece, end="", flush=True)
        time.sleep(0.001)

for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    if body["type"] == "long":
        print("saw a long line" if body["text"] == PADDING else "saw damage", file=sys.stderr)
        continue
    me = body.get("node_id") or me
    send(message["src"], type=body["type"] + "_ok", in_reply_to=body["msg_id"], echo=body.get("echo"))
    if body["type"] == "init" and me == "n2":
        time.sleep(3600)
    if body["type"] == "init":
        send("n1", type="long", text=PADDING)
        send("n2", type="long", text=PADDING)
END
chmod +x awkward/node.py
echo "return { nodes = 2, time = 1, settle = 1, min_ops = 1, client = { pinned = true, timeout = 30 },
  workload = maelstrom.echo { clients = 1 }, checks = { check 'echo' } }" >echo.lua
for world in sim local; do
    run_node echo.lua ./awkward/node.py:last=1:args='a b':last=2 --world $world
    expect_says "$world: long lines in pieces arrive, beside a node that never reads" "$(seen)" '^a long line$'
    expect_says "$world: and the run ends" "$out" '"verdict"'
done
expect "Python leaves no cache that would change the next run" [ ! -e awkward/__pycache__ ]
finish
