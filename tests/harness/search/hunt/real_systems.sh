#!/usr/bin/env bash
# A hunt of a third-party system names all that a seed breaks, spends little on a seed that has gone wrong, and also
# disturbs the start. The system is clockwork.lua.
# Tier: nightly
here=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
# shellcheck source=tests/program.bash
. "$here/../../../program.bash"

can "hunts of third-party systems" programs || finish
cp "$here/clockwork.lua" .
workload='workload = register { clients = 2, rate = 5, mix = { read = 1 } }'
echo "return { nodes = 3, time = 6, min_ops = 1, $workload }" >quiet.lua
hunt() { run hunt "${@:2}" --target "./clockwork.lua:defects=$1" -j 1 --no-shrink --no-report --no-coverage --json; }
try() { run run "${@:2}" --target "./clockwork.lua:defects=$1" --seed 1 --no-report --json; }

hunt term+commit quiet.lua --seeds 1..2 --keep-going --time 600
expect_json "each broken rule is a cause" 1 '[.causes[].count] == [2, 2] and (.failures[0].causes | length) == 2'
expect_json "and has the stored run" 1 '[.causes[].run | strings] | unique | length == 1'
replay=$(jq -r '.failures[0].replay' out.txt) stored=$(field run <out.txt)
expect_same "which has the logs of the nodes" started "$(cat "store/$stored/n1/log")"
run replay "$stored"
expect_said "and replays" 1 'the same as in the stored run' 'complete +unknown +ended at [23]\.[0-9] s of 600 s'
hash=$(grep -oE '^hash +[0-9a-f]+' out.txt | awk '{print $2}')
read -ra words <<<"${replay#harrow }"
run "${words[@]}" --no-report --json
expect_json "as does the command of the hunt" 1 ".trace_hash == \"$hash\""
hunt commit quiet.lua --seeds 1 --set early_stop=false
run replay last
expect_said "early_stop=false lets the run go on" 1 'recovers +valid'

hunt storm quiet.lua --seeds 1..2 --time 600
expect_json "a storm uses up the budget, and the hunt is unknown" 2 '.seeds_over_budget == 2'
try storm quiet.lua --time 600 --set early_stop=true
expect_says "a run that was cut says so" "$(field why <out.txt)" \
    '^complete: ended at [3-9]\.[0-9] s of 600 s, .* budget'
expect_json "and is judged so far" 2 'check("linearizable").verdict == "valid"'
run replay last
expect_said "and replays" 2 'the same as in the stored run'

try no_leader quiet.lua
expect_json "endless elections are a cause" 1 '.cause_id == "recovers/no-leader"'
try deaf quiet.lua
expect_json "and a stuck follower is another" 1 '.cause_id == "recovers/node-stuck"'
cat >digest.lua <<'END'
local target = require "clockwork"
function target.digest(cluster, node) return "state", target.status(cluster, node).applied end
return target
END
for file in clockwork digest; do
    run run quiet.lua --target ./$file.lua:defects=stuck --seed 1 --no-report --json
    expect_json "$file.lua: a replica must not stand still" 1 '.cause_id == "recovers/not-caught-up"'
done

calm=(--seeds 1 --set nodes=3 --set faults=none --set rate=5 --set clients=3 --set time=23)
hunt busy+lags "${calm[@]}"
expect_json "a hunt notices a follower that lags" 1 '.failures[0].check == "catches_up"'
hunt busy+elects "${calm[@]}"
expect_json "and an election without a reason" 1 '.failures[0].check == "stable_leader"'
try busy anything "${calm[@]:2}"
expect_same "both checks pass without these defects" "valid valid" \
    "$(jq -r '[.checks[] | select(.name | test("catches_up|stable_leader")).verdict] | join(" ")' out.txt)"
for row in '1 invalid' '9 valid' '30 unknown'; do
    echo "return { nodes = 3, time = 23, min_ops = 1, $workload, checks = { stable_leader { quiet = ${row% *} } },
      nemesis = function(cluster) sleep(5) cluster:during(partition.one(2), 1) end }" >s.lua
    try elects s.lua
    expect_same "an election 5 s after a fault, with quiet = ${row% *}" "${row#* }" \
        "$(jq -r '.checks[] | select(.name == "stable_leader").verdict' out.txt)"
done

echo "return { nodes = 3, time = 2, min_ops = 1, $workload,
  nemesis = function(cluster) sleep(0.2) cluster:during(process.kill(1), 0.1) end }" >s.lua
try fragile s.lua
expect_status "faults usually wait until the nodes are ready" 0
try fragile s.lua --set wait_for_ready=false
expect_json "otherwise they hit the start" 1 '.why | contains("half a directory")'
sed 's/os.clock() > 0.6/& and (node.id > 1 or os.clock() < 1)/' clockwork.lua >early.lua
sed 's/(1), 0.1)/(1), 1)/' s.lua >long.lua
run run long.lua --target ./early.lua --seed 1 --set wait_for_ready=false --no-report
expect_same "a node that is never ready fails the run, and the second start prints no file errors" "1 0" \
    "$status $(grep -c 'cannot write' err.txt || true)"
try none s.lua --set wait_for_ready=false
expect_status "which a correct system survives" 0
try wedges s.lua
expect_json "a cluster that a fault wedges before its first answer does not recover" 1 \
    '.cause_id == "recovers/cluster-unavailable: read: wedged"'
run replay last
expect_said "and replays" 1 'the same as in the stored run'
run check last
expect_status "and its stored facts say the same" 1
try locked s.lua
expect_json "one that never answers anyway is not blamed" 2 '.why | test("^target: .*set up wrongly")'
try broken s.lua --set wait_for_ready=false --out broken
expect_said "a cluster that cannot start anyway has no verdict" 254 'n1 is still not ready'
run runs --out broken --json
expect_json "nor has its stored run" 0 'map(.state) == ["failed"]'

# shellcheck disable=SC2016
sed 's/^local NODE = /local NODE = "[ $1 = none ] || exit 1\\n" .. /' clockwork.lua >picky.lua
sed 's/{ nodes = 3,/& settings = { defects = in_turn { "none", "bad" } },/' quiet.lua >turns.lua
run hunt turns.lua --target ./picky.lua --seeds 1..2 -k -j 1 --no-coverage --no-report --json
expect "a later failed start keeps its logs" [ -d "$(jq -r '.failures[0].why' out.txt | sed 's/.*logs are in //')" ]

sed 's/^  ready = function(cluster, node)/& for _ = 1, 6 do if select(2, tcp.connect(node.address, 9)) ~= "connect" \
  then return false end end/; s/start_limit = 3/start_limit = 9/' clockwork.lua >chatty.lua
run run quiet.lua --target ./chatty.lua --set latency=0.125 --seed 1 --no-report
expect_status "on a slow network, ready() has time for several round trips" 0

draws() { for seed in $(seq 40); do "$harrow" draw --target "$1" --seed "$seed" "${@:2}"; done; }
storms() { draws "$1" --set classic=none --set episodes=false; }
draws ./clockwork.lua >draws.txt
expect_same "hunts keep to the sizes" "3 5" "$(sed -nE 's/^  nodes = ([0-9]+).*/\1/p' draws.txt | sort -u | xargs)"
expect "storms disturb some starts" between "$(storms ./clockwork.lua | grep -c 'wait_for_ready = false')" 8 24
sed 's/lacks = {/& "early_faults",/' clockwork.lua >careful.lua
expect_same "unless the file says no" 0 "$(storms ./careful.lua | grep -c wait_for_ready)"
sed '/^  status = status/d; s/rules = "raft", failover = 5,//' clockwork.lua >mute.lua
# An episode does not wait for its actor, but takes any node.
expect_none "short runs do not wait for a leader that the file cannot name" \
    "$(storms ./mute.lua | awk '/time = / {short = /time = 8,/} short && /"leader"/ && !/actor = /')"
expect_refused "another size is refused" 'can have 3 or 5 nodes, not 4; try --set nodes=3' \
    run quiet.lua --target ./clockwork.lua --set nodes=4

sed 's/, write = .* end },/ },/; s/sizes = { 3, 5 }/sizes = { 5 }/; s/ failover = 5,//' clockwork.lua >reader.lua
run target check reader.lua --world sim --json
expect_json "target check skips what the file lacks" 0 \
    '[.steps[] | select(.step | test("restart|repeats|leader|rules")).outcome] == ["skipped", "ok", "ok", "ok"]'
finish
