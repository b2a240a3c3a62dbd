#!/usr/bin/env bash
# A follower catches up under load, although its source's log fills several times during the transfer of a snapshot
# (targets/protocols/backlog.h). Each new snapshot used to start the transfer again.
# Tier: check
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

cat >s.lua <<'LUA'
return {
  nodes = 3, time = 11, min_ops = 1,
  cluster = { log_entries = 256, snapshot_entries = 64, message_bytes = 512 },
  network = { latency = 0.01, jitter = 0 },
  workload = register { keys = 500, clients = 200, rate = 200, mix = { write = 1 } },
  nemesis = function(cluster)
    sleep(4)
    local follower = cluster:pick("follower")[1]
    cluster:during(process.kill(follower), 1.5)
    sleep(5)
    local behind = cluster:status(cluster:leader()).applied_index - cluster:status(follower).applied_index
    expect(("the follower has caught up (it is %d entries behind)"):format(behind), behind < 64)
  end,
}
LUA
for target in raft multipaxos vr zab chain pbft; do
    run run s.lua --target "$target" --seed 1 --no-report
    expect_status "a follower of $target catches up" 0
done

# A transfer crawls for 30 s. The source used to keep all the entries of that time, and sent them in 1,000 round trips.
cat >crawl.lua <<'LUA'
return {
  nodes = 3, time = 40, min_ops = 1,
  cluster = { election_timeout = 0.5, log_entries = 256, snapshot_entries = 64, message_bytes = 512 },
  network = { latency = 0.01, jitter = 0 },
  workload = register { keys = 300, clients = 20, rate = 150, mix = { write = 1 } },
  nemesis = function(cluster)
    sleep(2)
    local follower = cluster:pick("follower")[1]
    cluster:during(process.kill(follower), 3)
    cluster:during(network.late { to = follower, message = "snapshot?", p = 1, by = 2 }, 30)
    local goal = cluster:status(cluster:leader()).applied_index
    expect("it catches up", function() return cluster:status(follower).applied_index >= goal end, 3)
  end,
}
LUA
run run crawl.lua --target raft --seed 1 --no-report
expect_status "a source turns to a newer snapshot once it has kept more entries than its log holds" 0

# 300 KB must pass a link that needs several heartbeats for each chunk. Needless copies would fill it.
cat >slow.lua <<'LUA'
local speed, writes = param("bytes_per_s", 100000), {}
for key = 1, 600 do
  writes[key] = { at = 2 + key / 200, client = 1 + key % 10, f = "write", key = "k" .. key, value = ("v"):rep(500) }
end
local limit = 2.5 * 300000 / speed
return {
  nodes = 3, time = 8 + limit, min_ops = 1, workload = register { keys = 1 }, operations = writes,
  nemesis = function(cluster)
    sleep(1.5)
    local absent = cluster:pick("follower")[1]
    cluster:during(process.kill(absent), 5)
    cluster:start(network.rate { to = absent, bytes_per_s = speed })
    local goal = cluster:status(cluster:without(absent)[1]).applied_index
    expect("it catches up", function() return cluster:status(absent).applied_index >= goal end, limit)
  end,
}
LUA
for target in $(protocols); do
    for speed in 100000 30000; do
        run run slow.lua --target "$target" --set bytes_per_s=$speed --seed 1 --no-report
        expect_status "a node of $target catches up at $speed bytes a second" 0
    done
    run run slow.lua --target "$target" --set snapshot_bytes=4096 --set snapshot_entries=50 --seed 1 --no-report
    expect_status "a node of $target catches up from a source with incremental snapshots" 0
done

# The only other live node gets a snapshot slowly. It refuses the leader's entries meanwhile, but confirms its term.
cat >reads.lua <<'LUA'
local ops = {}
for i = 1, 300 do ops[i] = { at = 2 + i / 200, client = 1, f = "write", key = "k" .. i, value = i } end
for i = 1, 10 do ops[300 + i] = { at = 5.4 + i / 5, client = 2, f = "read", key = "k1" } end
return {
  nodes = 3, time = 12, min_ops = 1, cluster = { snapshot_entries = 50, message_bytes = 512 },
  client = { timeout = 0.15 }, workload = register { keys = 301, clients = 2 }, operations = ops,
  nemesis = function(cluster)
    sleep(1.5)
    cluster:transfer(1)
    sleep(0.3)
    cluster:start(network.late { from = 1, to = 3, message = "snapshot?", p = 1, by = 0.25 })
    cluster:during(process.kill(3), 3)
    sleep(0.5)
    cluster:during(process.kill(2), 5)
  end,
}
LUA
run run reads.lua --target raft --seed 1 --no-report
expect_said "Raft serves reads while its quorum needs a node that catches up" 0 ' 0 failed, 0 with unknown outcome'

finish
