#!/usr/bin/env bash
# The simulated kernel slows down a loop of successful calls early, since it would cost much CPU time.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

can "a loop of successful calls" programs || finish
echo 'return { nodes = 1, time = 1, min_ops = 1, workload = register { clients = 1, mix = { read = 1 } } }' >short.lua
delays_of() { # the body of a loop in Python
    cat >node.lua <<END
return { doc = "a loop", ready = function() return true end, open = function() return true end,
  node = function() return { argv = { "python3", "-IS", "-c", [[
import os, time
data, block = memoryview(bytes(100)), bytes(4096)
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
expect_none "nor is one that writes blocks, as a copy does" "$(delays_of 'os.write(file, block)')"
finish
