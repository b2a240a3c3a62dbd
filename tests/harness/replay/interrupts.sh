#!/usr/bin/env bash
# What an interrupt has cut short is not kept: the run of a shard, an explanation, or an export of spans.
#
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

start() {
    "$harrow" "$@" >out.txt 2>err.txt </dev/null &
    pid=$!
}
stop() {
    kill -TERM $pid
    status=0
    wait $pid || status=$?
    out=$(<out.txt) err=$(<err.txt)
}

echo 'return { nodes = 1, time = 80000, min_ops = 1, workload = register { rate = 100 },
  checks = { check("planted", function() return false end) } }' >long.lua
start test long.lua --seeds 1 --shard 1/1 --out shards
await pgrep -P $pid
sleep 0.3
stop
expect_none "a shard does not record an interrupted run" "$(grep '"index"' shards/*/shard.jsonl || true)"
start test long.lua --seeds 1 --shard 1/1 --out shards
expect "when the shard resumes, the seed runs again" await pgrep -P $pid
stop
expect_status "and it has no verdict until that run ends" 2

if can "an interrupt while a node starts" local; then
    cat >slow.lua <<'LUA'
return {
  doc = "takes long to start",
  node = function() return { argv = { "sleep", "1000" } } end,
  ready = function() return false end, open = function() return {} end,
  operations = { read = function() return ok(nil) end },
}
LUA
    echo 'return { nodes = 1, workload = register { mix = { read = 1 } } }' >reads.lua
    start test reads.lua --target ./slow.lua --world local --seeds 1 --shard 1/1 --out starting
    await compgen -G 'starting/*/reads-*/n1/log'
    stop
    expect_none "nor a start that was interrupted" "$(grep '"index"' starting/*/shard.jsonl || true)"
    expect_status "which is no mistake of the scenario" 2
fi

run run long.lua --time 20 --seed 1 --no-report --out failed
start explain last --out failed -j 1
await pgrep -P $pid
stop
expect_said "an interrupted explanation is unknown" 2 '^interrupted'
expect_none "and is not saved" "$(find failed -name explanation.json -o -name report.html)"

echo 'return { nodes = 5, time = 20000, min_ops = 1, workload = register { rate = 10 } }' >cut.lua
start run cut.lua --seed 1 --no-report --out cut
# shellcheck disable=SC2317
is_listed() { grep -q cut- <<<"$("$harrow" runs --out cut 2>&1)"; }
await is_listed
stop
moment=$(grep -om 1 'interrupted at [0-9.]* s' <<<"$out")
! command -v sqlite3 >/dev/null || sqlite3 cut/harrow.db "UPDATE checks SET detail = 'in other words'"
run replay last --out cut
expect_said "a replay ends where the stored run was interrupted" 2 "$moment" '^hash .*not compared'

start run leader-kill --seed 1 --time 3 --repeat 100 --no-report --out repeated
await compgen -G 'repeated/*/trace.txt'
stop
expect_said "--repeat says that it was interrupted" 2 '^interrupted after [0-9]+ of 100 runs'

echo 'return { nodes = 5, time = 25, workload = register { rate = 500, mix = { write = 1 } } }' >busy.lua
run run busy.lua --seed 1 --no-report --out busy
start replay last --out busy --otlp spans.json
await test -s spans.json
stop
expect_said "a large export warns, and stops at an interrupt" 2 'spans for spans.json will take about' '^interrupted'
expect "and leaves no part of the file" [ ! -e spans.json ]
finish
