#!/usr/bin/env bash
# harrow says so if a nemesis function does not do what it seems to do.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

try() { # the code of a nemesis
    printf 'return { time = 6, min_ops = 1, workload = register { rate = 20 }, nemesis = function(c)\n%s\nend }\n' \
        "sleep(1) $1" >s.lua
    run run s.lua --seed 1 --no-report
}
is_fine() { # WHAT CODE
    try "$2"
    expect_same "$1" "$status $(grep -c 's\.lua:' <<<"$out$err")" '0 0'
}

try 'expect("soon", function() sleep(2) return true end, 1)'
expect_run "a condition that waits beyond the limit fails" 1 'within 1 s, but not true: soon'
is_fine "it may wait up to the limit" 'expect("soon", function() sleep(1) return true end, 1)'
is_fine "or without a limit" 'expect("ever", function() sleep(2) return true end)'
try 'local l = c:await_leader() while true do sleep(1) if c:leader() ~= l then expect("stays", false) end end'
expect_run "an expectation inside an if gets advice" 2 'move that condition into the expect'

runs='local function runs(n) return c:status(n).up and not c:status(n).paused end'
for pair in kill:start_node terminate:start_node power_loss:start_node pause:resume; do
    stop=${pair%:*} start=${pair#*:}
    is_fine "after $stop, $start brings back only its node" "$runs c:$stop { 1, 2, 3 } sleep(1) c:$start(1) sleep(1)
      assert(runs(1) and not runs(2) and not runs(3)) c:$start(3) sleep(1)
      assert(runs(3) and not runs(2)) c:$start() sleep(1) assert(runs(2))"
    expect "and the others' time down has an effect" [ "$(grep -c 'no effect' out.txt)" = 0 ]
done
is_fine "stop ends the rest of a fault" "$runs local h = c:start(process.kill { 1, 2 }) sleep(1) c:start_node(1)
  sleep(1) assert(not runs(2)) c:stop(h) sleep(1) assert(runs(2))"

for pair in kill:start_node pause:resume; do
    stop=${pair%:*} start=${pair#*:}
    for reuse in '' 'spawn(function() end)'; do
        try "spawn(function(d) d:$stop(1) end) sleep(1) $reuse c:$start(1)"
        expect_run "$start warns of another's fault" 0 "s.lua:2: cluster:$start does nothing"
    done
    is_fine "separate calls of $stop are fine" "c:$stop(1) c:$stop(2) sleep(1) c:$start(1) c:$start('all')"
done

pause='c:during(process.pause(1), 1)'
try "$pause sleep(30) c:kill(1)"
expect_run "a kind of fault that never began is named" 0 's.lua: the run ended before .* kind of fault: kill'
for command in hunt test; do
    run $command s.lua --seeds 101..125 --json
    expect_says "$command names it, too" "$(jq -r '.notes[] | "\(.runs) \(.text)"' out.txt)" '^25 .*kind of fault: kill'
done
try "$pause sleep(30) $pause"
expect_run "so is the rest of a list" 0 's.lua: the run ended while a nemesis was at line 2'
try 'for _, f in ipairs { process.kill(1), process.pause(1), network.loss {}, disk.stall(1) } do c:during(f, 2) end'
expect_run "and a loop over different faults" 0 's.lua: the run ended before .* kind of fault: disk stall'
is_fine "a repetition gets no note" "for _ = 1, 50 do $pause end"
is_fine "nor does a nemesis that has nothing left to do" "$pause sleep(30)"
for loop in 'while true do BODY end' 'repeat BODY until false' '::again:: BODY goto again'; do
    try "${loop/BODY/$pause sleep(30) c:kill(1)}"
    expect_run "$loop: the first round was cut" 0 'kind of fault: kill'
    is_fine "$loop: every kind began" "${loop/BODY/$pause sleep(30)}"
done
is_fine "a nemesis that has returned gets no warning" "$pause"
expect_none "and the run has not cut it off" "$(grep 'the run ended' out.txt || true)"

for seconds in 1e-9 1e-7; do
    try "while true do sleep($seconds) end"
    expect_run "a loop of sleep($seconds) is an error" 254 's.lua:2: .*such short sleeps'
done
try 'local function again() sleep(1e-9) spawn(again) end again()'
expect_run "also if each round is a new nemesis" 254 'time does not advance'
is_fine "polling each microsecond is not" "while now() < 1.2 do sleep(1e-6) end $pause"
is_fine "nor are short sleeps between longer ones" "for _ = 1, 20000 do sleep(1e-9) sleep(1e-5) end $pause"

try 'c:during(process.kill(1), math.huge)'
expect_run "an endless duration names during" 254 's.lua:2: during: .*cluster:start'
for range in '1, math.huge' '2, 1'; do
    try "c:start(disk.stall(1, { by = { $range } }))"
    expect_run "the range $range names its fault" 254 's.lua:2: .*stall.*cannot choose'
done
finish
