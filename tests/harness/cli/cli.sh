#!/usr/bin/env bash
# The program end to end, as a person or a CI job uses it: exit statuses, the lines that scripts depend on, stored runs
# after kill -9, hunting, replaying, and the message for each kind of mistake. HARROW names the program.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

mkdir empty

cat >calm.lua <<'LUA'
return {
  doc = "Nothing happens.",
  nodes = 3,
  time = 5,
  min_ops = 10,
  workload = register { keys = 2, clients = 4, rate = 50 },
  checks = { linearizable() },
}
LUA
cat >starved.lua <<'LUA'
return { nodes = 3, time = 5, min_ops = 1000000, workload = register { keys = 2, clients = 4, rate = 50 } }
LUA
cat >long.lua <<'LUA'
return { nodes = 3, time = 80000, min_ops = 10, workload = register { keys = 50, clients = 4, rate = 100 } }
LUA
cat >wrong.lua <<'LUA'
return {
  nodes = 3,
  workload = register { keys = 2, clients = 4, rate = "fast" },
}
LUA
printf 'return {\n  nodes = = 3,\n}\n' >syntax.lua
cat >fails.lua <<'LUA'
return {
  nodes = 3,
  time = 5,
  workload = register { keys = 2, clients = 4, rate = 50 },
  nemesis = function(cluster)
    sleep(1)
    cluster:no_such_thing()
  end,
}
LUA

run run calm.lua --seed 7
expect_status "a run without faults is valid: status 0" 0
expect "the report is there" [ -s "$(sed -n 's/^report *//p' <<<"$out")" ]
expect "no colours outside a terminal" [ "${out/$'\033'/}" = "$out" ]
expect "a run outside a terminal is silent on standard error" [ -z "$err" ]

run run calm.lua --time 1 --no-report --json
expect_json "a run without a seed draws one and prints it first" 0 ".seed == $(sed -n '1s/^seed //p' err.txt)"

run run starved.lua --seed 1 --no-report --json
expect_json "a starved run is unknown, because of its load" 2 \
    '.verdict == "unknown" and [.checks[] | select(.verdict != "valid").name] == ["load"]'

run run calm.lua --seed 7 --json
expect_json "run --json keeps the status, and has the result" 0 '
    [.scenario, .target, .world, .seed, .mutant, .verdict, .faults] == ["calm.lua", "raft", "sim", 7, null, "valid", 0]
    and all(.run, .checks, .ops, .virtual_seconds, .wall_seconds, .events; . != null)'
expect_json "the trace hash is 16 hexadecimal digits" 0 '.trace_hash | test("^[0-9a-f]{16}$")'
expect_says "with --json the lines for people are on standard error" "$err" '^verdict +valid$'
first_hash=$(field trace_hash <out.txt)
first_run=$(field run <out.txt)
run run calm.lua --seed 7 --json --no-report
expect_json "the same seed gives the same trace" 0 ".trace_hash == \"$first_hash\""
run run calm.lua --seed 8 --json --no-report
expect_json "another seed gives another trace" 0 ".trace_hash != \"$first_hash\""

run runs
expect_says "runs lists what ran" "$out" "^$first_run +valid +raft +7 "
run runs --json
expect_json "also as JSON" 0 "any(.[]; .run == \"$first_run\" and .verdict == \"valid\" and .seed == 7)"
cp calm.lua unique.lua # two runs of one scenario in one second can share all but the last digit
run run unique.lua --seed 7 --no-report
run show unique-2 --verbose
expect_status "a run is found by the start of its id" 0
expect_says "show prints the checks" "$out" '^ +linearizable +valid'
expect_says "show prints latencies" "$out" '^write +[0-9]+'
run show last --ops all
expect_says "show --ops all lists every operation" "$out" '^all [0-9]+ of [0-9]+ operations'
expect_refused "a prefix that matches several runs is refused" 'calm-' show calm-
expect_refused "an unknown run is refused" 'nosuch' show nosuch
run check "$first_run"
expect_status "check judges a stored run" 0
run convert "$first_run"
expect_status "convert writes a stored run" 0
run report "$first_run"
expect_status "report builds a run's report again" 0
history=store/$first_run/history.jsonl
expect "the run's folder holds history.jsonl" [ -s "$history" ]
run check "$history" --model cas-register
expect_status "check judges an exported history" 0
run check "$history" --json
expect "check --json is JSON" is_json <out.txt

run replay "$first_run"
expect_status "a replay has the verdict of the run" 0
expect_says "a replay is the same run" "$out" "^hash +$first_hash, the same as in the stored run"
expect "a replay leaves trace.txt" [ -s "store/$first_run/trace.txt" ]
run replay "$first_run" --trace copy.txt
expect "--trace names another file for the trace" cmp -s copy.txt "store/$first_run/trace.txt"
expect_refused "a trace that cannot be written" 'cannot write the trace no/such.txt' \
    replay "$first_run" --trace no/such.txt
if command -v sqlite3 >/dev/null; then
    sqlite3 store/harrow.db "UPDATE runs SET trace_hash = 12345 WHERE run = '$first_run'"
    run replay "$first_run"
    expect_status "a replay that differs from the stored run ends with 255" 255
    sqlite3 store/harrow.db "INSERT INTO checks
        SELECT id, 99, 'complete', 'unknown', 'interrupted at 1.0 s', '[]' FROM runs WHERE run = '$first_run'"
    run replay "$first_run"
    expect_says "an interrupted run is not compared, whichever check decided it" "$out" '^hash .*not compared'
else
    skip "a replay that differs from the stored run ends with 255 (no sqlite3)"
fi

cat >stale.jsonl <<'JSON'
{"process":0,"type":"invoke","f":"write","key":"x","value":1,"time":10}
{"process":0,"type":"ok","f":"write","key":"x","value":1,"time":20}
{"process":1,"type":"invoke","f":"write","key":"x","value":2,"time":30}
{"process":1,"type":"ok","f":"write","key":"x","value":2,"time":40}
{"process":0,"type":"invoke","f":"read","key":"x","value":null,"time":50}
{"process":0,"type":"ok","f":"read","key":"x","value":1,"time":60}
JSON
run check stale.jsonl --model register
expect_status "a stale read is invalid: status 1" 1
expect_says "and the verdict says so" "$out" '^verdict +invalid$'
expect_says "and shows where the longest valid order ends" "$out" 'read -> 1 by client 0 +would return 2, not 1$'
run check stale.jsonl --model register --html stale.html
expect_status "--html does not change the status" 1
expect "the page is there, whole" grep -q '</html>' stale.html
expect "the page says what was left over" grep -q 'would return 2, not 1' stale.html
expect "the page loads nothing" [ "$(grep -Ec 'https?://|<link|src=' stale.html)" -eq 0 ]
expect "the page is small" [ "$(wc -c <stale.html)" -lt 30000 ]
run check stale.jsonl --model register --html nowhere/stale.html
expect_status "a page that cannot be written: status 254" 254
expect_says "and an error that names it" "$err" 'cannot write nowhere/stale.html: No such file'
if [ -w /dev/full ]; then
    run check stale.jsonl --model register --html /dev/full
    expect_says "a full disk is an error" "$err" 'cannot write /dev/full: No space left'
fi
expect_refused "an unknown model is refused" 'harrow models' check stale.jsonl --model nosuch
run check stale.jsonl --consistency sequential
expect_says "--consistency selects a check that supports it" "$out" 'why +rw-register: sequential'
expect_status "a read that is stale by time alone is sequentially consistent: status 0" 0
cat >uncaused.jsonl <<'JSON'
{"process":0,"type":"invoke","f":"write","key":"x","value":1,"time":10}
{"process":0,"type":"ok","f":"write","key":"x","value":1,"time":20}
{"process":0,"type":"invoke","f":"write","key":"y","value":1,"time":30}
{"process":0,"type":"ok","f":"write","key":"y","value":1,"time":40}
{"process":1,"type":"invoke","f":"read","key":"y","value":null,"time":50}
{"process":1,"type":"ok","f":"read","key":"y","value":1,"time":60}
{"process":1,"type":"invoke","f":"read","key":"x","value":null,"time":70}
{"process":1,"type":"ok","f":"read","key":"x","value":null,"time":80}
JSON
run check uncaused.jsonl --consistency causal
expect_status "an effect without its cause is not causal: status 1" 1
expect_says "and the pattern is named" "$out" 'why +rw-register: WriteCOInitRead: not causal'
expect_refused "an unknown consistency model is refused" 'no consistency model "nosuch"' \
    check stale.jsonl --consistency nosuch
expect_refused "a consistency model means nothing to a register" 'rw-register, not to register' \
    check stale.jsonl --model register --consistency causal
printf '{"process":0,"type":"sideways","f":"read","time":5}\n' >bad.jsonl
expect_refused "a history that makes no sense is refused with its line" 'bad.jsonl:1' check bad.jsonl --model register
head -c -30 stale.jsonl >cut.jsonl
run check cut.jsonl --model register
expect_status "a history whose last line is cut short can be checked" 0
expect_refused "check of neither a file nor a run" 'neither a file nor a stored run' check nosuch --out empty/none

cat >model.lua <<'LUA'
-- A register.
local object = {
  init = function() return nil end,
  step = function(value, op)
    if op.f == "write" then return true, op.argument end
    return op.status == "info" or op.result == value, value
  end,
}
return object
LUA
run check stale.jsonl --model model.lua
expect_status "a stale read is invalid by a model in Lua, too" 1
expect_says "and it says at which operation" "$out" 'model.lua allows includes read -> 1 by client 0$'
seq 60000 | awk '{ for (i = 0; i < 2; i++)
    printf "{\"process\":0,\"type\":\"%s\",\"f\":\"write\",\"key\":%d,\"value\":1}\n",
        i ? "ok" : "invoke", $1 }' >keys.jsonl
expect_says "a model's memory does not grow with the square of the keys" \
    "$(ulimit -v 2000000 && "$harrow" check keys.jsonl --model model.lua 2>&1)" '60000 operations on 60000 objects'
sed 's/value, value/value, vallue/' model.lua >broken.lua
run check stale.jsonl --model broken.lua
expect_status "a model that raises an error is unknown" 2
expect_says "and the error has its line" "$out" "broken.lua:6: undeclared global 'vallue'"
expect_refused "a model that is not there is refused" 'the file none.lua does not exist' \
    check stale.jsonl --model none.lua
{
    grep -v '^return' model.lua
    echo 'return { time = 6, workload = register { mix = { read = 1, write = 1 } }, checks = { linearizable(object) } }'
} >own.lua
run run own.lua --seed 1 --no-report --json
expect_json "a scenario judges by a model of its own" 0 'check("linearizable").detail | contains("own.lua")'

head -2 stale.jsonl >single.jsonl
run convert single.jsonl
expect_says "convert counts one operation in the singular" "$err" ', 1 operation$'
run convert stale.jsonl --to edn -o stale.edn
expect_status "convert writes EDN" 0
expect_says "as Jepsen writes it" "$(cat stale.edn)" \
    '^\{:process 0, :type :invoke, :f :write, :value \["x" 1\], :time 10\}$'
run check stale.edn --json
expect_status "check judges EDN" 1
expect_says "and knows it by its content" "$out" '"format": "edn"'
run convert stale.edn
expect "converting back gives the same history" cmp -s stale.jsonl out.txt
printf 'INFO  jepsen.util - %s\n' '0 :invoke :write 1' '0 :ok :write 1' '1 :invoke :read nil' '1 :ok :read nil' \
    >etcd.log
run check etcd.log
expect_status "check judges a log of Jepsen's etcd test" 1
expect_refused "a format that the file does not have" 'etcd.log:1' check etcd.log --format jsonl
expect_refused "an unknown format is refused" 'porcupine-kv' check etcd.log --format xml
expect_refused "convert to a format that is only read" 'jsonl' convert etcd.log --to porcupine-etcd
printf '[{:process 0 :type :invoke :f :read}\n {:process 1 :type :ok :f :read}]' >bad.edn
expect_refused "EDN that makes no sense is refused with its line" 'bad.edn:2: client 1' check bad.edn
printf '[{:process 0 :type :invoke :f :read}\n {:process 0 :type :ok :f :re' >cut.edn
run check cut.edn
expect_says "the truncated end of an EDN file is skipped with a note" "$out" '1 operation; the last line is incomplete'

mkdir -p jepsen/latest/n1
jepsen_event() { # process, type, f, value
    printf '{:process %s, :type :%s, :f :%s, :value %s}\n' "$@"
}
{
    jepsen_event 0 invoke enqueue 1
    jepsen_event 0 ok enqueue 1
    jepsen_event :nemesis info start nil
    jepsen_event 0 invoke enqueue 2
    jepsen_event 0 ok enqueue 2
    jepsen_event 1 invoke dequeue nil
    jepsen_event 1 ok dequeue 2
} >jepsen/latest/history.edn
run check jepsen/latest/
expect_status "the folder of a test of Jepsen's is judged" 0
expect_says "and the detected model is printed" "$out" \
    '^detected format edn, model queue; the operations also fit --model fifo, '
run check jepsen/latest --model fifo-queue
expect_status "a model answers to the name that knossos gave it" 1
expect "and nothing was guessed then" [ "${out/detected/}" = "$out" ]
mkdir empty-test
expect_refused "a folder without a history is refused" 'found no history.edn' check empty-test
sed 's/:enqueue/:leap/' jepsen/latest/history.edn >leap.edn
expect_refused "unsupported operations are named" 'the nearest is queue, which lacks leap' check leap.edn
{
    jepsen_event 0 invoke read nil
    jepsen_event 0 ok read 0
} >zero.edn
run check zero.edn --model cas-register
expect_status "a register holds nothing at first" 1
run check zero.edn --model cas-register --initial 0
expect_status "or what --initial says" 0
expect_refused "a malformed initial value is refused" 'the value "\[0"' check zero.edn --model register --initial '[0'
expect_refused "an initial value is for registers" 'does not apply to mutex' check zero.edn --model mutex --initial 0
printf '0\t:invoke\t:write\t1\n0\t:ok\t:write\t1\n1\t:invoke\t:read\tnil\n1\t:ok\t:read\t2\n' >history.txt
run check history.txt --json
expect_status "a history.txt is judged" 1
expect_says "and known by its content" "$out" '"format": "jepsen-txt"'
expect_says "and the model that was taken is in the JSON" "$out" '"model": "register"'

expect_refused "no command at all" 'harrow run'
expect_refused "an unknown command" 'did you mean "run"' rnu calm.lua
expect_refused "a command that is not there" 'no command "serve"' serve calm.lua
expect_refused "an unknown option" 'did you mean --seed' run calm.lua --sead 3
expect_refused "an option without its value" '--seed N' run calm.lua --seed
expect_refused "a seed that is no number" '--seed .*"x"' run calm.lua --seed x
expect_refused "no scenario" 'SCENARIO' run
expect_refused "a scenario that is not there" 'nosuch.lua' run nosuch.lua
expect_refused "a syntax error names file and line" 'syntax.lua:2' run syntax.lua
expect_refused "a wrong field names file and line" 'wrong.lua:3' run wrong.lua
expect_refused "a nemesis that fails names file and line" 'fails.lua:7' run fails.lua --seed 1
expect_refused "an unknown parameter" 'nosuch' run calm.lua --set nosuch=1
expect_refused "an unknown target" 'nosuch' run calm.lua --target nosuch
expect_refused "an unknown mutant" 'nosuch' run calm.lua --mutant raft/nosuch
expect_refused "an unknown world" '"mars".* local' run calm.lua --world mars
expect_refused "a hunt without a bound" '--seeds .*--for' hunt calm.lua
expect_refused "help for an unknown command" 'harrow help' help nosuch
expect_refused "an unknown benchmark" 'sim, check' bench nosuch
expect "reading commands make no store" [ ! -e empty/none ]
touch file
run run calm.lua --seed 1 --out file/store
expect_says "a store that cannot be made is named" "$err" 'file/store'
expect "a store that cannot be made ends with 254" [ "$status" -eq 254 ]

for list in scenarios targets mutants models; do
    run $list --json
    expect "$list --json is JSON" is_json <out.txt
done
run mutants epaxos/no-union --hunt --for 600 --json
catchers='[.. | objects | .by | strings]'
expect_json "each of the mutants asked for is caught, by an invariant and without the invariants" 0 \
    "$catchers"' == ["dependencies rest on a quorum", "linearizable"]'
run mutants raft/known-leader-refused raft/disturbed-by-the-cut-off --hunt --for 600 --json
expect_json "bugs that cost only time are caught, too" 0 "$catchers"' | map(select(. == "available")) | length == 3'
run mutants raft/no-append-fsync --hunt --for 600 --markdown
expect_says "mutants --hunt --markdown is a table with a row for each" "$out" \
    '^\| R10 \| .raft/no-append-fsync. \| .power-loss. \| seed 1, .*: durable before acknowledged \| seed [0-9]+, '
run mutants epaxos --markdown
expect_says "mutants of one protocol can be listed" "$out" '^\| E1 \| .epaxos/one-ballot. \|'
expect "and no others" [ "$(grep -c raft <<<"$out")" -eq 0 ]
expect_refused "a mutant that is not there" 'raft/nosuch' mutants raft/nosuch
run doctor
expect_says "doctor knows of the store" "$out" '^store +ok'
expect_says "and of all faults of the simulator" "$out" '^sim +ok .*link, .*members, twin, lie$'
for mechanism in local network libpcap clocks syncs fuse realtime etcd nats redis zookeeper; do
    expect_says "doctor knows of $mechanism" "$out" "^$mechanism +(ok|missing) "
done
run doctor --json
expect "doctor --json is JSON" is_json <out.txt
expect_refused "--record needs real processes" 'world local' run calm --record
expect_refused "--record needs real processes" 'world local' test calm --record
expect_refused "a capture has a size" 'pcap-snap' run calm --world local --pcap-snap 5
expect_refused "a hunt in real time refuses --write" 'needs a failure that can be reproduced' \
    hunt calm --world local --seeds 1 --write pinned.lua
expect "and leaves no file" [ ! -e pinned.lua ]
for command in "" run test hunt replay check convert runs show report scenarios targets mutants models doctor bench; do
    # shellcheck disable=SC2086
    run help $command
    [ "$status" -eq 0 ] || not_ok "help $command" "$(evidence)"
done
run --version
expect_says "--version" "$out" '^harrow [0-9]'
if [ -w /dev/full ]; then
    status=0
    "$harrow" help >/dev/full 2>/dev/null || status=$?
    expect_status "output that cannot be written is not success" 255
fi

run hunt list-append --seeds 1..3 --out lists --no-report
expect_status "dependencies between appends and reads: correct code passes" 0
run run list-append --seed 2 --mutant raft/vote-without-log-check --no-invariants --out lists --no-report --json
expect_json "and a planted bug does not" 1 'check("list-append").verdict == "invalid"'

before=$("$harrow" runs | wc -l)
run hunt calm.lua --seeds 1..20 --time 1 -j 2 --json
expect_json "a hunt in which nothing fails has its seeds and their rate" 0 \
    '.seeds_run == 20 and .first_failure_seed == null and .schedules_per_minute > 0'
expect "passing schedules cost no disk" [ "$("$harrow" runs | wc -l)" = "$before" ]

run hunt starved.lua --seeds 1..3 --time 1 --no-report
expect_status "a hunt of unknown runs is not valid: status 2" 2
expect_refused "a hunt in which the script fails" 'fails.lua:7|1' hunt fails.lua --seeds 1..2

mutant=raft/count-duplicate-votes scenario=packet-storm
run hunt "$scenario" --mutant "$mutant" --time 8 --set rate=20 --for 600 -j 2 --json --no-shrink --no-report
expect_json "a hunt catches $mutant on $scenario" 1 '.first_failure_seed == .failures[0].seed'
read -r seed cause < <(jq -r '.failures[0] | "\(.seed) \(.cause_id)"' out.txt)
read -ra replay < <(jq -r '.failures[0].replay' out.txt)
run "${replay[@]:1}" --no-report --json
expect_json "its replay command fails the same way" 1 ".seed == $seed and .cause_id == \"$cause\""

# Nearly every seed finds this bug, so --write needs few runs to measure its rate.
mutant=raft/leader-reads-locally
cat >cut.lua <<'LUA'
return { nodes = 3, time = 2, min_ops = 1, workload = register { keys = 1, clients = 3, rate = 20 },
  nemesis = every { min = 0.8, max = 1, duration = 1, fault = partition.isolate("leader") } }
LUA
run hunt cut.lua --mutant "$mutant" --for 600 -j 2 --json --write found.lua
expect_json "a hunt writes a test for its failure" 1 '.shrinking.file == "found.lua"'
expect "and leaves a trace of it" [ -s "store/$(field run <out.txt)/trace.txt" ]
cause=$(jq -r '.failures[0].cause_id' out.txt)
read -ra shrunk < <(field shrunk <out.txt)
run "${shrunk[@]:1}" --no-report --json
expect_json "the shrunk command fails too" 1 ".cause_id == \"$cause\""
run test found.lua --mutant "$mutant" --json
expect_json "the written scenario fails with the mutant, and test has the command for the seed" 1 \
    '.scenarios[0].failures[0].replay | test("^harrow run found.lua .*--seed")'
run test found.lua --json
expect_json "it passes its seeds with correct code" 0 \
    '.scenarios[0] | .regression.failed_now == 0 and .valid >= .regression.seeds'

run test calm.lua starved.lua --seeds 1..3 -j 2 --time 1 --junit junit.xml --json
expect_json "a suite with an unknown scenario is unknown" 2 \
    '[.scenarios[] | [.scenario, .seeds, .verdict]] == [["calm.lua", 3, "valid"], ["starved.lua", 3, "unknown"]]'
expect_says "junit names the scenarios" "$(cat junit.xml)" 'calm.lua'
expect_refused "a suite with a broken scenario" 'syntax.lua:2' test calm.lua syntax.lua
expect_refused "a folder without a scenario" 'no scenario' test empty

# shellcheck disable=SC2317
recorded() { # store: a hundred operations of the run in it
    local operations
    operations=$("$harrow" show last --out "$1" --json | field operations)
    [ "${operations:-0}" -ge 100 ]
}
"$harrow" run long.lua --seed 5 --out killed >/dev/null 2>&1 &
pid=$!
await recorded killed || true
kill -9 $pid 2>/dev/null || true
wait $pid 2>/dev/null || true
run runs --out killed
expect_says "after kill -9, runs lists the run as interrupted" "$out" '^long-[^ ]+ +interrupted'
run show last --out killed
expect_status "after kill -9, show reads it" 0
run check last --out killed
expect_says "after kill -9, check judges what was recorded" "$out" '^verdict +valid$'
printf '{"process":"nemesis","type":"info","f":"start","time":1}\n' >nothing.jsonl
run check nothing.jsonl
expect_says "a history without operations proves nothing" "$out" '^verdict +unknown$'
expect_status "and says so by its status" 2

"$harrow" run long.lua --seed 5 --out stopped --no-report --json >out.txt 2>err.txt &
pid=$!
await recorded stopped || true
kill -INT $pid
status=0
wait $pid || status=$?
expect_json "an interrupted run is unknown, and says why" 2 \
    'check("complete").verdict == "unknown" and (.why | startswith("complete: interrupted"))'
run runs --out stopped --json
expect_json "what it recorded is stored" 0 'map([.scenario, .verdict]) == [["long", "unknown"]]'

status=0
(trap '' XFSZ; ulimit -f 400; exec "$harrow" run long.lua --time 3000 --seed 5 --out full --no-report) \
    >out.txt 2>err.txt || status=$?
out=$(cat out.txt) err=$(cat err.txt)
expect_status "a store that fails in mid-run makes the run unknown" 2
expect_says "and harrow reports it" "$out" 'not everything is stored|stored: '

finish
