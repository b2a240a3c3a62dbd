#!/usr/bin/env bash
# Composing faults: around one node with `on`, and one after the other with staggered().
#
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

run_nemesis() { # options of every, and a condition on the list `f` of the faults that happened
    cat >s.lua <<END
local function near(a, b) return math.abs(a - b) < 1e-6 end
return { nodes = 4, time = 8, min_ops = 1, workload = register { rate = 50 },
  nemesis = every { min = 1, max = 1, times = 1, duration = 2, $1 },
  checks = { check("faults as described", function(history) local f = history:faults() return $2, "" end) } }
END
    run run s.lua --seed 1 --no-report
}

run_nemesis 'on = 3, fault = all_of(process.pause("there"), process.kill("others"))' \
    'f[1].detail == "n3" and f[2].detail == "n1 n2 n4"'
expect_status "on selects the node there, and the others are all but that one" 0
run_nemesis 'on = 3, times = 20, duration = 0.1, min = 0.1, max = 0.1, fault = process.pause("peers")' \
    '(function() for i = 1, 20 do if f[i].detail:find("n3") then return false end end return true end)()'
expect_status "the peers never include it" 0
run_nemesis 'on = 3, times = 2, fault = all_of(process.kill("peers"), process.kill("peers"))' \
    'f[1].detail == f[2].detail and f[3].detail == f[4].detail and f[1].detail ~= f[3].detail'
expect_status "the peers stay the same for a round" 0
run_nemesis 'fault = staggered(0.5, process.pause(1), process.kill(2))' \
    'near(f[2].started - f[1].started, 0.5) and near(math.abs(f[2].ended - f[1].ended), 0.5)'
expect_status "staggered faults begin and end a step apart" 0
expect_none "and none is left out" "$(grep staggered <<<"$out" || true)"
run_nemesis 'fault = staggered(4, process.pause(1), process.kill(2), process.kill(3), process.pause(4))' '#f == 2'
expect_said "the parts that never began are counted" 0 'left out: 2 parts of a staggered fault'
run_nemesis 'fault = staggered(process.pause(1), process.kill(2))' true
expect_says "staggered without a step is refused" "$err" 's.lua:3: staggered: the seconds between the faults come first'
run_nemesis 'fault = process.kill("peer")' true
expect_says "a peer needs a node there" "$err" 'add when = MOMENT or on = WHO'
finish
