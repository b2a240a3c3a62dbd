#!/usr/bin/env bash
# Threads that compute without system calls: a loop that only counts is held. Work is left alone until the
# compute_limit, and is then preempted for a while. An endless loop is a standstill. HARROW names the program.
# Tier: ci
# shellcheck source=tests/program.bash
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$here/../../program.bash"

can "threads that compute" 'local|programs' || finish

cc -O2 -pthread -o computes "$here/servers/computes.c"
echo 'return { nodes = 1, time = 5, min_ops = 1,
  workload = register { clients = 1, rate = 5, mix = { read = 1 } } }' >short.lua

compute() { # loop, compute_limit, options...
    cat >node.lua <<END
return {
  doc = "a test", compute_limit = $2,
  node = function(cluster) return { argv = { cluster.here .. "/computes", "$1" } } end,
  ready = function() return true end,
  open = function() return true end,
  operations = { read = function() return ok(nil) end },
}
END
    rm -rf store
    capture "$harrow" run short.lua --target ./node.lua --seed 1 --no-report --out store "${@:3}"
    said="$status ${out//$'\n'/ } $(cat store/*/n1/log)"
}

for loop in locks strides high_bits floats; do
    compute "$loop" 60 --json
    expect_says "work is not held: $loop" "$said" '^0 .*"repeatable": *true.*has run: 0'
done

for loop in await_with_lock await_without_lock; do
    compute "$loop" 3 --repeat 2
    expect_says "a loop that only counts is held: $loop" "$said" \
        "^0 .*not repeatable: .*waits in $loop, in a loop that counts its rounds.*the same trace.*has run: 1"
    expect_none "which delays nothing: $loop" "$(grep 'delayed' <<<"$out")"
done

compute waits 0.3
expect_says "a loop that looks like work is preempted at the limit" "$said" \
    '^0 .*not repeatable: .*\(counter\) kept computing in count_until until the compute_limit.*has run: 1'

standstill='^2 .*standstill: .*thread [0-9]+ \(counter\) kept computing in count_until after [a-z_0-9]+, '
standstill+='1\.[0-9]+ s after the first start'
for loop in endless signals; do
    compute "$loop" 0.3
    expect_says "preemption does not hide a standstill: $loop" "$said" "$standstill"
    expect_says "and its holds are delays: $loop" "$said" 'delayed: .*it computed without a call'
done
compute alone 0.3 --repeat 3
expect_says "a standstill names the thread, the function and the time" "$said" "$standstill"
expect_none "a thread without others is not preempted" "$(grep 'preempts' <<<"$out")"
expect_says "--repeat does not wait for it again" "$said" 'no second run .*does not repeat a run in which'
finish
