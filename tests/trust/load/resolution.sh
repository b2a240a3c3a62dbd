#!/usr/bin/env bash
# The availability at a much higher rate lies within the resolution that a latency report states at a low rate.
# `resolution.sh FIRST LAST` runs these seeds.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

[ $# -gt 0 ] || set -- "$(first_seed)" "$(last_seed 2)"
mkdir stubs # drawing would take most of the time
printf '#!/bin/sh\nexit 1\n' >stubs/gnuplot
chmod +x stubs/gnuplot
PATH=$PWD/stubs:$PATH

measure() { # FILE SEED RATE CLIENTS
    run run s.lua --seed "$2" --set rate="$3" --set clients="$4" --set start=2 --no-report
    run report --latency last --json
    jq '.latency[0] | {availability: .figures.availability, availability_resolution}' out.txt >"$1"
}

# With slow disks, the answers come in bursts a little more than the deadline apart. A low rate misses many such waits.
# Both runs must have the same true availability, so the clients start after the first election, and no fault
# causes another.
for fault in 'disk.slow("followers", { by = 0.08 })' 'disk.slow("followers", { by = 0.055 })' \
    'disk.slow("all", { by = 0.3 })' 'disk.slow("followers", { by = 2 })'; do
    cat >s.lua <<LUA
return {
  nodes = 3, time = 14, client = { late_after = 0.05 },
  workload = register { keys = 20, clients = 40, rate = 60, mix = { read = 1, write = 1 } },
  nemesis = function(cluster) sleep(4) cluster:during($fault, 6) end,
}
LUA
    for seed in $(seq "$1" "$2"); do
        measure low.json "$seed" 60 40
        measure high.json "$seed" 1000 600
        expect_none "$fault, seed $seed: the resolution holds" "$(jq -cs '
            select((.[0].availability - .[1].availability | fabs) > .[0].availability_resolution)' \
            low.json high.json 2>&1)"
    done
done
finish
