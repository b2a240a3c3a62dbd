#!/usr/bin/env bash
# Everyday questions about performance, whose right answers are known from the runs' operations. The default output has
# them, and fits the terminal.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
# shellcheck source=tests/table.bash
. "$tree/tests/table.bash"

mkdir bin && ln -s "$(type -P true)" bin/gnuplot # saving plots would take most of the time
PATH=$temporary/bin:$PATH

cat >rolling.lua <<'LUA'
local handover = param("handover", false)
return {
  nodes = 5, time = 60, workload = register { keys = 50, clients = 200, rate = 500 },
  nemesis = function(cluster)
    sleep(5)
    for _, node in ipairs(cluster.nodes) do
      if handover and cluster:leader() == node then cluster:transfer(choose(cluster:followers())) sleep(0.5) end
      cluster:during(process.kill(node), 3)
      sleep(7)
    end
  end,
  checks = { latency { p999 = 0.1 } },
}
LUA
run compare rolling.lua --targets raft --sweep handover=false,true --seeds 1 --out rolling
expect_says "a sweep begins with the scenario's limits" "$(blocks)" '^limits\|no fault\|'
expect_row "and says who misses them" limits 'p99.9 at most 100 ms' \
    '^[34][0-9]{2} [45]\.[0-9]+ missed in 1 of 1 .*false$'
expect_row "a handover avoids the outage" 'whole run' 'longest outage, ms' '^[34][0-9]{2} 0$'
expect_none "no line joins values that are not numbers" "$(grep -o 'class="plot"' rolling/compare.html || true)"

cat >flaky.lua <<'LUA'
return {
  nodes = 3, time = 40, cluster = { election_timeout = 1, heartbeat = 0.1 },
  workload = register { keys = 100, clients = 300, rate = 60, mix = { read = 1, write = 1 } },
  network = { regions = { names = { "us", "eu", "ap" }, placement = { "us", "eu", "ap" },
    rtt = { { 0.001, 0.080, 0.150 }, { 0.080, 0.001, 0.220 }, { 0.150, 0.220, 0.001 } } } },
  nemesis = function(cluster) sleep(20) cluster:during(network.loss { between = { 1, 2 }, p = 0.2 }, 20) end,
}
LUA
run compare flaky.lua --targets raft,epaxos --set leader=us --seeds 1..4
loss='packet loss, leader and 1 follower'
expect_row "during a loss of packets, epaxos has the lower median" "$loss" 'write p50, ms' '^21[0-9] 15[0-9] <'
expect_row "and raft the lower p99" "$loss" 'write p99, ms' '^30[0-9] < 4[2-5][0-9]'
expect_says "every region is shown" "$(blocks)" 'in us\|.* in eu\|.* in ap'

cat >disk.lua <<'LUA'
return {
  nodes = 3, time = 40, workload = register { keys = 20, clients = 40, rate = 60, mix = { read = 1, write = 1 } },
  nemesis = function(cluster)
    sleep(1)
    for _, who in ipairs { "follower", "leader", "followers" } do
      sleep(5)
      cluster:during(disk.slow(who, { by = 0.08 }), 6)
    end
  end,
  checks = { latency { p99 = 0.05, operation = "write" } },
}
LUA
run run disk.lua --seed 1 --no-report
run report --latency last
expect_said "a latency report has a line for each fault" 0 \
    '^6.0 s  disk slow on n. \(a follower\)( +[1-4]\.[0-9]+){4} +0 +100 %' \
    '^17.0 s  disk slow on n. \(the leader\)( +[1-4]\.[0-9]+){4} +0 +100 %' \
    '^28.0 s  disk slow on n. n. \(followers\) .* 12[0-9] +16[0-9] '
run report --latency last --verbose
expect_said "before and after reach into neither the start nor the next fault" 0 \
    '^6.0 s  disk slow on n. \(a follower\) +3\.96 +4\.21 +3\.9' '^17.0 s .* leader\) +3\.9[0-9] +4\.33 +3\.91'
expect_same "answers in bursts are one slow period" \
    "$(grep -E '^[0-9]+\.[0-9]{3} s ' out.txt | xargs | cut -d ' ' -f 1,6-)" '28.021 slow: answers came in bursts'
# With a higher rate, the same fault gives 85.7 %.
least=$(awk '/^Availability:/ { print $2 - $(NF - 1) }' out.txt)
expect "the error bound of the availability holds" between "$least" 80 85.7

if ! command -v etcd >/dev/null; then
    skip "a slow disk does not seem to help etcd: etcd is not installed"
elif can "a slow disk does not seem to help etcd" programs; then
    sed 's/time = 40/time = 14/; s/sleep(5)/sleep(2)/; s/}), 6)/}), 2.5)/' disk.lua >short.lua
    run run short.lua --seed 1 --target etcd --no-report --set rate=40 --set min_ops=1
    run report --latency last --verbose
    expect_says "a slow disk does not seem to help etcd" "$out" \
        '\(the leader\) +\(?[0-9]\.[0-9]+\)? +\(?[0-9]{3}\)? +\(?[0-9]\.[0-9]+'
fi

cat >first.lua <<'LUA'
return {
  nodes = 5, time = 20, client = { try_timeout = 0.1 }, workload = register { keys = 4, clients = 100, rate = 50 },
  nemesis = function(cluster)
    while true do
      sleep(uniform(2, 4)) cluster:during(partition.isolate("leader"), 3)
      sleep(uniform(2, 4)) cluster:during(process.kill("leader"), 2)
    end
  end,
  checks = { available { within = 3 }, majority_serves { within = 1.5 } },
}
LUA
run compare first.lua --targets raft,epaxos --seeds 1..4
for label in 'longest outage, ms' 'within 50 ms, %' 'failover, ms'; do
    expect_row "a short timeout of the clients leaves a winner: $label" 'isolate, leader' "$label" '^[0-9.]+ [0-9.]+ <'
done
expect_none "and needs no second command" "$(grep 'harrow compare' out.txt || true)"

run run first.lua --seed 1 --mutant raft/no-writes-after-failover --no-report
run show last
expect_none "a system that has stopped needs no more clients" "$(grep -E 'worthless|set clients' out.txt || true)"

command -v script >/dev/null || { skip "tables fit a terminal: script is not installed" && finish; }
too_wide() { grep -Ev '^(replay)? +harrow | store/' | grep -E '.{81}' || true; } # commands and paths stay whole
in_terminal 80 show last
expect_said "show has its table in one part" 0 '^operation +ok .* max ms' '^write .*\[[0-9,]+\]$'
expect_none "which fits 80 columns" "$(sed -n '/^operation/,$p' out.txt | too_wide)"
for command in 'report --latency last' 'report --latency last --verbose' \
    'compare flaky.lua --targets raft,epaxos --set leader=us --seeds 1 --verbose' \
    'compare rolling.lua --targets raft,vr --seeds 1 --time 4 --sweep rate=200,300'; do
    # shellcheck disable=SC2086 # the command has options
    in_terminal 80 $command
    expect_says "$command has a table" "$out" '^no fault'
    expect_none "which fits 80 columns" "$(too_wide <out.txt)"
done
in_terminal 200 report --latency last
expect_said "a wide terminal gets the table in one part" 0 '^ +p50 .* outage .* recovery'
finish
