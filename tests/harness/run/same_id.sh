#!/usr/bin/env bash
# Runs that draw the same id are all stored.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

# With this library, each process gets the same random numbers.
cat >counter.c <<'END'
#include <string.h>
long getrandom(void *out, size_t size, unsigned flags) {
    static int calls;
    memset(out, ++calls, size);
    return (long)size;
}
END
cc -shared -fPIC -o counter.so counter.c
echo 'return { nodes = 1, time = 2, min_ops = 1, workload = register { rate = 20 } }' >s.lua
run run s.lua --seed 1 --no-report # which creates the store

runs=()
for _ in 1 2 3 4; do
    LD_PRELOAD=$PWD/counter.so "$harrow" run s.lua --seed 1 --no-report --json >"run${#runs[@]}.json" 2>/dev/null &
    runs+=($!)
done
wait
expect_same "each has a verdict and an id of its own" "valid 4" \
    "$(jq -rs '"\(map(.verdict) | unique | join(" ")) \(map(.run) | unique | length)"' run?.json)"
finish
