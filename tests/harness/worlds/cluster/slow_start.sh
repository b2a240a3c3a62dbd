#!/usr/bin/env bash
# What the user sees of a start that takes long, in both worlds. The runs mostly wait, so they run side by side.
# Tier: check real-time
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

can "slow starts" 'local|programs' || finish

cat >slow.lua <<'END'
return {
  doc = "a node that is never ready",
  start_limit = 86400,
  node = function() return { argv = { "sleep", "100000" } } end,
  ready = function() return false, "replaying the journal" end,
  open = function() return true end,
  operations = { read = function() return ok(nil) end },
}
END
echo 'return { nodes = 1, workload = register { mix = { read = 1 } } }' >reads.lua

declare -A pids
target=./slow.lua
begin() { # NAME ARGUMENTS...
    "$harrow" "${@:2}" reads.lua --target $target --no-report --out "$1" >"$1.out" 2>"$1.err" </dev/null &
    pids[$1]=$!
}
interrupt() { # NAME
    status=0
    kill -INT "${pids[$1]}"
    wait "${pids[$1]}" || status=$?
    out=$(<"$1.out") err=$(<"$1.err")
}
# shellcheck disable=SC2317 # await calls it
has_waited_twice() { [ "$(grep -c '^waiting ' "$1.err")" -ge 2 ]; }

begin quiet run --world local --quiet
begin hunt hunt --world local --seeds 1..1
begin local run --world local
begin sim run --world sim
await grep -q '^waiting ' sim.err || true
interrupt sim
expect_said "sim: a slow start is shown, and after ^C its reason is in the result" 2 \
    '^waiting +up to 86400 s; n1 .* simulated seconds: .*replaying the journal' \
    '^note +interrupted before n1 .*replaying the journal'
await has_waited_twice local || true
interrupt local
expect_said "local: a slow start is shown, and after ^C the verdict is unknown, with the reason" 2 \
    '^waiting +up to 86400 s; n1 .*replaying the journal' '^note +interrupted before n1 .*replaying the journal'
expect_says "local: no operation succeeds on nodes that were never ready" "$out" '^0 operations ok'
for name in quiet hunt; do
    expect "$name: the start still waits" kill -0 "${pids[$name]}"
    interrupt $name
    expect "$name: a slow start is not shown" [ "$(grep -c '^waiting ' "$name.err")" = 0 ]
done

target=./prepared.lua
sed 's/^  doc =/  prepare = function() return { commands = { { "sh", "-c", "echo begun; sleep 500" } } } end,\n&/' \
    slow.lua >$target
begin prepared run --world local
await grep -rqs --include=log begun prepared || true
interrupt prepared
expect_said "local: ^C during prepare also gives the verdict unknown" 2 '^note +cannot prepare n1: sh was interrupted'
finish
