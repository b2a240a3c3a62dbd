#!/usr/bin/env bash
# Processors and bandwidth in the simulator: the times that they cause, and how faults, replay and shrinking treat them.
# Tier: ci
# Tier: nightly real-time includes-lower check-all
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

# Runs operations that are all due at 2 s, on links and disks that take almost no time. Sets $times to the outcome of
# each: how many hundredths of a second it took, or its status.
timed() { # the operations' names, Lua statements that change the scenario s, options...
    cat >s.lua <<END
local s = { nodes = 1, time = 6, min_ops = 0, workload = register { clients = 3 }, operations = {},
  cluster = { sync = 0, election_timeout = 0.5 }, client = { timeout = 3, try_timeout = 3 },
  network = { latency = 1e-6, jitter = 0 } }
for f in ("$1"):gmatch "%a+" do
  local n = #s.operations + 1
  s.operations[n] = { at = 2, client = n, f = f, key = "k0", value = f == "write" and n or nil }
end
s.checks = { check("times", function(history)
  local all = {}
  for op in history:ops { final = false } do
    all[#all + 1] = op.status == "ok" and math.floor((op.completed - op.invoked) * 100 + 0.5) or op.status
  end
  return true, "took " .. table.concat(all, " ") .. "."
end) }
$2
return s
END
    run run s.lua --seed 1 --no-report "${@:3}"
    times=$(sed -n 's/.*took \(.*\)\.$/\1/p' <<<"$out")
}
expect_times() { # what, the times, and the arguments of `timed`
    timed "${@:3}"
    expect "$1: $2" [ "$times" = "$2" ]
}
fault() { echo "s.nemesis = timeline { { $1, nodes = 1 } }"; }

expect_times "without costs, a step takes no time" '0 0 0' 'read read read' ''
expect_times "reads wait for each other" '20 40 60' 'read read read' '' --set read_cost=0.2 --set write_cost=0.01
expect_times "so do reads through the log" '20 40' 'read read' '' --set read_cost=0.2 --set reads=log
expect_times "a write and its session cost write_cost" 20 write '' --set write_cost=0.1 --set apply_cost=0.3
expect_times "a request and its answer cost message_cost" '20 40' 'read read' '' --set message_cost=0.1
expect_times "a sync starts after its cost" 20 write '' --set sync_cost=0.1
timed read "$(fault '"kill", at = 2.1, lasts = 0.1')" --set read_cost=0.2
expect "the answer of a killed node never leaves, so the read is done again after the restart" [ "$times" -ge 40 ]
expect_times "a pause interrupts the work" '120 140' 'read read' "$(fault '"pause", at = 2.1, lasts = 1')" \
    --set read_cost=0.2
expect_times "a slow node works for a part of the time" 62 read \
    "$(fault '"slow", at = 1.5, lasts = 3, percent = 30')" --set read_cost=0.2
timed 'read read read' '' --set read_cost=0.2 --set settle=0.1
expect_says "the run names the busiest CPU" "$out" 'n1 had the busiest CPU, at 10 %'

# Prints the number of operations of a saturated cluster.
throughput() {
    echo 'return { nodes = 3, time = 6, min_ops = 1, workload = register { keys = 64, clients = 16, think = 0,
      mix = { write = 1 } }, checks = { linearizable() } }' >load.lua
    "$harrow" run load.lua --seed 1 --no-report "$@" | sed -n 's/^\([0-9]*\) operations ok.*/\1/p'
}
# shellcheck disable=SC2317 # expect calls it
ratio() { echo $((100 * $(throughput --set "$1=$2") / $(throughput --set "$1=$3"))); }
expect "twice the byte_cost halves the throughput" between "$(ratio byte_cost 1e-5 2e-5)" 180 230
expect "twice the apply_cost halves the throughput" between "$(ratio apply_cost 0.002 0.004)" 180 230
expect "half the bandwidth halves the throughput" between "$(ratio bandwidth 100000 50000)" 180 230

# Without batches, a write on five nodes takes at least eight messages.
for target in raft multipaxos vr zab chain; do
    run compare saturation --targets "$target,epaxos" --seeds 1..1 --time 0.35 --verbose
    expect_says "at full load, the writes of $target share messages" "$out" '^messages per operation +0\.'
done

flood=(--seed 1 --no-report --time 1.5 --set nodes=1 --set clients=1000 --set rate=0 --set try_timeout=0.005
    --set timeout=0.5 --set settle=0.5)
run run calm "${flood[@]}" --set message_cost=0.01
expect_says "a full queue of a processor is reported" "$out$err" 'queue of an overloaded CPU was full'
expect_says "and the cluster is not blamed for the backlog" "$out" 'CPU of n1 was still busy'
run run calm "${flood[@]}" --set bandwidth=10000
expect_says "a full queue of a link is reported" "$out$err" 'queue of an overloaded link was full'
expect_says "and the cluster is not blamed for the link" "$out" 'with a bandwidth of 10000 bytes per second'

costs=(--set costs=measured --set write_cost=0.002 --set bandwidth=1e6)
run run swarm --seed 1 --time 10 --no-report "${costs[@]}"
run replay last --trace trace.txt
expect_says "a stored run with costs replays, also with a trace" "$out" 'the same as in the stored run'
echo 'return { time = 4, settle = 3, min_ops = 1, workload = register { rate = 20 }, checks = { linearizable() },
  nemesis = every { fault = process.kill("leader"), min = 1, max = 1 } }' >kill.lua
run run kill.lua --mutant raft/no-writes-after-failover --seed 1 --no-report "${costs[@]}"
shrink_into small.lua shrink last --runs 40
expect_says "a shrunk scenario keeps the costs" "$(cat small.lua)" 'message_cost = [0-9.e-]+, .*write_cost = 0.002,'
expect_says "and the bandwidth" "$(cat small.lua)" 'bandwidth = 1000000'
run run small.lua --mutant raft/no-writes-after-failover --seed 1 --no-report
expect_status "and it fails too" 1

expect_refused "a cost in milliseconds" 'write_cost = 50 means 50 seconds' run calm --set write_cost=50
expect_refused "a bandwidth in megabits" 'for 100 Mbit/s, write 1.25e\+07' run calm --set bandwidth=100
expect_refused "an unknown preset" 'costs must be "none" or "measured"' run calm --set costs=fast
expect_refused "a benchmark of a third-party system" 'etcd' bench costs --target etcd

if [ "${1:-check}" != check ]; then
    run bench costs --for 1
    expect_status "the costs can be measured again" 0
    measured=$(grep '_cost =' <<<"$out")
    expect_says "messages cost something" "$measured" 'message_cost = [1-9]'
    timed read "s.cluster = { $measured"$'\n}'
    expect_status "and a scenario accepts the printed fields" 0
fi
finish
