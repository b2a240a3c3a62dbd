#!/usr/bin/env bash
# The rule quorum_read, and state lines that name nodes by id or have only some fields.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
can "the rules of a target file" 'local|programs' || finish

# All reads return the same value, so no read is stale. READ is Lua that may refuse a read of node `n`.
try_reads() { # NEMESIS [FIELDS [READ [SCENARIO_FIELDS]]]
    cat >store.lua <<END
local t = {
  doc = "a constant", rules = "raft", timeouts = function() return 0.2, 0.02 end,
  shape = { leaders = "one", serves = "all" },
  node = function() return { argv = { "sleep", "1000" } } end,
  ready = function() return true end,
  status = function() return { leader = 1, term = 1, applied = 1 } end,
  open = function(_, node) return node.id end,
  operations = { read = function(n) answered_by(n) ${3:-} return ok(nil) end },
}
${2:-}
return t
END
    echo "return { nodes = 3, time = 4, min_ops = 3, client = { pinned = true, timeout = 0.3 }, ${4:-}
      workload = register { keys = 1, clients = 3, rate = 30, mix = { read = 1 } },
      nemesis = function(c) sleep(1) $1 end }" >s.lua
    run run s.lua --target ./store.lua --seed 1 --no-report --json
}
expect_broken() { expect_json "$1" 1 ".cause_id == \"log_rules/minority-read\" and (.why | test(\"$2\"))"; }
expect_kept() { expect_json "$1" "$status" 'check("log_rules").verdict == "valid"'; }

cut='c:during(partition.isolate(1), 2)'
try_reads "$cut"
expect_broken "a leader that is cut off must not serve reads" 'n1 served a read .* side .n1. .* more than 0.8 s'
expect_same_again "and the stored facts say so, too"
try_reads 'c:during(process.kill { 2, 3 }, 2)'
expect_broken "nor one whose followers are dead" 'n1 served a read'
try_reads "$cut" '' 'if n == 1 and os.clock() > 1.6 and os.clock() < 4 then return retry("no quorum") end'
expect_json "it may use a lease, and then refuse" "$status" 'check("log_rules").detail | test("kept .*quorum_read")'
try_reads 'c:during(partition.isolate(1), 0.7)'
expect_kept "a short cut proves nothing"
try_reads 'c:during(partition.bridge(), 2)'
expect_kept "a node may reach its quorum through another"
try_reads "c:start(clock.drift(1, { ppm = -500000 })) $cut"
expect_kept "a slow clock stretches a lease"
try_reads "$cut" 't.promises = { reads = "stale" }'
expect_kept "stale reads need no quorum"
try_reads "$cut" 't.shape.voters = { 1 }' 'if n > 1 then return retry("not the leader") end'
expect_kept "nor does the only voter"
try_reads "$cut" 't.timeouts = nil'
expect_kept "without timeouts, a lease may have any length"

# Until the nodes are ready, as during a membership change, only a node itself knows its voters.
early='wait_for_ready = false,'
with_voters() {
    echo "function t.status() return { leader = 1, term = 1, applied = 1, members = { index = 0, $1 } } end"
}
try_reads "$cut" '' '' "$early"
expect_kept "a node that reports no members may have others"
try_reads "$cut" "$(with_voters 'voters = { 1 }')" '' "$early"
expect_kept "the voters that it uses count"
try_reads "$cut" "$(with_voters 'voters = { 1, 2, 3 }, old_voters = { 1 }')" '' "$early"
expect_kept "also the old ones"
try_reads "$cut" "$(with_voters 'voters = { 1, 2, 3 }')" '' "$early"
expect_broken "and it needs a quorum of them" 'n1 served a read'

# n1 prints these states, one for each argument. "restart" separates those of its first and its second start.
try_lines() { # STATUS STATE...
    local state file=first
    : >second
    : >first
    for state in "${@:2}"; do
        if [ "$state" = restart ]; then file=second; else echo "{\"harrow_state\": {$state}}" >>$file; fi
    done
    cat >lines.lua <<END
return require "lib.raft_service" {
  doc = "prints states",
  node = function(cluster, node)
    local script = 'if [ -e started ]; then cat "\$0/second"; else cat "\$0/first"; fi; : >started; exec sleep 1000'
    return { argv = { "sh", "-c", node.id == 1 and script or "exec sleep 1000", cluster.here } }
  end,
  status = function() return { leader = 2, $1 } end,
  open = function() return 1 end, close = function() end,
  operations = { read = function() return ok(nil) end },
}
END
    echo "return { nodes = 3, time = 2, min_ops = 3, workload = register { clients = 1, rate = 10, mix = { read = 1 } },
      nemesis = function(c) sleep(0.5) c:during(process.kill(1), 0.5) end }" >s.lua
    run run s.lua --target ./lines.lua --seed 1 --no-report --json
}
expect_cause() { expect_json "$1" 1 ".cause_id == \"log_rules/$2\""; }

try_lines 'applied = 1' '"term": 2, "vote": 102' '"term": 2, "vote": "10.77.0.2"' \
    '"applied": 1, "members": {"index": 1, "voters": [1, 102, "203"]}' '"leader": 102, "match": {"203": 1}'
expect_json "a line may name nodes by id or address" "$status" \
    'check("log_rules") | .verdict == "valid" and (.detail | test("one_vote") and (test("ignores") | not))'
try_lines 'applied = 1' '"term": 2, "vote": 102' '"term": 2, "vote": 203'
expect_cause "and the rules see them" double-vote
try_lines 'applied = 1' '"last": 8' '"applied": 11' '"last": 9' '"last": 11'
expect_kept "a log store may lag behind the state machine"
try_lines 'applied = 1' '"last": 11' '"applied": 11' '"last": 9'
expect_cause "but must keep the committed entries that it had" lost-entry
durable='"term": 3, "last": 11, "durable": true'
try_lines 'applied = 1' '"applied": 11' "$durable" restart '"term": 3, "last": 9'
expect_cause "also over a restart" lost-entry
try_lines 'term = 0, last = 0' '"applied": 11' "$durable" restart "$durable"
expect_kept "a status that is still empty contradicts no line"
try_lines 'term = 2' "$durable" restart
expect_cause "but one with an older term does" term-regression
finish
