#!/usr/bin/env bash
# Stored runs: listing and pruning them, the index, spans and latency reports.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

seeds() { "$harrow" runs "$@" | awk 'NR > 1 { print $4 }' | xargs; }
folder_of() { echo "store/$("$harrow" runs | awk -v seed="$1" '$4 == seed { print $1 }')"; }

run run calm --seed 1 --time 6 --mutant raft/no-append-fsync
for seed in 2 3 4 5; do run run calm --seed $seed --time 6 --set clients=4 --no-report; done
run run calm --seed 6 --time 6 --target paxos --no-report
run hunt calm --seeds 1..2 --time 6
run runs
expect_says "runs lists start, duration and settings" "$out" 'valid +raft +5 .* 20..-.* s .* MB +sim .*--set clients=4'
expect "filters select" [ "$(seeds --verdict invalid) $(seeds --target paxos --scenario calm)" = '1 6' ]
expect_refused "a misspelt verdict" 'valid, invalid' runs --verdict vaild
HARROW_STORE_LIMIT=10K run runs
expect_says "a large store is pointed out" "$err" 'stored runs have grown.*runs prune'

run index
expect_says "the index has the latest job, trends, failures, and runs" "$(tr -d '\n' <store/index.html)" \
    'The latest hunt passed.*Trends.*<polyline.*Other failures.*href="./calm-[^"]*/report.html".*seed 5.*seed 2'
expect "and harrow's version" grep -q 'by harrow [0-9]' store/index.html
expect "and hunts" grep -q 'hunt, 2 seeds' store/index.html

run hunt calm --seeds 1..1 --time 2 --mutant raft/no-append-fsync --out hunted
run index --out hunted
expect_says "a hunt's failure counts once" "$(tr -d '\n' <hunted/index.html)" \
    'The latest hunt failed in 1 of 1 seed.*>shrunk</a>.*</tbody></table></div></div></section><footer>'
expect_none "it is no other failure" "$(grep -o 'Other failures' hunted/index.html)"
expect_says "the hunt's page has its cause and its run" "$(cat hunted/hunt.html)" \
    'href="./calm-[^"]*/report.html".*durable before acknowledged'

run run calm --seed 1 --time 8 --set rate=1000 --set nodes=3 --set snapshot_entries=3000 --no-report --out long
run replay last --out long
expect_says "the simulator's log has room for the entries between two snapshots" \
    "$(grep -m 1 'takes a snapshot' long/*/trace.txt)" 'at index 30[0-9][0-9]$'

expect_refused "prune needs a limit" 'say what to prune' runs prune --yes
expect_refused "an age needs its unit" '30d' runs prune --older 30 --yes
run runs prune --keep 1
expect_says "prune first says what it would remove" "$out" 'would remove 5 of 6'
expect "and removes nothing" [ "$(seeds)" = '6 5 4 3 2 1' ]
large=$(folder_of 4)
mkdir store/mine
echo keep >store/mine/file
ln -s ../mine "$large/link"
head -c 3000000 /dev/urandom >"$large/ballast"
run runs prune --larger 2M --yes
expect "--larger removes large runs with their folders" [ "$(seeds)" = '6 5 3 2 1' -a ! -e "$large" ]
run runs prune --keep 3 --verdict valid --yes
expect "--keep counts among the filtered runs" [ "$(seeds)" = '6 5 3 1' ]
if command -v sqlite3 >/dev/null; then
    sqlite3 store/harrow.db "UPDATE runs SET started_at = strftime('%Y-%m-%dT00:00:00Z', 'now', (-7 * seed) || ' days')"
    run runs prune --older 30d --yes
    expect "--older removes old runs" [ "$(seeds)" = '3 1' ]
    expect "with their operations" [ "$(sqlite3 store/harrow.db 'SELECT count(DISTINCT run_id) FROM ops')" = 2 ]
else
    skip "prune --older: sqlite3 is not installed"
fi
"$harrow" run calm --seed 7 --time 86400 --set rate=1 >/dev/null &
pid=$!
# shellcheck disable=SC2317
is_running() { [ "$(seeds --verdict running)" = 7 ]; }
await is_running || true
run runs prune --keep 0 --yes
kill -KILL $pid
wait $pid 2>/dev/null || true
expect "a run under way stays, and so do the user's files" [ "$(seeds)" = 7 -a -f store/mine/file ]
"$harrow" replay last >/dev/null 2>err.txt &
pid=$!
expect "a replay announces a large trace" await grep -Eq 'trace will take about [0-9.]+ GB' err.txt
kill -KILL $pid
wait $pid 2>/dev/null || true

# A read takes at least two round trips: 20 ms from the leader's region, 40 ms from the other; 100 ms more in the fault.
cat >slow.lua <<'LUA'
return {
  nodes = 3, time = 14, min_ops = 1, workload = register { rate = 20, steady = true, mix = { read = 1 } },
  cluster = { leader = "near" },
  network = { jitter = 0, regions = { names = { "near", "far" }, placement = { 1, 1, 2 },
    rtt = { { 0.01, 0.03 }, { 0.03, 0.01 } } } },
  nemesis = function(cluster) sleep(8) cluster:during(network.delay { by = 0.05, jitter = 0 }, 3) end,
}
LUA
run run slow.lua --seed 8
folder=$(folder_of 8)
run report --latency last
expect_says "a latency report prints its figures" "$out" '^whole run, clients in near +20\.0 '
median() { awk -F , -v key="$1" '$2 " " $7 " " $8 == key { print $11 }' "$folder/latency/latency.csv"; }
expect "latency is reported by region, before a fault" [ "$(median 'before read near')" = 20.000000 ]
expect_says "and after it" "$(median 'after read far')" '^4[0-9]\.'
expect "and during it" [ "$(median 'during read near' | cut -d . -f 1)" -ge 120 ]
expect_same "it plots all operations, each region and each kind, as PNG and SVG" \
    "$(find "$folder/latency" \( -name '*.png' -o -name '*.svg' \) -size +0 -printf '%f\n' | sort | xargs)" \
    "$(echo run1_{{0..3},heat,percentiles,throughput}.{png,svg})"
hdr=/usr/share/java/hdrhistogram.jar
if command -v java >/dev/null && [ -f $hdr ]; then
    count=$(awk -F , '$2 $7 $8 ~ /^(run|start)$/ { sum += $9 } END { print sum }' "$folder/latency/latency.csv")
    expect_says "HdrHistogram reads the log" \
        "$(java -cp $hdr org.HdrHistogram.HistogramLogProcessor -i "$folder/latency/run1.hlog" | xargs)" \
        " 20\.0[0-9]* 0\.1000.*Total count = $count\]"
else
    skip "HdrHistogram reads the log: libhdrhistogram-java is not installed"
fi
run report last --span 9..10.5
expect "a span plots only its own operations" [ "$(awk 'NF == 2 && !/#/ { print ($1 >= 9 && $1 <= 10.5) }' \
    "$folder/span-9..10.5/latency.dat" | sort -u)" = 1 ]
expect_refused "a span after the end" 'lasted 14' report last --span 90..100
echo 'return { nodes = 3, time = 8, workload = register { rate = 200, clients = 30 },
  nemesis = function(cluster) sleep(4) cluster:during(process.kill("follower"), 1) end }' >follower.lua
run run follower.lua --seed 1 --set try_timeout=0.2 --no-report
run report --latency last --verbose
expect_says "a latency report names the settings" "$out" 'seed 1, with --set try_timeout=0.2: valid$'
expect_says "and each fault" "$out" '^4.0 s  n[1-3] killed \(a follower\)( +[0-9.]+){3}$'
expect_none "a fault that moved nothing has no failover" "$(grep -i failover out.txt || true)"
expect_says "the page has the load and the run's command" "$(tr -d '\n' <"$(sed -n 's/^report  *//p' out.txt)")" \
    '200 ops/s.*harrow run follower.lua [^<]*try_timeout=0.2.*n[1-3] killed'
run run follower.lua --seed 1 --without kill --no-report
run report --latency last --verbose
expect_says "a fault that was left out is marked" "$out" '^4.0 s .*\(no effect\)'
expect_none "and has no failover, nor any blame" \
    "$(grep -hio '^failover\| failover$\|with the highest p99' out.txt "$(sed -n 's/^report  *//p' out.txt)" || true)"
sed 's/sleep(4)/sleep(0.01)/' follower.lua >early.lua
run run early.lua --seed 1 --no-report
run report --latency last --verbose
expect_says "a fault is not blamed for the first election" "$out" '^0.0 s .*\(during the start\)'
printf 'return { time = 2, min_ops = 1, workload = register {},
  checks = { check("odd", function() return false, "caf\\u{e9} \\xff" end) } }' >bytes.lua
run hunt bytes.lua --seeds 1 --no-shrink --out bytes
expect "one invalid byte does not spoil the other letters" grep -q 'café ?' bytes/hunt.html
run hunt follower.lua --seeds 1..2 --set min_ops=99999 --out bytes
expect "a hunt's headline counts its unknown seeds" grep -q 'no verdict for 2 of 2 seeds' bytes/hunt.html
run hunt --seeds 1..1 --shard 2/2 --out empty
expect_said "a hunt without seeds has no verdict" 2 '^generated scenarios on raft' '^why +no run was completed'
expect_says "and its page says so" "$(tr -d '\n' <empty/shard-2-of-2/hunt.html)" \
    'generated scenarios.* No seed was run<'
run run calm --seed 1 --time 3 --set rate=2000 --set clients=1
expect_says "an overloaded run says that its latencies are worthless" "$out" '^note .* worthless: the clients were'
run report --latency last
expect_says "so does the first line of its latency report" "$(head -1 out.txt)" 'are worthless'
expect "and the page" grep -q '>worthless</span>' "$(awk '$1 == "report" { print $2 }' out.txt)"
finish
