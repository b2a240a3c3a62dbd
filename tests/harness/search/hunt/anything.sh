#!/usr/bin/env bash
# anything {} gives a written scenario the faults of a hunt, and a hunt draws only what a target can bear.
#
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

scenario() { echo "return { workload = register { rate = param('load', 20), keys = random(9) }, $1 }" >s.lua; }
outcome() { "$harrow" run "$@" --no-report --json 2>/dev/null | jq -ce '[.trace_hash // error, .verdict]' || true; }
draws() { seq "$1" | xargs -n 1 "$harrow" draw "${@:2}" --seed >drawn.lua || not_ok "it draws for ${*:2}"; }
found() { grep -oE "$1" drawn.lua | sort -u | xargs; }

scenario 'nodes = between(3, 5), nemesis = { anything {}, clock.skew() }'
for seed in 1 2 3; do
    options=(--seed "$seed" --set faults=-loss --set load=30)
    "$harrow" draw s.lua "${options[@]}" >printed.lua
    expect_same "seed $seed: the printed scenario gives the same run" "$(outcome s.lua "${options[@]}")" \
        "$(outcome printed.lua)"
done

scenario 'time = 7, cluster = { election_timeout = 2 }, nemesis = anything { faults = { "stall" } }'
draws 3 s.lua
expect_same "the draw follows the options and the scenario" "$(found 'disk\.[a-z]+|process|time = [0-9]+|by = 16')" \
    'by = 16 disk.stall time = 7'
scenario 'nemesis = anything { faults = { "kill", "loss" } }'
draws 3 s.lua --set faults=-kill
expect_same "an exclusion narrows the option" "$(found '(network|process|partition|disk)\.[a-z]+')" network.loss
scenario 'nemesis = { anything { faults = "kill" }, every { fault = process.pause(), after = 99 } }'
run run s.lua --seed 1 --no-report --json
expect_json "a written nemesis beside it must still have an effect" 2 \
    'check("faults") | .verdict == "unknown" and (.detail | contains("nemesis 1 of"))'

refused() { scenario "nemesis = $1" && expect_refused "$1" "$2" run s.lua --seed 1 --no-report; }
refused 'anything { faults = { "kil" } }' 'anything: faults=kil: .* kill,'
refused 'anything { faults = 3 }' 'list of names'
refused 'anything { outlast = 3 }' 'need a target with services'
refused '{ anything {}, anything {} }' 'only once'
refused 'every { fault = anything {} }' "must be the scenario's nemesis"
refused 'anything' "must be the scenario's nemesis"

scenario 'nodes = 3, time = 6, nemesis = anything { faults = { "kill", "clock", "loss", "disorder" } },
  checks = { check("no kills", function(history)
    for _, fault in ipairs(history:faults()) do
      if fault.name:find "kill" or fault.name == "restart" then return false, "a node was killed" end
    end
    return true
  end) }'
run hunt s.lua --seeds 1..40 --keep-going --no-report -j 1 --json
expect_json "a hunt says which fault the failing seeds share" 1 '.causes[].common.avoid | test("faults=[a-z,]*-kill")'
shrink_into found.lua shrink last --runs 60 --no-report -j 1
expect_same "shrinking leaves one fault" "$(grep -c '^    { .*, at = ' found.lua)" 1
run run found.lua --no-report --json
expect_json "and keeps the scenario's check" 1 'check("no kills").detail == "a node was killed"'

target() { # OPERATIONS, FIELDS
    echo "local function serve() return ok(nil) end
      return { doc = 'idle', node = function() return { argv = { 'sleep', '1000' } } end, open = serve,
        ready = function() return true end, operations = { $1 }, ${2:-} }" >t.lua
}
target 'read = serve, add = serve' 'survives_wipe = true,
  kinds = { { name = "db", nodes = 1 }, { name = "meta", nodes = 2 }, { name = "app" } }'
draws 12 --target ./t.lua
expect_same "only supported workloads are drawn" "$(found 'workload = [a-z]+')" 'workload = counter'
expect_same "the open kind gets one to three nodes" "$(found '^  nodes = [0-9]')" 'nodes = 4 nodes = 5 nodes = 6'
draws 8 --target ./t.lua --set faults=destroy,wipe
expect_same "only a kind of three loses a node" "$(found '(destroy|wipe)\([^)]*\)')" 'destroy(6) wipe(6)'
expect_refused "and no smaller one" 'faults=destroy: ' draw --target ./t.lua --set faults=destroy --set nodes=5

target 'charge = serve'
expect_refused "a hunt without a workload says how to go on" 'nemesis = anything' hunt --target ./t.lua --seeds 1..2
for name in ./t.lua serf; do
    run draw --target $name --seed 1
    expect_said "but a scenario for $name is printed" 0 '^-- The target does not support this workload' 'nemesis = '
done
can "target check" 'local|programs' || finish
run target check ./t.lua --world sim
expect_said "a target with only its own operations passes" 0 '^ok +runs' '^ok +restart' 'nemesis = anything'
sed -i "s/'sleep', '1000'/'sh', '-c', 'mkdir once \&\& exec sleep 1000'/" t.lua
run target check ./t.lua --world sim
expect_said "but not if its nodes cannot restart" 1 '^failed +restart'
finish
