#!/usr/bin/env bash
# The processor time of a merge grows in proportion to the number of shards.
#
# Tier: weekly
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

echo 'return { nodes = 1, time = 1, min_ops = 1, workload = register { rate = 20 } }' >small.lua
merge_ms() { # count of shards, of 5 seeds each; sets `ms`
    local i user system TIMEFORMAT='%3U %3S'
    for i in $(seq "$1"); do
        "$harrow" hunt small.lua --seeds "1..$(($1 * 5))" --shard "$i/$1" -j 1 --out "shards-$1" >/dev/null 2>&1 || true
    done
    { time run merge "shards-$1" --out "merged-$1" --json; } 2>time.txt
    expect "$1 shards merge to all their seeds" [ "$status $(field seeds_run <out.txt)" = "0 $(($1 * 5))" ]
    read -r user system <time.txt
    ms=$((10#${user/./} + 10#${system/./}))
}

merge_ms 100
few=$ms
merge_ms 1000
expect "ten times the shards take less than 30 times as long ($few ms, $ms ms)" [ "$ms" -lt $((few * 30)) ]
finish
