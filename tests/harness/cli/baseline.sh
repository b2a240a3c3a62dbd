#!/usr/bin/env bash
# A wrong or empty baseline never passes. suite.sh tests what counts as a regression, and old_baselines.sh tests the
# baselines of earlier releases.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

scenario() { # FILE, milliseconds of latency
    echo "return { nodes = 3, time = 3, min_ops = 1, workload = register { rate = 50 },
        network = { latency = 0.001 * $2 } }" >"$1"
}
suite() { run test --seeds 1..8 "$@"; }
regressions() { # prints the rows without a footnote that got worse, as "block: label: baseline now"
    awk -F '  +' '/^[a-z]/ { block = $0 }
        /^  [a-z].*(\+[0-9.]+ (%|ms)|-[0-9.]+ pts)$/ { print block ": " $2 ": " $3, $4 }' out.txt
}
expect_regression() { expect_says "$1" "$status $(regressions | xargs)" "^1 .*$2"; } # WHAT, a pattern of its row

mkdir -p project/{speed,figures}
cd project
scenario speed/a.lua 1
suite speed --baseline figures/new.json --junit junit.xml --json
expect_json "a first recording passes, and compares nothing" 0 '.baseline == {compared: 0, recorded: 1}'
expect_says "JUnit does not call it passed" "$(cat junit.xml)" '<skipped message="recorded from 8 runs; nothing was'
expect_says "its key is relative to the file" "$(cat figures/new.json)" '"\.\./speed/a.lua on raft in the sim world"'
sed '/"format"/d; s|"\.\./speed|"speed|' figures/new.json >figures/old.json
sed "s|\"speed|\"$PWD/speed|" figures/old.json >figures/absolute.json
cp -r figures before

sed 's/"model"/"other"/' figures/new.json >figures/first.json
suite speed --baseline figures/first.json
expect_says "availability is not compared with an earlier release's" "$status ${out//$'\n'/ }" \
    '^0 .*Not compared, .*p99, availability'
suite speed --baseline figures/first.json --update-baseline
suite speed --baseline figures/first.json
expect "until it is recorded again" [ "$status $(grep -ci 'not compared' out.txt)" = "0 0" ]
rm figures/first.json

scenario speed/a.lua 20
for file in new old; do
    suite speed --baseline figures/$file.json
    expect_status "the $file file finds a regression" 1
    cd speed
    suite a.lua --baseline ../figures/$file.json
    expect_status "also from another directory" 1
    cd ../..
    suite "$PWD/project/figures/../speed/" --baseline project/figures/$file.json
    expect_status "and by another path" 1
    cd project
done
suite "$PWD/speed" --baseline figures/absolute.json
expect_status "so does an old file with absolute paths" 1

scenario speed/b.lua 1
suite speed/b.lua --baseline figures/new.json --junit junit.xml
expect_status "a file in which no test matches is unknown" 2
expect_says "harrow says what the file has, and what to do" "$out" 'such as "../speed/a.lua on raft.*--update-baseline'
expect_says "so does JUnit" "$(cat junit.xml)" '<error .*has no test &quot;../speed/b.lua'
suite speed/a.lua --baseline figures/new.json --target multipaxos
expect_status "another target is no match" 2
{ echo '-- harrow: --seed 1' && cat speed/a.lua; } >pinned.lua
run test pinned.lua --baseline figures/none.json
expect_status "a suite that can record nothing is unknown" 2
sed 's/min_ops = 1/min_ops = 9999/' speed/b.lua >speed/a.lua
suite speed/a.lua --baseline figures/new.json --max-unknown 100
expect_status "and so is one without a valid run" 2
sed "s/min_ops = 1,/& checks = { check('parity', function(h) return #h % 2 == 0 end) },/" speed/b.lua >mixed.lua
suite mixed.lua --baseline figures/mixed.json --junit junit.xml
expect "a test with valid and invalid runs is not recorded" \
    between "$([ -e figures/mixed.json ] || grep -c '<failure' junit.xml)" 1 7
expect "none of this changes a file" diff -r figures before

scenario speed/a.lua 1
echo '{"tests": {"speed/a.lua on raft in the sim world": {}}}' >empty.json
suite speed/a.lua --baseline empty.json
expect_status "a test without figures in the file is unknown" 2
for file in new old; do
    suite speed --baseline figures/$file.json --json
    expect_json "a new test is added to the $file file" 0 '.baseline == {compared: 1, recorded: 1}'
    cd speed
    suite . --baseline ../figures/$file.json --json
    expect_json "and compared from then on" 0 '.baseline == {compared: 2, recorded: 0}'
    cd ..
done

scenario few.lua 3
suite few.lua --baseline few.json
expect_none "enough clients need no note" "$(grep 'too few clients' out.txt)"
suite few.lua --baseline few.json --set clients=1
expect_run "a regression says that the clients were too few" 1 'too few clients in 8 of 8 runs'
suite few.lua --baseline few.json --set clients=1 --update-baseline
expect_run "and so does a recording" 0 'too few clients in 8 of 8 runs'

scenario red.lua 1
suite red.lua --baseline red.json --out gone
rm -r gone
scenario red.lua 3
suite red.lua --baseline red.json --out "new store"
expect_status "a regression fails" 1
expect "and its test is never called valid" [ "$(grep -cw valid out.txt)" -eq 0 ]
expect_regression "both values are named" 'no fault: write p50, ms: [0-9.]+ [0-9.]+'
read -r before after < <(regressions | sed -n 's/^whole run: p50, ms: //p')
eval "run $(sed -n 's/^ *harrow \(report .*\)/\1/p' out.txt)"
expect_status "the printed command works, without the store of the recording" 0
expect "and shows typical runs of both" [ "$(grep -A 1 '^all ' out.txt |
    awk -v a="$after" -v b="$before" '($2 / (NR == 1 ? a : b) - 1) ^ 2 < 0.01' | wc -l)" -eq 2 ]
title='<h1><span class="chip invalid">[a-z]*</span> [A-Z][a-z]* p50: [0-9.]* to [0-9.]* ms'
table='>baseline</th>.*>no fault</th>.*>write p99, ms</td>.*<td class="r bad">\+'
expect_says "its page is red, and has the regression" "$(tr -d '\n' <"$(sed -n 's/^report  *//p' out.txt)")" \
    "$title.*Against the baseline.*$table"
expect_says "so has the index, with the command" "$(tr -d '\n' <"new store/index.html")" \
    "$title.*$table.*<code>harrow report --latency"
jq '.tests[].latency_p50 |= [null] + .' red.json >null.json
suite red.lua --baseline null.json
expect_run "a null hides no regression" 1 'whole run +p50, ms[0-9. ]+\+[0-9]+ %  \[1\].*\[1\] .* not numbers'
scenario red.lua 0.5
suite red.lua --baseline red.json --json
expect_json "an improvement passes" 0 '.baseline.compared == 1 and .verdict == "valid"'
scenario red.lua 3
sed -i 's/"model": [0-9]*/"model": 1/' red.json
suite red.lua --baseline red.json
expect_says "another model is named" "$status ${out//$'\n'/ }" '^1 .*from another model.*with --update-baseline'

echo "return { nodes = 3, time = 4, min_ops = 1, workload = register { rate = 50, mix = { read = 4, write = 1 } },
    nemesis = function(c) sleep(2) c:during(process.kill('leader'), 1) end }" >reads.lua
suite reads.lua --baseline reads.json
suite reads.lua --baseline reads.json --set sync=0.01
expect_regression "slow writes cannot hide among reads and failovers" 'no fault: write p50'
expect_none "no row appears twice" "$(regressions | cut -d : -f 1,2 | sort | uniq -d)"
suite reads.lua --baseline reads.json --set election_timeout=0.8 --junit junit.xml
expect_regression "a failover belongs to the block of its fault" 'kill, leader: failover, ms'
expect_none "and only to that" "$(regressions | grep '^all faults\|^whole run: failover')"
expect_says "it is the title" "$(cat junit.xml)" '<failure [^>]*message="Failover: [0-9]+ to [0-9]+ ms"'
jq 'del(.tests[].table)' reads.json >pooled.json
suite reads.lua --baseline pooled.json --set election_timeout=0.8
expect_regression "a baseline without blocks has all faults together" 'all faults: read p99.*whole run: failover'
jq '.tests[].table[] |= if .kind == "fault" then .values |= .[:3] else . end' reads.json >rare.json
suite reads.lua --baseline rare.json --set sync=0.01 --set election_timeout=0.8
expect_regression "these stand in for a rare block" 'no fault: write p50.*all faults: read p99.*whole run: failover'
expect_none "but no row appears twice" "$(regressions | cut -d : -f 1,2 | sort | uniq -d)"
jq '.tests[] |= with_entries(if .key | test("^fault_|^failover") then .value |= (.[:3] | map(. / 2)) else . end)' \
    rare.json >rarer.json
suite reads.lua --baseline rarer.json
expect_run "a rare fault does not make a suite unknown" 0 'Too few runs had "kill, leader"'
jq 'walk(if type == "object" and has("model") then .model = 5 | .failover_median |= map(. / 3) else . end)' \
    reads.json >model5.json
suite reads.lua --baseline model5.json
expect_run "a corrected metric proves no regression" 0 \
    'Not compared, [^:]*: availability, failover, the fraction within the deadline;'
suite reads.lua --baseline model5.json --set sync=0.01
expect_regression "and hides none in another metric" 'no fault: write p50'
sed -i 's/"model": [0-9]*/"model": 4/' reads.json
suite reads.lua --baseline reads.json
expect_run "with faults, the median of model 4 is not compared" 0 'not compared, [^:]*: p50'

outage() { # FILE, when all nodes die, and for how long
    echo "return { nodes = 3, time = 40, min_ops = 1, workload = register { rate = 30 }, nemesis = function(c)
        sleep($2) c:during(process.kill('all'), $3) end }" >"$1"
}
outage down.lua 10 0.5
suite down.lua --baseline down.json
outage down.lua 10 1.8
suite down.lua --baseline down.json
expect_regression "availability is compared as downtime" 'availability, %: 9[78]'
suite down.lua --baseline down.json --set latency=0.05
expect_regression "slow links do not raise the deadline of a baseline" 'availability, %: 9[78][.0-9]* [1-8]'
sed -i 's/min_ops = 1,/& checks = { latency { p50 = 0.777 } },/' down.lua
suite down.lua --baseline down.json
expect_regression "nor does a new limit" 'availability, %: 9[78].*within 50 ms'
run report --latency last --json
expect_json "also in the report of the typical run" 0 '(.latency[0].late_after_ms | round) == 50'
suite down.lua --baseline limit.json
sed -i 's/0.777/0.888/' down.lua
suite down.lua --baseline limit.json
expect_same "a new baseline has the limit as its deadline, and keeps it" "0 777000000" \
    "$status $(jq '.tests[].late_after_ns' limit.json)"
outage down.lua 10 0.5
suite down.lua --baseline down.json --set late_after=10
expect_run "a higher threshold is no improvement" 2 'Availability, .* were not compared: .*--set late_after=0.05,'

echo 'local seconds = param("slow", 1)
return { nodes = 3, time = 10, workload = register { rate = 200, clients = 100 }, client = { late_after = 0.1 },
  nemesis = function(c) sleep(2) c:during(network.delay { by = 0.06 }, seconds) end }' >slow.lua
suite slow.lua --baseline slow.json
suite slow.lua --baseline slow.json --set slow=3
expect_regression "a longer slow phase is a regression" 'whole run: within 100 ms, %: (89|90)[.0-9]* (68|69|70)'

run test down.lua --baseline three.json --seeds 1..3
expect_run "recording says that there are too few seeds" 0 'too few to tell a regression from noise'
run test down.lua --baseline three.json --seeds 1..3 --set sync=0.004
expect_same "and a comparison says so once" "2 1" "$status $(grep -c 'at least 8 runs' out.txt)"

outage down.lua 10 100
suite down.lua --baseline down.json
expect_says "an outage until the end counts in the latencies" "${out//$'\n'/ }" \
    'whole run +p50, ms +[0-9.]+ +[0-9]{4,5} .*are lower bounds'
eval "run $(sed -n 's/^ *harrow \(report .*\)/\1/p' out.txt)"
expect_said "and in the report" 0 '^all +\([0-9]{4,5}\)' 'This is a lower bound'
outage end.lua 10 100
same=(end.lua --time 12)
run run "${same[@]}" --target zab --seed 1 --no-report
run report --latency last --json
p99=$(jq -r '.latency[0].groups[0] | "\(.ms.p99 | round) \(.at_least.p99)"' out.txt)
run compare "${same[@]}" --targets zab,raft --seeds 1..1 --json
expect_same "a comparison has the report's p99" "${p99% *}" "$(jq 'first(.targets[0].figures[] |
    select(.metric == "latency_p99" and (.operation // "") == "")).median | round' out.txt)"
expect_says "with the unsent operations, though no client was late before" "$p99" '^[12][0-9]{3} true'
finish
