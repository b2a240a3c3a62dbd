#!/usr/bin/env bash
# Two shortcuts of the simulated kernel save CPU time: for a loop of successful calls, and for Go's monitor thread.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

can "the shortcuts of the simulated kernel" programs || finish
echo 'return { nodes = 1, time = 1, min_ops = 1, workload = register { clients = 1, mix = { read = 1 } } }' >short.lua
delays_of() { # the body of a loop in Python
    cat >node.lua <<END
return { doc = "a loop", ready = function() return true end, open = function() return true end,
  node = function() return { argv = { "python3", "-IS", "-c", [[
import os, time
data = memoryview(bytes(100))
file = os.open("/dev/null", os.O_WRONLY)
for i in range(12000): $1
time.sleep(1000)]] } } end,
  operations = { read = function() return ok() end } }
END
    run run short.lua --target ./node.lua --seed 1 --no-report
    grep 'without a break' out.txt || true
}
expect_says "a thread that repeats one call is slowed down early" \
    "$(delays_of 'os.write(file, data)')" 'delayed: python'
expect_none "one whose calls differ, as at the start of a program, is not" \
    "$(delays_of 'os.write(file, data[:i % 100 + 1])')"

can "the lazy monitor" etcd || finish
echo 'return { nodes = 1, time = 2, min_ops = 1, cluster = { processors = 1 },
  workload = register { clients = 2, rate = 30 } }' >writes.lua
simulate() { "$harrow" run writes.lua --target etcd --seed "$1" --set early_stop="$2" --no-report --json 2>/dev/null; }
for seed in 1 6; do
    for stops in true false; do simulate $seed $stops >$seed-$stops.json; done
done
expect "with early_stop, a seed has fewer events" \
    [ "$(field events <1-true.json)" -lt "$(field events <1-false.json)" ]
expect_same "and repeats" "$(simulate 1 true | field trace_hash)" "$(field trace_hash <1-true.json)"
expect_same "but some seeds keep all interleavings" "$(field trace_hash <6-true.json)" \
    "$(field trace_hash <6-false.json)"
finish
