#!/usr/bin/env bash
# A hunt measures which code of a C program ran, as gcov does, whatever the order of its workers and shards.
# Tier: ci
# shellcheck source=tests/program.bash
servers=$(cd "$(dirname "${BASH_SOURCE[0]}")/servers" && pwd)
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

can "coverage in simulated time" 'local|programs' || finish

target() { # name, the field coverage, the node's shell command
    cat >"$1.lua" <<END
return { doc = "a test", coverage = { $2 },
  node = function(cluster) return { argv = { "sh", "-c", (("$3; sleep 1000"):gsub("HERE", cluster.here)) } } end,
  ready = function() return true end, open = function() return {} end,
  operations = { add = function(_, _, amount) return ok(amount) end, read = function() return fail("no") end } }
END
}

hunt_with_report() { run hunt short.lua --target "./$1.lua" -k --no-shrink "${@:2}"; } # target, options...
hunt() { hunt_with_report "$@" --no-report; }

functions_that_ran() { sed -n 's/^FNDA:1,//p' "$1" | sort | xargs; }
saved() { jq -c "$2" "store/coverage/$1.json"; }

check_against_gcov() {
    gcc --coverage -O0 -pthread -c "$servers/work.c" "$servers/library.c"
    gcc --coverage -pthread -o counted work.o library.o
    ./counted >/dev/null
    gcov --json-format --stdout work.o library.o >gcov.json
    target plain 'libraries = { "libwork.so" }' HERE/work
    hunt_with_report plain --seeds 1
    expect_same "the functions that ran are those of gcov, also in a library, a child and after an exec" \
        "$(functions_that_ran store/coverage/plain.info)" \
        "$(jq -r '.files[].functions[] | select(.execution_count > 0).name' gcov.json | sort | xargs)"
    expect_says "LCOV has a line that did not run" "$(xargs <store/coverage/plain.info)" \
        "SF:$servers/work.c .* DA:$(grep -n 'does not run' "$servers/work.c" | cut -d: -f1),0 "
    expect_says "the hunt names the largest function that no run reached" "${out//$'\n'/}" \
        'work: reached [0-9]+ of .*functions with the most code that no run reached: +[0-9]+ of [0-9]+ lines  choose'
    expect_says "so does the page" "$(cat store/hunt.html)" '<td>choose</td>'
    expect_says "a thread that blocks all signals still blocks SIGTRAP" "$(saved plain .log_lines)" 'SIGTRAP is blocked'
}

check_own_code() {
    target chosen 'include = { "in_*" }, exclude = { "in_thread" }, libraries = { "libnone.so" }' 'uname; HERE/work'
    hunt chosen --seeds 1
    expect_same "the target file chooses the code" "$(saved chosen '[.functions[].name]')" '["in_child"]'
    expect_says "the result names what it leaves out, and a library that is missing" "${out//$'\n'/}" \
        "named libnone.so.*not counted as the system's own: uname"
    target wrong 'include = "in_*"' HERE/work
    expect_refused "a pattern must be in a list" 'include' hunt short.lua --target ./wrong.lua --seeds 1
}

check_many_packages() {
    seq 21 | sed 's|.*|#line 1 "package&/code.c"\nint function&(void) { return &; }|' >many.c
    echo 'int main(void) { return function1(); }' >>many.c
    gcc -g -o many many.c
    target all '' HERE/many
    hunt all --seeds 1
    expect_says "a program with many packages gets a hint" "$(saved all .notes)" 'coverage.include'
    target own 'include = { "*package1*" }' HERE/many
    hunt own --seeds 1
    expect_none "but not if the target file chooses some" "$(saved own .notes | grep coverage.include)"
}

check_stripped_programs() {
    objcopy --only-keep-debug work work.debug
    objcopy --strip-all --add-gnu-debuglink=work.debug work stripped
    target stripped '' HERE/stripped
    hunt stripped --seeds 1
    expect_same "a separate debug file gives names and lines" "$(functions_that_ran store/coverage/stripped.info)" \
        "after_exec in_child in_thread main"
    rm work.debug
    hunt stripped --seeds 1
    expect_says "without it, blocks are still counted, and the old LCOV is gone" \
        "$(ls store/coverage/stripped.*) ${out//$'\n'/}" 'stripped.json .*reached [1-9][0-9]+ of .*has no source lines'
}

check_several_programs() {
    gcc -g -O0 -pthread -o joined "$servers/work.c" "$servers/library.c"
    target both 'libraries = { "libwork.so" }, exclude = { "work.c", "none.c" }' \
        'HERE/joined; /lib64/ld-linux-x86-64.so.2 HERE/work'
    hunt both --seeds 1
    expect_same "a source file in two programs counts once; a pattern may omit the folder" \
        "$(saved both '[.files[].name, .functions[].name]')" \
        "[\"$servers/library.c\",\"library_unused\",\"library_used\"]"
    expect_says "a row names its program" "$out" 'library_unused \((joined|libwork.so)\)'
    expect_same "a pattern without a match gets a note" "$(saved both '[.notes[] | select(test("matches"))]')" \
        '["no package, source file or function matches none.c"]'
    target loaded '' '/lib64/ld-linux-x86-64.so.2 HERE/work'
    hunt loaded --seeds 1
    expect_same "a program that the loader starts counts in its place" "$(saved loaded '[.programs[].name]')" '["work"]'
}

# Without lines, only the jump table leads to the cases. Its form depends on the kind of program. At -O0, gcc
# makes no table.
check_jump_tables() {
    local kind
    for kind in pie no-pie; do
        gcc -O1 -fno-inline "-f$kind" "-$kind" -pthread -o cases "$servers/work.c" "$servers/library.c"
        target cases 'include = { "choose" }' HERE/cases
        hunt cases --seeds 1
        expect_same "$kind: each case of a switch is a block" "$(saved cases .blocks)" 9
    done
}

check_verdicts() {
    local mode
    gcc -g -O0 -o notices "$servers/notices.c"
    echo 'return { nodes = 1, time = 0.5, settle = 1, min_ops = 1,
      workload = register { clients = 1, rate = 10, mix = { read = 1 } } }' >reads.lua
    for mode in constant traps checksum bug; do
        target "$mode" '' "exec HERE/notices $mode"
        sed -i 's/fail("no")/ok(nil)/' "$mode.lua"
    done
    for mode in constant traps; do
        run hunt reads.lua --target "./$mode.lua" --seeds 1
        expect_same "$mode: breakpoints do not disturb the program" "$status $(grep -c no-coverage <<<"$out")" "0 0"
    done
    run hunt reads.lua --target ./checksum.lua --seeds 1
    expect_said "a seed that fails only with breakpoints is unknown, with a note" 2 \
        'seed 1 was invalid with breakpoints.*--no-coverage' 'coverage: a run was invalid with breakpoints, and valid'
    sed 's/read = function() return/& print("a read") or/' constant.lua >counted.lua
    sed 's/min_ops = 1/min_ops = 1000/' reads.lua >few.lua
    run hunt few.lua --target ./counted.lua --seeds 1 --no-coverage
    local once
    once=$(grep -c 'a read$' <<<"$err")
    run hunt few.lua --target ./counted.lua --seeds 1
    expect_same "a seed that has only tested too little runs once" "$status $(grep -c 'a read$' <<<"$err")" "2 $once"
    run hunt reads.lua --target ./bug.lua --seeds 1 --no-shrink --no-report
    expect_same "a real crash still counts" "$status $(grep -c no-coverage <<<"$out")" "1 0"
}

check_order_and_shards() {
    target random '' 'HERE/work random'
    hunt random --seeds 1..4 -j 1 --out one
    expect_says "later seeds add blocks" "$(jq '.growth.curve | length' one/coverage/random.json)" '^[2-4]$'
    hunt random --seeds 1..4 -j 3 --out three
    hunt random --seeds 1..4 --shard 2/2 --out shards
    hunt random --seeds 1..4 --shard 1/2 --out shards -j 1 # so that the record and the journal end with the same run
    local journal whole
    journal=$(find shards -name coverage.journal | sort | head -1)
    whole=$(cat one/coverage/random.{json,info})
    expect_same "the result does not depend on the workers" "$whole" "$(cat three/coverage/random.{json,info})"
    sed -i '$d' "${journal%/*}/shard.jsonl" && sed -i '$d' "${journal%/*}/shard.jsonl"
    truncate -s -5 "$journal"
    hunt random --seeds 1..4 --shard 1/2 --out shards
    expect_says "a shard that was killed in its last run resumes" "$err" 'resumed  1 run'
    run merge shards --out merged --no-shrink --no-report
    expect_same "shards merge to the same result" "$whole" "$(cat merged/coverage/random.{json,info})"
    rm "$journal"
    run merge shards --out partial --no-shrink --no-report
    expect_says "a shard without a journal merges, with a note" "$out" 'the coverage of 2 of the 4 runs is not known'
}

check_scripts() {
    target script '' 'echo started 1; echo started 2; perl -le print+q/stopped/'
    hunt script --seeds 1
    expect_says "kinds of log lines stand in for a script" "${out//$'\n'/}" \
        'estimated from the logs.*: 2 distinct +messages.*cannot see the code that perl'
    hunt script --seeds 1 --no-coverage --json --out without
    expect_same "--no-coverage measures nothing" "$(jq .coverage <<<"$out")$(find without -name coverage)" null
}

echo 'return { nodes = 1, time = 0.5, settle = 1, min_ops = 1,
  workload = counter { clients = 1, rate = 10, mix = { read = 0, add = 1 } } }' >short.lua
gcc -g -O0 -shared -fPIC -o libwork.so "$servers/library.c"
gcc -g -O0 -pthread -fPIE -pie -o work "$servers/work.c" -L. -lwork -Wl,-rpath,"$PWD"
check_against_gcov
check_own_code
check_many_packages
check_stripped_programs
check_several_programs
check_jump_tables
check_verdicts
check_order_and_shards
check_scripts
finish
