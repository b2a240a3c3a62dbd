#!/usr/bin/env bash
# A shell test fails if harrow crashes in `run` or `capture`, even if all its cases pass. A shell stands in for harrow.
# Tier: check
# shellcheck disable=SC2016
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
ulimit -c 0

expect_test() { # what, passes or fails, the commands of the stand-in, and optionally how the test calls it
    local output status=0 pattern='^0 ok silent$'
    [ "$2" = passes ] || pattern='^1 ok silent not ok no command crashes .*/bin/sh -c .* status [0-9]+'
    output=$(HARROW=/bin/sh bash -c '. tests/program.bash; eval "$2"; run -c :; expect_none silent "$out"; finish' \
        test "$3" "${4:-run -c \"\$1\"}" 2>/dev/null) || status=$?
    expect_found "a test $2 after $1" "$pattern" "$status ${output//$'\n'/ }"
}

for signal in SEGV ABRT BUS FPE ILL TRAP SYS; do expect_test "SIG$signal" fails "kill -$signal \$\$"; done
for signal in KILL TERM; do expect_test "SIG$signal" passes "kill -$signal \$\$"; done
for status in 0 1 2 130 254 255; do expect_test "status $status" passes "exit $status"; done

for call in ': "$(run -c "$1")"' '(mkdir a; cd a; run -c "$1") >/dev/null' 'run -c "$1" & wait' \
    'capture timeout 600 "$harrow" -c "$1"'; do
    expect_test "a crash in $call" fails 'kill -SEGV $$' "$call"
done

for report in '==7==ERROR: AddressSanitizer: heap-use-after-free' 'SUMMARY: ThreadSanitizer: data race' \
    'base/heap.c:1:2: runtime error: division by zero'; do
    expect_test "'$report'" fails "echo '$report' >&2; exit 1"
    expect_test "a node's '$report'" passes "echo 'harrow: n1 exited: $report' >&2; exit 1"
done

# The message comes from the source, so that rewording it cannot switch the detection off.
message=$(grep -o 'internal error: [^"]*: %s' harness/search/worker_pool.c)
expect_test "the crash of a worker" fails "echo '$message'; exit 255"
expect_found "a test without finish reports a crash, too" '^not ok no command crashes' \
    "$(HARROW=/bin/sh bash -c '. tests/program.bash; run -c "$0"' 'kill -SEGV $$' 2>/dev/null)"
finish
