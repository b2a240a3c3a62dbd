#!/usr/bin/env bash
# The LCOV file of an optimized C++ program has each function at its own line, and counts that LCOV 2 accepts.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

can "coverage in simulated time" 'local|programs' || finish

cat >guard.h <<'END'
#include <unistd.h>
struct Other { ~Other() { close(9); } };
END
cat >server.cc <<'END'
#include "guard.h"
struct Guard { ~Guard() { close(8); } };
__attribute__((noinline)) void never() {
    Other other;
    sleep(1);
}
static inline __attribute__((always_inline)) void always_inlined() {
    usleep(1);
}
__attribute__((used)) inline void partly_run(int n) {
    if (usleep(n))
        sleep(2);
}
int main(int argc, char **) {
    Guard guard;
    if (argc > 1) never();
    always_inlined();
    partly_run(argc);
    for (;;) pause();
}
END
cat >server.lua <<'END'
return { doc = "a test", node = function(cluster) return { argv = { cluster.here .. "/server" } } end,
  ready = function() return true end, open = function() return {} end,
  operations = { read = function() return ok(nil) end } }
END
echo 'return { nodes = 1, time = 1, settle = 1, min_ops = 1,
  workload = register { keys = 1, clients = 1, rate = 10, mix = { read = 1 } } }' >s.lua
g++ -O2 -g -o server server.cc
run hunt s.lua --target ./server.lua --seeds 1
info=store/coverage/server.info

expect_same "a cold piece neither moves its function nor adds one" \
    "$(grep -E '^FN:.*,(main|never)' $info | sort | xargs)" "FN:14,main FN:3,never()"
expect_same "a function has run if an inlined copy has" \
    "$(grep -E '^FNDA:.*,(never|partly)' $info | sort | xargs)" "FNDA:0,never() FNDA:1,partly_run(int)"
# The rule of LCOV 2, which Debian 12 does not have.
expect_none "a function has run exactly if a line before the next function has" "$(awk -F '[:,]' '
    $1 == "FN" { line = $2 }
    $1 == "FNDA" { ran[line] += $2 }
    $1 == "DA" { if ($2 in ran) current = $2; reached[current] += $3 }
    $1 == "end_of_record" {
        for (line in ran) if (!ran[line] != !reached[line]) print "line " line
        delete ran; delete reached; current = 0
    }' $info)"
finish
