#!/usr/bin/env bash
# If a node does not become ready, the message has the cause.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
can "errors at the start" programs || finish

echo 'return { nodes = 1, time = 1, min_ops = 1, workload = register { rate = 20, mix = { read = 1 } } }' >s.lua
start() { # FIELDS
    cat >store.lua <<END
local trace = "the first line\n" .. ("  at some_frame_of_the_stack\n"):rep(100) .. "Error: the last line\n"
return { doc = "a test", start_limit = 1, node = function() return { argv = { "sleep", "1000" } } end,
  ready = function() return true end, open = function() return {} end,
  operations = { read = function() return ok(nil) end }, $1 }
END
    rm -rf store
    run run s.lua --target ./store.lua --seed 1 --no-report
}

for step in setup started ready; do
    for how in 'return false, trace' 'error(trace)'; do
        start "$step = function() $how end"
        expect_run "$step with $how: both ends of a long reason are shown" 254 \
            'the first line \[\.\.\.\].* Error: the last line \(the run.s target.log has the whole text\)'
        expect_same "and all of it is kept, once" 100 "$(grep -c some_frame store/*/target.log)"
    done
done
start 'setup = function() return false, "a" .. ("é"):rep(500) .. "z" end'
expect_run "a long line is cut between characters" 254 'fails: .*a(é)+ \[\.\.\.\](é)+z \('
start 'setup = function() return false, "no table" end'
expect_run "a short reason stays as it is" 254 'fails: no table; see its log'
expect_none "and needs no file" "$(find store -name target.log)"

start 'ready = function() return false end, status = function() return { term = 7 } end'
expect_run "a node that answers is not told to listen" 254 \
    'n1 is still not ready .*: ready\(\) does not return true, so check .*; status\(\) returns \{"term":7\}; see'
start 'ready = function() return false end, status = function() end'
expect_run "but one without a status is" 254 'n1 still does not answer .*the node listens on 10.77.0.1'
finish
