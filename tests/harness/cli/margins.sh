#!/usr/bin/env bash
# A suite shows how near its runs came to the limits of their checks.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

scenario() {
    echo "return { nodes = 3, time = 3, min_ops = 1, workload = register { rate = 100 }, checks = { $2 } }" >"$1"
}
limits() { jq -c '[.scenarios[].limits[] | [.check, .runs, .min, .median, .max]]' out.txt; }
scenario fast.lua 'latency { p90 = 0.1 }, success { at_least = 0.9 }'
scenario plain.lua 'linearizable()'

run test fast.lua --seeds 1..3
expect_none "a green suite is brief" "$(grep 'at most' out.txt)"
run test fast.lua --seeds 1..3 --json
whole=$(limits)
for seed in 1 2 3; do
    run run fast.lua --seed $seed --no-report
    run report --latency last --json
    jq '.latency[0].table[] | select(.check == "latency").median' out.txt
done | sort -g >p90.txt
expect_same "JSON has the values of the single runs" "$(xargs printf '%.4f ' <p90.txt)" \
    "$(jq '.[0][2:][]' <<<"$whole" | xargs printf '%.4f ')"

row="p90 at most 100 ms +$(printf '%.2f +%.2f' "$(tail -n 1 p90.txt)" "$(sed -n 2p p90.txt)")$"
run test fast.lua plain.lua --seeds 1..3 --verbose --out results --summary summary.md
expect_said "--verbose has the worst run and the median" 0 'limits +worst run +median' "$row" \
    'success at least 90 % +100 +100$'
expect_same "but only for a test with limits" 1 "$(grep -c 'worst run' out.txt)"
expect_says "so has the summary" "$(cat summary.md)" "$row"
run index --out results
expect_says "and the index" "$(cat results/index.html)" '>worst run</th>.*>fast.lua</th>.*>p90 at most 100 ms</td>'

for shard in 1 2; do run test fast.lua --seeds 1..3 --shard $shard/2 --out shards; done
run merge shards --out merged --json
expect_same "a merge has the limits of all shards" "$whole" "$(limits)"

scenario slow.lua 'latency { p90 = 0.0001 }'
run test slow.lua --seeds 1..3 --verbose
expect_said "a missed limit is counted" 1 'p90 at most 0.1 ms .*missed in 3 of 3 runs'

run test fast.lua --seeds 1..300 --time 1 --json
expect_same "every seed counts" 300 "$(jq '.scenarios[0].limits[0].runs' out.txt)"
finish
