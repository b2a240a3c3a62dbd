#!/usr/bin/env bash
# A fault that awaits a step of I/O strikes exactly there, in simulated and in real time (`harrow help io-steps`). What
# the node has printed, and what it finds after its restart, show where it was.
# Tier: ci real-time
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

cc -std=c23 -D_GNU_SOURCE -o stepper "$tree/tests/harness/worlds/hosts/servers/stepper.c"
cat >stepper.lua <<END
return { doc = "a test", open = function() return true end, operations = { read = function() return ok(nil) end },
  node = function(cluster, node) return { argv = { "$PWD/stepper", tostring(node.id), cluster.nodes[2].address } } end,
  ready = function(_, node) return process.run { "test", "-e", node.folder .. "/ready" } == 0 end,
  logs = { failures = { "found.* t2=2" } },
  upkeep = { go = function(_, node) return ok(process.run { "touch", node.folder .. "/go" }) end } }
END
cat >strike.lua <<'END'
local faults = { kill = process.kill("there"), power = disk.power_loss("there", { keep = 0, tear = 0 }),
  error = disk.error("there", { sync = 1 }), pause = process.pause("there") }
local fault, moment = faults[param("fault", "kill")], param("moment", "")
return { nodes = 2, time = param("length", 2), settle = 1, min_ops = 0, disk_faults = true,
  workload = register { clients = 1, rate = 5, mix = { read = 1 } },
  nemesis = { every { fault = fault, when = moment, on = param("on", 1), max = 0.01, duration = 0.3, times = 1 },
    function(cluster) sleep(0.05); cluster:start(upkeep("go", 1)) end } }
END

# Sets $printed to the lines of both nodes. In real time, a slow machine gets a longer run if they lack the last one.
strike() { # fault, moment, the last line, options...
    local length
    for length in 1 60; do
        rm -rf store
        run run strike.lua --target ./stepper.lua --world "$world" --seed 1 --no-report --set "fault=$1" \
            --set "moment=$2" --set length=$length "${@:4}"
        printed=$(cat store/*/n[12]/log | grep -E '^(sync|rename|unlink|send|got|found)' | paste -sd , || true)
        [[ $world = local && $printed != *"$3"* ]] || break
    done
}

expect_strike() { # fault, moment, what the nodes print
    strike "$1" "$2" "${3##*,}"
    expect_same "$world: $1 $2" "$3" "$printed"
}

saved='sync 1,rename 1,sync 2,rename 2,sync 3,rename 3'
removed="$saved,unlink 1,unlink 2"
sent="$removed,send 1,send 2,send 3,got 1,got 2,got 3"
check_disk_steps() {
    expect_strike power 'before sync' 'found'
    expect_strike power 'after sync' 'found t1=1'
    expect_strike power 'before sync 3' 'sync 1,rename 1,sync 2,rename 2,found f1=1 t2=2'
    expect_strike power 'after sync 3' 'sync 1,rename 1,sync 2,rename 2,found f1=1 f2=2 t3=3'
    expect_strike kill 'before rename 3' "${saved%,*},found f1=1 f2=2 t3=3"
    expect_strike kill 'after rename 3' "${saved%,*},found f1=1 f2=2 f3=3"
    expect_strike kill 'before unlink 2' "$saved,unlink 1,found f2=2 f3=3"
    expect_strike kill 'after unlink 2' "$saved,unlink 1,found f3=3"
    strike pause 'after rename 2' 'got 3'
    expect_same "$world: a paused node goes on from its step" "$sent" "$printed"
    strike error 'before sync 2' 'sync 2'
    expect_says "$world: an error hits the very sync that was awaited" "$printed" '^sync 1,rename 1,sync 2 failed,'
}

check_sends() {
    if [ "$world" = sim ]; then
        expect_strike kill 'before send 2' "$removed,send 1,found f3=3,got 1"
        expect_strike kill 'after send 2' "$removed,send 1,found f3=3,got 1,got 2"
    else
        strike kill 'before send' ''
        expect_said "local: before send is refused" 254 'write "after send"'
    fi
    strike kill 'after send 3' found
    expect_says "$world: the third send is seen" "$printed" 'found f3=3,got 1,got 2,got 3$'
    strike kill 'after send 4' 'got 3'
    expect_same "$world: and neither a fourth, nor those of the other node" "$sent" "$printed"
}

check_failing_run() {
    strike power 'after sync 2' ''
    expect_status "a strike can fail a run" 1
    run replay last
    expect_said "which replays" 1 'same'
    run shrink last --runs 20
    expect_said "and shrinks to a scenario with that step" 0 'when = "after sync 2"'
}

for world in sim local; do
    [ "$world" = sim ] && needs=programs || needs='syncs|network'
    can "steps of I/O in the world $world" "local|fuse|$needs" || continue
    check_disk_steps
    check_sends
    [ "$world" = local ] || check_failing_run
done
expect_refused "the simulator of the bundled protocols has no such steps" 'steps of I/O.*process=true' \
    run strike.lua --target raft --set 'moment=after sync'
finish
