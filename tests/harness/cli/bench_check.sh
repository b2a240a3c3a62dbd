#!/usr/bin/env bash
# The rows of `harrow bench check`. Whether a row meets its goals depends on the machine's load.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

run bench check register-100 --json
expect_said "a row that misses a goal says which" 0 \
    'ratio +[0-9.]+ of 1 .*valid, goal (met|missed; (the check is too slow|parsing may take|memory may be 256 bytes))'
expect "the goals are ratios to times on this machine" jq -e '.. | ."register-100"? // empty |
    .check_ms_goal == .parse_ms and
    (.parse_ms_goal * .parse_ratio / .parse_ratio_goal / .parse_ms - 1 | fabs < 1e-6)' out.txt
TMPDIR=$PWD/missing run bench check rw-register
expect_run "a row that cannot be measured makes the result unknown" 2 'rw-register +not measured'
finish
