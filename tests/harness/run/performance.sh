#!/usr/bin/env bash
# The checks latency, throughput and success count every request that was due, and agree with the reports.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

judge() { # CHECKS [FIELDS [ARGUMENT...]]
    echo "return { nodes = 3, time = 20, min_ops = 1, checks = { $1 }, ${2:-}
      workload = register { rate = 100, mix = { read = 1, write = 1 } } }" >s.lua
    run run s.lua --seed 1 --no-report "${@:3}"
}
expect_check() { expect_says "$1" "$out" "^  $2 +$3 +.*${4:-}"; } # WHAT CHECK VERDICT [PATTERN]
during() { echo "nemesis = function(c) sleep(5) c:during($1, $2) end,"; }

judge 'latency { p99 = 0.5, p50 = 0.1 }, latency { max = 0.1, from = 10 }, latency { p5 = 1, from = 5, to = 6 },
    latency { p999 = 500, ["p97.5"] = 4 }, latency { p99 = 1, operation = "put" }, available { within = 300 },
    catches_up { within = 200 }' "$(during 'process.pause("all")' 3)"
expect_check "a stall breaks the p99 and not the p50" latency invalid 'p50 .* is within 100 ms, p99 2\.[78].* s exceeds'
expect_check "a window leaves the stall out" latency valid 'p100 .* from 10 s on'
expect_check "or has only the stall" latency invalid 'p5 2[.0-9]* s .* from 5 s to 6 s'
expect_check "a limit beyond the run gets a hint" latency valid 'p97\.5 .*p99\.9 .*write 0\.5 if you meant milli'
expect_check "also that of available" available valid 'write 0\.3 if you meant milli'
expect_check "and of other checks" catches_up valid 'write 0\.2 if you meant milli'
expect_check "a kind that never ran is unknown" latency unknown 'has the operations read, write'
expect_none "an open loop hides nothing" "$(grep 'closed loop' <<<"$out")"

judge 'latency { p99 = 0.5 }, latency { p50 = 0.5 }' '' --set rate=0 --time 3
expect_same "a closed loop is named once" "$(grep -c 'closed loop' <<<"$out")" 1

regions='cluster = { leader = "a" }, network = { regions = { names = { "a", "b" }, placement = { "a", "a", "b" },
    rtt = { { 0.001, 0.08 }, { 0.08, 0.001 } } } },'
judge 'latency { p50 = 0.5, region = "a", operation = "write" }, latency { p50 = 0.5, region = "b" }' \
    "$regions $(during 'partition.region("b")' 14)"
expect_check "the region that serves is fast" latency valid '.write. operations in region a'
expect_check "the other has a timeout" latency invalid "in region b.*p50 depends on the clients' timeout"
judged=$(sed -En 's/^  latency +invalid.* of ([0-9]+) operations.*; ([0-9]+) got no answer.*/\1 \2/p' <<<"$out")
run report --latency last --json
expect_same "the report counts the same requests" "$judged" \
    "$(jq -r '.latency[0].groups[] | select(.name == "all in b") |
        "\(.answered + .not_answered) \(.not_answered)"' <<<"$out")"

judge 'latency { p50 = 0.5, region = "c" }' "$regions"
expect_says "a wrong region is refused" "$err" "no region 'c'; network.regions has a, b"
judge 'latency { p500 = 1 }'
expect_says "and a wrong percentile" "$err" 'p500 is not a percentile'
judge 'latency { p50 = 1, from = 3, to = 2 }'
expect_says "and an empty window" "$err" 'to must be later than from'

judge 'success { at_least = 0.9 }, throughput { at_least = 80 }' "$(during 'process.kill("all")' 12)"
expect_check "requests that were dropped in an outage were not served" success invalid 'found no free client'
expect_check "and are missing from the throughput" throughput invalid
judge 'success { at_least = 0.9 }, throughput { at_least = 80 }, latency { p50 = 0.5 }' \
    'network = { latency = 0.01 },' --set clients=1
for check in success throughput latency; do
    expect_check "too few clients leave $check unknown" $check unknown 'were busy.*unless the system is saturated'
done
limits='success { at_least = 0.9 }, throughput { at_least = 80 }, latency { p50 = 1 }'
saturated='cluster = { write_cost = 0.025, read_cost = 0.025 },'
judge "$limits" "$saturated"
expect_check "the result says how many clients decide it" throughput unknown 'set clients=[56][0-9]{2} should decide'
judge "$limits" "$saturated" --set "$(grep -Eom 1 'clients=[0-9]+' <<<"$out")"
for check in success throughput latency; do
    expect_check "with them, a saturated system fails $check" $check invalid
done
judge 'throughput { at_least = 150 }'
expect_check "a rate below the limit is unknown" throughput unknown 'offered only'

paused_for() { echo "nemesis = function(c) c:during(process.pause('all'), $1) end,"; }
for seconds in 4 6; do
    judge 'throughput { at_least = 115 }' "$(paused_for $seconds)" --set clients=500
    expect_check "the backlog of the first $seconds s is no throughput" throughput unknown 'offered only'
done
judge 'success { when = "during" }, throughput { at_least = 1, when = "during" },
    latency { p50 = 1, when = "during" }' "$(paused_for 3)"
for check in success throughput latency; do
    expect_check "$check names a start that covers the fault" $check unknown 'except in the start.*the start, until 3'
done
judge 'success {}' "$(paused_for 15)" --set clients=500
expect_check "timeouts before the first success count after the start" success invalid 'the start, until 5'

judge 'throughput { at_least = 80, when = "during" }' "$(during 'disk.stall("all", { by = 3 })' 1)"
expect_check "a stall that outlasts its fault lengthens the time during faults" throughput invalid ' in 3.0 s'

echo 'return { time = 4, min_ops = 1, workload = bank { rate = 200 }, checks = { latency { p99 = 1 } } }' >s.lua
run run s.lua --seed 1 --no-report
expect_run "a recipe that lost a race was answered" 0 'failed: somebody else.*latency +valid +p99 [0-9.]+ ms is within'
run report --latency last --json
expect_same "also in the report" "$(jq '.latency[0].groups[0].not_answered' <<<"$out")" 0

busiest() {
    run compare s.lua --targets raft,zab --seeds 1..1 --out compared
    awk -F , '$3 == "raft" && $6 == "busiest_node_messages" {print $10 + 0}' compared/compare.csv
}
judge 'linearizable()'
steady=$(busiest)
judge 'linearizable()' 'nemesis = every { min = 4, max = 4, duration = 0.8, fault = process.kill("leader") },'
expect "the busiest node is whichever leads" between "$(jq -n "$(busiest) / $steady")" 0.85 1.1
finish
