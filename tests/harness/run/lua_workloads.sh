#!/usr/bin/env bash
# Workloads in Lua get probes and last calls, as those in C do. These show an outage that outlasts the workload, and
# never make a correct system look wrong.
#
#     lua_workloads.sh [FIRST LAST]    the seeds
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

[ $# -gt 0 ] || set -- "$(first_seed)" "$(last_seed 8)"
mapfile -t workloads < <(grep -hoP --exclude='maelstrom*' '^function workloads\.\K\w+' \
    "$tree"/harness/script/workloads/*.lua | sed 's/$/ {}/')
expect "there are workloads" [ ${#workloads[@]} -gt 10 ]
workloads+=('lock { fencing = false }' 'lock { service = true }')

write_scenario() { # workload, checks besides its own, nemesis
    cat >s.lua <<END
local workload, checks = $1, { $2 }
for _, name in ipairs(workload.checks) do checks[#checks + 1] = check(name) end
return { nodes = 3, time = 10, min_ops = 5, workload = workload, checks = checks, nemesis = $3 }
END
}
try() { # workload, fault, its start, its length, check, arguments...
    write_scenario "$1" "$5" "function(cluster) sleep($3) cluster:during($2, $4) end"
    run run s.lua --seed "$seed" --no-report "${@:6}"
}

for seed in $(seq "$1" "$2"); do
    for workload in "${workloads[@]}"; do
        try "$workload" 'process.kill("leader")' 7 1 'available { within = 3 }' --mutant raft/no-writes-after-failover
        expect_said "$workload, seed $seed: writes that stop near the end are an outage" 1 'available +invalid'
        expect_said "$workload, seed $seed: and the cluster has not recovered" 1 'recovers +invalid'

        # This limit cannot be kept, so there are many calls: some time out, some are refused, and some are served.
        try "$workload" 'process.pause("all")' 4 0.5 'available { within = 0.2, during = true }' --json
        expect_status "$workload, seed $seed: a short outage is proved" 1
        expect_none "$workload, seed $seed: last calls disturb no other check" \
            "$(jq -r '.checks[] | select((.verdict == "valid") == (.name == "available")) | .detail' out.txt)"
    done
done

seed=1
try 'queue {}' 'process.kill("leader")' 7 1 '' --mutant raft/no-writes-after-failover
expect_said "probes follow final operations that never end" 1 'recovers +invalid +no (write|delete) succeeds'
for workload in 'leases { ttl = 60 }' 'jobs { visible_after = 70 }'; do
    try "$workload" 'process.kill("leader")' 7 1 ''
    expect_says "$workload reaches its final operations" "$out" 'recovers +valid'
done
try 'bank {}' 'partition.isolate("leader")' 2 5 'available { within = 3 }' --mutant raft/election-livelock
expect_said "an outage in a fault is named with its check" 0 'up to 5\.. s, from 2.0 s on.*.majority_serves. judges'
try 'bank {}' 'process.pause("all")' 2 5 'available { within = 3 }'
expect_said "also if there was no majority" 0 'up to 5\.. s, from 2.0 s on.*during = true }. judges'

can "outages of a node program" 'local|programs' || finish
cat >node.py <<'END'
#!/usr/bin/python3
"""Serves all of Maelstrom's workloads on one node, but only their reads from 3 s to 9 s."""
import json, sys, time
began, data, elements, logs, committed = time.time(), {}, [], {}, {}
def step(f, key, value):
    if f != "r":
        data[key] = value if f == "w" else data.get(key, []) + [value]
    return [f, key, data.get(key) if f == "r" else value]
def answer(kind, b):
    if kind == "read":
        return {"value": data.get(b["key"]) if "key" in b else elements, "messages": elements}
    if kind == "poll":
        return {"msgs": {k: list(enumerate(logs.get(k, [])))[at:] for k, at in b["offsets"].items()}}
    if kind == "list_committed_offsets":
        return {"offsets": {k: committed[k] for k in b["keys"] if k in committed}}
    if 3 < time.time() - began < 9:
        return {"type": "error", "code": 11}
    if kind == "send":
        logs.setdefault(b["key"], []).append(b["msg"])
        return {"offset": len(logs[b["key"]]) - 1}
    if kind == "write":
        data[b["key"]] = b["value"]
    committed.update(b.get("offsets", {}))
    elements.extend(b[name] for name in ("element", "message") if name in b)
    return {"echo": b.get("echo"), "id": time.time_ns(), "txn": [step(*s) for s in b.get("txn", [])]}
for message in map(json.loads, sys.stdin):
    body = message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]} | answer(body["type"], body)
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
END
chmod +x node.py
outage() { # workload
    write_scenario "$1" 'available { within = 3 }, available { within = 7 }' nil
    run run s.lua --target ./node.py --set nodes=1 --time 4 --seed 1 --no-report
}
for name in echo unique_ids broadcast g_set txn_list_append txn_rw_register kafka; do
    outage "maelstrom.$name {}"
    expect_run "$name: an outage of 6 s at the end exceeds 3 s, but not 7 s" 1 'available +invalid.*available +valid'
    expect_none "$name: no other check fails" "$(grep -E '^  [a-z-]+ +invalid' out.txt | grep -v available)"
done

own='checks = { "register" },
  gen.rate(20, gen.cycle { { f = "write", key = "x", value = 1 }, { f = "read", key = "x" } })'
outage "generator { $own }"
expect_said "without last_call, the outage is undecided" 2 'available +unknown .*made no last calls'
outage "generator { last_call = function(op, n) return { f = op.f, key = op.key, value = n } end, $own }"
expect_run "with it, the outage is measured" 1 'available +invalid.*available +valid.* +valid'
outage "generator { last_call = function() end, $own }"
expect_said "it must return an operation" 254 'last_call must return an operation'
finish
