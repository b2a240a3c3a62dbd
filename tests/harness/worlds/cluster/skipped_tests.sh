#!/usr/bin/env bash
# A test that passed before the faults must not be skipped after the recovery.
#
# Tier: ci
# shellcheck disable=SC2016 source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"
can "test commands" 'local|programs' || finish

echo 'return { time = 2, settle = 6, workload = tests { pause = 0.3 },
  nemesis = function(c) sleep(0.5) c:during(process.kill("app"), 0.1) end }' >s.lua
# After its restart, the application is broken for a while. The suite then runs `broken`, and otherwise `healthy`.
try() { # seconds, broken, healthy, options of the command
    printf '#!/bin/sh\nif [ -e /tmp/broken ]; then %s; else %s; fi\n' "$2" "$3" >suite.sh
    chmod +x suite.sh
    echo "return { doc = 'a test', services = { app = { tests = { { './suite.sh', ${4:-} } }, command = { 'sh', '-c',
      '[ ! -e /tmp/up ] || { touch /tmp/broken; sleep $1; rm /tmp/broken; }; touch /tmp/up; exec sleep 1000' } } } }" \
        >app.lua
    run run s.lua --target ./app.lua --seed 1 --no-report "${@:5}"
}
skips='echo "ok 1 - order # SKIP no shop"' passes='echo "ok 1 - order"'

try 1000 "$skips" "$passes"
expect_said "a lasting skip is unknown" 2 'tests +unknown .*still skipped "order"'
try 1000 "$skips" "$passes" '' --json
expect_same_again "and so is the stored run"
try 1000 "$skips" "$passes" 'tolerates_faults = true'
expect_said "also for a command that tolerates faults" 2 'still skipped "order"'
try 4 "$skips" "$passes"
expect_status "a system has until settle to recover" 0
try 4 "$skips" "$passes" 'tolerates_faults = true'
expect_status "also with a command that tolerates faults" 0
try 1000 "$skips" "$skips"
expect_status "a test may always be skipped" 0
try 1000 "$passes; echo 'ok 2 - b # SKIP'" "$passes; echo 'ok 2 - a # SKIP'"
expect_status "even if its name varies" 0

junit() { echo "echo '<testsuite><testcase name=\"pay\">$1</testcase></testsuite>' >\$ANTITHESIS_OUTPUT_DIR/a.xml"; }
try 1000 "$(junit '<skipped/>')" "$(junit '')"
expect_said "a JUnit file shows the skip, too" 2 'still skipped "pay"'
finish
