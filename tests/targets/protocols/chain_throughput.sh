#!/usr/bin/env bash
# With the costs that the paper simulates, a chain of three is as fast as its busiest node allows: the head needs 50 ms
# for an update, and the tail 20 ms for an update and 5 ms for a query.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

operations() { # percent of updates, seconds
    "$harrow" run costly-updates --target chain --set "updates=$1e-2" --seed 1 --time "$2" --no-report |
        sed -n 's/^\([0-9]*\) operations ok.*/\1/p'
}

for percent in 0 5 10 15 20 30 40 50; do
    served=$(($(operations "$percent" 120) - $(operations "$percent" 20))) # in the 100 s after the start
    head_us=$((500 * percent)) tail_us=$((5000 + 150 * percent))
    formula=$((100000000 / (head_us > tail_us ? head_us : tail_us)))
    out="$served operations, and the formula gives $formula" status=0 err=
    expect "with $percent % updates, the throughput is within 10 % of the formula" \
        [ $((10 * served >= 9 * formula && 10 * served <= 11 * formula)) = 1 ]
done
finish
