#!/usr/bin/env bash
# A hunt past its first failure: it prints and stores each cause once, counts known causes, says what the seeds of a
# cause have in common, keeps --for, and shrinks a real program's failure by its time and its nemeses.
#
# Tier: nightly
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

# The `late` check fails with five nodes only, and `rare` with a choice that is made in a quarter of the seeds.
cat >draws.lua <<'END'
local nodes, flavours = param("nodes", choose { 1, 3, 5 }), param("flavours", "any")
local flavour = choose { "a", "b", "c", "d" }
if flavours:find("-" .. flavour, 1, true) then flavour = "d" end
param("noise", choose { 1, 2, 3 })
local failure = param("by", "size") == "size" and nodes == 5 or given "by" == "flavour" and flavour < "c"
  or given "by" == "chance" and chance(0.3)
return drawn(([[return { nodes = %d, time = 1.5, min_ops = 1, workload = register { rate = 10 },
  checks = { check("mine", function() return %s, "no" end) } }]]):format(nodes, not failure),
  { flavours = { [flavour] = true } })
END
hunt_draws() { run hunt draws.lua --seeds 1..60 -k --no-shrink --no-report --json "$@"; }
for case in 'size ["nodes=5"]' 'flavour ["flavours=a","flavours=b"]'; do
    hunt_draws --set "by=${case% *}"
    expect_json "a hunt names what the failing seeds have in common: $case" 1 \
        "(.causes[\"mine/failed\"].common.any_of | sort) == ${case#* }"
    # shellcheck disable=SC2046
    hunt_draws --set "by=${case% *}" $(jq -r '.causes["mine/failed"].common.avoid' out.txt)
    expect_json "and its option avoids the cause" 0 '.seeds_run == 60 and .seeds_failed == 0'
done
hunt_draws --set by=chance
expect_json "it does not report chance" 1 '.causes["mine/failed"] | .count > 9 and .["common"] == null'

"$harrow" hunt draws.lua -k --seeds 1..100000000 --no-report --out killed >killed.txt &
await grep -q '^stored ' killed.txt
{ kill -KILL $! && wait $!; } 2>/dev/null || true
expect_says "a hunt that is killed has printed its cause" "$(cat killed.txt)" \
    '^found +seed [0-9]+: mine/failed \(Failed check\)$'
run check "$(sed -n 's/^stored .*: //p' killed.txt)" --out killed
expect_status "and stored a run of it" 1

can "hunts of programs" 'local|programs' || finish
# The nth start of a node crashes with the nth word of its setting, and "-" does not. After a SIGTERM, each crashes.
cat >node.sh <<'END'
[ -e starts ] || echo >>"$1/runs"
echo >>starts
word=$(echo "$2" | tr , '\n' | sed -n "$(wc -l <starts)p")
trap 'touch mark; exit' TERM
[ -e mark ] && word=marked
case $word in '' | -) sleep 1000 & wait; exit ;; esac
sleep 0.3
echo "the $word is broken"
exit 1
END
target() { # KNOWN [RESULT OF A READ] [FIELDS]
    cat >toy.lua <<END
local reads = 0
return { doc = "a test", ready = function() return true end, open = function() return {} end,
  settings = { crashes = "-" }, known = { $1 }, ${3:-}
  node = function(c) return { argv = { "sh", c.here .. "/node.sh", c.here, c.settings.crashes } } end,
  operations = { read = function() reads = reads + 1 return ${2:-ok(nil)} end } }
END
    : >runs
}
cat >s.lua <<'END'
return { nodes = 1, time = 4, settle = 2, min_ops = 1, workload = register { rate = 5, mix = { read = 1 } },
  settings = { crashes = in_turn { "-", "log", "vote", "log", "log,vote", "vote" } } }
END
hunt_toy() { run hunt s.lua --target ./toy.lua --seeds 1..6 -j 2 --no-shrink --json "$@"; }
counts='[.verdict, .seeds_failed, .seeds_known, .seeds_unknown, (.known | map_values(.count))]'

target ''
hunt_toy -k --no-report --out two
expect_same "no seed runs twice" "$(wc -l <runs)" 6
expect_same "each cause is printed once" "$(grep -c '^found ' err.txt)" 2
stored=$(jq -c '[.causes[] | [.seed, .run]] | sort' out.txt)
run runs --out two --json
expect_json "and its lowest seed is stored" 0 "(map([.seed, .run]) | sort) == $stored"

target '["issue 1"] = "log is broken", ["issue 2"] = "never printed"'
hunt_toy -k
whole='["invalid", 3, 2, 0, {"issue 1": 3, "issue 2": 0}]'
expect_json "a known cause is counted, and hides no later crash" 1 "$counts == $whole"
expect_says "an entry without a match is shown" "$err" 'issue 2: no seed had a cause with "never printed"'
expect_says "also on the page" "$(cat store/hunt.html)" 'Known causes'
for i in 1 2; do hunt_toy -k --no-report --shard $i/2 --out shards; done
run merge shards --out merged --json --junit merged.xml
expect_json "shards give the same counts" 1 "$counts == $whole"
expect_says "JUnit skips a known cause" "$(tr -d '\n' <merged.xml)" 'known: issue 1"[^<]*<skipped'
hunt_toy --no-report
expect_json "a known cause does not end a hunt" 1 '.first_failure_seed == 3'
run run s.lua --target ./toy.lua --seed 5 --no-report --json
expect_json "the cause of a run is the new one" 1 '.cause_id | contains("vote is broken")'
expect_same_again "a stored run with known causes is judged alike"
run run s.lua --target ./toy.lua --seed 2 --no-report
expect_said "harrow run fails by a known cause, and names it" 1 '^why .*\(known: issue 1\)'

cp node.sh usual.sh
echo 'echo "the disk is broken"; exit 1' >node.sh
target '' '' 'started = function() os.sleep(1) end,'
hunt_toy -k --no-report
expect_json "a crash at the start has its own cause" 254 '(.causes | keys) == ["start/crash: the disk is broken"]'
target 'one = "disk is broken"' '' 'started = function() os.sleep(1) end,'
hunt_toy --no-report
expect_json "if it is known, the seeds are unknown" 2 "$counts"' == ["unknown", 0, 0, 6, {one: 6}]'
mv usual.sh node.sh

hunt_known() { run hunt s.lua --target ./toy.lua:crashes=log --seeds 1 --no-shrink --no-report --json; }
target 'one = "log is broken"'
hunt_known
expect_json "known causes alone leave a hunt valid" 0 "$counts"' == ["valid", 0, 1, 0, {one: 1}]'
target 'one = "log is broken"' 'ok(7)'
hunt_known
expect_json "a known crash hides no wrong answer" 1 '[.causes[].check, .known.one.count] == ["linearizable", 1]'
target 'one = "linearizable/unwritten-value"' 'ok(7)'
hunt_known
expect_json "nor the other way round" 1 '[.causes[].check, .known.one.count] == ["exits", 1]'
target 'one = "log is broken"' 'reads < 3 and ok(nil) or fail("stuck")'
hunt_known
expect_json "no recovery may follow from a known crash" 0 '.known.one.without_progress == 1'
run hunt s.lua --target ./toy.lua:crashes=- --seeds 1 --no-shrink --no-report --json
expect_json "without the crash, it fails" 1 '[.causes[].check] == ["recovers"]'
# harrow does not wait long in a run that has failed, unless that failure is known.
for case in 'log is broken:ok(nil):log' 'linearizable/unwritten-value:ok(7):-'; do
    IFS=: read -r text result crashes <<<"$case"
    target "one = '$text'" "$result" 'digest = function(_, node) return node.id end,'
    run hunt s.lua -t "./toy.lua:crashes=$crashes" --set nodes=2 --set settle=9 --seeds 1 --no-shrink --no-report --json
    expect_json "a known failure ($text) hides no replicas that differ" 1 '.causes | has("recovers/divergent-digests")'
done
target 'all = ""'
expect_refused "an empty text" "toy.lua:3: known: 'all' would match any" hunt s.lua -t ./toy.lua --for 1
target '"log is broken"'
expect_refused "a list of texts" "known.* not a list" hunt s.lua -t ./toy.lua --for 1

target ''
run hunt s.lua --target ./toy.lua:crashes=log --time 80000 --set rate=500 --set early_stop=false --for 1 -j 1 --json
expect_json "--for ends a seed, which then does not count" 2 '[.cut_seeds, .seeds_run, .seeds_failed] == [[1], 0, 0]'
expect_json "and says so" 2 'any(.notes[]; .id == "batch/cut-seeds")'

# The second start of this node lasts until the hunt is interrupted.
cat >slow.sh <<'END'
echo >>"$1/runs"
[ "$(wc -l <"$1/runs")" -lt 2 ] || while :; do /bin/true; done
exec sleep 1000
END
target '' 'ok(7)' 'coverage = { programs = { "sleep" } },'
sed -i 's/node.sh/slow.sh/' toy.lua
"$harrow" hunt s.lua --target ./toy.lua --seeds 1 --out stopped >out.txt 2>&1 &
# shellcheck disable=SC2317
runs_again() { [ "$(wc -l <runs)" -ge 2 ]; }
await runs_again
kill $!
wait $! || true
expect_says "a hunt that is interrupted in a second run keeps the failure" "$(cat out.txt)" '^why +linearizable'
expect_none "and compares the runs with nothing" "$(grep -E 'differ' out.txt || true)"

target ''
cat >long.lua <<'END'
return { nodes = 1, time = 60, settle = 2, min_ops = 1, workload = register { rate = 2, mix = { read = 1 } },
  nemesis = { every { min = 0.2, max = 0.2, duration = 0.1, fault = process.pause(1) },
    every { min = 5, max = 5, duration = 0.5, fault = process.terminate(1) },
    every { min = 0.3, max = 0.3, duration = 0.1, fault = clock.drift(1) } } }
END
run run long.lua --target ./toy.lua --seed 1 --no-report --json
cause=$(field cause_id <out.txt)
shrink_into small.lua shrink last --runs 6 --no-report --json
expect_json "a few runs of shrinking leave only the nemesis that matters" 0 '.faults == 1'
# Shrinking may also move the fault forward, and the violation with it.
first_exit=$(grep -om1 'n1 at [0-9.]*' small.lua | head -1 | cut -d' ' -f3)
length=$(grep -om1 ' time = [0-9.]*' small.lua | cut -d' ' -f4)
expect "and the time up to the violation" awk "BEGIN { exit !($length < 8 && $length < $first_exit + 2) }"
run run small.lua --no-report --json
expect_json "with the same cause" 1 ".cause_id == \"$cause\""
finish
