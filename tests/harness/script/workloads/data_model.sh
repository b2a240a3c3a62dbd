#!/usr/bin/env bash
# Sessions under faults, progress, the end of a run, and the data model: on Raft, and on etcd in simulated time.
# Tier: nightly
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

verdict_of() { # what, check, verdict, arguments of harrow run...
    local what=$1 pattern="^  $2 +$3"
    shift 3
    run run "$@" --seed 1 --no-report --set min_ops=1
    expect_says "$what" "$out$err" "$pattern"
}

cat >cut.lua <<'END'
local cut = param("cut", 5)
return {
  nodes = 3,
  time = param("time", 11),
  workload = heartbeats { ttl = 3, clients = 4 },
  nemesis = function(cluster)
    sleep(4)
    cluster:during(network.loss { p = 1, clients = "only" }, cut)
  end,
  checks = { check("kept-alive") },
}
END

check_sessions() { # target
    verdict_of "$1: sessions expire if their clients are cut off" kept-alive invalid cut.lua --target "$1"
    verdict_of "$1: but not if the cut is short" kept-alive valid cut.lua --target "$1" --set cut=0.5
    verdict_of "$1: nor when the leader fails" kept-alive valid heartbeats --target "$1" --set nodes=3 --time 12
}

check_sessions raft
verdict_of "a cut that lasts until the end leaves the sessions in doubt" kept-alive unknown cut.lua --time 8.5
verdict_of "a run that is shorter than the TTL shows nothing" kept-alive unknown heartbeats --time 4

cat >late.lua <<'END'
-- The nodes stand still for longer than the lease lasts, so a release arrives after its lease has ended.
return {
  nodes = 3,
  time = 8,
  client = { timeout = 10, try_timeout = 10 },
  workload = lock { clients = 3, keys = 1, ttl = 2, hold = 0.9, pause = 0.01, fencing = false },
  nemesis = function(cluster)
    sleep(1.5)
    cluster:during(process.pause("all"), 3)
  end,
}
END
verdict_of "a holder whose release comes too late no longer counts as the holder" fenced-mutex valid late.lua

cat >stuck.lua <<'END'
-- From 2 s on, the clients in question only get the answer "none".
local clients, kill = param("stuck", 2), param("kill", 0.5)
local function take(store, op)
  store:txn { { "write", "x", 1 } }
  return store.now > 2 and op.client <= clients and "none" or "some"
end
return {
  nodes = 3,
  time = 8,
  workload = generator { clients = 2, recipes = { take = take }, gen.stagger(0.1, gen.repeated { f = "take" }) },
  nemesis = function(cluster)
    sleep(2)
    cluster:during(process.kill("follower"), kill)
  end,
  checks = {
    progress { f = "take", within = 3, each_process = param("each", false),
      when = function(op) return op.result == "some" end },
  },
}
END
verdict_of "answers without progress are invalid" progress invalid stuck.lua
verdict_of "but not during a fault" progress valid stuck.lua --set kill=5
verdict_of "nor if another process makes progress" progress valid stuck.lua --set stuck=1
verdict_of "unless each one must" progress invalid stuck.lua --set stuck=1 --set each=true

can "the data model of etcd in simulated time" 'local|programs|etcd' || finish
check_sessions etcd
verdict_of "etcd follows the data model" revisions valid revisions --target etcd --set nodes=3 --time 6
verdict_of "etcd is not blamed for a lock that the end of the run leaves held" owned-mutex valid \
    lock-service --target etcd --time 2
run run old-revisions --target etcd --time 3 --seed 1 --no-report
expect_says "a write that etcd refuses as compacted has failed" "$out" '^    failed: .*compacted'
expect "and none of them is unknown" [ "$(grep -c '^    unknown outcome: .*compacted' out.txt)" = 0 ]
finish
