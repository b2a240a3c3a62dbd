#!/usr/bin/env bash
# Extra reads: of nodes that are cut off, and the final reads through every node.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

write_cut() { # workload, other fields, fault
    echo "return { nodes = 5, time = 8, min_ops = 1, workload = $1, ${2:-}
      nemesis = function(c) sleep(2) c:during(${3:-partition.one 'leader'}, 3) end }" >s.lua
}
try() { run run s.lua --seed 1 --no-report "$@"; }
invocations() { "$harrow" convert last 2>/dev/null | jq -c "select(.type == \"invoke\") | $1"; }

# The only client stays with the leader, so the workload itself reads nothing stale.
while read -r workload; do
    write_cut "$workload" 'clients = 1, cluster = { leader = 1 },' "partition.one 'follower'"
    try --set reads=local --no-invariants --set extra_reads=false
    expect_status "local reads go unseen without extra reads: $workload" 0
    missed=''
    for seed in 1 2 3 4 5; do
        run run s.lua --seed $seed --no-report --set reads=local --no-invariants
        [ "$status" = 1 ] || missed+=" $seed"
    done
    expect_none "with them, every seed catches those" "$missed"
    try
    expect_status "and correct reads are valid" 0
    expect_none "without a note" "$(grep 'no client stayed' out.txt || true)"
done <<'END'
register { keys = 5000, start = 1.5 }
counter { start = 1.5 }
transactions { start = 1.5 }
config { rate = 4 }
END

write_cut 'bank {}'
try --set reads=local --no-invariants
expect "a read that is a recipe also goes to the node that is cut off" \
    [ "$(invocations 'select(.extra_read and .f == "read")' | wc -l)" -ge 3 ]
try
expect_status "and is valid" 0
expect_none "without a note" "$(grep 'no client stayed' out.txt || true)"

write_cut 'register { clients = 1, start = 1.5 }' 'cluster = { leader = 1 },
  network = { regions = { names = { "a", "b" },
  placement = { 1, 1, 1, 1, 2 }, clients = "a", rtt = { { 0.001, 0.01 }, { 0.01, 0.001 } } } },' 'partition.region "b"'
try --set reads=local --no-invariants
expect_status "a region without clients is asked from inside" 1

write_cut 'register { rate = 3.3, steady = true }' '' 'partition.isolate({ 1, 2 })'
try --set nodes=4 --set reads=local --no-invariants
expect_said "answers that cannot be stale get a note" 0 '^note +a node answered reads while it was cut off'

write_cut 'register { clients = 1, start = 1.5 }' 'cluster = { leader = 1 },' "partition.one 'follower'"
try --set reads=local --no-invariants
shrink_into small.lua shrink last --runs 200 -j 1 --no-report
run run small.lua --no-report --no-invariants
expect_said "the shrunk scenario still fails" 1 '^why +linearizable'
expect "and lists its operations" grep -q 'operations = ' small.lua

write_cut 'register { clients = 400 }' 'checks = { linearizable(), check("count", function(h)
  local n = 0
  for op in h:ops() do n = n + 1 assert(h:op(n).index == op.index) end
  return n == #h, "saw " .. n .. "." end) },'
try --set extra_reads=false
invocations 'select(.final | not) | .intended // .time' >without.txt
try --json
invocations 'select(.final or .extra_read | not) | .intended // .time' >with.txt
expect "extra reads leave the schedule alone" cmp with.txt without.txt
expect_says "a check in Lua does not see them" "$out" "saw $(invocations 'select(.extra_read | not)' | wc -l)\."
expect_none "their refusals are not counted as failures" "$(grep 'not the leader' out.txt || true)"
"$harrow" convert last >exported.jsonl 2>/dev/null
count=$(grep -c extra_read exported.jsonl)
expect "they are exported" [ "$count" -gt 5 ]
expect "and imported" [ "$("$harrow" convert exported.jsonl 2>&1 | grep -c extra_read)" = "$count" ]

can "final reads of a target file" 'local|programs' || finish
cat >store.lua <<'END'
-- A store inside its only client. `n3` is how that node answers reads.
local values, first_read = {}, nil
local answers = {
  empty = function() return ok(nil) end,
  one_key = function(key) return ok(key ~= "k5" and values[key] or nil) end,
  refuses = function() return retry("not the primary") end,
  shard = function(key) return key == "k5" and ok(nil) or retry("another shard") end,
  fails = function() return fail("bad checksum") end,
  lags = function(key)
    first_read = first_read or os.clock()
    return ok(os.clock() > first_read + 3 and values[key] or nil)
  end,
}
return {
  doc = "a store", settings = { n3 = "correct", reads = "linearizable", slow = "no" },
  promises = function(settings) return { reads = settings.reads } end,
  node = function() return { argv = { "sleep", "10000" } } end,
  ready = function() return true end,
  open = function(cluster, node)
    return { slow = cluster.settings.slow, answer = node.id == 3 and answers[cluster.settings.n3] }
  end,
  operations = {
    read = function(c, key)
      if c.slow == "yes" then os.sleep(1) return ok(tonumber(key:sub(2)) < 150 and values[key] or nil) end
      return c.answer and c.answer(key) or ok(values[key])
    end,
    write = function(_, key, value) values[key] = value return ok(value) end,
  },
}
END
echo 'return { nodes = 3, time = 3, min_ops = 1, workload = register { clients = 1, mix = { write = 1 } } }' >s.lua
while IFS='|' read -r settings keys wanted pattern; do
    try --target "./store.lua:$settings" --set "keys=$keys" --json
    expect_said "final reads of $keys keys with $settings" "$wanted" "$pattern"
done <<'END'
n3=correct|8|0|serves(; harrow guessed[^;]*;[^;]*)?"
n3=one_key|8|1|"why": "linearizable
n3=refuses|8|0|serves(; harrow guessed[^;]*;[^;]*)?"
n3=shard|8|1|"why": "linearizable
n3=fails|8|0|left out: 8 reads of final values .*n3: bad checksum
n3=lags|8|1|"why": "linearizable
n3=lags:reads=stale|8|0|serves(; harrow guessed[^;]*;[^;]*)?"
n3=empty:reads=stale|8|1|"why": "linearizable
n3=correct|3000|0|left out: [0-9]+ reads of final values .*too many keys
n3=empty|3000|1|"why": "linearizable
slow=yes|200|1|"why": "linearizable
END

echo 'return { nodes = 1, time = 2, min_ops = 1, workload = generator { gen.once { f = "write", key = "k", value = 1 },
  final = gen.stagger(5, gen.repeated { f = "read", key = "k" }) } }' >s.lua
try
expect_said "endless final operations are stopped, with a note" 0 \
    "^note +the workload's final operations made no progress"
finish
