#!/usr/bin/env bash
# A crash that an unsupported call has led to makes the run unknown. A mere probe for such a call excuses no crash.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

can "crashes after unsupported calls" 'sim|programs' || finish
cat >ring.c <<'END'
#include <assert.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static void answer_once(void) {
    char line[4096];
    dprintf(1, "{\"type\": \"ready\"}\n");
    if (!fgets(line, sizeof line, stdin)) exit(0);
    dprintf(1, "{\"id\": %d, \"type\": \"ok\"}\n", atoi(strstr(line, "\"id\":") + 5));
    if (!fgets(line, sizeof line, stdin)) exit(0);
}

/* Each letter of the argument is a step. */
int main(int argc, char **argv) {
    for (const char *step = argv[1]; *step; step++) {
        if (*step == 'u') syscall(SYS_io_uring_setup, 8, NULL);
        if (*step == 'p') perror("no ring");
        if (*step == 'o') open("/dev/null", O_RDONLY);
        if (*step == 'w') usleep(1500000);
        if (*step == 'c') answer_once();
        if (*step == 't') fputs("Exception in thread \"a\" java.io.IOException: Function not implemented\n", stderr);
        if (*step == 'x') exit(1);
        if (*step == 's') *(volatile int *)0 = 1;
        assert(*step != 'a');
    }
    pause();
}
END
cc -g -o ring ring.c
echo 'return { nodes = 2, time = 4, settle = 2, min_ops = 1, checks = {},
  workload = register { keys = 1, clients = 1, rate = 5, mix = { read = 1 } } }' >s.lua
in_lua='open = function() return {} end, operations = { read = function() return ok(nil) end }'
try() { # STEPS OF N1, STEPS OF N2, [STEPS OF A CLIENT PROGRAM]
    local client=$in_lua
    [ -z "${3:-}" ] || client="operations = { 'read' },
      client = function(c) return { argv = { c.here .. '/ring', '$3' } } end"
    cat >store.lua <<END
return { doc = "a test", shape = { leaders = "none", serves = "all" }, ready = function() return ${ready:-true} end,
  $client,
  node = function(c, node) return { argv = { c.here .. "/ring", node.id == 1 and "$1" or "$2" } } end }
END
    run run s.lua --target ./store.lua --seed 1 --no-report --json
}
result() {
    jq -r '[.verdict, (.checks[] | select(.verdict == "invalid" or .name == "simulator") | .name
        | select(. != "recovers"))] | join(" ")' out.txt
}

while IFS='|' read -r expected what first second client; do
    try "$first" "$second" "$client"
    expect_same "$what" "$(result)" "$expected"
done <<'END'
valid|a probe alone is harmless|up|o
unknown simulator|an exit that quotes the error|wupox|o
unknown simulator|a silent exit right after the call|wux|o
unknown simulator|a failed assertion right after it|wua|o
unknown simulator|a null pointer right after it|wus|o
unknown simulator|a thread that dies of the error|wuot|o
unknown simulator|a client program|o|o|cua
invalid exits|an assertion after the program has gone on|wupoa|o
invalid exits|a later assertion|upwa|o
invalid exits|a later exit, whose last line is about the probe|upwx|o
invalid logs|the same error on another node|wuo|wt
invalid simulator exits|a real crash beside that of the call|wux|wws
invalid client_programs|a client program that has gone on|o|o|ucos
END

try wux o
expect_says "the result names the call" "$(jq -r '.checks[0].detail' out.txt)" io_uring_setup
expect_same_again "the stored run is judged alike"
ready=false try upx upx
expect_same "a cluster that cannot start without the call" "$(result)" "unknown simulator"
try up o
run test s.lua --target ./store.lua --seeds 1..1 --json
expect_same "a suite has a note on the call" "$(jq -r '.notes[].id | select(startswith("run/"))' out.txt)" \
    run/unsupported-calls
finish
