#!/usr/bin/env bash
# A long run reports a violation of safety while it goes on, and --fail-fast ends it there.
#     early_checks.sh sim|processes
# Tier: check sim
# Tier: ci real-time processes
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

stale=(stale-reads --seed 3 --mutant raft/leader-reads-locally --no-invariants --set rate=60 --no-report)
found='^violation found at [1-5]?[0-9]\.[0-9] s: linearizable: key'
hash() { jq -r .trace_hash out.txt; }

check_reports() {
    run run "${stale[@]}" --time 130 --json
    expect_said "a long run reports a stale read in its first minute, and goes on" 1 "$found" 'the run goes on'
    local checked
    checked=$(jq -c '[.trace_hash, .checks]' out.txt)
    run check last --memory 1K
    expect_said "it stands if the check of the whole history gives up" 1 \
        '^why +linearizable: key.*found at [0-9.]+ s, but'
    run run "${stale[@]}" --time 130 --json --quiet
    expect_none "--quiet reports nothing early" "$(grep 'violation found' err.txt)"
    expect_same "early checks change neither the trace nor a result" "$checked" \
        "$(jq -c '[.trace_hash, .checks]' out.txt)"
    run run "${stale[@]}" --time 60
    expect_none "a short run is checked only at its end" "$(grep 'violation found' out.txt)"
}

check_stop() {
    local first command stop
    run run "${stale[@]}" --time 3600 --fail-fast --json
    expect_said "--fail-fast ends the run, and says so" 1 "$found" '"cause_id": "linearizable/' \
        '^note +--fail-fast ended the main phase after [0-9.]+ of 3600 s' 'complete +unknown'
    first=$(hash)
    read -ra command < <(jq -r .replay out.txt)
    stop=$(sed -n 's/.*main phase after \([0-9.]*\) of.*/\1/p' err.txt)
    run replay last
    expect_said "the stored run can be replayed" 1 "$first, the same"
    run shrink last --runs 20 --write small.lua
    run run small.lua --mutant raft/leader-reads-locally --no-invariants --no-report
    expect_said "and shrunk" 1 '^why +linearizable'
    run "${command[@]:1}" --json --quiet --no-report
    expect_same "its replay command repeats it" "$first" "$(hash)"
    run run "${stale[@]}" --time "$stop" --json
    expect_same "it is the run with that --time" "$first" "$(hash)"
}

check_late_violation() {
    cat >late.lua <<'END'
return { time = 2000, workload = register { keys = 1, rate = 10 }, checks = { linearizable() },
  cluster = { reads = "index" },
  nemesis = function(c)
    sleep(1200)
    while true do
      local leader = c:await_leader()
      local others = c:without(leader)
      local late = c:start(network.delay { from = others, to = leader, by = 0.25, jitter = 0 })
      sleep(0.8)
      c:during(partition.one_way(leader, others), 1.5)
      c:stop(late)
      sleep(1)
    end
  end }
END
    run run late.lua --seed 1 --mutant raft/leader-reads-locally --no-invariants --fail-fast --no-report
    expect_said "a late violation does not wait until the run has doubled" 1 '^violation found at 1[2-4][0-9][0-9]\.'
}

check_valid_runs() {
    run run leader-kill --seed 1 --time 35 --set rate=50 --fail-fast --no-report
    expect_said "a correct system runs to its end" 0 'ran for 3[5-9]'
    run run lost-writes --seed 1 --time 12 --fail-fast --no-report
    expect_says "--fail-fast says if it cannot watch any check" "$out" 'note +--fail-fast had no effect'
}

# A store in the Lua state of its only client. It forgets the writes after the first few.
check_processes() {
    cat >store.lua <<'END'
local value, writes = nil, 0
return { doc = "a test", node = function() return { argv = { "sleep", "1000" } } end,
  ready = function() return true end, open = function() return {} end,
  operations = {
    read = function() return ok(value) end,
    write = function(_, _, v) writes = writes + 1 value = writes < 9 and v or value return ok(v) end,
  },
}
END
    echo 'return { nodes = 1, time = 150, min_ops = 1, checks = { linearizable() },
      workload = register { keys = 1, clients = 1, rate = 20, mix = { read = 1, write = 1 } } }' >s.lua
    for world in sim local; do
        run run s.lua --target ./store.lua --world $world --seed 1 --fail-fast --no-report
        expect_run "--fail-fast stops real processes" 1 'violation found at .*--fail-fast ended the main phase'
    done
    world=
    run run s.lua --target ./store.lua --seed 1 --no-report --json
    local checked
    checked=$(hash)
    run run s.lua --target ./store.lua --seed 1 --no-report --json --quiet
    expect_same "early checks do not change the trace of real processes" "$checked" "$(hash)"
}

if [ "${1:-sim}" = sim ]; then
    check_reports
    check_stop
    check_late_violation
    check_valid_runs
elif can "early checks of real processes" 'local|programs'; then
    check_processes
fi
finish
