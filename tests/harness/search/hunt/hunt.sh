#!/usr/bin/env bash
# Hunts: drawn scenarios, aimed and late faults, moments, shrinking and explaining.
#
# Tier: ci
# Tier: nightly draws
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

scenario() { # NEMESIS [FIELDS]: writes s.lua
    echo "return { nodes = 3, time = 6, min_ops = 1, workload = register { rate = 20 }, nemesis = $1, ${2:-} }" >s.lua
}
traced() { # NEMESIS [FIELDS]: runs it, and leaves its events in trace.txt
    scenario "$@"
    run run s.lua --seed 1 --no-report
    run replay last --trace trace.txt --json
}
once() { echo "every { min = 1, max = 1, times = 1, duration = 2, fault = $1 }"; }
of_faults() { echo "checks = { check('windows', function(h) local f = h:faults() return $1 end) }"; }
time_of() { awk -v after="${2:-0}" "\$1 > after && /$1/ { print \$1; exit }" trace.txt; } # the first such event
# shellcheck disable=SC2317
holds() { awk "BEGIN { exit !($1) }"; }
hash_of() { "$harrow" run "$@" --no-report --json 2>/dev/null | field trace_hash || true; }

if [ "${1:-}" = draws ]; then
    drawn=$(for seed in $(seq 10); do "$harrow" draw --target postgres --seed "$seed" --set faults=destroy; done)
    expect "a target without failover loses only followers for good" \
        [ "$(grep -o 'destroy(.[a-z]*' <<<"$drawn" | sort -u)" = 'destroy("follower' ]
    draw() { "$harrow" draw --seed "$1" --set classic=none; }
    for seed in $(seq 100); do draw "$seed"; done >all.lua
    for part in 'time = [46][0-9],' 'log_entries = 256' 'clients = "only"' majority_serves; do
        until grep -q "$part" all.lua || [ $((seed += 1)) -gt 500 ]; do draw "$seed" >>all.lua; done
        expect "some of the first seeds draw $part" grep -q "$part" all.lua
    done
    # shellcheck disable=SC2016
    expect "a drawn test of liveness lasts longer than its limit after the last change" awk -F '[ ,]+' '
        function value(name, i) { for (i = 1; $i != name; i++); return $(i + 2) }
        / time = / { time = value("time") }
        /86400/ { from = value("after") + value("max") }
        /majority_serves/ && from + 1.5 * value("within") > time { exit 1 }' all.lua
    run hunt --seeds 1..3 --set size=heavy --set workload=register --set faults=cut -j 1 --json
    expect_says "heavy runs have thousands of operations" "$err" ', [0-9]{4,} operations ok'
    finish
fi

for target in $(protocols | head -n 4); do
    "$harrow" draw --target "$target" --seed 7 >drawn.lua
    hash=$(hash_of drawn.lua)
    expect "what it draws for $target is a scenario that gives the same run" \
        [ "${hash:-none}" = "$(hash_of anything --target "$target" --seed 7)" ]
done
run test "$tree/tests/regressions"
expect_status "what earlier hunts found behaves as expected" 0
run draw --seed 3 --set nodes=9 --set workload=bank --set faults=clog
expect_says "--set fixes what a seed would draw" "$(tr -d '\n' <out.txt)" 'nodes = 9,.* bank .*network.clog'
expect_refused "a misspelt kind of fault" 'faults=klog: .* clog' hunt --for 1 --set faults=klog
expect_refused "a workload with a step that the target lacks" 'workload=lock: .* long_fork, log$' \
    draw --target postgres --seed 1 --set workload=lock
sed 's/"failover"/"leases"/' "$tree/targets/shipped/postgres.lua" >lacking.lua
expect_refused "an unknown word in lacks" "lacking.lua:[0-9]+: 'lacks' can list .* not 'leases'" \
    draw --target ./lacking.lua --seed 1
scenario nil 'clients = between(4, 6)'
values=$(seq 20 | xargs -n 1 "$harrow" draw s.lua --seed | grep -o 'clients = [0-9]*' | sort -u | xargs)
expect "between() draws each value of its range" [ "$values" = 'clients = 4 clients = 5 clients = 6' ]

expect_refused "a test of liveness that is too short to fail" 'needs a time of more than' \
    draw --set quorum=true --set workload=register --set time=5

scenario 'function() end' 'min_ops = between(1, 2) * 1000 - 999'
run hunt s.lua --seeds 1..12 --time 1 --no-report --json
expect_json "unknown runs are counted by reason" 2 '.unknown_reasons |
    (keys | map(split(":")[0])) == ["faults", "load"] and ([.[].count] | add) == 12'
run hunt s.lua --seeds 1..2 --time 1 --set nodes=2 --no-report --json
expect_json "a hunt warns once of a cluster that survives no fault" 2 'note("scenario/cluster-size").runs == 2'
cat >cas.lua <<'LUA'
return { nodes = 3, time = 2, min_ops = 1, workload = generator { clients = 2, gen.stagger(0.05, gen.mix {
  gen.repeated { f = "read", key = "x" }, gen.repeated { f = "cas", key = "x", value = { 1, 2 } } }) } }
LUA
run hunt cas.lua --seeds 1..3 --no-report --json
expect_json "a hunt in which an operation never succeeded is unknown, and names it" 2 \
    '.untested | length == 1 and (.[0] | test("\\bcas\\b"))'
echo 'return { nodes = 3, time = 1, workload = register {}, nemesis = function(c) c:kill("all") end,
  client = { timeout = 0.1 }, settle = 0.1, cluster = { election_timeout = 100 } }' >dead.lua
run hunt dead.lua --seeds 1..2 --no-report --json
expect_json "if no operation succeeded, none of them is blamed" 2 '[.untested[] | split(":")[0]] == ["everything"]'
expect_says "but the nodes are" "$err" 'never served an operation'

traced 'every { after = 2, before = 3, min = 0.5, max = 0.5, duration = 1,
    fault = network.loss { p = 1, clients = "only", from = "all" } }' "$(of_faults '#f == 1 and f[1].started == 2.5')"
expect_status "faults start only between after and before" 0
expect "clients get no answer while their links lose everything" holds "$(time_of 'client [0-9.]+ gets' 2.51) >= 3.5"
expect "but requests and messages between nodes arrive" \
    holds "$(time_of 'gets from c' 2.51) < 3 && $(time_of 'n. gets from n' 2.51) < 3"
traced "$(once 'network.clog { nodes = 1 }')"
expect_status "a cluster survives clogged links" 0
expect "nothing passes them until they are released" holds "$(time_of 'n1 gets from n' 1.1) >= 3"
held=$(grep -c '^ *[12]\..* n[23] sends n1' trace.txt || true)
expect "and nothing is lost" holds "$held > 0 && $held <= $(grep -c '^ *3\.0.* n1 gets from n' trace.txt)"
traced "$(once 'network.clog { nodes = "all" }')" "$(of_faults 'f[1].started < f[2].started and
    f[2].started < f[3].started and f[3].ended < f[2].ended and f[2].ended < f[1].ended')"
expect_status "links are clogged one after another, and released in reverse order" 0
traced "$(once 'network.lag { by = 0.6, step = 0.1 }')" "$(of_faults '#f == 6 and f[6].affected > 0')"
expect_status "a lag grows in steps" 0
traced 'timeline { { "link", at = 0, late = 1, late_by = 4, message = "vote", nth = 1 } }'
expect "a late message arrives seconds after its election" holds "$(time_of 'gets from n.: vote ' 2) > 4"
traced "$(once 'process.destroy("all")')"
expect_status "a majority keeps serving without the destroyed nodes" 0
expect "which never start again" [ "$(grep -c ' boots$' trace.txt)" = 3 ]
expect "and only refuse connections" \
    [ "$(awk '$1 > 1.1 && /n. sends/ && !/connection refused/ { print $2 }' trace.txt | sort -u | wc -l)" = 2 ]
# With this seed, the bit is not in the last batch, where it would look like a torn write.
traced 'every { min = 1.5, max = 1.5, times = 1, duration = 1, fault = disk.damage(1) }'
expect_json "a node notices lasting damage of its log" 1 \
    'check("recovers") | .verdict == "invalid" and (.detail | test("^n1 .*changed durable data; leave this node down"))'
traced "$(once 'disk.restore(1, { age = 1 })')"
expect_json "a node that was restored from an image has forgotten something" 1 \
    '.cause_id == "invariants/violated: recovery" and (.why | contains(": n1 "))'
traced 'every { min = 0.01, max = 0.01, times = 1, when = "a leader was elected", fault = process.kill("there") }'
expect "a fault hits at its moment" holds "$(time_of 'is killed') == $(time_of 'is leader')"
scenario 'every { min = 1, max = 1, when = "a leader was erected", fault = process.kill("there") }'
expect_refused "a misspelt moment" 'a leader was elected|harrow moments' run s.lua

scenario 'function() sometimes("it began"); sometimes("it was late", now() > 100) end'
run hunt s.lua --seeds 1..3 --no-report --json
expect_json "a hunt counts the moments of the scenario and of the protocol, also those that never happened" 2 \
    '.moments | [.["it began", "a leader was elected", "it was late", "a leader handed over"]] == [3, 3, 0, 0]'
for event in '"link", at = 1, loss = 1, message = "vote", nth = 99' '"kill", at = 1, when = "a leader handed over"'; do
    scenario "timeline { { 'pause', at = 1, lasts = 1, nodes = 1 }, { $event } }"
    run run s.lua --seed 1 --no-report --json
    expect_json "an event that finds nothing to hit makes the run unknown: $event" 2 \
        'check("faults") | .verdict == "unknown" and (.detail | contains("#2"))'
done
scenario 'timeline { { "kill" } }'
expect_refused "an event without a time" 's.lua:1: timeline: event 1 .*time' run s.lua

mutant=(--mutant raft/old-vote-counted)
scenario 'every { min = 0.1, max = 0.3, duration = 1, fault = network.delay { by = { 0.3, 0.6 } } }' \
    'cluster = { election_timeout = 0.15 }'
shrink_into small.lua hunt s.lua "${mutant[@]}" --seeds 1..20 --keep-going --no-report --json
cause='invariants/violated: election quorum'
expect_json "failures are grouped by cause" 1 ".causes[\"$cause\"].count > 1"
expect_says "the shrunk run lists its events" "$(cat small.lua)" 'nemesis = timeline'
run test small.lua
expect_status "the correct code passes it" 0
run run small.lua "${mutant[@]}" --json
expect_json "the mutant fails in it for the same cause" 1 ".cause_id == \"$cause\""
expect_says "the report of a failure explains it" "$(cat store/small-*/report.html)" 'where it showed'
sed -n '/^-- harrow: /,/^}/p' "$tree/docs/guides/debugging.md" >example.lua
run run example.lua "${mutant[@]}" --no-report
run explain last --json
expect_json "a failure is certain before it shows" 0 '.certain != null and .certain <= .visible'
expect_says "and the text says since when" "$err" '^(From [0-9.]+ s, the failure was certain|.*, and certain from )'
expect_json "it shows in the step that counts the old vote" 0 \
    '.steps[] | select(.offending).text | test("vote term=[0-9]+ yes")'
run run calm --time 6 --no-report
expect_refused "a valid run has no explanation" 'no failure' explain last
cat >end.lua <<'LUA'
-- harrow: --target raft --seed 32
return {
  nodes = 3, clients = 3, time = 0.9, settle = 36, min_ops = 1, stable = true,
  cluster = { election_timeout = 0.15 },
  network = { latency = 0.002, jitter = 0.001 },
  workload = register { keys = 1 },
  operations = {
    { at = 0.84, client = 3, f = "read", key = "k0" },
  },
  nemesis = timeline {
    { "link", at = 0.3, delay = 0.1, from = { 1, 2 }, to = { 3 } },
    { "pause", at = 0.4, nodes = { 3 } },
  },
}
LUA
run run end.lua --mutant raft/leader-reads-locally --no-report
run explain last --json
expect_json "a failure at the very end of the main phase has a curve, too" 0 'any(.curve[]; .failed == 40)'

cat >falls.lua <<'LUA'
return { nodes = 3, time = 4, cluster = { snapshot_entries = 4 }, workload = register { clients = 10, rate = 200 },
  nemesis = timeline { { "link", at = 1, lasts = 2, late = 0.3, late_by = 0.2 } } }
LUA
run run falls.lua --mutant raft/match-falls --seed 1 --no-report --json
expect_json "late answers lower the commit index of a mutant" 1 '.cause_id == "invariants/violated: commit index rises"'
run hunt falls.lua --mutant raft/match-falls --no-invariants --seeds 1..5 -j 1 --no-report
expect_status "without invariants, that neither crashes harrow nor harms a client" 0

shrink_into blind.lua hunt --mutant multipaxos/no-promise-fsync --seeds 1..500 -j 1 --no-report
expect_status "a hunt without a scenario finds a planted bug" 1
run run blind.lua --mutant multipaxos/no-promise-fsync --no-report
expect_status "and writes a scenario that shows it" 1
run run "$tree/tests/targets/protocols/planted/multipaxos/no-promise-fsync.lua" --mutant multipaxos/no-promise-fsync \
    --no-report
run explain last --verbose
expect_says "Paxos is explained in its own words" "$(tr -d '\n' <out.txt)" 'promises round=1 of n.* in round 1,'
run bench hunt raft/forget-vote --seeds 1..2 --for 2000
expect_says "bench hunt counts its repetitions" "$out" '^raft/forget-vote +2 of +2 '
run bench hunt --target chain --seeds 1..1 --for 0.01 --no-shrink --json
expect_none "bench hunt --target selects one protocol's bugs" "$(grep -v '^chain/\|^medians\|^all ' err.txt || true)"
expect_said "and has a row for each" 0 '^chain/' '"mutants"'
for mistake in --target=vr --set=nosuch=1; do
    expect_refused "bench hunt refuses $mistake" 'no mutant|no such parameter' bench hunt raft/forget-vote "$mistake"
    expect_none "and prints no table" "$out"
done
mkdir other-version
printf '#!/bin/sh\necho etcd Version: 3.4.230\n' >other-version/etcd
chmod +x other-version/etcd
PATH=$PWD/other-version:$PATH run bench hunt --target etcd
expect_said "bench hunt says that it skips another version of a system" 0 '^etcd 3.4.23: skipped'
run bench hunt --target "etcd:bin=$PWD/other-version/etcd"
expect_said "also one that a setting names" 0 'etcd 3.4.23: skipped'
if [[ $(redis-server --version 2>&1) != *'v=7.0.15 '* ]]; then
    skip "bench hunt of Redis: version 7.0.15 is not installed"
elif can "bench hunt of Redis" 'local|programs'; then
    echo 'return { nodes = 1, time = 1, min_ops = 1000, workload = register { rate = 20 } }' >few.lua
    run bench hunt few.lua --target redis:repl_diskless_sync=no --seeds 1..2
    expect_says "bench hunt adds the user's settings to its own" "$out" \
        '^redis:appendfsync=always:repl_diskless_sync=no '
    expect_says "and counts the unknown seeds" "$out" 'unknown: 2 of 2 seeds'
fi
expect_refused "a system without known bugs" 'no known bugs of serf' bench hunt --target serf
finish
