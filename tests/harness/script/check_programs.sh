#!/usr/bin/env bash
# Checks that are programs: their input and answers, the commands that start them, and where they are found.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

cat >h.jsonl <<'END'
{"process":0,"type":"invoke","f":"write","key":"x","value":[1,"a\"b"],"time":1000000010}
{"process":0,"type":"ok","f":"write","key":"x","value":[1,"a\"b"],"time":2000000020}
{"process":1,"type":"invoke","f":"odd\"name","value":null,"time":3000000030}
END
run check h.jsonl --program 'cat >input.jsonl; echo "{\"verdict\":\"valid\",\"cause\":null}"'
expect_status "a program checks a file" 0
expect_same "it gets each operation" "$(jq -c '[.index, .f, .key, .argument, .status]' input.jsonl | paste -sd ' ')" \
    '[1,"write","x",[1,"a\"b"],"ok"] [2,"odd\"name",null,null,"pending"]'
expect_same "with all fields" "$(jq -r 'keys_unsorted | join(" ")' input.jsonl | uniq)" \
    'index process node f key argument result status error intended invoked completed final'
expect_says "and exact times" "$(paste -sd ' ' input.jsonl)" '"completed":[0-9]\.0000000[12]0,.*"completed":null'

answers() { run check h.jsonl --program "printf '%s' '$1'" "${@:2}"; }
answers '{"verdict":"invalid","cause":"c","message":"first\nsecond","operations":[2,1,2]}' --json
expect_same "a violation has its message and its operations" \
    "$(jq -c '[.verdict, .detail, .ops, (.explanation | test("second.*write"; "p"))]' out.txt)" \
    '["invalid","first",[0,1],true]'
answers '{"verdict":"unknown","message":"too hard"}'
expect_said "it may be undecided" 2 'program: too hard'
while IFS='|' read -r answer reason; do
    answers "$answer"
    expect_said "the answer '$answer' gives unknown" 2 "^why .*$reason"
done <<'END'
|must print one JSON object
hello|must print one JSON object.*hello
{"verdict":"valid"} {"verdict":"valid"}|must print one JSON object
{"verdict":"fine"}|must give `verdict`
{"verdict":"invalid","cause":3}|must give `cause`
{"verdict":"invalid","ops":[1]}|a field other than
{"verdict":"invalid","operations":["1"]}|list of indices
{"verdict":"invalid","operations":[0]}|named the operation 0
{"verdict":"invalid","operations":[3]}|named the operation 3
END
run check h.jsonl --program 'echo "{\"verdict\":\"valid\"}"; echo one >&2; echo two >&2; exit 3'
expect_said "a failure counts for more than an answer" 2 'exited with status 3.*two' '^one$'
# shellcheck disable=SC2016 # the program's shell expands it
run check h.jsonl --program 'kill -KILL $$'
expect_said "a signal gives unknown" 2 'killed by signal 9'
run check h.jsonl --program 'sleep 1000' --deadline 0.05
expect_said "so does the deadline" 2 'ran out of time after 0.05 s'
run check h.jsonl --program yes --quiet
expect_said "and endless output" 2 'printed more than 64 MiB'
expect_refused "a program takes no model" 'cannot be combined' check h.jsonl --program true --model register

awk 'BEGIN { for (i = 0; i < 10000; i++)
    printf "{\"process\":0,\"type\":\"%s\",\"f\":\"read\",\"value\":null}\n", i % 2 ? "ok" : "invoke" }' >big.jsonl
run check big.jsonl --program 'head -c 1000000 /dev/zero >&2; echo "{\"verdict\":\"valid\"}"'
expect_status "a program may print much and read nothing" 0

echo 'return function(history) return false, "saw " .. #history, { 1 } end' >own.lua
run check h.jsonl --model own.lua
expect_said "--model takes a check function" 1 'own: saw 2' 'write'
echo 'return check("c", { argv = { "true" } })' >program.lua
expect_refused "but starts no program" 'must return' check h.jsonl --model program.lua

scenario() { # DEFINITION
    echo "return { nodes = 3, time = 1, min_ops = 1, workload = register { rate = 10 },
      checks = { check('ledger', $1) } }" >project/s.lua
}
mkdir -p project/tests
for definition in '{ argv = "check" }' '{ argv = {} }' '{ argv = { 1 } }' '{ argv = { "x" }, timout = 1 }'; do
    scenario "$definition"
    expect_refused "$definition is refused" 's.lua:2: .*(argv|timeout)' run project/s.lua
done
scenario '{ argv = { "./missing" } }'
run run project/s.lua --no-report
expect_said "a missing program gives unknown" 2 'could not start'
scenario '{ argv = { "sh", "-c", "echo first >&2; echo last >&2; exit 1" } }'
run run project/s.lua --json
id=$(jq -r .run out.txt)
run show last
expect_says "a stored run has the output of a failed program" "$(cat out.txt)" '^ +first$'
expect "and so has its page" grep -q '^first$' "store/$id/report.html"

# The cause depends on the history, so shrinking must keep two writes although one write fails, too.
cat >project/check <<'SCRIPT'
#!/bin/sh
echo >>started
exec awk -F '[:,]' '/"f":"write"/ && count < 2 { ops = ops (count++ ? "," : "") $2 }
    END { printf "{\"verdict\":\"%s\",\"cause\":\"%s\",\"message\":\"no writing\",\"operations\":[%s]}\n",
        count ? "invalid" : "valid", count == 2 ? "two writes" : "one write", ops }'
SCRIPT
chmod +x project/check
cause='ledger/violation: two writes'
scenario '{ argv = { "./check" } }'
run run project/s.lua --seed 1 --json
id=$(jq -r .run out.txt)
expect_same "a program decides a run" "$status $(jq -r .cause_id out.txt)" "1 $cause"
expect "the page shows its operations" grep -q 'The offending operations' "store/$id/report.html"

rm project/started
run show "$id"
expect_says "and so does harrow show" "$(cat out.txt)" '^ +0\.[0-9]+ .* write +k'
run check "$id"
expect_said "harrow check says that it keeps the result" 1 '^note .*check programs keep their results'
run check "$id" --model own.lua
expect_said "a check function checks a stored run" 1 'own: saw [0-9]+'
cp -r "store/$id" copy
rm copy/facts.json.gz
for command in "report $id" "report $id --latency" "convert $id" "check store/$id/history.jsonl" runs 'check copy' \
    'show copy' 'report copy'; do
    read -ra words <<<"$command"
    run "${words[@]}"
    expect "harrow ${command//$id/RUN} starts no program" test "$status" -le 2 -a ! -e project/started
done
run check "$id" --program project/check
expect_said "--program starts it" 1 'two writes|no writing'

cd project/tests || exit
run replay "$id" --out ../../store
expect_said "a replay finds it from another directory" 1 'no writing'
cd ../.. || exit
run hunt project/s.lua --seeds 1..2 --jobs 1 --json
expect_says "a hunt finds the cause" "$(cat out.txt)" "$cause"
run run "$(jq -r '.. | .smallest? // empty' out.txt)" --no-report --json
expect_same "the shrunk scenario finds the program" "$(jq -r .cause_id out.txt)" "$cause"
run shrink "$id" --write project/tests/test.lua --runs 12 --jobs 1 --no-report
mv project moved
run test moved/tests --jobs 1
expect_said "a regression test moves with its project, and fails a suite" 1 'two writes|no writing'
finish
