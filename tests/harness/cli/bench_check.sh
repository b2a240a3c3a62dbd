#!/usr/bin/env bash
# The rows of `harrow bench check`. Whether a row meets its goals depends on the machine.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

run bench check register-100
expect_run "a row that misses a goal says which" 0 \
    'valid, goal (met|missed; (the check is too slow|parsing may take 200 ms|memory may be 256 MiB))'
TMPDIR=$PWD/missing run bench check rw-register
expect_run "a row that cannot be measured makes the result unknown" 2 'rw-register +not measured'
finish
