#!/usr/bin/env bash
# The test driver itself: it counts what passed, failed and was skipped, and no kind of failure goes unnoticed.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

mkdir -p "$temporary/tests" "$temporary/build/tests"
cp tests/run.sh "$temporary/tests/"
cd "$temporary"
unset HARROW_ALLOWED_SKIPS GITHUB_STEP_SUMMARY

program() { # name, shell text: what stands in for a unit test
    : >"tests/test_$1.c"
    printf '#!/bin/sh\n%s\n' "$2" >"build/tests/test_$1"
    chmod +x "build/tests/test_$1"
}
# Runs the driver over the programs, with a build that does nothing (or fails), and demands its last line and status.
driver() { # what it shows, closing line, status, stand-in for make, seconds for each program
    local status=0 output
    output=$(HARROW_MAKE=$4 HARROW_JOBS=2 HARROW_TEST_TIMEOUT=${5:-60} tests/run.sh "${part:-unit}" 2>&1) || status=$?
    if [ "$(tail -n 1 <<<"$output")" = "$2" ] && [ "$status" -eq "$3" ]; then
        ok "driver: $1"
    else
        not_ok "driver: $1" "wanted '$2' and status $3, got status $status after: $output"
    fi
    rm -f tests/test_* build/tests/test_*
}

# The build counts as one case.
program good 'echo 1..2; echo ok 1 - a; echo ok 2 - b'
program plain 'exit 0'
program skips 'echo ok 1 - a; echo "not ok 2 # SKIP later"; echo "skip that, for want of this"'
driver "counts cases" "5 passed, 0 failed, 2 skipped" 0 true

printf '%s\n' '# a comment' '' 'unit gcc-O2 test_skips: later' 'unit [^ ]+ test_skips: that, .*' >allowed
program skips 'echo "not ok 1 # SKIP later"; echo "skip that, for want of this"'
HARROW_ALLOWED_SKIPS=$PWD/allowed driver "accepts the skips of the list" "1 passed, 0 failed, 2 skipped" 0 true

program skips 'echo "not ok 1 # SKIP later on"; echo "ok 2 - b # SKIP no reason"'
program other 'echo "skip that, for want of this"'
HARROW_ALLOWED_SKIPS=$PWD/allowed driver "fails any other skip" "1 passed, 3 failed, 3 skipped" 1 true

program skips 'echo "skip that, for want of this"'
HARROW_ALLOWED_SKIPS=$PWD/absent driver "refuses a list that is not there" "run.sh: cannot read $PWD/absent" 254 true

program bad 'echo ok 1 - a; echo not ok 2 - b; exit 1'
driver "sees a failed case" "2 passed, 1 failed, 0 skipped" 1 true

program liar 'echo not ok 1 - a; exit 0'
driver "sees a failed case behind a good status" "1 passed, 1 failed, 0 skipped" 1 true

program crash 'echo ok 1 - a; kill -SEGV $$'
driver "sees a crash after passed cases" "2 passed, 1 failed, 0 skipped" 1 true

program slow 'sleep 1000'
driver "stops a program that does not end" "1 passed, 1 failed, 0 skipped" 1 true 5 # for the build, too

: >tests/test_absent.c
driver "sees a program that was not built" "1 passed, 1 failed, 0 skipped" 1 true

program good 'echo ok 1 - a'
driver "runs nothing after a failed build" "0 passed, 1 failed, 0 skipped" 1 false

for script in local servers several_hosts durability harness/sim/determinism project/lint; do
    mkdir -p "$(dirname tests/$script)"
    printf '#!/bin/sh\necho "ok %s $*"\n' $script >tests/$script.sh
    chmod +x tests/$script.sh
done
part=check driver "runs the tests on real processes, too" "13 passed, 0 failed, 0 skipped" 0 true
finish
