#!/usr/bin/env bash
# What a run blames on the system: exits of nodes, results that a target does not promise, and delays that come from too
# few clients or processors. Also that values and corrupted data pass whole to and from a third-party system.
# Tier: ci real-time
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

go() { run run "$@" --seed 1 --no-report; }

check_clients() {
    go calm --set rate=10000 --time 4
    expect_run "an open loop that keeps all clients busy is unknown" 2 \
        'why +latency: .*clients \(10\) were busy.*use more clients'
    cat >outage.lua <<'END'
local down = param("down", 0)
return { nodes = 3, time = 8, workload = register { clients = 4, rate = 100 },
  nemesis = down > 0 and function(cluster) sleep(4) cluster:during(process.kill("all"), down) end or nil,
  checks = { param("throughput", false) and throughput { at_least = 3000, from = 4, to = 6 }
    or latency { p99 = 0.5 } } }
END
    go outage.lua --set down=2
    expect_run "clients that are busy because the system is down do not excuse it" 1 'why +latency'
    go outage.lua --set down=2 --set rate=5000
    expect_run "nor does an overload hide the outage" 1 'why +latency'
    go outage.lua --set throughput=true --set rate=5000
    expect_run "throughput that the clients limit is unknown" 2 'why +throughput: .*were busy'
    go outage.lua --set throughput=true --set rate=5000 --set down=2
    expect_run "unless the system was down" 1 'why +throughput'
}

check_sizes() {
    local nodes
    for nodes in 1 2 4; do
        go outage.lua --set nodes=$nodes --set down=0.1 --time 80 --set rate=10
        expect_run "faults on a cluster of $nodes get only a warning" 0 "note .*$nodes node.*3 or 5 nodes"
    done
    go outage.lua --set down=0.1
    expect_none "three nodes get none" "$(grep '^note' <<<"$out")"
    go calm --set nodes=1 --time 6
    expect_none "nor does a run without faults" "$(grep '^note' <<<"$out")"
}

# The store lives in the Lua state of its only client. Its node runs the shell commands in node.sh.
write_store() { # more fields
    cat >store.lua <<END
local versions, calls, bug = {}, 0
return {
  doc = "a test",
  settings = { bug = "none", reads = "linearizable" }, $1
  node = function(cluster) return { argv = { "sh", cluster.here .. "/node.sh" } } end,
  ready = function() return true end,
  open = function(cluster) bug = cluster.settings.bug return {} end,
  operations = {
    write = function(_, _, value)
      if bug ~= "lose" or #versions < 5 then versions[#versions + 1] = value end
      return ok(value)
    end,
    read = function()
      calls = calls + 1
      if bug:find("garbage") and calls == 20 then return ok(-1) end
      return ok(versions[#versions - (bug:find("stale") and calls % 7 == 0 and 1 or 0)])
    end,
  },
}
END
}
write_scenario() { # more fields
    echo "return { nodes = 1, time = 4, min_ops = 1, $1
      workload = register { keys = 1, clients = 1, rate = 30, mix = { read = 1, write = 1 } } }" >s.lua
}

check_exits() { # world
    local w=(--world "$1" --target ./store.lua)
    echo '[ -e crashed ] && exec sleep 1000; : >crashed; sleep 1; echo "KeyError: 7"; exit 3' >node.sh
    write_store ''
    write_scenario ''
    go s.lua "${w[@]}"
    expect_run "$1: an exit without a fault is invalid, with the end of the log" 1 \
        'why +exits: no fault explains 1 exit; n1 at .*status 3.*KeyError: 7'
    [ "$1" = sim ] || return 0
    write_scenario 'nemesis = function(c) c:during(network.delay { clients = true }, 3) end,'
    go s.lua "${w[@]}"
    expect_run "a fault of the network does not explain it" 1 'why +exits'
    write_scenario 'nemesis = function(c) c:during(clock.drift(1, { ppm = 5000 }), 3) end,'
    go s.lua "${w[@]}"
    expect_run "nor does a drift that is still slight" 1 'why +exits'
    sed -i s/5000/20000/ s.lua
    go s.lua "${w[@]}"
    expect_status "a faster one does" 0
    write_scenario 'nemesis = function(c) c:during(clock.skew(1), 0.5) end,'
    go s.lua "${w[@]}"
    expect_run "a wrong clock does, also a moment later" 0 'why .*passed; 1 exit: n1 at 1.0 s \(clock.*KeyError'
    sed -i 's/sleep 1;/sleep 7;/' node.sh
    go s.lua "${w[@]}" --time 10
    expect_run "but not much later" 1 'why +exits'

    write_scenario 'nemesis = function(c) sleep(1) c:during(process.kill(1), 0.1) end,'
    echo 'if [ -e lock ]; then rm lock; exit 1; fi; : >lock; exec sleep 1000' >node.sh
    sed -i '/^  ready/s/true/os.clock() < 1 or os.clock() > 2/' store.lua
    go s.lua "${w[@]}"
    expect_run "a kill explains a start that fails" 0 'passed; 1 exit: n1 at 1.1 s \(kill'
    write_store ''
    sed -i 's/rm lock;/& sleep 0.5;/' node.sh
    go s.lua "${w[@]}"
    expect_run "but not an exit after the node has served again" 1 'why +exits'

    echo '[ ! -e second ] || exec sleep 1000; [ ! -e first ] || : >second; : >first; sleep 1' >node.sh
    write_scenario ''
    write_store 'may_exit = true,'
    go s.lua "${w[@]}" --time 4.5
    expect_run "a target can allow exits, and the summary lists each" 0 \
        'why .*passed; 2 exits: n1 at 1.0 s \(may_exit\), n1 at 3.0 s \(may_exit\)'
    echo 'sleep 1; exit 0' >node.sh
    go s.lua "${w[@]}" --time 10.5
    expect_run "but of many exits only a few" 0 \
        'passed; [5-9] exits: (n1 at [0-9.]+ s \(may_exit\),? ){3}and [2-6] more;'
}

check_exits_for_disks() {
    write_store ''
    echo 'while touch data/a && timeout 1 sync data/a data/a data/a; do sleep 0.1; done' >node.sh
    write_scenario 'nemesis = function(c) sleep(1) c:during(disk.stall(1, { by = 0.5 }), 2) end,'
    go s.lua --target ./store.lua
    expect_run "short stalls add up to a cause" 0 'passed; 1 exit: .*stall'
    echo 'until stat -f -c %a . | grep -x 0; do sleep 0.2; done' >node.sh
    write_scenario 'nemesis = function(c) sleep(1) c:during(disk.full(1), 0.5) end,'
    go s.lua --target ./store.lua
    expect_run "a full disk that makes a node exit has an effect" 0 'passed; 1 exit: .*disk full'
}

check_restart_after_failed_writes() {
    echo 'while echo a >>data/log && sync data/log; do sleep 0.1; done; exec sleep 1000' >node.sh
    write_store ''
    sed -i '/^  ready/s/true/os.clock() < 2/' store.lua
    write_scenario 'settle = 1, nemesis = function(c) sleep(1) c:during(disk.error(1, { sync = 1 }), 0.5) end,'
    go s.lua --target ./store.lua
    expect_run "a node must not stop serving after a failed sync" 1 'why +recovers: .*waits_for_restart = true'
    write_scenario 'settle = 1, nemesis = function(c) sleep(1) c:during(disk.stall(1, { by = 0.2 }), 0.5) end,'
    go s.lua --target ./store.lua
    expect_run "nor after a slow one" 1 'why +recovers: n1 runs, but is not ready'
}

check_final_read_of_pinned_client() {
    echo 'return { nodes = 3, time = 6, min_ops = 1, client = { pinned = true, timeout = 0.5 },
        workload = register { clients = 3, keys = 3, rate = 20 },
        nemesis = function(c) sleep(1) c:start(disk.power_loss(1)) sleep(0.5) c:start(process.destroy(1)) end }' >s.lua
    go s.lua --target etcd
    expect_says "the final read of a pinned client leaves a destroyed node" "$out" 'recovers +valid'
}

check_promises() {
    local wanted promises settings pattern what
    echo 'exec sleep 1000' >node.sh
    write_scenario ''
    while IFS='|' read -r wanted promises settings pattern what; do
        write_store "promises = $promises,"
        go s.lua --target "./store.lua:$settings"
        expect_run "$what" "$wanted" "$pattern"
    done <<'END'
1|nil|bug=stale|why +linearizable|a stale read is invalid
2|{ reads = "stale" }|bug=stale|more than ./store.lua promises: .* stale; that expl|unless the target allows it
0|{ reads = "stale" }|bug=none|passed|a target may do better than it promises
1|{ reads = "stale" }|bug=lose|why +linearizable|stale reads do not excuse lost writes
1|{ reads = "stale" }|bug=garbage|why +linearizable: .*-1|nor a value that nobody wrote
1|{ reads = "stale" }|bug=stale,garbage|never had|also if a stale read comes first
1|function(s) return { reads = s.reads } end|bug=stale:reads=stale|these settings weaken|a promise can be given up
254|{ reads = "old" }|bug=none|reads must be "linearizable" or "stale"|a wrong promise is refused
254|{ read = "stale" }|bug=none|unknown field 'read'; did you mean 'reads'|so is a misspelt one
254|{ transactions = "acid" }|bug=none|no consistency model 'acid'|and an unknown consistency model
254|"stale"|bug=none|promises must be a table|and one that is no table
END
    # Write skew: each transaction misses the append of the other.
    cat >skew.lua <<'END'
local function txn(from, to) return { { "r", from }, { "append", to, 1 } } end
return { nodes = 1, time = 1, min_ops = 1, checks = { check("list-append") }, workload = generator { clients = 2,
  gen.phases({ { f = "txn", client = 1, value = txn("x", "y") }, { f = "txn", client = 2, value = txn("y", "x") } },
    { f = "txn", value = { { "r", "x" }, { "r", "y" } } }) } }
END
    for promises in snapshot-isolation serializable; do
        write_store "promises = { transactions = \"$promises\" },"
        sed -i 's/^  operations = {/& txn = function(_, _, t) for _, step in ipairs(t) do\
            step[3] = step[3] or t[#t][1] == "r" and { 1 } or {} end return ok(t) end,/' store.lua
        go skew.lua --target ./store.lua
        if [ $promises = serializable ]; then
            expect_run "write skew is invalid if the target promises $promises" 1 'why +list-append: .*G2'
        else
            expect_run "write skew is unknown if it promises $promises" 2 "its transactions are $promises; that ex"
        fi
    done
}

check_values() {
    write_store ''
    sed -i 's/^  operations = {/& long = function(_, key) local list = {}\
        for i = 1, 70000 do list[i] = #key end return ok(list) end,/' store.lua
    cat >long.lua <<'END'
return { nodes = 1, time = 1, min_ops = 1, workload = generator { clients = 1, { f = "long", key = "a\0b" } },
  checks = { check("whole", function(h) return true, #h:op(1).result .. " of " .. h:op(1).result[1] end) } }
END
    go long.lua --target ./store.lua
    expect_run "a long list is recorded whole, and a key does not end at a NUL" 0 'whole +valid +70000 of 3'
}

check_corruption() {
    cat >corrupt.lua <<'END'
local checksums = param("checksums", "")
return { nodes = 1, time = 2, min_ops = 1, client = { timeout = 0.1 }, workload = register { keys = 1, rate = 300 },
  nemesis = function(cluster)
    cluster:during(network.corrupt { p = 0.3, clients = true, checksums = checksums ~= "" and checksums or nil }, 1.5)
  end }
END
    go corrupt.lua --target redis
    expect_none "in simulated time, TCP drops corrupted data" "$(grep -E 'ERR|^ *linearizable +invalid' <<<"$out$err")"
    go corrupt.lua --target redis --set checksums=repaired
    expect_says "unless its checksums are repaired" "$out" 'ERR|^ *linearizable +invalid'
}

# The node's two processes compete for one processor. For 1.2 s, the store answers nothing.
check_starvation() {
    local cpu
    cpu=$(taskset -cp $$ | sed -E 's/.*: ([0-9]+).*/\1/')
    echo "for i in 1 2; do taskset -c $cpu nice sh -c 'while :; do :; done' & done; wait" >node.sh
    write_store ''
    sed -Ei 's/^    (read|write) = .*/& if math.abs(os.clock() - began - 1.2) < 0.6 then return fail("busy") end/
        s/^local versions/local began = os.clock()\n&/' store.lua
    write_scenario 'checks = { available { within = 0.5 } }, extra_reads = false,' # each client has its own `began`
    go s.lua --target ./store.lua --world local --time 2
    expect_run "nodes that starve make a timed check unknown" 2 \
        'why +available: .*nodes waited for a CPU.*use a less busy machine'
    echo 'exec sleep 1000' >node.sh
    go s.lua --target ./store.lua --time 2
    expect_run "in simulated time, where nothing starves, the same outage is invalid" 1 'why +available'
}

check_clients
check_sizes
can "third-party programs in simulated time" 'local|programs' || finish
check_exits sim
check_promises
check_values
if can "failed writes" fuse; then check_restart_after_failed_writes; fi
if can "exits because of a disk" fuse; then check_exits_for_disks; fi
if can "a destroyed node" 'fuse|etcd'; then check_final_read_of_pinned_client; fi
if can "corrupted data" redis; then check_corruption; fi
can "the local world" 'network|libpcap' || finish
check_exits local
if [ -r /proc/self/schedstat ]; then check_starvation; else skip "starving nodes: the kernel has no schedstat"; fi
finish
