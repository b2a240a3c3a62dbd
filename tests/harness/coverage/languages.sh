#!/usr/bin/env bash
# Coverage leaves out the runtime of each language, and changes no run, even while threads are preempted. With the
# argument check-all, servers in Rust and Go, etcd and Redis are tested, too.
# Tier: check
# Tier: weekly includes-lower check-all
# shellcheck source=tests/program.bash
servers=$(cd "$(dirname "${BASH_SOURCE[0]}")/servers" && pwd)
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

can "coverage in simulated time" 'local|programs' || finish
races=$servers/../../worlds/hosts/servers
cp "$races/cas.lua" .

# The record of a shard has the trace hash of each run.
check_same_runs() { # name, options of the hunt...
    local with without
    run hunt "${@:2}" -k --no-shrink -j 1 --shard 1/1 --out "without-$1" --no-coverage
    without=$(jq 'select(.trace_hash).trace_hash | tostring' "without-$1"/*/shard.jsonl | xargs)
    run hunt "${@:2}" -k --no-shrink -j 1 --shard 1/1 --out "with-$1"
    with=$(jq 'select(.trace_hash).trace_hash | tostring' "with-$1"/*/shard.jsonl | xargs)
    expect_says "$1: the trace hashes are the same with and without coverage" "$with" "^${without:-none}\$"
    functions=$(jq -r '.functions[] | "\(.name) \(if .reached > 0 then "ran" else "did not run" end) in \(.file)"' \
        "with-$1"/*/coverage/*.json)
}

check_server() { # program, a function that runs, a pattern for all of its own functions
    check_same_runs "$1" races --target "./cas.lua:program=$1" --set nodes=1 --time 1 --seeds 1..2
    expect_says "$1: $2 ran" "$functions" "^$2 ran"
    expect_none "$1: the runtime is left out" "$(grep -Ev "^($3)" <<<"$functions" || true)"
}

gcc -g -O1 -fno-inline -pthread -static -o cas-c "$races/cas.c"
check_server cas-c execute 'main |serve |execute '
[ "${1:-}" = check-all ] || finish

if rustc --version >/dev/null 2>&1; then
    rustc -g -O -o cas-rust "$servers/cas.rs"
    check_server cas-rust cas::Register::compare_and_set 'main |.* in .*/cas\.rs$' # also where it is inlined
    expect_says "cas-rust: an unused method did not run" "$functions" '^cas::Register::clear did not run'
else
    skip "coverage of Rust: rustc is not installed"
fi
if command -v go >/dev/null; then
    GOCACHE=$PWD/cache CGO_ENABLED=0 go build -buildmode=pie -ldflags=-s -o node "$races/cas.go" # not Node.js
    check_server node main.main 'main\.'
else
    skip "coverage of Go: it is not installed"
fi
if can "coverage of etcd" etcd; then
    check_same_runs etcd --target etcd --seeds 1..2 --set time=10
    expect_says "etcd: its log was written" "$functions" 'wal\.\(\*WAL\)\.Save ran'
    expect_none "etcd: only its core counts" "$(grep -v '^go\.etcd\.io/' <<<"$functions" || true)"
fi
if can "coverage of Redis" redis; then
    check_same_runs redis --target redis --seeds 1..2 --set time=10
    expect_says "redis: it replicated" "$functions" '^syncCommand ran'
    expect_none "redis: Lua does not count" "$(grep '^lua_' <<<"$functions" || true)"
fi
finish
