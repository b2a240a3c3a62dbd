#!/usr/bin/env bash
# Runs CPython's own tests on Linux and on the simulated kernel, and compares the results (cpython/compare.py). This
# takes minutes, so `make check` leaves it out. HARROW names the program.
#
#     cpython.sh                            all modules
#     cpython.sh test_signal test_os        some modules
#     cpython.sh -v test_os:FileTests       the tests whose names match a pattern; -v adds the tracebacks
#
# HARROW_CPYTHON_CACHE names a folder that keeps the results from Linux; HARROW_CPYTHON_RUNS, one that keeps the runs.
# Tier: weekly
# shellcheck source=tests/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../../lib.sh"

export HARROW=${HARROW:-$PWD/build/harrow}
python=/usr/bin/python3
[ -x "$HARROW" ] || { not_ok "there is a program to test" "$HARROW is not there; run make"; finish; }

if ! "$python" -c 'import test.test_select' 2>/dev/null; then
    skip "CPython's tests: they are not installed (Debian's libpython3.11-testsuite)"
elif ! missing=$(unshare --map-root-user --net true 2>&1); then
    skip "CPython's tests: they need a user namespace: $missing"
elif missing=$("$HARROW" doctor 2>&1 | grep -A1 -E '^(local|programs) *missing'); then
    skip "CPython's tests: $missing"
else
    "$python" -B tests/harness/worlds/hosts/cpython/compare.py "$temporary" "$@" || failures=1
fi
finish
