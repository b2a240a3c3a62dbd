#!/usr/bin/env bash
# The example of docs/guides/test-your-application.md bills orders twice, unless it uses fencing. An ordinary user runs
# the guide's scenario on the target file or on the Compose file, or hunts without a scenario.
# Tier: nightly scenario
# Tier: weekly hunt
# Tier: nightly real-time compose
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

cp -r "$tree/docs/examples" .
cd examples/billing
# shellcheck disable=SC2016
sed -n '/^```lua stale-leader.lua/,/^```$/{/^```/!p}' "$tree/docs/guides/test-your-application.md" >stale-leader.lua
sed 's/FENCING = "off"/FENCING = "on"/' billing.lua >fenced.lua
as_ordinary_user "the example application" || finish
export HOME=$temporary XDG_CACHE_HOME=$temporary/cache HARROW_IMAGES=$temporary/images
can "the example application" 'programs|local|etcd|postgres' || finish
twice='seen through app.*billed twice'

case $1 in
scenario)
    run hunt stale-leader.lua --target billing.lua --seeds 1..5 -j 1 --no-shrink --no-report --no-coverage
    expect_said "a paused leader bills orders twice" 1 "$twice"
    run run stale-leader.lua --target fenced.lua --seed "$(sed -nE 's/^seed ([0-9]+)$/\1/p' out.txt)" --no-report
    expect_status "but not with fencing" 0
    ;;
hunt)
    run hunt --target billing.lua --seeds 1..30 -j 1 --no-shrink --no-report # the first seed fails
    expect_said "a hunt finds the missing fencing" 1 "$twice"
    run shrink last --runs 30 -j 1 --no-report
    expect_said "and it shrinks" 0 'The same failure with .* [12] faults? '
    ;;
compose)
    if ! { docker compose config --format json || docker-compose config --format json; } >/dev/null 2>&1; then
        skip "the example as a Compose file: Compose 2 is not installed"
        finish
    fi
    "${as[@]}" ./build-images.sh "$HARROW_IMAGES"
    run hunt stale-leader.lua --target compose.yaml --seeds 1..5 -j 1 --no-shrink --no-coverage
    expect_said "the containers bill orders twice" 1 "$twice"
    run replay last
    expect_said "and the run replays" 1 'same'
    FENCING=on run run stale-leader.lua --target compose.yaml --world local --no-report
    expect_valid "with fencing, they are valid in real time"
    ;;
esac
finish
