#!/usr/bin/env bash
# A shared client program, the calls of harrow that a client program answers, and its crashes and hangs in both forms.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

can "client programs" 'programs' || finish
cp "$tree/tests/targets/runtime/shared_client.py" client.py
cat >idle.lua <<'END'
return {
  doc = "a node that does nothing",
  settings = { form = { "shared", "own" }, bug = { "none" } },
  node = function() return { argv = { "sleep", "1000" } } end,
  ready = function() return true end,
  client = function(cluster)
    local s = cluster.settings
    return { argv = { "python3", "-S", cluster.here .. "/client.py", s.form, s.bug }, shared = s.form == "shared" }
  end,
  operations = { "put" },
}
END
sed 's/^  ready = .*/  setup = "client", ready = "client", status = "client", upkeep = { split = "client" },/' \
    idle.lua >calls.lua
scenario() { # name, clients, more fields
    echo "return { nodes = 1, time = 2, settle = 4, min_ops = 1, client = { timeout = 0.5 }, $3
      checks = { check('anything', function() return true end) },
      workload = generator { clients = $2, gen.rate(8 * $2, gen.cycle { { f = 'put', key = 'k' } }) } }" >"$1.lua"
}
scenario quiet 1 ''
scenario crowd 20 ''
scenario paused 1 'nemesis = function(cluster) cluster:during(process.pause(1), 1.9) end,'
scenario split 1 'nemesis = function(cluster) sleep(0.5) cluster:during(upkeep("split", 1), 0.5) end,'
try() { # scenario, target, more arguments of harrow run...
    rm -rf store
    run run "$1.lua" --target "./$2" "${@:3}" --seed 1 --out store --no-report --verbose
}

try crowd idle.lua:bug=slow --repeat 2
expect_said "a shared program answers in any order, and the run repeats" 0 'late'
expect_found "one copy serves all clients, and its standard output is logged" '^1$' \
    "$(grep -ch started store/*/client.log | sed -n 1p)"
try quiet idle.lua:bug=exception
expect_said "unhandled exceptions are counted" 0 'did not handle 1 exception; the first: PoolError: 7'
try quiet idle.lua:bug=assertion
expect_said "a failed assertion is a failure, even without its stack" 1 'client_programs +invalid .*AssertionError'
try quiet idle.lua:form=own:bug=last
expect_said "a crash after the last request" 1 'client_programs +invalid .*SIGABRT'
try quiet idle.lua:bug=unsupported
expect_said "an operation that the program lacks" 2 "no function for 'put'"
try quiet idle.lua:bug=stray
expect_said "an answer to no request" 2 'exactly one answer'
try quiet idle.lua:bug=node
expect_said "an uncaught exception of Node.js is a crash" 1 'client.js:14 in tick: Error: boom'
try quiet idle.lua:bug=hang --time 1
expect_said "a hang at the end of a run" 1 'no answer from the client program'

sed 's/^  ready = .*/& list_members = "client", add_member = "client", remove_member = "client", status = "client",/' \
    idle.lua >members.lua
scenario swap 1 'nemesis = function(cluster) sleep(0.3) cluster:add() cluster:remove(2) end,'
try swap members.lua --set nodes=3 --time 4
expect_found "the program changes the membership" '^4 2$' \
    "$(awk '$1 == "changed" {print $2}' store/*/client.log | uniq | xargs)"

for form in shared own; do
    try split "calls.lua:form=$form"
    expect_found "$form: the program answers harrow's own calls" '^ready setup split$' \
        "$(cat store/*/*.log | awk '$1 == "asked" {print $2}' | sort -u | xargs)"
    try paused "idle.lua:form=$form:bug=segfault"
    expect_said "$form: no fault excuses a memory error" 1 'client_programs +invalid .*SIGSEGV'
    try quiet "idle.lua:form=$form:bug=raise"
    expect_said "$form: a crash has its place" 1 'client.py:[0-9]+ in misbehave'
    try quiet "idle.lua:form=$form:bug=hang"
    expect_said "$form: a hang without a fault" 1 'no answer from the client program'
    run check last --out store
    expect_said "$form: the stored run has the same verdict" 1 'no answer from the client program'
    try quiet "idle.lua:form=$form:bug=leave"
    expect_said "$form: an exit after an unknown outcome is only counted" 0 'client_programs.*[0-9] exit'
done
try paused idle.lua:form=own:bug=hang
expect_found "a paused node excuses a timeout" 'client_programs +valid.*excused timeout' "$(cat out.txt)"
try paused idle.lua:bug=raise
expect_found "and an exception" 'crash was excused' "$(cat out.txt)"
if can "a hang in real time" local; then
    try quiet idle.lua:form=own:bug=hang --world local --time 4
    expect_found "in real time, a short hang is not invalid" 'client_programs +unknown .*no answer|excused timeout' \
        "$(cat out.txt)"
fi
finish
