#!/usr/bin/env bash
# What `recovers` sees in an idle cluster, and how it names an outage.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
can "the idle cluster of a target file" 'local|programs' || finish

write_scenario() { # NEMESIS [FIELDS]
    echo "return { nodes = 3, time = 3, min_ops = 3, client = { timeout = 0.5 }, ${2:-}
      workload = register { keys = 1, clients = 1, rate = 10 }, nemesis = function(c) $1 end }" >s.lua
}
expect_cause() { expect_json "$1" 1 ".cause_id == \"recovers/$2\" and (.why | test(\"${3:-}\"))"; } # WHAT ID [WHY]
has_note='any(.notes[]; .id == "check/behind-while-idle")'

cp "$tree/tests/harness/run/idle_service.py" .
try_service() { # DEFECT [FIELDS]
    echo "return require 'lib.raft_service' { doc = 'a primary with backups', recovery = 4, ${2:-}
      command = { '/usr/bin/python3', '-BS', './idle_service.py' }, settings = { defect = '$1' },
      shape = { leaders = 'one', serves = 'any', voters = { 1 } } }" >service.lua
    run run s.lua --target ./service.lua --seed 1 --no-report --json
}

write_scenario 'sleep(1) c:isolate(3)'
try_service none
expect_json "a replica that catches up by itself is valid" 0 '.notes | all(.[]; tostring | test("idle") | not)'
try_service lazy "promises = { reads = 'linearizable' },"
expect_cause "one that needs a further write breaks the promise" behind-while-idle 'n3 stayed behind'
expect_same_again "and the stored facts say so, too"
try_service lazy 'promises = { catches_up = false },'
expect_json "without the promise, it gets a note" 0 "$has_note"

try_service stuck
expect_cause "the leader's answer names an outage" 'failed-final-reads: a handover to is in progress at index' \
    'in progress at index 4 .from the leader n1'
expect_same_again "also in the stored facts"
write_scenario 'sleep(1) c:isolate(3)' 'regression = { cause = "recovers/failed-final-reads", check = "recovers" },'
run test s.lua --target ./service.lua --seeds 1 --json
expect_json "a regression test matches without the answer" 1 '[.. | .failed_now? | numbers] == [1]'

write_scenario 'sleep(1) c:during(disk.full(3), 1)'
try_service none
expect_status "a backup may fail to write while its disk is full" 0
try_service gives_up
expect_cause "but must go on when it has room again" not-caught-up 'n3 has not caught up.*waits_for_restart = true'
try_service gives_up 'waits_for_restart = true,'
expect_status "unless it is declared to wait for a restart" 0
cat >s.lua <<'END'
return { nodes = 3, time = 3, min_ops = 1, checks = { linearizable() },
  workload = gen.limit(3, gen.repeated { f = "write", key = "k", value = 1 }),
  nemesis = function(c) sleep(1) c:during(disk.full(3), 1) end }
END
try_service gives_up
expect_cause "even if it had all entries when it gave up" not-caught-up 'n3 has not caught up'

# The store lives inside its only client. STATUS is Lua that changes the report `s` of node `n` at the time `t`.
try_status() { # STATUS [FIELDS]
    cat >store.lua <<END
local values = {}
return {
  doc = "a store", recovery = 4, timeouts = function() return 0.25, 0.025 end, ${2:-}
  node = function() return { argv = { "sleep", "10000" } } end,
  ready = function() return true end,
  open = function() return 1 end,
  status = function(_, node)
    local s, n, t = { leader = 1, term = 1, applied = 1 }, node.id, os.clock()
    $1
    return s
  end,
  operations = {
    read = function(_, key) return ok(values[key]) end,
    write = function(_, key, value) values[key] = value return ok(value) end,
  },
}
END
    run run s.lua --target ./store.lua --seed 1 --no-report --json
}
write_scenario 'sleep(1) c:during(process.pause(2), 0.5)'
catches_up='promises = { catches_up = true },'
try_status 's.snapshots_installed, s.unanswered = 7, 0' "$catches_up"
expect_json "a quiet cluster is valid" 0 'check("recovers").detail | startswith("recovered 0.0 s")'
try_status 's.applied = (n < 3 or t > 6) and 9 or 1' "$catches_up"
expect_status "a replica may take its time" 0
try_status 's.applied = n < 3 and 1000 or t // 0.1' "$catches_up"
expect_json "and is undecided while it advances" 2 '.why | test("still catching up")'
try_status 's.applied = t // 0.01 + (n == 1 and 30 or 0)' "$catches_up"
expect_status "a cluster that writes by itself never has equal indices" 0
try_status 's.applied = n < 3 and 9 or 0' "$catches_up"
expect_cause "a replica that has promised to catch up must not stay at 0" behind-while-idle

try_status 's.term = 1 + t // 0.45'
expect_cause "elections must stop" election-loop 'keeps holding elections'
expect_same_again "and the stored facts say so, too"
try_status 's.term, s.leader = nil, 1 + t // 0.45 % 3'
expect_cause "without terms, the leaders show them" election-loop
try_status 's.term = 1 + math.min(t, 6) // 0.3'
expect_status "elections that stop in time are valid" 0
try_status 's.term = 1 + t // 0.45' 'promises = { rotates_leader = true },'
expect_status "and so are those by design" 0

try_status 's.snapshots_installed = n == 3 and t // 0.4 or 0'
expect_cause "snapshots must stop" snapshot-loop 'n3 keeps installing snapshots'
try_status 's.snapshots_installed = n == 3 and math.min(t, 6) // 0.4 or 0'
expect_status "several snapshots are valid" 0

try_status 's.unanswered = n == 2 and t > 1 and 2 or 0'
expect_cause "each request must get a result" unanswered-request 'n2 still has 2 unanswered requests'
expect_same_again "and the stored facts say so, too"
try_status 's.unanswered = n == 2 and t < 6 and 2 or 0'
expect_status "a late result is valid" 0
try_status 's.unanswered = (t // 0.3 + n) % 3'
expect_status "and the nodes need not be free at the same time" 0
finish
