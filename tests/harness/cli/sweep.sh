#!/usr/bin/env bash
# harrow compare --sweep end to end: the values of ranges, the knee of a node whose capacity is known, the verdicts that
# a sweep excuses and those that it does not, the files, and the message for each mistake. HARROW names the program.
# Tier: ci
# shellcheck source=tests/program.bash disable=SC2317
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
# shellcheck source=tests/table.bash
. "$tree/tests/table.bash"

sweep() { run compare "$@"; }
# median FILE VALUE METRIC: from the CSV of a sweep of one parameter on one target
median() { awk -F, -v v="$2" -v m="$3" '$3 == v && $5 == m && !$6 {print $9}' "$1"; }

cat >tiny.lua <<'LUA'
param("x", 0)
param("word", "")
return { nodes = 1, time = 1.5, min_ops = 1, workload = register { clients = 2, rate = 20 } }
LUA
quick=(tiny.lua --targets raft --seeds 1 --time 1.5)
while read -r range values; do
    sweep "${quick[@]}" --sweep "x=$range" --csv
    expect "$range has the values $values" \
        [ "$(awk -F, '$5 == "throughput" {print $3}' out.txt | paste -sd ' ')" = "$values" ]
done <<'TABLE'
100..10000 100 200 500 1000 2000 5000 10000
0.0005..0.03 0.0005 0.001 0.002 0.005 0.01 0.02 0.03
3..7 3 4 5 6 7
0..1 0 0.1 0.2 0.3 0.4 0.5 0.6 0.7 0.8 0.9 1
3..10:2 3 5 7 9
0.1..0.3:0.1 0.1 0.2 0.3
1..8:x2 1 2 4 8
7,-1,1..3,2 -1 1 2 3 7
TABLE

# Each write takes 1 ms of the only node's processor, so it serves 1,000 operations a second.
cat >queue.lua <<'LUA'
return {
  nodes = 1,
  cluster = { write_cost = 0.001, sync = 0 },
  workload = register { keys = 1000, mix = { write = 1 } },
  checks = { linearizable(), latency { p99 = 0.5 } },
}
LUA
sweep queue.lua --targets raft --seeds 1..2 --sweep rate=100,500,2000,4000 --set clients=50 --time 4 --out queue -v
expect "overload is no unfair comparison" [ "$status" -eq 0 ]
expect "the runs that missed the limit are counted" says "$out" '^4 of 8 runs did not meet a limit'
expect "the knee is the last point below the capacity" says "$out" '^raft: knee at (4[5-9]|5[0-4])[0-9] ops/s.* ops/s\.'
expect "the CPU is named as the limit" says "$(unwrapped)" 'limited by a CPU, which is 100 % busy'
expect_row "the table marks overload" 'no fault' 4000 '^[0-9]+ \([0-9]+\) \([0-9]+\) .*fell behind the rate'
expect_row "and nothing else" 'no fault' 500 '^[0-9. %]+ knee'
expect "the throughput under overload is the capacity" between "$(median queue/compare.csv 4000 throughput)" 950 1010
# The clients send for 2.8 s, and only get to the operations that were due in the first quarter of that time.
expect "the latency includes operations that were never sent" \
    between "$(median queue/compare.csv 4000 latency_p99)" 1900 2200
expect "JSON marks it as a lower bound" [ "$(jq '.points[3].targets[0].figures[]
    | select(.metric == "latency_p99" and .operation == null).marks' queue/compare.json)" = '"+"' ]
expect "the scenario's own costs stay" [ -z "$(grep -F costs=measured out.txt)" ]
expect "the page repeats the command" grep -q -- "--set clients=50 --sweep '\?rate=100,500,2000,4000" queue/compare.html
expect "JSON has the knee" grep -q '"highest_throughput"' queue/compare.json
if command -v gnuplot >/dev/null; then
    expect "no plot is missing" [ -z "$(grep 'are missing' out.txt)" ]
    expect "outages are saved even if the scenario's limit leaves none" [ -s queue/sweep_longest_outage.dat ]
    expect "one point is the knee" [ "$(grep -c ' 0 1$' queue/sweep_latency_p50_throughput.dat)" -eq 1 ]
    rm queue/sweep_latency_p99.svg
    (cd queue && gnuplot sweep_latency_p99.gp)
    expect "the script draws its plot again" grep -q '</svg>' queue/sweep_latency_p99.svg
    sweep "${quick[@]}" --sweep $'word=a,<b>"`touch hit`' --sweep nodes=1,3 --out two
    expect "a second sweep has a plot for each value" [ -s two/sweep_latency_p50_2.svg ]
    expect "values stay text" [ -z "$(grep -F '<b>"' two/compare.html)$(find . -name hit)" ]
else
    skip "the plots of a sweep: gnuplot is not installed"
fi

sweep calm --targets raft --seeds 1 --set nodes=3 --set clients=2 --set costs=none --time 4 --sweep rate=300,5000
expect "too few clients are not blamed on the target" says "$(unwrapped)" 'limited by the clients'
sweep tiny.lua --targets raft --seeds 1 --set nodes=3 --set rate=2000 --time 4 --sweep clients=1,32
expect "nor is the rate blamed on the clients" says "$(unwrapped)" 'limited by the offered load'
sweep tiny.lua --targets raft --seeds 1 --set nodes=3 --set rate=2000 --time 4 --sweep clients=1,2
expect "unless even the most are too few" says "$(unwrapped)" 'limited by the clients'
sweep calm --targets raft --seeds 1 --set nodes=3 --set bandwidth=200000 --sweep rate=500,10000 --json
expect_same "a narrow link is named as the limit" "$(jq -r '.curves[0].limit' out.txt)" link
sweep tiny.lua --targets raft --seeds 1 --set nodes=3 --set sync=0.2 --set clients=4000 --set election_timeout=1 \
    --time 8 --sweep rate=500,5000 --json
expect_same "and so is a slow disk" "$(jq -r '.curves[0].limit' out.txt)" disk
sweep calm --targets raft --seeds 1 --set nodes=3 --sweep rate=2000,100000
expect "a sweep of the rate adds the preset, and says so" says "$out" 'the preset costs=measured'
expect_row "with it, the highest rate is too much" 'no fault' 100000 'fell behind the rate'

sweep calm --targets raft --seeds 1 --set nodes=1 --time 3 --sweep clients=1,4 --csv
expect "a sweep of the clients closes the loop" between "$(median out.txt 4 throughput)" 1000 10000

echo 'return { nodes = 3, workload = revisions {} }' >library.lua
sweep library.lua --targets raft --seeds 1 --set latency=0.01 --time 6 --sweep rate=200,600 --csv
expect "a workload in Lua gets the clients for its rate" between "$(median out.txt 600 throughput)" 550 650
sweep library.lua --targets raft --seeds 1 --time 3 --sweep clients=2,4 --csv
expect "and a closed loop in a sweep of the clients" between "$(median out.txt 4 throughput)" 500 10000
echo 'return { nodes = 3, min_ops = 1, workload = jobs {} }' >jobs.lua
sweep jobs.lua --targets raft --seeds 1 --time 3 --sweep clients=4,6
expect_status "unless it needs a rate" 0
sweep revisions --targets raft --seeds 1 --time 3 --set min_ops=1 --sweep keys=2,9 --json
expect_same "a sweep reaches its keys" "$(jq '[.points[].targets[].runs[].trace_hash] | unique | length' out.txt)" 2

sweep calm --targets raft --seeds 1 --time 10 --sweep read_share=0,1 --csv
expect "read_share=0 has only updates, and 1 only reads" \
    [ "$(awk -F, '$5 == "latency_p50" && $6 {print $3, $6}' out.txt | paste -sd ,)" = '0 cas,0 write,1 read' ]
sweep calm --targets epaxos --seeds 1 --time 6 --set rate=400 --sweep conflict=0,1 --csv
expect "without conflicts, commands take the fast path" between "$(median out.txt 0 fast_path)" 97 100
expect "with conflicts, many do not" between "$(median out.txt 1 fast_path)" 0 90
sweep calm --targets chain,raft --seeds 1..4 --time 6 --set min_ops=1 --set read_share=0 --sweep latency=0.001,0.02
expect_row "each value has its own winner" 'no fault' 'write p50, ms' '^12\.[0-9] 4\.[0-9]+ < 14[0-9] 8[0-9.]+ <'
sweep leader-isolation --targets raft --seeds 1..3 --set extra_reads=false --sweep pinned=false,true --out new/folder
expect "a warning names the values that it is about" says "${out//$'\n'/ }" 'no client .*runs of raft at pinned=false;'
expect "--out creates its parents" [ -s new/folder/compare.html ]
"$harrow" compare calm --targets raft,paxos --seeds 1..700 -j 1 --out stopped >out.txt 2>&1 &
await pgrep -P $! >/dev/null
kill -TERM $!
wait $! || true
expect "an interrupted comparison says so" grep -q 'Interrupted after [0-9]* of 1,400 runs' stopped/compare.html
expect_says "also in the terminal" "$(cat out.txt)" '^Interrupted after [0-9]+ of 1,400 runs'
expect_none "its missing runs count for nothing" "$(grep -E 'not valid|of 700 seeds|^deadline|error' out.txt || true)"

cat >wrong.lua <<'LUA'
return {
  nodes = 1, time = 1.5, min_ops = 1,
  workload = register { clients = 2 },
  checks = { latency { p99 = 0.0001 }, check("wrong", function() return false end) },
}
LUA
sweep wrong.lua --targets raft --seeds 1 --time 1.5 --sweep rate=20,40
expect "a failed check that is no limit on speed makes a sweep unfair" says "$out" '^NOT A FAIR COMPARISON: 2 of 2'
expect "and ends it with 1" [ "$status" -eq 1 ]
sweep calm --targets raft --seeds 1 --time 3 --sweep rate=20,40
expect "so do too few operations without overload" says "$out" '^NOT A FAIR COMPARISON: 2 of 2'

echo 'return { nodes = 1, time = 1, workload = register {}, nemesis = function() error("boom") end }' >broken.lua
sweep broken.lua --targets raft --seeds 1 --sweep rate=20,40 --sweep nodes=1,3 --out broken
expect_said "runs that break have no table, but their reason" 254
expect_same "and that only once" "$(grep -h 'boom\|not valid' out.txt err.txt)" 'harrow compare: broken.lua:1: boom'
sweep "${quick[@]}" --set min_ops=0 --set rate=0.001 --sweep x=1..7
expect_said "runs without operations can be swept" 0 '^All 7 runs are valid'

while IFS='|' read -r pattern words; do
    read -ra arguments <<<"$words"
    sweep calm "${arguments[@]}"
    expect "$words is refused" says "$status $err" "^254 .*$pattern"
done <<'TABLE'
NAME=VALUES|--sweep rate
a value is empty|--sweep rate=1,,2
at least two values|--sweep rate=5,5.0
must go up|--sweep rate=9..1
without units|--sweep latency=1ms..5ms
without units|--sweep rate=1..inf
a step must|--sweep rate=1..9:0
a factor must|--sweep rate=0..9:x2
more than 40 values|--sweep rate=1..1e12:1e-9
did you mean 'conflict'|--sweep conflicts=0..1
with nodes=16: |--sweep nodes=14..16
with read_share=2: .*from 0 to 1|--sweep read_share=1,2
another option|--sweep rate=1,2 --set rate=3
another option|--sweep rate=1,2 --sweep rate=3,4
raft:nodes=3 sets this parameter|--sweep nodes=3,5 --targets raft:nodes=3
at most twice|--sweep rate=1,2 --sweep nodes=3,5 --sweep keys=1,2
at most 12|--sweep rate=1,2 --sweep nodes=1..15
at most 10000 are allowed|--sweep rate=1..40:1 --seeds 1..500
TABLE
finish
