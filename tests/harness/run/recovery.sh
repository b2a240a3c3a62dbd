#!/usr/bin/env bash
# The checks `recovers` and `members` on third-party systems of several shapes.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
can "recovery of a target file" 'local|programs' || finish

# Writes the target file of a store that lives inside its only client. The argument is Lua that changes the target `t`,
# or sets `defect`, whose result replaces an answer. late() is true once the fault of `try` has ended.
store() {
    cat >store.lua <<END
local values, defect = {}, function() end
local function late() return os.clock() > 4 end
local t = {
  doc = "a store",
  node = function() return { argv = { "sleep", "10000" } } end,
  ready = function() return true end,
  open = function(_, node) return node.id end,
  operations = {
    read = function(n, key) return defect(n, "read", key) or ok(values[key]) end,
  },
}
for _, f in ipairs { "write", "delete" } do
  t.operations[f] = function(n, key, value)
    local answer = defect(n, f, key, value)
    if not answer then values[key] = value end
    return answer or ok(value)
  end
end
local function status(f) t.status = function(_, node) return f(node.id) end end
local function shard(n, key) return key:sub(2) % 3 + 1 ~= n and retry("another shard") end
$1
return t
END
}

# $workload, $clients, $timeout and $first, with which the nemesis begins, change the scenario.
try() { # WHAT STATUS PATTERN LUA [NEMESIS [OPTION...]]
    local register="register { clients = ${clients:-1}, keys = 4, rate = 40,
      mix = { read = 2, write = 2, delete = 1 } }"
    store "$4"
    echo "return { nodes = 3, time = 6, settle = 4, min_ops = 1, client = { timeout = ${timeout:-0.5} },
      workload = ${workload:-$register}, ${clients:+checks = { success { at_least = 0.1 \} \},}
      nemesis = function(c) ${first:-} sleep(2) ${5:-c:during(process.kill(1), 1)} end }" >s.lua
    run run s.lua --target ./store.lua --seed 1 --no-report "${@:6}"
    expect_said "$1" "$2" "$3"
}
valid='recovers +valid' no_more='(; harrow guessed which.*)?$'

try "a node need not serve the keys of another shard" 0 "$valid" 'defect = function(n, _, key) return shard(n, key) end'
try "a key that is gone need not be deleted again" 0 "$valid.*serves$no_more" \
    'defect = function(_, f, key) return f == "delete" and not values[key] and fail("no such key") end'
try "but deletes must work" 1 '^why +recovers: no delete .*succeeds' \
    'defect = function(_, f) return f == "delete" and late() and fail("no such key") end'
for key in k0 k3; do
    try "$key must take writes again" 1 "^why +recovers: no write of key $key succeeds through any node" \
        "defect = function(n, f, key) return shard(n, key) or late() and f .. key == 'write$key' and fail('full') end"
done
length=$(sed -nE 's/.*ran for ([0-9.]+) simulated.*/\1/p' out.txt)
waited=$(sed -nE 's/^why .*\(([0-9.]+) s after the workload ended.*/\1/p' out.txt)
expect "the length of the run includes that wait" awk "BEGIN { exit !($waited >= 4 && $length + 0.1 >= 6 + $waited) }"
try "a key must be readable again" 1 '^why +recovers: 1 final read failed .* of key k2: bad checksum' \
    'defect = function(_, f, key) return late() and f .. key == "readk2" and fail("bad checksum") end'

try "two leaders are found by their roles" 1 '^why +recovers: 2 nodes claim to be the leader: n1 n2' \
    'status(function(n) return { role = n < 3 and "leader" or "follower", term = 1 } end)'
try "without terms, two that lead from the start are shards" 0 "$valid" \
    'status(function(n) return { role = n < 3 and "primary" or "replica", applied = n } end)'
try "but a follower must not become a second leader" 1 '^why +recovers: 2 nodes claim to be the leader: n1 n2' \
    'status(function(n) return { role = (n == 1 or n == 2 and late()) and "leader" or "follower" } end)'
try "each group may have a leader and an index of its own" 0 "$valid" \
    'status(function(n) return { role = n < 3 and "leader" or "follower", group = n % 2, applied = 9 + n % 2 } end)'
try "nodes that all lead from the start are not replicas" 0 "$valid" \
    'status(function(n) return { role = "primary", applied = n } end)'
try "but all must not begin to lead later" 1 '^why +recovers: 3 nodes claim to be the leader' \
    'status(function(n) return { role = (n == 1 or late()) and "leader" or "follower" } end)'
try "a primary need not name itself, and a replica may follow another" 0 "$valid" \
    'status(function(n) return n == 1 and { role = "Primary" } or { role = "follower", leader = n - 1 } end)'
try "but replicas must not follow each other" 1 '^why +recovers: n2 does not follow the leader n1' \
    'status(function(n) return n == 1 and { role = "primary" } or { role = "follower", leader = 5 - n } end)'

index() { echo "status(function(n) local now = os.clock() return { applied = math.floor($1) } end)"; }
try "a replica that stands still has not recovered" 1 '^why +recovers: n3 has not caught up: .*index 10, .* 500' \
    "$(index 'n == 3 and 10 or 500')"
try "one that is gaining may need more time" 2 '^why +recovers: .*still catching up' \
    "$(index 'n == 3 and 10 * now or 500')"
try "one that follows at a distance has recovered" 0 "$valid +recovered [12]\.. s" \
    "$(index '100 * now + (n == 3 and 0 or 150)')"
try "nobody owes what a former primary has dropped" 0 "$valid" "$(index 'n == 3 and now < 8 and 900 or 500')"

try "a node that no client uses must answer again" 1 '^why +recovers: n3 runs, but no longer reports its status' \
    'status(function(n) if n == 3 and late() then os.sleep(1000) end return { applied = 1 } end)'
try "even if it hangs just before the end" 1 '^why +recovers: n3 runs, but is not ready' \
    't.ready = function(_, node) if node.id == 3 and os.clock() > 5.9 then os.sleep(1000) end return true end'
try "a node that never had a status needs none" 0 "$valid" \
    'status(function(n) return n < 3 and { applied = 1 } or nil end)'

try "a shard that reports no role for a while is not a replica" 0 "$valid.*no indices were compared" \
    'status(function(n)
       return (n > 1 or math.abs(os.clock() - 4) > 0.5) and { role = "primary", applied = n } or nil end)'
try "nor are nodes that only report different indices" 0 "$valid" "$(index n)"
primaries='status(function() return { role = "primary" } end) t.digest = function(_, node) return node.id end'
try "shards have their own digests" 0 "$valid" "$primaries defect = function(n, _, key) return shard(n, key) end"
try "primaries that serve every key do not" 1 '^why +recovers: the states of n1 and n2 differ' "$primaries"
clients=3 try "nodes that divide the keys are shards, whatever their terms" 0 "$valid" '
    status(function(n) return { role = n < 3 and "leader" or "follower", term = 1, applied = n } end)
    defect = function(n, _, key) return key:sub(2) % 2 + 1 ~= n and retry("another shard") end'
try "an arbiter need not follow" 0 "$valid" \
    'status(function(n) return { role = ({ "primary", "replica", "arbiter" })[n], leader = n < 3 and 1 or nil } end)'
try "a node without a role that names itself leads" 0 "$valid" 'status(function() return { leader = 1 } end)'
try "a witness need not follow" 0 "$valid" \
    'status(function(n) return n < 3 and { role = n == 1 and "leader" or "follower", leader = 1 } or nil end)'
try "a group has one leader, even if the target has several" 1 '^why +recovers: 2 nodes claim to be the leader' '
    t.leaders = function() return { 1, 3 } end
    status(function(n) return { group = n // 3, role = (n ~= 2 or late()) and "leader" or "follower" } end)'
try "a replica that no longer reports its index may be behind" 2 '^why +recovers: n3 no longer reports an index' \
    'status(function(n) return { applied = not (n == 3 and late()) and 5 or nil } end)'

workload='register { clients = 1, rate = 40, mix = { write = 1 } }' \
    try "final reads wait for a replica that may be stale" 0 "$valid +recovered [12]" '
    local function behind(n) return n < 3 and os.clock() > 5.5 and os.clock() < 8 end
    t.promises = { reads = "stale" }
    status(function(n) return { applied = behind(n) and 1 or 2 } end)
    defect = function(n, f) return f == "read" and behind(n) and ok(-1) end'
try "extra reads outlast a lost connection" 1 '^why +linearizable' 'local asked
    defect = function(n) if n == 3 and not asked then asked = true os.sleep(9) end return n == 3 and ok(-1) end'

fresh='generator { clients = 1, gen.stagger(0.1, (function(i) return function() i = i + 1
  return { f = i % 2 == 0 and "write" or "read", key = "k" .. i // 2, value = i % 2 == 0 and i or nil } end end)(1)) },
  checks = { linearizable() }'
workload=$fresh try "a key may refuse a second write" 0 "$valid.*not tried again: write$no_more" \
    'defect = function(_, f, key) return f == "write" and values[key] and fail("duplicate") end'
workload=$fresh try "but some key must take one, even if the workload has not noticed" 2 \
    '^why +recovers: no write succeeds any more' \
    'defect = function(_, f) return f == "write" and os.clock() > 6 and fail("read-only") end'
own='generator { clients = 1, gen.rate(20, gen.repeated { f = "buy", key = "k" }) },
  checks = { success { at_least = 0.1 } }'
for outcome in fail info; do
    workload=$own try "an operation of the target's own must not keep failing ($outcome)" 2 \
        '^why +recovers: no buy succeeds any more' \
        "function t.operations.buy() return late() and $outcome('no') or ok() end"
done
workload=$own try "unless it has always failed in that way" 0 "$valid.*not tried again: buy" \
    'function t.operations.buy() return (late() or os.clock() < 1) and fail("sold out") or ok() end'
workload=$fresh try "writes of old keys do not stand for those of new keys" 2 \
    '^why +recovers: no write succeeds any more' \
    'defect = function(_, f, key) return f == "write" and late() and not values[key] and fail("full") end'
workload='register { clients = 1, keys = 2, rate = 40, mix = { read = 1, cas = 1 } }' \
    try "nor does a mismatch for a cas that writes" 2 '^why +recovers: no cas succeeds any more' '
    function t.operations.cas(_, key, old, new)
      if values[key] ~= old then return fail("mismatch") elseif late() then return fail("read-only") end
      values[key] = new
      return ok()
    end'

forgetful='function t.operations.txn(_, _, steps)
      if late() and not has_forgotten then values, has_forgotten = {}, true end
      for _, s in ipairs(steps) do
        if s[1] == "cas" then values[s[2]] = s[3][2] else s[3] = values[s[2]] end
      end
      return ok(steps)
    end'
workload='bank { clients = 1, rate = 40 }' \
    try "a bank must not lose all its accounts" 1 '^why +bank' "local has_forgotten $forgetful"

wedged='late() and n == 3 and retry("wedged")' unserved='^why +recovers: no read succeeds through n3'
maybe_witness='^why +recovers: no read succeeds through n3, but the run does not show that it should'
clients=2 try "a node without a client that refuses may be a witness" 2 "$maybe_witness" \
    "defect = function(n) return $wedged end"
clients=2 try "one that hangs is not" 1 "$unserved" 'defect = function(n) if n == 3 then os.sleep(99) end end'
clients=10 try "a witness that has refused one class of requests may refuse all" 0 "$valid" \
    'defect = function(n) os.sleep(0.002) return n == 3 and retry("a witness") end'
clients=10 try "a leadership that moves and returns does not show that all serve" 0 "$valid" '
    local function leader() return os.clock() > 0.5 and os.clock() < 1 and 2 or 1 end
    defect = function(n) os.sleep(0.002) return n ~= leader() and retry("not the leader") end'
clients=3 try "a node that has served must serve again" 1 "$unserved" "defect = function(n) return $wedged end"
first='c:start(clock.skew(1, { offset = 0.001 }))' clients=3 \
    try "a slight fault does not excuse it" 1 "$unserved" "defect = function(n) return $wedged end"
clients=3 try "nor do errors at the start" 1 "$unserved" \
    "defect = function(n) return os.clock() < 0.5 and info('starting') or $wedged end" '' --set keys=1000
first='c:during(process.kill(3), 1)' clients=3 try "nor does a fault before its first request" 1 "$unserved" \
    'defect = function(n) if n == 3 then os.sleep(99) end end' ' '
primary='f == "read" and n == (late() and 2 or 3) and retry("a primary serves no reads")'
clients=3 try "the role that serves no reads may move" 0 "$valid" "defect = function(n, f) return $primary end"
clients=3 try "but it excuses only one node" 1 '^why +recovers: no read succeeds through n[23]' \
    "defect = function(n, f) return $primary or $wedged end"

timeout=3 try "a node that fails while operations are open is missing" 1 '^why +recovers: n3 runs, but is not ready' '
    t.ready = function(_, node) return node.id < 3 or os.clock() < 6.6 or os.clock() > 15 end
    defect = function() if os.clock() > 5.8 and os.clock() < 7 then os.sleep(2) end end'
try "the waits for several keys add up" 1 '^why +recovers: .*harrow waited for' 'local back = {}
    defect = function(_, f, key)
      if f ~= "write" or os.clock() < 5.9 then return end
      back[key] = back[key] or os.clock() + 2.5
      return os.clock() < back[key] and fail("recovering")
    end'
timeout=2.5 try "timeouts at every node are not free" 2 '^why +recovers: .*harrow waited for 0.00[01] to' \
    'defect = function(_, f) if f == "write" and late() and os.clock() < 16 then os.sleep(99) end end' '' --set nodes=5
clients=6 timeout=5 try "a client that sleeps until its timeout has no bug" 1 "$unserved" \
    'defect = function(n) os.sleep(0.001) while n == 3 and os.clock() > 3.2 do os.sleep(0.05) end end' \
    'sleep(1) c:during(process.kill(3), 1)' --set keys=8 --set rate=50 --set settle=10

workload='register { clients = 3, rate = 40, mix = { read = 1 } }' \
    try "the wait of the extra reads counts" 1 '^why +recovers: .*harrow waited for' \
    'defect = function(n) return n == 3 and late() and os.clock() < 14 and retry("loading") end'
timeout=4 try "digests are compared before probes repair them" 1 '^why +recovers: the states of n1 and n3 differ' '
    -- The observer cannot see the values, so time stands for them: four slow writes repair n3.
    t.digest = function(_, node) return node.id == 3 and os.clock() < 18 and "old" or "new" end
    defect = function(_, f) if f == "write" and os.clock() > 5.9 then os.sleep(3) end end'

limited='local second, count
    defect = function()
      second, count = os.clock() // 1, second == os.clock() // 1 and count + 1 or 1
      return count > 5 and fail("too many requests")
    end'
slow='register { clients = 1, rate = 4, steady = true, keys = 24, mix = { read = 1, write = 3, delete = 2 } }'
workload=$slow try "probes may be throttled to the workload's pace" 0 "$valid" "$limited" '' --time 60
workload=$slow try "and so may final reads" 0 "$valid" "$limited" '' --time 30 --set keys=60
workload='register { clients = 1, keys = 4, rate = 40, mix = { read = 1, write = 1 } }' \
    try "a store may insist on rising values" 0 "$valid.*serves$no_more" \
    'defect = function(_, f, key, value) return f == "write" and value <= (values[key] or -1) and fail("stale") end'

follower() { echo "status(function(n) return { leader = 1, role = n == 1 and 'leader' or 'follower', $1 } end)"; }
witness=$(follower 'applied = n < 3 and os.clock() // 0.1 or 0') no_index='n3 never reported an index above 0'
indices='register { clients = 1, rate = 40, mix = { read = 1, write = 1 } },
  checks = { lag { entries = 9 }, catches_up { within = 1 } }'
workload=$indices try "a node that stays at 0 has no index" 2 "$valid.*$no_index" "$witness"
expect_said "nor has it one for the other checks" 2 "lag +unknown.*$no_index" "catches_up +unknown.*$no_index"
workload=$indices try "a witness may have its own group" 0 "$valid" \
    "$(follower 'group = n // 3, applied = n < 3 and os.clock() // 0.1 or 0')"
try "a node that falls back to 0 is behind" 1 '^why +recovers: n3 has not caught up' \
    "$(follower 'applied = n == 3 and late() and 0 or 5')"
try "a standby without a role must not become a second leader" 1 '^why +recovers: 2 nodes claim to be the leader' \
    'status(function(n) return (n == 1 or n == 2 and late()) and { role = "primary" } or nil end)'
try "candidates must elect a leader" 1 '^why +recovers: there is no leader' \
    'status(function(n) return { role = late() and "candidate" or n == 1 and "leader" or "follower" } end)'

stuck() { # the condition for the nodes that are never ready again
    echo 't.node = function() return { argv = { "sh", "-c", "while :; do echo >>data/f; sleep 0.5; done" } } end'
    echo "t.ready = function(_, node) return not (late() and $1) end"
}
failed_writes='c:during(disk.error(2, { write = 1 }), 1)'
try "failed writes of one node do not excuse another" 1 '^why +recovers: n3 runs, but is not ready' \
    "$(stuck 'node.id == 3')" "$failed_writes"
try "nor the whole group" 1 '^why +recovers: n1 runs, but is not ready' \
    "$(stuck true)" "$failed_writes"

# shellcheck disable=SC2016 # the node's shell expands $n
every_restart='[ $n -gt 1 ]' first_restart='[ $n = 2 ]'
crashing() { # the shell's condition under which n3 exits soon after its start
    echo "t.node = function(_, node) return { argv = { 'sh', '-c', 'echo >>data/starts; n=\$(wc -c <data/starts); ' ..
      (node.id == 3 and '$1 && sleep 1.5 && exit 1; ' or '') .. 'exec sleep 1000' } } end"
}
damage='c:during(disk.damage(3), 0.5)'
try "a node in a crash loop has not recovered" 1 '^why +recovers: n3 keeps exiting' \
    "$(crashing "$every_restart")" "$damage"
try "one that exits once more has" 0 'exits +valid.*damage' "$(crashing "$first_restart")" "$damage"

echo 'return { nodes = 3, time = 4, min_ops = 1, workload = register { clients = 1, mix = { read = 1, write = 1 } },
  nemesis = function(c) sleep(2.01) c:during(process.kill(1), 0.01) expect("no leader", not c:leader()) end }' >s.lua
store 'status(function(n) return { role = n == 1 and "leader" or "follower" } end)'
run run s.lua --target ./store.lua --seed 1 --no-report
expect_said "the last answer of a dead process names no leader" 0 'expectations +valid'

workload='register { clients = 1, think = 0.1, mix = { read = 1, write = 1 } },
  checks = { throughput { at_least = 20 } }' \
    try "think time is not the system's" 2 'throughput +unknown .*shorter pauses' ''
workload='register { clients = 1, think = 0.01, mix = { read = 1, write = 1 } },
  checks = { throughput { at_least = 20 } }' \
    try "but its own delays are" 1 'throughput +invalid' 'defect = function() os.sleep(0.1) end'
calm='register { clients = 3, rate = 40, mix = { read = 1, write = 1 } }, checks = { success {} }'
workload=$calm try "the start lasts until writes work, too" 0 'success +valid' \
    'defect = function(_, f) return f == "write" and os.clock() < 1 and fail("no leader") end'
workload=$calm try "but not for ever" 1 'success +invalid' \
    'defect = function(_, f) return f == "write" and os.clock() < 1.9 and fail("no leader") end'

loading() { echo "defect = function() return os.clock() > 2 and os.clock() < $1 and retry('loading') end"; }
clients=10 timeout=30 try "refusals count although the client retries" 1 '^why +recovers: .*harrow waited for' \
    "$(loading 12)"
clients=10 timeout=30 try "but only for as long as they last" 0 "$valid" "$(loading 9)"
available='register { clients = 3, rate = 40, mix = { read = 1, write = 1 } }, checks = { available { within = 1 } }'
workload=$available timeout=30 try "retries after a fault show an outage" 1 '^why +available' "$(loading 5.5)"
workload=$available timeout=30 try "but the clients' backoff does not" 2 '^why +available' \
    'defect = function() return os.clock() > 4 and os.clock() < 4.99 and retry("loading") end'
workload='register { clients = 3, rate = 40, mix = { read = 1, write = 1 } }, checks = { success { at_least = 0.9 } }' \
    timeout=3 try "requests that starve at the end are not served" 2 '^why +success' \
    'defect = function() return os.clock() > 4.5 and os.clock() < 9.5 and retry("loading") end'

indices='register { clients = 1, rate = 40, mix = { read = 1, write = 1 } }, checks = { catches_up { within = 1 } }'
workload=$indices try "no replica owes an index that was dropped" 0 'catches_up +valid' \
    "$(index 'n == 3 and now > 3.5 and now < 4 and 9000 or 10 * now')"
workload=$indices try "shards do not lag behind each other" 2 'catches_up +unknown' \
    "$(index '10 * n * now') defect = function(n, _, key) return shard(n, key) end"
workload='register { clients = 1, rate = 40, mix = { read = 1, write = 1 } }, checks = { stable_leader {} }' \
    try "a leader may change within a term" 1 '^why +stable_leader: 1 election' \
    'status(function(n) return { role = n == (late() and 2 or 1) and "leader" or "follower", term = 1 } end)'
try "a node that no longer answers has no role" 0 'expectations +valid' \
    'status(function() return math.abs(os.clock() - 4) > 1 and { role = "follower" } or error("no") end)' \
    'c:during(process.kill(3), 2) expect("no role", c:status(1).role == nil)'

founders='t.node = function() return { argv = { "sleep", "10000" } } end
    t.list_members = function() return { { node = 1 }, { node = 2 }, { node = 3 } } end
    t.add_member = function() return retry("a change is in progress") end
    t.remove_member = t.add_member'
try "a healthy cluster must decide on a change" 1 '^why +members: a change was neither made nor refused' \
    "$founders" 'c:add()' --time 25 --set spares=1
try "a change with a long timeout gets it after the faults, too" 0 'members +valid' "$founders
    t.list_members = function() return { { node = 1 }, { node = 2 }, os.clock() < 40 and { node = 3 } or nil } end
    t.remove_member = function() return ok() end" 'c:remove(3, { timeout = 60 })'
try "a member that is acknowledged must be added, even if its node exits" 1 \
    '^why +members: a change was accepted, but not made \(add n4\)' '
    t.node = function(_, node) return { argv = node.joins and { "false" } or { "sleep", "10000" } } end
    t.list_members = function() return { { node = 1 }, { node = 2 }, { node = 3 } } end
    t.add_member = function() return ok() end
    t.remove_member, t.may_exit_joining = t.add_member, true' 'c:add()' --time 25 --set spares=1
finish
