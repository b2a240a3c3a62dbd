#!/usr/bin/env bash
# expect_json of program.bash fails whenever a result does not prove what a case says.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

result='{"seeds": 3, "cause_id": null, "file": "a.lua", "checks": [{"name": "load", "verdict": "valid"}]}'
outcome() { # OUTPUT STATUS FILTER
    capture printf %s "$1"
    expect_json case "${@:2}"
}
rejects() { expect_says "it rejects $1" "$(outcome "${@:2}")" '^not ok case$'; }

expect_same "it accepts a true filter" 'ok case' \
    "$(outcome "$result" 0 '.cause_id == null and .file == "a.lua" and check("load").verdict == "valid"')"
expect_says "a failure shows the result" "$(outcome "$result" 0 '.seeds == 4')" '"seeds":3'
rejects "a false filter" "$result" 0 '.seeds == 4'
rejects "another status" "$result" 1 '.seeds == 3'
rejects "a misspelt key" "$result" 0 '.cuase_id == null'
rejects "a missing check" "$result" 0 'check("laod").verdict != "invalid"'
rejects "a value that is not true" "$result" 0 .seeds
rejects "a malformed filter" "$result" 0 '.seeds =='
rejects "empty output" '' 0 true
rejects "text" 'verdict valid' 0 true
rejects "two results" "$result$result" 0 true
finish
