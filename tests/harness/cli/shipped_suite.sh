#!/usr/bin/env bash
# `harrow test` with the shipped scenarios is valid on each bundled protocol. It leaves out what a protocol cannot run.
# Tier: nightly
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

for target in $(protocols); do
    run test --target "$target" --seed 1 -j 1
    expect_status "the shipped scenarios are valid on $target" 0
    [ "$target" != epaxos ] ||
        expect_says "EPaxos cannot run those with leases" "$err" 'fenced-lock.lua: it needs ranges, revisions or'
done
finish
