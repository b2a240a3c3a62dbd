#!/usr/bin/env bash
# A wrong or empty baseline never passes. suite.sh tests what counts as a regression, and old_baselines.sh tests the
# baselines of earlier releases.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

scenario() { # FILE, milliseconds of latency
    echo "return { nodes = 3, time = 3, min_ops = 1, workload = register { rate = 50 },
        network = { latency = 0.001 * $2 } }" >"$1"
}
suite() { run test --seeds 1..8 "$@"; }

mkdir -p project/{speed,figures}
cd project
scenario speed/a.lua 1
suite speed --baseline figures/new.json --junit junit.xml
expect_status "a first recording passes" 0
expect_says "and its last lines say so" "$(tail -n 2 out.txt)" 'new.json: nothing was compared; recorded 1 test$'
expect_says "JUnit does not call it passed" "$(cat junit.xml)" '<skipped message="recorded from 8 runs; nothing was'
expect_says "its key is relative to the file" "$(cat figures/new.json)" '"\.\./speed/a.lua on raft in the sim world"'
sed '/"format"/d; s|"\.\./speed|"speed|' figures/new.json >figures/old.json
sed "s|\"speed|\"$PWD/speed|" figures/old.json >figures/absolute.json
cp -r figures before

sed 's/"model"/"other"/' figures/new.json >figures/first.json
suite speed --baseline figures/first.json
expect_says "availability is not compared with an earlier release's" "$status ${out//$'\n'/ }" \
    '^0 .*not compared, .*latency_p99, availability'
suite speed --baseline figures/first.json --update-baseline
suite speed --baseline figures/first.json
expect "until it is recorded again" [ "$status $(grep -c 'not compared' out.txt)" = "0 0" ]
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
    suite speed --baseline figures/$file.json
    expect_says "a new test is added to the $file file" "$out" 'compared 1 of its 2 tests; recorded 1 test'
    cd speed
    suite . --baseline ../figures/$file.json --json
    expect_says "and compared from then on" "$status $(xargs <out.txt)" '^0 .*baseline: \{ compared: 2, recorded: 0'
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
expect_says "both values are named" "$out" 'latency_p50 went from [0-9.]+ to [0-9.]+ ms'
expect "the model is not blamed" [ "$(grep -c 'another model' out.txt)" -eq 0 ]
read -r before after < <(awk '$1 == "latency_p50" { print $4, $6 }' out.txt)
eval "run $(sed -n 's/^ *harrow \(report .*\)/\1/p' out.txt)"
expect_status "the printed command works, without the store of the recording" 0
expect "and shows typical runs of both" [ "$(grep -A 1 '^all ' out.txt |
    awk -v a="$after" -v b="$before" '($4 / (NR == 1 ? a : b) - 1) ^ 2 < 0.01' | wc -l)" -eq 2 ]
expect_says "its page has the baseline and the regression" "$(tr -d '\n' <"$(sed -n 's/^report  *//p' out.txt)")" \
    'Against the baseline.*<small>baseline</small>.*latency_p99 went from [^<]*a regression'
expect_says "the index has each regression, and the command" "$(cat "new store/index.html")" \
    'latency_p50 went.*latency_p99 went.*<code>harrow report --latency'
jq '.tests[].latency_p50 |= [null] + .' red.json >null.json
suite red.lua --baseline null.json
expect_run "a null hides no regression" 1 'latency_p50: left out 1 value.* latency_p50 went[^:]*: a regression'
sed -i 's/"model": [0-9]*/"model": 1/' red.json
suite red.lua --baseline red.json
expect_says "another model is named" "$status ${out//$'\n'/ }" '^1 .*from another model.*with --update-baseline'

echo "return { nodes = 3, time = 4, min_ops = 1, workload = register { rate = 50, mix = { read = 4, write = 1 } },
    nemesis = function(c) sleep(2) c:during(process.kill('leader'), 1) end }" >reads.lua
suite reads.lua --baseline reads.json
suite reads.lua --baseline reads.json --set sync=0.01
expect_run "slow writes cannot hide among reads and failovers" 1 'calm_latency_p50 of write went[^:]*: a regression'
jq 'walk(if type == "object" and has("model") then .model = 5 | .failover_median |= map(. / 3) else . end)' \
    reads.json >model5.json
suite reads.lua --baseline model5.json
expect_run "a corrected metric proves no regression" 0 \
    'not compared, [^:]*: availability, failover_median, served_in_time;'
suite reads.lua --baseline model5.json --set sync=0.01
expect_run "and hides none in another metric" 1 'calm_latency_p50 of write went[^:]*: a regression'
sed -i 's/"model": [0-9]*/"model": 4/' reads.json
suite reads.lua --baseline reads.json
expect_run "with faults, the median of model 4 is not compared" 0 'not compared, [^:]*: latency_p50'

outage() { # FILE, when all nodes die, and for how long
    echo "return { nodes = 3, time = 40, min_ops = 1, workload = register { rate = 30 }, nemesis = function(c)
        sleep($2) c:during(process.kill('all'), $3) end }" >"$1"
}
outage down.lua 10 0.5
suite down.lua --baseline down.json
outage down.lua 10 1.8
suite down.lua --baseline down.json
expect_says "availability is compared as downtime" "$out" 'availability went from 9[78].* more downtime: a regression'
suite down.lua --baseline down.json --set latency=0.05 --json
expect_says "slow links do not raise the threshold of a baseline" "$out" 'availability went from 9[78][.0-9]* to [1-8]'
outage down.lua 10 0.5
suite down.lua --baseline down.json --set late_after=10
expect_run "a higher threshold is no improvement" 2 'availability was not compared: .*--set late_after=0.05,'

echo 'local seconds = param("slow", 1)
return { nodes = 3, time = 10, workload = register { rate = 200, clients = 100 }, client = { late_after = 0.1 },
  nemesis = function(c) sleep(2) c:during(network.delay { by = 0.06 }, seconds) end }' >slow.lua
suite slow.lua --baseline slow.json
suite slow.lua --baseline slow.json --set slow=3
expect_run "a longer slow phase is a regression" 1 'served_in_time went from (89|90)[.0-9]* to (68|69|70)[^:]*: a regr'

run test down.lua --baseline three.json --seeds 1..3
expect_run "recording says that there are too few seeds" 0 'too few to tell a regression from noise'
run test down.lua --baseline three.json --seeds 1..3 --set sync=0.004
expect_same "and a comparison says so once" "2 1" "$status $(grep -c 'at least 8 runs' out.txt)"

outage down.lua 10 100
suite down.lua --baseline down.json
expect_says "an outage until the end counts in the latencies" "${out//$'\n'/ }" \
    'latency_p50 went from [0-9.]+ to [0-9]{4,5} ms.*are lower bounds'
eval "run $(sed -n 's/^ *harrow \(report .*\)/\1/p' out.txt)"
expect_says "and in the report" "$out" '^all +[0-9]+ +[0-9]+ +[0-9]{4,5}\+'
outage end.lua 10 100
same=(end.lua --time 12 --set fixed_arrivals=true)
run run "${same[@]}" --target zab --seed 1
run report --latency last
p99=$(awk '$1 == "all" { print $6 }' out.txt)
run compare "${same[@]}" --targets zab,raft --seeds 1..1 --verbose
expect "a comparison has the report's p99" [ "$(awk '$1 $2 == "latencyp99," { print $4 }' out.txt)" = "$p99" ]
expect_says "with the unsent operations, though no client was late before" "$p99" '^[12][0-9]{3}\+'
finish
