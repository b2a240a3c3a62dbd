#!/usr/bin/env bash
# What a run on several hosts records: the evidence of each kind of fault, and the verdict if a host is late or lost.
# Tier: nightly real-time
# shellcheck source=tests/testbed.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../../testbed.bash"

command -v sqlite3 >/dev/null || { skip "evidence from several hosts: sqlite3 is not installed"; finish; }
make_hosts 2
query() { sqlite3 store/harrow.db "$1"; }

expect_refused "--hosts is refused in the simulator" 'remove --world' run calm --hosts "$hosts" --world sim
expect_refused "--connect needs --hosts" 'need --hosts' run calm --connect 'enter {}'
expect_refused "an unknown kind of links is refused" 'auto, controller or direct' run calm --hosts "$hosts" --links x

cat >faults.lua <<'LUA'
local all = { [1] = { 2, 3 }, [2] = { 1, 3 }, [3] = { 1, 2 } }
return {
  nodes = 3, time = 14, workload = register { clients = 4, rate = 100 }, checks = { linearizable() },
  nemesis = function(cluster)
    for _, fault in ipairs {
      { kind = "link", name = "cut", links = all, cut = true },
      { kind = "link", name = "delay", links = all, delay = 0.01 },
      { kind = "link", name = "reset", links = all, reset = true },
      { kind = "pause", name = "pause", nodes = { 1, 2 } },
      { kind = "slow", name = "slow", nodes = { 2 }, percent = 50 },
      { kind = "clock", name = "clock", nodes = { 2, 3 }, offset = 5 },
      { kind = "disk", name = "disk", nodes = { 1, 2, 3 }, stall = 0.01 },
      { kind = "kill", name = "kill", nodes = { 1, 2, 3 } },
      { kind = "kill", name = "term", nodes = { 3 }, grace = 0.3 },
      { kind = "kill", name = "starts", nodes = { 3 }, failed_starts = 1 },
    } do
      local handle = cluster:inject(fault)
      sleep(0.6)
      cluster:lift(handle)
      sleep(0.6)
    end
  end,
}
LUA
# The monotonic clocks of real hosts have nothing in common.
printf '%s\n' "h1 - enter {} unshare --time --monotonic 90000" h2 >hosts.txt
[ "$(id -u)" -eq 0 ] && enter h1 unshare --time true || printf '%s\n' h1 h2 >hosts.txt
run run faults.lua --hosts hosts.txt --seed 1 --no-report --json
expect_says "every kind of fault takes effect" "$out" '10 faults of 10 kinds; every kind took effect'
expect "the stored evidence counts each process once" [ "$(query "SELECT group_concat(affected || '/' || offered, ' ')
    FROM faults WHERE name IN ('pause', 'clock', 'kill', 'term', 'starts')")" = "2/2 2/2 3/3 1/1 2/2" ]
expect "the traffic of all 6 links between nodes comes back" [ "$(query "SELECT count(*) FROM samples
    WHERE kind = 'link' AND text NOT LIKE '%clients%'")" = 6 ]
expect_says "the result says where the nodes ran" "$(tr -d ' \n' <<<"$out")" \
    '"hosts":\[\{"name":"h1","nodes":\["n1","n3"\],"clock_offset":.*"name":"h2","nodes":\["n2"\].*"links":\{'
expect_says "the command that runs it again names the hosts" "$out" '"replay": ".* --hosts hosts.txt'

cat >kill.lua <<'LUA'
return {
  nodes = 3, time = 7, settle = 3, workload = register { rate = 100 },
  checks = { linearizable(), check("wrong", function() return false, "always" end) },
  nemesis = function(cluster)
    cluster:lift(cluster:inject { kind = "link", name = "mark", links = { [1] = { 2 } }, delay = 0.001 })
    sleep(2)
    cluster:inject { kind = "kill", name = "kill", nodes = { 2 } }
  end,
}
LUA
stop_h2() { # sets `controller` and `agent`
    rm -r store
    "$harrow" run kill.lua --hosts "$hosts" --no-report >out.txt 2>err.txt &
    controller=$!
    await grep -rq --include=switch.jsonl rule_add store
    read -ra agent < <(enter h2 pgrep -d ' ' -f 'harrow[^ ]* agent')
    enter h2 kill -STOP "${agent[@]}"
}
wait_for_run() {
    status=0
    wait "$controller" || status=$?
    out=$(cat out.txt) err=$(cat err.txt)
}

stop_h2
sleep 3
enter h2 kill -CONT "${agent[@]}"
wait_for_run
expect_says "a late host makes the run unknown" "$status $(grep ^why out.txt)" '^2 why +host: host h2 .*(late|lost)'
expect_says "no check is invalid then" "$out" '^ *wrong +unknown .*see host'
expect "a kill counts from when the host applied it" \
    [ "$(query "SELECT start_ns > 2.9e9 OR affected = 0 FROM faults WHERE name = 'kill'")" = 1 ]
expect "clients go on while a host stands still" \
    [ "$(query "SELECT count(*) FROM ops WHERE invoke_ns BETWEEN 1e9 AND 2.9e9")" -gt 0 ]

stop_h2
wait_for_run
enter h2 kill -CONT "${agent[@]}" 2>/dev/null || true
expect_says "a lost host makes the run unknown" "$status $(grep ^why out.txt)" '^2 why +host: host h2 was lost'
expect "a kill that no host confirmed has no effect" \
    [ "$(query "SELECT affected || '/' || offered FROM faults WHERE name = 'kill'")" = 0/1 ]

# Each run has agents of its own, also in a worker process.
echo 'return { nodes = 3, time = 1, workload = register { rate = 100 }, checks = { linearizable() } }' >short.lua
for command in "test short.lua -j 2" "hunt short.lua" "compare short.lua --targets raft,multipaxos"; do
    rm -r store
    # shellcheck disable=SC2086
    run $command --hosts "$hosts" --seeds 1..2 --out store
    expect "${command%% *} runs each seed on the hosts" [ "$(query "SELECT count(DISTINCT seed) FROM runs
        JOIN checks ON run_id = id WHERE name = 'hosts' AND checks.detail LIKE 'n1 n3 on h1 %'")" = 2 ]
done
finish
