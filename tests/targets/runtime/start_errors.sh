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

# No command names this directory, so the private /tmp of a program hides it.
hidden=$(mktemp -d /tmp/harrow-hidden-XXXXXX)
cp /bin/sleep /bin/sh "$hidden"
printf '#!/bin/sh\nexec %s "$@"\n' "$hidden/sleep" >wrapper
printf '#!%s\nexec sleep 1000\n' "$hidden/sh" >script
chmod +x wrapper script
advice='not found\. Its /tmp is private; add the missing path to its .env.'
command="{ '$PWD/wrapper', '1000' }"
start "node = function() return { argv = $command } end"
expect_run "a node is told why a file below /tmp is missing" 254 "$advice"
start "prepare = function() return { commands = { $command } } end"
expect_run "and so is a command of prepare" 254 "$advice"
start "client = function() return { argv = $command } end, open = nil, operations = { 'read' }"
expect_run "and a client program" 254 "$advice"
start "node = function() return { argv = $command, env = { SLEEP = '$hidden/sleep' } } end"
expect_status "the advice helps" 0
start "node = function() return { argv = { '$PWD/script' } } end"
expect_status "a script finds its interpreter below /tmp" 0
rm -r "$hidden"
start "node = function() return { argv = $command } end"
expect_run "a file that does not exist gets no such advice" 254 'not found\. The logs are'
start "node = function() return { argv = { './nothing' } } end"
expect_run "a missing program is named with the path where harrow looked" 254 'No such file: /[^ ]*/n[0-9]/nothing;'
finish
