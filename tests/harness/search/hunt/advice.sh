#!/usr/bin/env bash
# The option that a hunt of generated scenarios suggests is the cause of the failures, and not one of its effects.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

hunt() { run hunt --mutant raft/change-without-majority -k --no-shrink --no-report --json "$@"; }

# Only seeds with membership changes have `spares`, and they add faults at moments of those changes.
hunt --seeds 1..300
advice=$(jq -r '[.causes[]] | max_by(.count).common.avoid' out.txt)
expect_says "a bug in membership changes is avoided without them" "$advice" '^--set members=false'
# shellcheck disable=SC2086
hunt --seeds 1..100 $advice
expect_json "and no seed fails with that advice" 0 '.seeds_run == 100 and .seeds_failed == 0'
finish
