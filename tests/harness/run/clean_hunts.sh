#!/usr/bin/env bash
# A short run gets the evidence that it lacks after the faults, and a run that is cut names the node that is to blame.
#
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
can "a target file in simulated time" programs || finish

# The store is always empty. It acknowledges a change only once its node has made a file, after `opens` seconds.
cat >late.lua <<'END'
local function change(path) return process.run { "test", "-e", path } == 0 and ok(nil) or fail("not yet") end
return {
  doc = "takes no change at first", settings = { opens = 2 },
  node = function(cluster)
    return { argv = { "sh", "-c", "sleep $1; : >$0/open; exec sleep 1000", cluster.here, cluster.settings.opens } }
  end,
  ready = function() return true end, open = function(cluster) return cluster.here .. "/open" end,
  operations = { read = function() return ok(nil) end, write = change, delete = change, cas = change },
}
END
try() { # function, opens
    echo "return { nodes = 1, time = 1, min_ops = 1,
      workload = register { keys = 1, clients = 2, rate = 20, mix = { read = 1, $1 = 1 } } }" >s.lua
    rm -f open
    run run s.lua --target "./late.lua:opens=$2" --seed 1 --no-report "${@:3}"
}
try delete 2
expect_said "an operation that was never served gets a last call" 0 'load +valid .*.delete. was served only after'
try delete 2 --json
expect_same_again "and the stored facts give the same result"
try write 2
expect_said "the checks see that call" 1 '^why +linearizable' '.write. was served only after'
echo 'local read = { f = "read", key = "k" }
return { nodes = 1, time = 1, min_ops = 1, checks = { linearizable() }, workload = generator { clients = 1,
  last_call = function() return { f = "write", key = "k", value = 2 } end,
  { read, { f = "cas", key = "k", value = { 7, 1 } } } } }' >cas.lua
rm open
run run cas.lua --target ./late.lua --seed 1 --no-report
expect_said "a cas is repeated as a cas" 1 '^why +linearizable' '.cas. was served only after'
try delete 100
expect_said "if it is still refused, the run is unknown" 2 '^why +load: no delete operation succeeded'
echo 'return { regression = { cause = "linearizable/stale-read", check = "linearizable", seeds = 1 },
  nodes = 1, clients = 1, time = 1, min_ops = 1, extra_reads = true, workload = register { keys = 1 },
  operations = { { at = 0.5, client = 1, f = "read", key = "k0" }, { at = 0.6, client = 1, f = "delete", key = "k0" } },
  nemesis = timeline { { "pause", at = 0.2, lasts = 0.1, nodes = 1 } } }' >regression.lua
run test regression.lua --target ./late.lua:opens=100
expect_said "and so is a regression test" 2 'no seed exercised .*load: operations without a fault'

# Only n2 runs the command.
target() { # command, fields
    echo "return { doc = 'one bad node', $2 ready = function() return true end,
      node = function(_, node) return { argv = { 'sh', '-c', node.id == 2 and [[$1]] or 'exec sleep 9999' } } end,
      open = function() return {} end, operations = { read = function() return ok(nil) end } }" >bad.lua
    run run long.lua --target ./bad.lua --seed 1 --no-report --json
}
echo 'return { nodes = 3, time = 600, settle = 5, min_ops = 1, early_stop = true,
  workload = register { keys = 1, clients = 1, rate = 1, mix = { read = 1 } } }' >long.lua
result() { jq -r '"\(.verdict) \(.virtual_seconds < 60) \([.notes[].text, .checks[].detail] | join("; "))"' out.txt; }

target 'exec perl -e "select undef, undef, undef, 0.00001 while 1"' ''
expect_says "a run that uses up its budget names the busy node" "$(result)" "^unknown true .*n2 did (9[0-9]|100) % of"
target 'sleep 0.5; echo no license; exit 1' 'known = { loop = "no license" },'
expect_says "a restart loop ends a run, even if its cause is known" "$(result)" '^invalid true .*restart loop'
# shellcheck disable=SC2016 # the node's shell expands it
target 'echo >>starts; sleep 0.5; [ $(wc -l <starts) -gt 10 ] || exit 1; exec sleep 9999' 'may_exit = true,'
expect_says "if the node then recovers, the run is unknown" "$(result)" '^unknown true .*n2 was in a restart loop'
sed -i 's/time = 600/time = 70/' long.lua
target 'sleep 5.5; exit 1' 'may_exit = true,'
expect_says "a node that runs for a while is in no loop" "$(result)" '^valid false '
finish
