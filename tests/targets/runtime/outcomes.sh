#!/usr/bin/env bash
# What harrow records of an operation's outcome: whether it is a mismatch, which node answered, how long a failure took,
# and every byte of keys and values.
# Tier: ci
# Tier: nightly postgres
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

scenario() { echo "return { nodes = 3, time = 4, settle = 1, min_ops = 1, $1 }" >s.lua; }
judge() { run run s.lua --target "$1" --seed 1 --no-report "${@:2}"; }
expect_check() { expect_says "$1" "$out$err" "^  $2 +$3 +.*${4:-}"; } # WHAT CHECK VERDICT [PATTERN]
nodes_of() { # F: prints the nodes of the last run's successful operations of this kind
    "$harrow" show last --ops all | grep -E " $1 .* ok( |$)" | grep -oE ' n[0-9]+ ' | sort -u | xargs || true
}
toy() { # FIELDS
    echo "return { doc = 'a toy', node = function() return { argv = { 'sleep', '1000' } } end,
      ready = function() return true end, leader = function() return 1 end,
      $1 }" >toy.lua
}
toy_operations() { toy "open = function(_, node) return node end, operations = { $1 }"; }

scenario 'workload = generator { clients = 1, gen.stagger(0.05, {
    { f = "write", key = "a\0b", value = "x\0y" }, { f = "write", key = "a\0c", value = "x\0z" },
    { f = "read", key = "a\0b" }, { f = "cas", key = "a\0c", value = { "x\0y", "\0" } }, { f = "read", key = "a\0c" },
    { f = "cas", key = "a\0c", value = { "x\0z", "\0" } }, { f = "read", key = "a\0c" } }) },
  checks = { linearizable() }'
judge raft
expect_check "keys and values of the bundled store may have NUL" linearizable valid

scenario 'workload = register { clients = 3, rate = 10, mix = { write = 1 } }, checks = { check("leader", function(h)
    local leader = h:leaders()[1].node
    for op in h:ops { status = "ok" } do if op.node ~= leader then return false, "on n" .. op.node end end
    return true end) }'
judge raft
expect_check "an operation has the node that answered, not the one that redirected it" leader valid

can "target files" 'local|programs' || finish

scenario 'workload = register { clients = 2, rate = 20, mix = { read = 1, write = 1 } }, checks = { success {} }'
toy_operations 'read = function() return ok(nil) end, write = function() return fail("cluster ID mismatch") end'
judge ./toy.lua
expect_check "a write cannot mismatch" success invalid
scenario 'workload = register { clients = 2, rate = 20, mix = { read = 1, cas = 1 } }, checks = { success {} }'
toy_operations 'read = function() return ok(nil) end, write = function() return ok() end,
  cas = function() return retry("term mismatch") end'
judge ./toy.lua
expect_check "a request that is refused to the end is no mismatch" success invalid
toy_operations 'read = function() return ok(nil) end, write = function() return ok() end,
  cas = function() return fail("value mismatch") end'
judge ./toy.lua
expect_check "nor is a longer reason with that word" success invalid
expect_says "and the result says what to return" "$out$err" 'exactly fail\("mismatch"\)'
toy_operations 'read = function() return ok(nil) end, write = function() return ok() end,
  cas = function() return fail("mismatch") end'
judge ./toy.lua
expect_check "a mismatch is an answer" success valid

scenario 'workload = register { clients = 10, rate = 20, mix = { read = 1 } },
  checks = { latency { p99 = 0.45 } }'
toy_operations 'read = function() if math.random(5) == 1 then os.sleep(0.5) return fail("timeout") end return ok() end'
judge ./toy.lua
expect_check "reads that timed out count for the latency" latency invalid
toy_operations 'read = function() return math.random(5) == 1 and fail("busy") or ok() end'
judge ./toy.lua
expect_check "quick refusals count only until the next answer" latency valid '[0-9]+ got no answer'

isolating() { # NODE
    scenario "client = { pinned = 'side' }, workload = register { clients = 3, rate = 20, mix = { write = 1 } },
      nemesis = function(cluster) sleep(0.5) cluster:isolate(${1}) sleep(3) end,
      checks = { majority_serves { within = 1 }, minority_refuses {} }"
}
isolating 3
toy_operations 'read = function() return ok() end, write = function() answered_by(3) return ok() end'
judge ./toy.lua
expect_check "a target file names the node that answered" minority_refuses invalid 'n3 acknowledged'
expect_check "what the minority served is no service of the majority" majority_serves unknown
expect_says "the stored run has that node" "$(nodes_of write)" '^n3$'
toy_operations 'read = function() return ok() end, write = function() answered_by(4) return ok() end'
judge ./toy.lua
expect_said "a node that does not exist is a mistake" 2 'toy.lua:3: answered_by needs a node'
toy_operations 'read = function() return ok() end,
  write = function(node) tcp.connect(node.address, 1) return ok(process.run { "true", "a\0b" }) end'
judge ./toy.lua --time 0.3
expect_said "a word of a command is not cut at NUL" 2 'word 2 of the command cannot contain NUL'
toy_operations 'read = function() return ok() end,
  write = function(node) return ok(http.connect("http://" .. node.address):get("/a\0b")) end'
judge ./toy.lua --time 0.3
expect_said "nor is a path" 2 'a path cannot contain NUL'

# shellcheck disable=SC2016
client() { # FIELDS of each answer
    printf '%s\n' 'echo "{\"type\": \"ready\"}"' 'while read -r line; do id=${line#*\"id\":}' \
        "echo '{\"id\": '\${id%%,*}', \"type\": \"ok\"$1}'; done" >client.sh
    toy 'client = function(cluster) return { argv = { "sh", cluster.here .. "/client.sh" } } end'
    judge ./toy.lua
}
client ''
expect_check "harrow does not guess the node of a client program" minority_refuses unknown 'which node answered'
expect_check "for the majority, too" majority_serves unknown 'which node answered'
client ', "node": 1'
expect_check "a client program names the node" majority_serves valid
expect_check "and no other one is blamed" minority_refuses unknown 'no write was sent to a minority'
client ', "node": "nowhere"'
expect_said "a wrong node is the program's mistake" 2 'toy.lua:3: the client program printed .*"node" must be'
client ', "value": 1.5'
expect_said "and so is a wrong value" 2 'toy.lua:3: 1.5 cannot be a value: it is not a whole number'

# The copy of the target does not declare that it needs n1, so harrow expects any majority to serve.
check_sides() { # TARGET
    sed -E 's/voters = \{ 1 \}, //; s/required = \{ 1 \}, voters = .* or nil,//' \
        "$tree/targets/shipped/$1.lua" >"$1.lua"
    isolating 3
    judge "./$1.lua"
    expect_check "$1: a replica is not blamed for the primary's writes" minority_refuses unknown
    expect_says "$1: harrow sees that the primary answered" "$(nodes_of write)" '^n1$'
    isolating 1
    judge "./$1.lua"
    expect_check "$1: a primary that is cut off is no majority" majority_serves unknown 'turned to another node'
    expect_check "$1: and its writes are found" minority_refuses invalid 'n1 acknowledged'
}
if [ "${1:-}" = postgres ] && can "the node of PostgreSQL" postgres; then check_sides postgres; fi
if ! command -v redis-server >/dev/null; then
    skip "the node of Redis: apt-get install redis-server"
    finish
fi
check_sides redis
scenario "client = { timeout = 0.5 }, workload = register { rate = 20 }, checks = { majority_serves { within = 1 } },
      nemesis = function(cluster) sleep(0.5) cluster:during(process.kill(1), 3) end"
judge ./redis.lua
expect_check "clients that wait for a dead primary see an outage" majority_serves unknown \
    'served no request .* turned to another node'
finish
