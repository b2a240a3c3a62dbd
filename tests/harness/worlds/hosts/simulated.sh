#!/usr/bin/env bash
# Third-party programs in simulated time: etcd is judged, and the same seed gives the same run wherever it happens;
# programs that crash, hang or print without end get a clear verdict; nothing is left behind. HARROW names the program.
# With the argument `servers`, it runs NATS and ZooKeeper instead.
# Tier: nightly
# Tier: nightly servers
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

scenarios=$tree/scenarios

can "third-party programs in simulated time" 'local|programs' || finish

simulate() { capture timeout 300 "$harrow" run "$@" --seed 7 --out store --no-report; }
hash_of() { field trace_hash <out.txt; }

check_etcd() {
    if ! command -v etcd >/dev/null; then
        skip "etcd in simulated time: it is not installed"
        return
    fi
    cat >kill.lua <<'END'
return {
  nodes = 3,
  time = 5,
  min_ops = 50,
  workload = register { clients = 5, rate = 30 },
  nemesis = function(cluster) sleep(1) cluster:during(process.kill("leader"), 1) end,
  checks = { linearizable() },
}
END
    simulate kill.lua --target etcd --json
    local first busy
    first=$(hash_of)
    expect_said "etcd survives the end of its leader" 0 '"verdict": *"valid"'
    mkdir elsewhere
    (while :; do :; done) &
    busy=$!
    (cd elsewhere && HOME=/nowhere LANG=de_DE SOMETHING=$RANDOM timeout 100 "$harrow" run ../kill.lua --target etcd \
        --seed 7 --out store --no-report --json >../out.txt 2>../err.txt) || true
    kill "$busy"
    wait "$busy" 2>/dev/null || true
    if [ -n "$first" ] && [ "$first" = "$(hash_of)" ]; then
        ok "the same seed gives the same run on a busy machine, in another folder and environment"
    else
        not_ok "the same seed gives the same run" "$first and $(hash_of)"
    fi
    run replay last --out store
    expect_said "a stored run can be replayed" 0 'the same as in the stored run'
    expect_none "a replay keeps the nodes' disks" "$([ -d "$(echo store/kill-*/n1/disk/data/member)" ] || find store)"
    expect_none "etcd's connection to itself is joined directly, and sends no data in packets" \
        "$(grep -m 3 -E ' (n[0-9]):[0-9]+ sends to \1:[0-9]+: [0-9]+ bytes' store/kill-*/trace.txt 2>&1)"
    run compare kill.lua --targets raft,etcd --seeds 7 --out compared
    expect_said "etcd can be compared with a bundled protocol" 0 '^All 2 runs are valid'
    cat >brief.lua <<'END'
return { nodes = 1, time = 1, min_ops = 1, workload = jobs { visible_after = 0.1 }, operations = {
  { at = 0.5, client = 1, f = "enqueue", key = "queue", value = 1 },
  { at = 0.9, client = 1, f = "dequeue", key = "queue", value = 100 } } }
END
    simulate brief.lua --target etcd
    expect_said "a task is not lost just because etcd prolongs a short lease" 0 'tasks +valid'
}

# Clients that run programs: one that talks, one that is not there, and one that never ends.
check_tools() {
    cat >tools.lua <<'END'
return {
  doc = "Programs that clients run",
  ports = {},
  node = function() return { argv = { "sleep", "1000000" } } end,
  ready = function() return true end,
  open = function(cluster, node) return node end,
  operations = {
    read = function()
      local text = ("x"):rep(300000)
      local status, out, err = process.run({ "sh", "-c", "cat; echo e >&2; exit 3" }, { stdin = text })
      return status == 3 and out == text and err == "e\n" and ok(nil) or fail("cat: " .. tostring(out):sub(1, 50))
    end,
    write = function()
      local status, why, started = process.run { "/no/such" }
      if status or started then return fail("it started") end
      local _, word = process.run({ "sh", "-c", "sleep 100 & wait" }, { timeout = 0.2 })
      return word == "timeout" and ok(nil) or fail("sleep: " .. word)
    end,
  },
}
END
    cat >tools-run.lua <<'END'
return { nodes = 1, time = 2, min_ops = 5, checks = {},
  workload = register { clients = 3, rate = 10, mix = { read = 1, write = 1 } } }
END
    simulate tools-run.lua --target ./tools.lua
    local first
    first=$(grep -E "operations ok, 0 failed, 0 with unknown outcome" out.txt err.txt || true)
    simulate tools-run.lua --target ./tools.lua --json
    local hash
    hash=$(hash_of)
    simulate tools-run.lua --target ./tools.lua --json
    if [ -n "$first" ] && [ -n "$hash" ] && [ "$hash" = "$(hash_of)" ]; then
        ok "clients run programs in simulated time"
    else
        not_ok "clients run programs in simulated time" "$(evidence)"
    fi
}

check_repeats() { # target
    can "$1 in simulated time" "${1%%:*}" || return 0
    local first
    simulate "$scenarios/calm.lua" --target "$1" --set nodes=3 --time 6 --json
    first=$(hash_of)
    expect_said "$1 serves in simulated time" 0 '"verdict": *"valid"'
    simulate "$scenarios/calm.lua" --target "$1" --set nodes=3 --time 6 --json
    if [ -n "$first" ] && [ "$first" = "$(hash_of)" ]; then
        ok "$1: the same seed gives the same run"
    else
        not_ok "$1: the same seed gives the same run" "$first and $(hash_of); $(evidence)"
    fi
}

# target NAME SHELL: a store of one node that runs these commands and is asked nothing.
target() {
    cat >"$1.lua" <<END
return {
  doc = "a test",
  node = function() return { argv = { "sh", "-c", [[$2]] } } end,
  ready = function() return true end,
  stays_down = true,
  open = function() return {} end,
  operations = { add = function(_, _, amount) return ok(amount) end, read = function() return fail("no") end },
}
END
}

check_misbehaviour() {
    cat >short.lua <<'END'
return {
  nodes = 1,
  time = 3,
  settle = 2,
  min_ops = 1,
  workload = counter { clients = 1, rate = 10, mix = { read = 0, add = 1 } },
  checks = { counter() },
}
END
    target crash 'sleep 1; echo last words; exit 3'
    simulate short.lua --target ./crash.lua
    expect_said "a program that ends by itself is named, with its status and last words" 1 \
        'n1 is down: exited by itself with status 3.*last words'
    target flood 'while :; do echo more; done'
    simulate short.lua --target ./flood.lua
    expect_said "a program that prints without end does not stop the run" 2 'ran for [3-9][.0-9]* simulated seconds' \
        'delayed: sh .*made calls without a break'
    target compute 'while :; do :; done'
    simulate short.lua --target ./compute.lua
    expect_said "nor does one that computes without end" 1 'ran for [3-9][.0-9]* simulated seconds'
    sed 's/rate = 10/think = 0/' short.lua >closed.lua
    target idle 'sleep 100000'
    simulate closed.lua --target ./idle.lua
    expect_said "nor do clients without any pause whose calls ask nobody" 1 'ran for [3-9][.0-9]* simulated seconds'
    sed -i 's/operations = {/& txn = function() return fail("no") end,/' idle.lua
    local workload
    for workload in 'registry { clients = 2, watchers = 1 }' 'log { clients = 2 }'; do
        echo "return { nodes = 1, time = 1, workload = $workload }" >final.lua
        simulate final.lua --target ./idle.lua
        expect_said "${workload%% *}: clients that read to the end pause after a failure" 2 \
            '^0 operations ok, [0-9]{4} failed'
    done
}

# Ctrl-C and `timeout` signal the whole process group.
check_interrupt() {
    capture timeout 2 "$harrow" run short.lua --target ./compute.lua --time 1000000 --seed 7 --out store --no-report
    expect_said "an interrupted run is judged" 124 'complete +unknown +interrupted'
    expect_none "and its nodes did not get the signal" "$(grep -h 'died of signal' out.txt err.txt)"
}

check_refusals() {
    simulate short.lua --target ./crash.lua --mutant raft/no-vote-fsync
    expect_said "no bug can be planted into a third-party system" 254 'crash.lua has no mutants'
    simulate short.lua --target ./crash.lua --record
    expect_said "nor can its nodes be recorded" 254 'needs real processes'
}

check_disks() {
    can "disks in simulated time" fuse || return 0
    cat >disk.lua <<'END'
return {
  nodes = 1,
  time = 3,
  settle = 2,
  min_ops = 1,
  workload = counter { clients = 1, rate = 10, mix = { read = 0, add = 1 } },
  nemesis = function(cluster) sleep(1) cluster:during(disk.slow(1, { by = 0.05 }), 1) end,
  checks = { counter() },
}
END
    target writer 'while :; do echo more >file; sync file; sleep 0.02; done'
    simulate disk.lua --target ./writer.lua
    expect_said "a slow disk delays syncs" 1 'faults +valid +1 fault of 1 kind; every kind took effect'

    # It shows no more than a kill does. The file that harrow writes for the node is none of its own.
    sed 's/disk.slow(.*})/disk.power_loss(1)/' disk.lua >power.lua
    target elsewhere "while :; do echo more >'$temporary/file'; sync '$temporary/file'; sleep 0.02; done"
    sed -i 's/return { argv/return { files = { conf = "a=1" }, argv/' elsewhere.lua
    simulate power.lua --target ./elsewhere.lua
    expect_said "a power loss of a node that keeps its files elsewhere has no effect" 1 \
        'faults +unknown .*power loss.*n1: the node has not written any file to node.folder'
    sed -i "s|$temporary/||g" elsewhere.lua
    simulate power.lua --target ./elsewhere.lua
    expect_said "and one of a node that keeps them in its folder has" 1 'faults +valid'
}

check_leftovers() {
    target sleeper 'sleep 100000'
    "$harrow" run short.lua --target ./sleeper.lua --time 1000000 --seed 7 --out store --no-report >out.txt 2>err.txt &
    local pid=$! left
    await pgrep -f 'sleep 100000' || not_ok "the program runs"
    kill -9 "$pid"
    wait "$pid" 2>/dev/null || true
    # shellcheck disable=SC2317 # await calls it
    gone() { ! pgrep -f 'sleep 100000'; }
    if await gone; then ok "kill -9 of harrow ends the programs"; else not_ok "kill -9 of harrow ends the programs"; fi
    left=$(grep /run/harrow /proc/mounts || true)
    expect_none "and leaves no mount" "$left"
}

# Debian's NATS loses conflicting conditional writes without any fault: github.com/nats-io/nats-server/issues/4320.
check_known_bug() {
    if [[ $(nats-server --version 2>&1) != *v2.9.1* ]]; then
        skip "a known bug of NATS 2.9: that version is not installed"
        return
    fi
    cat >conflicts.lua <<'END'
return {
  nodes = 3,
  time = 6,
  min_ops = 100,
  workload = append { keys = 2, clients = 10, rate = 100 },
  checks = { append() },
}
END
    simulate conflicts.lua --target nats
    expect_said "a known bug of NATS is found" 1 'append +invalid .*was acknowledged, but is missing'
    simulate conflicts.lua --target nats:reads=direct
    expect_none "any replica of NATS can answer reads" "$(grep -h 'mistake in' out.txt err.txt)"
}

if [ "${1:-}" = servers ]; then
    check_repeats nats:expect=stream
    check_repeats zookeeper
    check_known_bug
    finish
fi
check_etcd
check_tools
check_repeats redis
check_misbehaviour
check_interrupt
check_refusals
check_disks
check_leftovers
finish
