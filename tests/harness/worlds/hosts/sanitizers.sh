#!/usr/bin/env bash
# Servers and node programs that gcc or clang has built with AddressSanitizer or ThreadSanitizer run in simulated time.
# Correct ones are valid and repeat, and a sanitizer's report makes a run invalid.
# Tier: ci
# shellcheck source=tests/program.bash
tests=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
. "$tests/program.bash"

can "sanitizers in simulated time" 'local|programs' || finish
servers=$tests/harness/worlds/hosts/servers
cp "$servers/cas.lua" .
echo 'return { nodes = 1, time = 0.5, settle = 1, min_ops = 1,
  workload = register { clients = 2, keys = 1, rate = 40 } }' >short.lua

wrap() { # the variables of the server, which gets no others
    printf '#!/bin/sh\nenv -i %s "%s" "$@"\n' "$*" "$PWD/cas" >wrapper
    chmod +x wrapper
}
run_once() { # scenario, target, options...
    rm -rf runs
    run run "$1" --target "$2" --seed 1 --out runs --no-report "${@:3}"
}
expect_correct() { # what
    expect_says "$1" "$status $(cat runs/*/n1/log)" '^0 the child exited with 0, and the count is 2$'
}

check_sanitizer() { # compiler, sanitizer, bug, a part of its report
    local with="$1, $2" quiet=symbolize=0
    if ! echo 'int main(void) {}' | "$1" -fsanitize="$2" -x c -o empty - 2>/dev/null; then
        skip "$with: the compiler or its sanitizer is not installed"
        return
    fi
    "$1" -fsanitize="$2" -pthread -o cas "$servers/cas.c" "$servers/sanitized.c"
    "$1" -fsanitize="$2" -pthread -o node "$tests/maelstrom/servers/node.c" "$servers/sanitized.c" -ljansson
    run_once short.lua ./cas.lua --repeat 2
    expect_correct "$with: a correct server is valid, and repeats"
    [ "$2" != address ] || expect_says "$with: the result says what is off" "$out" 'of cas: leak detection$'
    run_once echo ./node --time 0.5 --set nodes=1 --set min_ops=1
    expect_correct "$with: so is a node program"
    wrap "BUG=$3 ASAN_OPTIONS=$quiet TSAN_OPTIONS=$quiet:halt_on_error=1"
    run_once short.lua ./cas.lua:program=wrapper
    expect_said "$with: a bug of a server is found" 1 "$4"
    run_once echo "./node:BUG=$3:ASAN_OPTIONS=$quiet:TSAN_OPTIONS=$quiet" --time 0.5 --set nodes=1 --set min_ops=1
    expect_said "$with: a bug of a node program is found" 1 "$4"
    [ "$2" = address ] || return 0
    wrap ASAN_OPTIONS=detect_leaks=1 LSAN_OPTIONS=detect_leaks=1
    run_once short.lua ./cas.lua:program=wrapper
    expect_correct "$with: a wrapper cannot switch leak detection on"
    wrap "BUG=$3 LSAN_OPTIONS=$quiet:exitcode=77"
    run_once short.lua ./cas.lua:program=wrapper
    expect_says "$with: its other options stay" "$out$err" 'status 77'
}

for compiler in gcc clang-22; do
    check_sanitizer $compiler address free 'AddressSanitizer: heap-use-after-free'
    check_sanitizer $compiler thread race 'ThreadSanitizer: data race'
done
finish
