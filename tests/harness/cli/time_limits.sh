#!/usr/bin/env bash
# --time and --set time accept the same lengths.
#
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

echo 'return { nodes = 1, min_ops = 0, checks = {}, workload = generator { { f = "read", key = "k" } } }' >short.lua
for seconds in 0 0.01 86401 1000000 1000000.5; do
    expected=accepted
    [[ $seconds != 0 && $seconds != 1000000.5 ]] || expected=refused
    for option in --time= --set=time=; do
        run run short.lua --seed 1 --no-report "$option$seconds"
        case $status in
        0 | 2) outcome=accepted ;;
        254) outcome=refused ;;
        *) outcome="status $status" ;;
        esac
        expect_same "$option$seconds" $expected "$outcome"
    done
done
finish
