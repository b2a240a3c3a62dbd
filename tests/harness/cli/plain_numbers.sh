#!/usr/bin/env bash
# Results that once misled a new user: each number says what it rests on, and a green run has nothing to puzzle over.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
# shellcheck source=tests/table.bash
. "$tree/tests/table.bash"

mkdir bin && ln -s "$(type -P true)" bin/gnuplot # saving plots would take most of the time
PATH=$temporary/bin:$PATH

run compare calm --targets raft --sweep rate=20000,100000 --seeds 1 --out sweep
expect_says "success is not met if most requests got no answer" "$(unwrapped)" 'success at least 100 %: undecided'
expect_same "a sweep's page begins with its chart" \
    "$(grep -Eo 'class="plot"|<table' sweep/compare.html | head -1)" 'class="plot"'
expect_none "a bundled protocol has no caveat about real servers" "$(grep 'not modelled' out.txt || true)"
run run calm --seed 1 --time 1.5 --no-report
expect_none "a shortened run gets no advice about the scenario's limits" "$(grep 'milliseconds' out.txt || true)"
expect_says "but it says which of them it could not miss" "$(unwrapped)" 'the run was shorter than this limit'

for scenario in calm leader-crash-recovery slow-replica hot-key region-loss; do
    run compare $scenario --targets raft,epaxos --seeds 1 --time 20 --json
    expect_same "$scenario has enough clients for its percentiles" \
        "$(jq -c '[.targets[].runs[] | .committed > 0 and .clients_needed == null]' out.txt)" '[true,true]'
done

cat >loss.lua <<'LUA'
return {
  nodes = 3, time = 30, workload = register { keys = 50, clients = 100, rate = 100 },
  nemesis = function(cluster) sleep(10) cluster:during(network.loss { p = 0.05 }, 15) sleep(60) end,
}
LUA
run compare loss.lua --targets raft,epaxos --seeds 1 --out loss
rates=$(awk '/^# epaxos/ {exit} /^-?[0-9]/ {print $1, $2}' loss/compare_fault1_throughput.dat)
expect_same "the intervals around a fault have one length" \
    "$(awk 'NR > 1 {print $1 - last} {last = $1}' <<<"$rates" | sort -u)" 2
expect_none "and a steady load looks steady" "$(awk '$2 < 75 || $2 > 125' <<<"$rates")"
run run loss.lua --seed 1 --no-report --verbose
expect_said "a green run does not say where a nemesis was" 0 'faults +valid +1 fault of 1 kind; every kind took effect$'

cat >idle.lua <<'LUA'
return { nodes = 3, time = 20, workload = register { rate = 20, mix = { read = 1 } },
  nemesis = anything { faults = "stall" } }
LUA
run run idle.lua --seed 1 --no-report
expect_said "faults without an effect are called that" 2 '^why +faults: none of the [0-9]+ faults had an effect'

sed 's/p = 0.05/rate = 0.05/' loss.lua >typo.lua
run compare typo.lua --targets raft,epaxos --seeds 1..2
expect_status "a typo in a nemesis is an error of the command" 254
expect_same "which is printed once, and without a table" \
    "$(cat out.txt err.txt | wc -l) $(grep -c "unknown option 'rate'" err.txt)" '2 1'

cat >slow.lua <<'LUA'
return {
  nodes = 3, time = 10, disk_faults = true, workload = register { keys = 20, clients = 100, rate = 100 },
  nemesis = function(cluster) sleep(2) cluster:during(process.pause(2), 0.3) sleep(1)
    cluster:during(network.delay { nodes = 3, by = 0.05, clients = true }, 5) end,
}
LUA
run compare slow.lua --targets epaxos,paxos --seeds 1 --out slow
expect_says "a comparison says that one node differs" "$(unwrapped)" 'to a faulty node and to the others differ'
expect_says "and its page has both parts" "$(cat slow/compare.html)" 'delay: to that node'
run run slow.lua --target epaxos --seed 1 --no-report
run report --latency last
expect_said "a latency report divides a fault on one node" 0 '^ +to n3 +\(?[12][0-9]{2}' '^ +to other nodes +\(?[0-9]\.'

can "the speed of real programs" programs || finish
cat >app.lua <<'LUA'
local node = function() return { argv = { "sleep", "1000" } } end
local yes = function() return true end
return {
  doc = "two replicas on a database",
  services = {
    db = { node = node, ready = yes, leader = function() return 1 end },
    app = { node = node, ready = yes, count = 2 },
  },
  open = function() return {} end,
  operations = { read = function() return ok(nil) end },
}
LUA
cat >kills.lua <<'LUA'
return {
  time = 3, min_ops = 1, workload = register { rate = 20, mix = { read = 1 } }, checks = { latency { p50 = 1 } },
  network = { latency = 0.003 },
  nemesis = function(cluster) sleep(1) cluster:during(process.pause { "db", "app-1" }, 0.5) end,
}
LUA
assumed='CPU time of .* is not modelled.* links of 3(\.00)? ms one way and syncs of .* ms\. .*--world local'
run run kills.lua --target ./app.lua --seed 1 --no-report --verbose
expect_says "a check of speed names the assumed times" "$(unwrapped)" \
    'CPU time is not modelled: this assumes links of 3 ms and syncs of up to 2 ms; for a capacity, use --world local'
run show last
expect_says "so does the table of a run" "$(unwrapped)" "$assumed"
run report --latency last
expect_says "and its latency report" "$(unwrapped)" "$assumed"
cp app.lua other.lua
run compare kills.lua --targets ./app.lua,./other.lua --seeds 1
expect_says "and a comparison" "$(unwrapped)" "$assumed"
run compare kills.lua --targets ./app.lua --sweep rate=10,20 --seeds 1
expect_says "and a sweep" "$(unwrapped)" "$assumed"

suite() { run test kills.lua --target ./app.lua --seeds 1..8 --baseline base.json; }
suite
expect_says "a fault of two services names both" "$(cat base.json)" '"pause, app and db"'
sed -i 's/"pause, app and db"/"pause, leader and 1 follower"/' base.json
suite
expect_said "a baseline with its former title still passes" 0 'meets its baseline'
expect_none "and that block is compared" "$(grep 'Too few runs' out.txt || true)"
finish
