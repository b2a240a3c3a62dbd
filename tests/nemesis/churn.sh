#!/usr/bin/env bash
# The Lua functions that change the members, on simulated Raft: what they do, what they refuse, and what is reported.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

# scenario FIELDS NEMESIS: is(text, list) compares a list of nodes, and works(node) waits until a node applies entries.
scenario() {
    cat >s.lua <<END
local function is(text, list) expect(table.concat(list, " ") .. " is " .. text, table.concat(list, " ") == text) end
local function done(outcome, ...) expect("the change is done, not " .. outcome, outcome == "done") return ... end
local function works(cluster, node)
  local index = cluster:status(cluster:await_leader()).commit_index
  expect("n" .. node .. " applies entries", function() return cluster:status(node).applied_index > index end, 3)
end
return { nodes = 3, time = 15, min_ops = 1, workload = register { rate = 30 }, $1
  nemesis = $2 }
END
}
holds() { # WHAT FIELDS BODY
    scenario "$2" "function(cluster)
      local finished
      spawn(function() sleep(14) expect('the nemesis has finished', finished) end)
      sleep(1) $3 finished = true end"
    run run s.lua --seed 1 --no-report
    expect_status "$1" 0
}
refused() { # WHAT PATTERN FIELDS NEMESIS
    scenario "$3" "$4"
    expect_refused "$1" "s.lua:8: $2" run s.lua --seed 1 --no-report
}

holds "add makes a new voter, which every nemesis sees" '' '
  spawn(function(other) sleep(3) is("1 2 3 4", other.nodes) end)
  works(cluster, done(cluster:add()))
  is("4 3 1", { cluster.size, cluster.majority, cluster.minority }) sleep(4)'
holds "a learner gets the log, and counts in a majority only when it is promoted" '' '
  local node = done(cluster:add { learner = true })
  works(cluster, node) is("4", cluster:members().learners) is("4 2", { cluster.size, cluster.majority })
  done(cluster:promote(node)) is("1 2 3 4", cluster:members().voters)'
holds "a removed node stops, and no selection has it" '' '
  done(cluster:remove(2)) expect("n2 stops", function() return not cluster:status(2).up end, 1)
  is("1 3", cluster:pick("all")) is("3", cluster:without(1))
  for _ = 1, 20 do expect("n2 is not drawn", cluster:random_node() ~= 2) end'
holds "a removed node can keep running until a new node needs its place" 'spares = 0,' '
  done(cluster:remove(2, { keep_running = true })) sleep(1) expect("n2 runs", cluster:status(2).up)
  is("2", { (done(cluster:add())) }) works(cluster, 2)'
holds "replace adds first if the node runs" '' '
  local old, fewest = cluster:await_leader(), 3
  spawn(function(other) while true do fewest = math.min(fewest, #other:members().voters) sleep(0.001) end end)
  works(cluster, done(cluster:replace(old))) is("3 3", { fewest, cluster.size }) is("4", { cluster.nodes[3] })'
holds "replace removes a dead node first, and so needs no spare place" 'spares = 0,' '
  cluster:start(process.destroy(3)) is("3", { (done(cluster:replace(3))) }) works(cluster, 3)'
holds "a new node takes a spare place before that of a removed node" '' '
  done(cluster:remove(2)) sleep(1) is("4", { (done(cluster:add())) })'
holds "resize grows at once, and removes the nodes that are down first" '' '
  done(cluster:resize(7, { at_once = true })) is("1 2 3 4 5 6 7", cluster.nodes)
  cluster:kill { 2, 5 } done(cluster:resize(5)) is("1 3 4 6 7", cluster.nodes)'
holds "one change can swap all nodes" '' '
  done(cluster:change { add = { 4, 5, 6 }, remove = "all" }) is("4 5 6", cluster.nodes) works(cluster, 5)'
regions='network = { regions = { names = { "a", "b" }, placement = { "a", "a", "b" },
  rtt = { { 0.001, 0.01 }, { 0.01, 0.001 } } } },'
holds "a replacement stays in its region" "$regions" '
  done(cluster:replace(3)) is("6", cluster:region("b")) is("1 2", cluster:region("a"))'
holds "a node that joins during a partition stays on its side" '' '
  local follower = cluster:pick("follower")[1]
  cluster:partition { cluster:without(follower), { follower } }
  local node = done(cluster:add { learner = true })
  sleep(2) is("0", { cluster:status(node).applied_index }) cluster:heal() works(cluster, node)'
holds "a change that would lose the quorum is not made" '' '
  cluster:kill(1) is("refused", { (cluster:remove(2, { timeout = 1 })) }) is("1 2 3", cluster.nodes)
  done(cluster:remove(1))'
expect_says "the summary says why a change was not done" "$out" '^    remove n2 at 1.000 s: refused: .*quorum'
holds "a fault is left out if the cluster has become too small for it" '' '
  done(cluster:resize(2)) is("0", { cluster:during(partition.bridge(), 1) })'

watch='function(cluster)
  local fewest, most = 9, 0
  while now() < 55 do
    local voters = #cluster:members().voters
    fewest, most = math.min(fewest, voters), math.max(most, voters) sleep(0.01)
  end
  is("2 6", { fewest, most })
end'
scenario '' "{ churn { size = { 2, 6 }, changes = { 'add', 'remove', 'demote' }, pause = 0.5, at_once = 3,
  concurrent = 3, keep_running = true }, $watch }"
run run s.lua --seed 1 --time 60 --no-report
expect_status "churn reaches both limits of its size, and passes neither" 0
echo 'return { time = 15, workload = register {}, nemesis = churn { times = 2, changes = "add" } }' >s.lua
run run s.lua --seed 1
expect_says "the summary counts the changes" "$out" 'members +valid +2 changes: 2 done; .* n5 n6 n7$'
expect_says "the report shows the members" "$(grep '"members":' store/*/report.html)" '"voter"\}\],"name":"n6"'

refused "no vacant place" 'cluster:add: no slot is vacant; raise .spares.' 'spares = 0,' \
    'function(cluster) cluster:add() end'
refused "a size without places" 'cluster:resize: .*only 7 slots; raise .spares. by 2' '' \
    'function(cluster) cluster:resize(9) end'
refused "the last voter" 'cluster:remove: no voter would be left' '' 'function(cluster) cluster:remove("all") end'
refused "no node to remove" 'cluster:remove: say which node' '' 'function(cluster) cluster:remove() end'
refused "an unknown option" "cluster:add: unknown option 'lerner'" '' 'function(cluster) cluster:add { lerner = 1 } end'
refused "a node in two lists" 'cluster:change: n1 is in two lists' '' \
    'function(cluster) cluster:change { add = 1, remove = 1 } end'
refused "an unknown kind of change" 'churn: changes must be a list of some of: add' '' 'churn { changes = { "grow" } }'
refused "limits in the wrong order" 'churn: size must be the smallest and the largest' '' 'churn { size = { 5, 3 } }'
refused "churn as a fault" 'churn \{\} is a nemesis, not a fault' '' 'swarm { faults = { churn {} } }'
scenario 'spares = 0,' 'churn {}'
expect_refused "churn without room" 'churn: no slot is vacant, and no node may leave' run s.lua --no-report
finish
