#!/usr/bin/env bash
# A follower catches up under load, although its source's log fills several times during the transfer of a snapshot
# (docs/internals/protocols.md). Each new snapshot used to start the transfer again.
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
for target in raft multipaxos vr zab chain; do
    run run s.lua --target "$target" --seed 1 --no-report
    expect_status "a follower of $target catches up" 0
done

finish
