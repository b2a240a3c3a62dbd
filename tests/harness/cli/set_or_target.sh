#!/usr/bin/env bash
# --set KEY=VALUE and --target NAME:KEY=VALUE mean the same in every command that runs a scenario.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

echo 'return { nodes = 3, time = 3, min_ops = 1, workload = register {}, checks = { linearizable() } }' >s.lua
outcome() { "$harrow" run s.lua --seed 1 --no-report --json "$@" 2>/dev/null | jq -r '"\(.trace_hash) \(.replay)"'; }

leased=$(outcome --target raft:reads=lease)
expect_says "a scenario's setting can follow the target" "$leased" '^[0-9a-f]+ .*--target raft .*--set reads=lease$'
expect_same "and gives the same run as --set" "$leased" "$(outcome --set reads=lease)"
expect_same "the value after the target wins" "$leased" "$(outcome --target raft:reads=lease --set reads=log)"
expect_says "each value finds its side" "$(outcome --target vr:nodes=5 --set disk=none)" \
    '--target vr:disk=none --seed 1 --set nodes=5$'

run run s.lua --seed 1 --no-report --set time=3 --set nodes=5 --time 1.5
expect_says "the header has the time that applies" "$out" 'with time=1.5 \(from --time\) nodes=5$'
run run s.lua --seed 1 --no-report --set time=2
expect_says "which is that of --set without --time" "$out" 'with time=2$'

run hunt s.lua --seed 1 --target vr:nodes=5 --set disk=none
expect_said "also in a hunt" 0 'on vr:disk=none .* with nodes=5$'
run test s.lua --seed 1 --target vr:nodes=5 --set disk=none
expect_status "in a suite" 0
run compare s.lua --seed 1 --targets vr,vr:nodes=5 --set disk=none --json
expect_same "in a comparison" "$(jq -r '.targets[].target' out.txt | xargs)" 'vr:disk=none vr:disk=none'
run compare s.lua --seed 1 --targets vr --sweep disk=log,none --time 3
expect_status "and in a sweep" 0
expect_refused "which a target must not override" 'sets this parameter, too' \
    compare s.lua --targets vr:disk=log --sweep disk=log,none

# Both zab and the scenario have `reads`, and both accept "local". The order of precedence is the same.
trace() { "$harrow" run "$@" --seed 1 --time 1 --no-report --json 2>/dev/null | jq -r .trace_hash || true; }
for mode in sync local log; do
    alone=$(trace s.lua --target zab:reads=$mode)
    expect_says "zab:reads=$mode runs" "$alone" '^[0-9a-f]+$'
    for lower in local log; do
        sed "s/nodes = 3/&, cluster = { reads = '$lower' }/" s.lua >reads.lua
        expect_same "and overrides the scenario's $lower" "$(trace reads.lua --target zab:reads=$mode)" "$alone"
        expect_same "and --set reads=$lower" "$(trace s.lua --target zab:reads=$mode --set reads=$lower)" "$alone"
    done
    sed '1i -- harrow: --target zab:reads=sync' s.lua >reads.lua
    expect_same "--set reads=$mode overrides a pinned target" "$(trace reads.lua --set reads=$mode)" "$alone"
done
expect_says "--set alone prefers the scenario" "$(outcome --target zab --set reads=local)" 'zab .*--set reads=local$'
run compare s.lua --seed 1 --targets zab --sweep reads=sync,local --time 3 --json
expect_says "a sweep gives all values to one side" "$(jq -r '.. | .target? | strings' out.txt | xargs)" \
    'zab:reads=sync .*zab:reads=local'
expect_refused "or is refused" 'zab has no setting reads=log' compare s.lua --targets zab --sweep reads=sync,log

sed 's/nodes = 3/&, cluster = { sync = { 0.01, 0.02 } }/' s.lua >range.lua
expect_same "--set takes a range" "$(trace s.lua --set 'sync={0.01,0.02}')" "$(trace range.lua)"
expect_refused "of two numbers" 'or a range' run s.lua --set 'sync={0.01,0.02,0.03}'

entries() { run test s.lua --seed 1 --baseline base.json "$@" && jq '.tests | length' base.json; }
expect_same "a baseline is recorded" "$(entries --target vr:disk=none:process=false)" 1
expect_same "it matches in any order" "$(entries --target vr:disk=none --set process=false --update-baseline)" 1
expect_same "but not other values" "$(entries --target vr:disk=log --set process=false --update-baseline)" 2

run draw s.lua --seed 1 --target etcd:nodes=5 --set snapshot_count=20 --set reads=serializable
expect_said "a target file gets the values that only it accepts" 0 \
    '--target etcd:reads=serializable:snapshot_count=20 ' '--set nodes=5'
cp out.txt pinned.lua
run draw pinned.lua --set snapshot_count=30
expect_said "--set overrides the target that a scenario pins" 0 ':snapshot_count=30 '

expect_refused "an unknown key is refused where it stands" 'raft has no setting colour' \
    run s.lua --target raft:reads=lease:colour=red
expect_refused "a key without a value is not ignored" '"reads" is not a setting' run s.lua --target raft:reads
expect_refused "in a comparison either" '"reads" is not a setting' compare s.lua --targets raft,raft:reads
expect_refused "an unknown key of --set is refused" 'set colour: there is no such parameter' run s.lua --set colour=red
expect_refused "the scenario explains a bad value" 'nodes = 99 is out of range' run s.lua --target raft:nodes=99
expect_refused "and so does the target" 'must be true or false' run s.lua --set process=yes
expect_refused "or both" 'lease.*reads of etcd cannot be "all"' draw s.lua --target etcd --set reads=all
expect_refused "a protocol's setting is suggested" "mean 'disk' of vr" run s.lua --target vr --set dsk=none
expect_refused "the target that lacks one is named" 'raft has no such' compare s.lua --targets vr,raft --set disk=none
for key in rate nodes; do
    expect_refused "a bad $key is quoted as it was written" ": raft:$key=x: " run s.lua --target raft:$key=x
done

cat >own.lua <<'END'
return {
  doc = "a node that only sleeps",
  node = function() return { argv = { "sleep", "100" } } end,
  ready = function() return true end,
  open = function() return true end,
  operations = { read = function() return ok(nil) end },
}
END
expect_refused "target check takes both forms, too" 'nodes = 99 is out of range' target check ./own.lua:nodes=99
for given in 'redis --set appendfsync=zz' redis:appendfsync=zz; do
    read -ra words <<<"$given"
    run target check "${words[@]}"
    expect_said "target check $given fails to load the file" 1 'appendfsync.*zz'
done

for value in known_bugs=x faults=x workload=x; do
    expect_refused "$value is quoted as it was written" ": raft:$value" draw --seed 1 --target raft:$value
done
expect_refused "each value of a conflict, too" 'raft:pinned=true and --set sided=true' \
    draw --seed 1 --target raft:pinned=true --set sided=true
expect_refused "and a swept one" ': --sweep nodes=99' compare s.lua --targets raft --sweep nodes=3,99

for sweep in 'zab,zab:nodes=5 --sweep reads=sync,local' 'raft,vr --sweep nodes=3,5' 'vr --sweep disk=log,none'; do
    read -ra words <<<"$sweep"
    run compare s.lua --seed 1 --time 3 --json --targets "${words[@]}"
    jq -r '.points[1] | .. | .replay? | strings' out.txt >point.txt
    read -ra words < <(jq -r '.points[1] | .. | .again? | strings' out.txt)
    run "${words[@]:1}" --json
    expect_says "a point of $sweep has runs" "$(<point.txt)" '^harrow run'
    expect_same "which its command repeats" \
        "$(jq -r '.points[1] // . | .. | .replay? | strings' out.txt)" "$(<point.txt)"
done

for target in vr vr:nodes=5 vr:disk=none:nodes=5; do run run s.lua -s 1 --no-report --out few --target $target; done
listed() { "$harrow" runs --out few --json "$@" | jq length; }
expect_same "runs finds values in either form" "$(listed -t vr:nodes=5) $(listed -t vr --set nodes=5)" '1 1'
expect_same "and order" "$(listed -t vr:nodes=5:disk=none) $(listed -t vr:nodes=5 --set disk=none)" '1 1'
expect_same "but no others" "$(listed -t vr) $(listed --set nodes=5) $(listed -t vr:nodes=7)" '2 2 0'

expect_same "moments takes both forms" "$("$harrow" moments raft:nodes=3 --set process=true --json)" \
    "$("$harrow" moments raft:process=true --json)"
expect_refused "and checks them" 'raft:nodes=x' moments raft:nodes=x
for benchmark in sim hunt; do
    expect_refused "bench $benchmark gives the scenario its values" 'raft:nodes=x' bench $benchmark -t raft:nodes=x
done
for benchmark in sim hunt costs; do
    expect_refused "bench $benchmark gives vr its values" 'vr .*disk=x' bench $benchmark -t vr --set disk=x
done

expect_refused "a refusal names no line of a built-in scenario" 'geo-3.lua: network.regions: ' run geo-3 --set nodes=4
expect_refused "nor of a generated one" 'draw: the generated scenario: cluster: reads must' draw -s 1 --set reads=all
"$harrow" scenarios geo-3 >mine.lua
expect_refused "but the line of the user's copy" 'mine.lua:[0-9]+: network.regions: ' run mine.lua --set nodes=4

cat >app.lua <<'END'
local db = { settings = { mode = { "a", "b" } }, node = function() return { argv = { "sleep", "100" } } end }
return { doc = "x", services = { ["my-db"] = { target = db } }, tests = { "./crlf.sh" } }
END
echo 'return { time = 1 }' >short.lua
printf '#!/bin/sh\r\n' >crlf.sh
chmod +x crlf.sh
expect_refused "a hyphen in a setting" 'write _ for -' run short.lua -t ./app.lua:my-db_mode=b
expect_refused "or after --set" 'my_db_mode' run short.lua -t ./app.lua --set my-db_mode=b
expect_refused "the advice says which value wins" 'overrides --set' run short.lua -t ./app.lua:nodes=3 --set nodes=1
run run short.lua -s 1 --no-report --out few -t ./app.lua:my_db_mode=b
expect_said "a script with CRLF" 254 'crlf.sh: .*ends with CRLF'
expect_same "runs ignores ./ only before a file" "$(listed -t app.lua:my_db_mode=b) $(listed -t ./vr)" '1 0'
finish
