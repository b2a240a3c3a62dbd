#!/usr/bin/env bash
# The arguments and results of `upkeep` tasks: in a nemesis, in the history, in a shrunk scenario, and their limits.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

can "upkeep" 'programs' || finish

# After a split at k3, the node exits.
cat >store.lua <<'END'
local function split(_, node, arguments)
  if arguments.at == "k3" then tcp.connect(node.address, 7000) end
  return ok { left = arguments.at }
end
local function echo(_, _, arguments) return ok(arguments) end
local serve = "IO::Socket::INET->new(Listen => 5, LocalPort => 7000)->accept; exit 3"
return {
  doc = "upkeep", ready = function() return true end, open = function() return {} end,
  node = function() return { argv = { "perl", "-MIO::Socket::INET", "-e", serve } } end,
  operations = { read = function() return ok(nil) end },
  upkeep = {
    split = { run = split, arguments = { { at = "k1" }, { at = "k2" }, { at = "k3" } } },
    echo = { run = echo, arguments = {} },
    slow = function() os.sleep(0.5) return ok "late" end,
    refused = function() return fail "not today" end,
    binary = function() return ok "\xff" end,
    long = function() return ok(("x"):rep(5000)) end,
  },
}
END
scenario() { # NEMESIS
    echo "return { nodes = 2, time = 2, settle = 1, min_ops = 1,
        workload = register { clients = 1, keys = 1, rate = 5, mix = { read = 1 } }, nemesis = $1 }" >s.lua
}
perform() { # STATEMENTS OF A NEMESIS, OPTIONS...
    scenario "function(c) sleep(0.5) $1 end"
    run run s.lua --target ./store.lua --seed 1 "${@:2}"
}

perform 'local first = c:upkeep("echo", 1, { id = 9007199254740993, list = { 0.1, true }, text = "<b>é" })
    assert(first.status == "ok" and first.result.list[1] == json.number "0.1" and first.result.text == "<b>é")
    assert(c:upkeep("echo", 2, first.result.id).result == 9007199254740993)
    local wide = json.number "340282366920938463463374607431768211455"
    assert(c:upkeep("echo", 1, wide).result == wide)
    assert(c:upkeep("echo", 1, false).result == false)
    assert(c:upkeep("echo", 1).result == nil)
    local refused = c:upkeep("refused", 1)
    assert(refused.status == "fail" and refused.error == "not today")
    for _, task in ipairs { "binary", "long" } do
      local outcome = c:upkeep(task, 1)
      assert(outcome.status == "ok" and outcome.result == nil)
    end
    c:during(upkeep("slow", "all"), 0.1)'
expect_said "a nemesis gets results, and notes name those that are left out" 2 'effect: refused' \
    'result of the task binary: .*not UTF-8' 'result of the task long: it has more than 4096 bytes'
run show last --verbose
expect_says "show prints arguments and results" "$out" 'echo .* n2 9007199254740993, n2 returned 9007199254740993'
capture sqlite3 store/*/run.db "SELECT detail FROM v_faults WHERE name = 'slow'"
expect_says "a result that arrives after its fault is stored" "$out" 'n1 n2, n. returned "late", n. returned "late"'
run convert last
expect_says "an export has them" "$out" 'n2 returned 9007199254740993'
page=$(cat store/*/report.html)
expect_says "and so has the page" "$page" 'n2 returned 9007199254740993'
expect "where they stay text" [ "${page/<b>é/}" = "$page" ]

perform 'c:kill(1) print(c:upkeep("echo", 1).error)' --no-report
expect_says "a task fails on a node that is down" "$out$err" 'the node is down'
perform 'assert(c:upkeep("echo", 1).error == "the fault was left out") c:during(process.pause(1), 0.1)' \
    --without upkeep --no-report
expect_status "and if it is skipped" 0

refuse_nemesis() { # WHAT PATTERN NEMESIS
    scenario "$3"
    expect_refused "$1" "$2" run s.lua --target ./store.lua --seed 1 --no-report
}
refuse_nemesis "arguments must be JSON" 's.lua:2: upkeep: the arguments of echo are not JSON' \
    'upkeep("echo", 1, { print })'
refuse_nemesis "and short" 's.lua:2: .* have 501 bytes as JSON.* at most 500' 'upkeep("echo", 1, ("x"):rep(499))'
refuse_nemesis "a timeline needs JSON text" 'arguments must be JSON text' \
    'timeline { { "upkeep", at = 0, task = "echo", arguments = "{at" } }'
refuse_nemesis "cluster:upkeep needs one node" 'expected one node, not 2' 'function(c) c:upkeep("echo", "all") end'
sed 's/{ at = "k2" }/("x"):rep(499)/' store.lua >long.lua
expect_refused "listed arguments must be short, too" 'long.lua:.*arguments\[2\] has 501 bytes' \
    run calm --target ./long.lua

scenario 'every { fault = upkeep("split", 1), after = 0.5, min = 0.05, max = 0.05, duration = 0.05 }'
shrink_into small.lua hunt s.lua --target ./store.lua --seeds 1..1 -j 1 --no-report
expect_same "the seed chooses arguments, and shrinking keeps the one that matters" \
    "$(sed -n 's/^    { upkeep("split", [0-9]*, \(.*\)), at = .*/\1/p' small.lua)" '{ ["at"] = "k3" }'
run run small.lua --no-report
expect_status "the shrunk scenario fails again" 1
run replay last
expect_says "and so does its replay" "$out$err" 'same'

draw_tasks() { # THE ONLY TASK
    echo "local target = require 'store' target.upkeep = { $1 = target.upkeep.$1 } return target" >one.lua
    seq 20 | xargs -n 1 "$harrow" draw --target ./one.lua --set episodes=true --seed >drawn.lua
}
draw_tasks split
expect "hunts draw a task with arguments" grep -q 'task = "split"' drawn.lua
draw_tasks echo
expect_none "but none with an empty list of them" "$(grep '"echo"' drawn.lua || true)"
finish
