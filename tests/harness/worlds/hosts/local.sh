#!/usr/bin/env bash
# The local world end to end, as root and as an ordinary user: the stock scenarios on real processes, planted bugs found
# there, nothing left behind by any end, also kill -9, and what a killed run leaves can be read. HARROW names the
# program. Time is real here: what computes beside it needs a low priority.
#
#     tests/harness/worlds/hosts/local.sh [self | nobody | ends | disks | machine | compare]
#
# `self` and `nobody` are users; `nobody` is for root, who can become an ordinary user.
# Tier: check real-time ends
# Tier: nightly real-time self
# Tier: ci real-time nobody
# Tier: nightly real-time machine
# Tier: nightly real-time disks
# Tier: nightly real-time compare
# shellcheck disable=SC2317
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

# An ordinary user may not be able to read the clone.
cp -r "$harrow" "$tree"/{scenarios,docs/guides/your-own-system.md,tests/harness/worlds/hosts/deceived-leader.lua} .
harrow=$temporary/harrow
scenarios=$temporary/scenarios
document=$temporary/your-own-system.md
chmod 755 "$temporary"

# Processes of our copy of the program, and mounts below our folder, in whatever namespace that we can see. One that the
# kernel is still taking down has no exe any more, but keeps its files for a moment, and with them the lock of its run.
leftovers() {
    find /proc -maxdepth 2 -name exe -lname "$harrow" -printf '%h/cmdline\n' 2>/dev/null | xargs -r cat | tr '\0' ' ' ||
        true
    stat -c ':%i ' "$temporary"/*/harrow.lock 2>/dev/null | grep -F -f - /proc/locks || true
    grep -F "$temporary" /proc/self/mountinfo || true
    ip -o link 2>/dev/null | grep -E ' h[0-9]+[@:]|veth' || true
}
gone() {
    found=$(leftovers)
    [ -z "$found" ]
}
expect_nothing_left() { # what
    local found=''
    await gone || true # the kernel takes a moment to take namespaces down
    expect_none "$1" "$found"
}

# How many frames of a capture a filter matches, as another program reads it.
frames() { # capture filter
    if command -v tcpdump >/dev/null; then
        tcpdump -Z root -nr "$1" "$2" 2>/dev/null | wc -l # an unpacked one has no account to switch to
    else
        tshark -nr "$1" -Y "$2" 2>/dev/null | wc -l
    fi
}

check_artifacts() { # name folder store
    local who=$1 folder=$2 filter='src host 10.77.0.1' found node
    expect_none "$who: the report says what passed the links, and whether harrow was late" "$(
        grep -q 'id="links"' "$folder/report.html" || echo "no links"
        grep -q 'id="late"' "$folder/report.html" || echo "no lateness"
    )"
    if command -v tcpdump >/dev/null || command -v tshark >/dev/null; then
        command -v tcpdump >/dev/null || filter='ip.src == 10.77.0.1'
        expect_none "$who: each endpoint has a capture, with frames of the first node in it" "$(
            for node in n1 n2 n3 n4 n5 clients; do
                found=$(frames "$folder/$node.pcap" "$filter")
                [ "$found" -gt 3 ] || echo "$node.pcap: $found frames"
            done
        )"
    else
        skip "$who: each endpoint has a capture: neither tcpdump nor tshark is installed"
    fi
    expect_none "$who: each node's recording replays to the same node" "$(
        for node in n1 n2 n3 n4 n5; do
            "$harrow" replay --node "$folder/$node/recording-1" 2>&1 | grep 'same as in the recording' >/dev/null \
                || echo "$node"
        done
    )"
    run replay last --out "$3"
    expect_status "$who: a run in real time is not replayed" 254
    expect_none "$who: and it is said what can be done instead" "$(
        grep -q 'harrow run .*--world local.* --record' err.txt || echo "not again, recorded"
        grep -q 'harrow run .*--target raft --seed 1' err.txt || echo "not in the simulator"
        grep -q 'harrow replay --node .*/n5/recording-1' err.txt || echo "not from the recordings"
    )"
}

# The process of node $1 of a run of ours.
node_pid() {
    find /proc -maxdepth 2 -name exe -lname "$harrow" -printf '%h/cmdline\n' 2>/dev/null |
        xargs -r grep -lsaP "node\x00--id\x00$1\x00" | cut -d / -f 3
}
# The run in this store is under way: clients have been served, and that is recorded.
under_way() { # store
    "${as[@]}" "$harrow" runs --out "$1" | grep ' running ' &&
        "${as[@]}" "$harrow" show last --out "$1" --json | grep '"operations": [1-9]'
}

check_ends() { # store
    local store=$1
    cat >"$temporary/stops.lua" <<'LUA'
return {
  nodes = 3, time = 18, min_ops = 100, workload = register { rate = 50 },
  nemesis = function(cluster)
    sleep(1)
    cluster:during(process.terminate("leader"), 2)
    sleep(1)
    cluster:during(process.start_failure(2, { times = 2 }), 9)
    cluster:during(network.reset { clients = true }, 1)
  end,
}
LUA
    run run "$temporary/stops.lua" --world local --seed 1 --out "$store" --no-report
    expect_valid "a node that is told to end, one that fails to start, and connections that are reset"
    run show last --out "$store" --verbose
    expect_found "the one ended, and was seen to" ' terminate +1/1 ' "$(cat out.txt)"
    expect_found "the other was killed and failed twice" ' start failure +3/3 ' "$(cat out.txt)"
    expect_found "connections were reset" ' connection reset +[1-9][0-9]*/' "$(cat out.txt)"
    local log
    for log in "$store"/stops-*/n?/log; do ! grep -q '"event_type":"stop"' "$log" || break; done
    expect_found "the log of the first says that it was told" '"event_type":"stop"' "$(cat "$log")"

    # The crash ends this run. Until then, it must outlast the search for the process, however slow the machine is.
    "${as[@]}" "$harrow" run "$scenarios/calm.lua" --world local --time 300 --seed 1 --out "$store" --no-report \
        >out.txt 2>err.txt </dev/null &
    local pid=$!
    await under_way "$store" || true
    kill -SEGV "$(node_pid 2)" || true
    status=0
    wait "$pid" || status=$?
    expect_status "a node that crashes unordered makes the run invalid" 1
    expect_found "the verdict says so, with the end of its log" \
        'assertion of a node: n2 died of signal 11 .*which harrow did not send; the end of n2/log: .*event_type' \
        "$(cat out.txt)"

    cat >"$temporary/dies.lua" <<'LUA'
return { doc = "ends at once", ready = function() return false end, open = function() return {} end,
  node = function() return { argv = { "sh", "-c", "echo there is no such flag; exit 7" } } end,
  operations = { read = function() return ok(1) end, write = function() return ok() end } }
LUA
    run run "$scenarios/calm.lua" --world local --target "$temporary/dies.lua" --time 5 --seed 1 --out "$store" \
        --no-report
    if [ "$status" -eq 0 ]; then not_ok "a cluster that does not start is no run" "$(evidence)"; else
        expect_found "a cluster that does not start says why" \
            'n[1-5] exited by itself with status 7.*the end of n[1-5]/log: there is no such flag' \
            "$(cat out.txt err.txt)"
    fi

    sed 's/echo there.*7/sleep 100 \&/' "$temporary/dies.lua" >"$temporary/daemon.lua"
    run run "$scenarios/calm.lua" --world local --target "$temporary/daemon.lua" --out "$store" --no-report
    expect_found "a daemon is told to stay in the foreground" 'status 0.*stay in the foreground' "$(cat err.txt)"

    sed 's/echo there.*7/echo never ready; sleep 1000/' "$temporary/dies.lua" >"$temporary/silent.lua"
    echo 'return { workload = register { mix = { read = 1 } } }' >"$temporary/reads.lua"
    "$harrow" run "$temporary/reads.lua" --world local --target "$temporary/silent.lua" --out "$store" \
        >out.txt 2>err.txt &
    pid=$!
    await grep -rqs --include=log 'never ready' "$store" || true
    kill -TERM "$pid"
    status=0
    wait "$pid" || status=$?
    expect_status "SIGTERM ends the wait for nodes that do not serve, with the verdict unknown" 2
    expect_found "and a note says so" 'interrupted before n1 answered' "$(cat out.txt)"

    printf '%s\n' 'return { time = 5, workload = register {},' \
        ' nemesis = function(c) c:start(partition.halves { filter = "tcp prot 1" }) end }' >"$temporary/filter.lua"
    run run "$temporary/filter.lua" --world local --seed 1 --out "$store" --no-report
    expect_status "a filter that is none is a mistake in the scenario" 254
    expect_found "and it is named, with its line" 'filter.lua:2: .*"tcp prot 1" is not a tcpdump expression' \
        "$(cat out.txt err.txt)"
    expect_nothing_left "nothing is left of these"
}

# The store of the documentation, which keeps its data in node.folder; $1: an edit by sed that spoils it.
store_with() { # edit
    block() { awk -v name="$1" '/^```/ {inside = $2 == name; next} inside' "$document"; }
    mkdir -p "$temporary/store"
    block store.py | sed "$1" >"$temporary/store/store.py"
    block store.lua | sed "$1" >"$temporary/store/store.lua"
}

check_disks() { # store
    if ! command -v python3 >/dev/null; then
        skip "disks of third-party systems: there is no python3"
        return
    fi
    can "disks of third-party systems" fuse || return 0
    cat >"$temporary/power.lua" <<'LUA'
return {
  nodes = 1, time = 6, workload = register { rate = 100 }, checks = { linearizable() },
  min_ops = 50, -- a client whose request was open at the power loss hears nothing more, and that may be all of them
  nemesis = function(cluster)
    sleep(2)
    cluster:during(disk.power_loss(1, { keep = 0, tear = 0 }), 0.5)
  end,
}
LUA
    local target=(--target "$temporary/store/store.lua" --world local --seed 1 --out "$1" --no-report)
    store_with ''
    run run "$temporary/power.lua" "${target[@]}" --keep-disks
    expect_valid "a store that syncs bears a power loss"
    expect_found "its folder is on its disk, and harrow's log of it is not" '^(data )?log$' "$(ls "$1"/power-*/n1/disk)"
    store_with 's/os.fsync(.*/pass/'
    run run "$temporary/power.lua" "${target[@]}"
    expect_status "a store that never syncs loses what it acknowledged" 1
    expect_found "the disks of an invalid run are kept" '^2$' "$(find "$1"/power-* -name disk | wc -l)"
    expect_found "and the clients' history shows it" '^ *linearizable +invalid' "$(cat out.txt)"
    store_with "s|\"log\"|\"$temporary/elsewhere\"|"
    run run "$temporary/power.lua" "${target[@]}"
    expect_status "a power loss of a store that keeps its data elsewhere proves nothing" 2
    expect_found "the disks of other runs are removed" '^2$' "$(find "$1"/power-* -name disk | wc -l)"
    expect_found "and it is said why it had no effect" \
        '^ *faults +unknown +.*power.*n1: the node has not written any file to node.folder' "$(cat out.txt)"
    sed 's/disk.power_loss(1, {.*})/disk.error(1, { sync = 1 })/' "$temporary/power.lua" >"$temporary/error.lua"
    grep -q disk.error "$temporary/error.lua"
    rm "$temporary/elsewhere"
    run run "$temporary/error.lua" "${target[@]}"
    expect_status "nor do errors of that disk" 2
    store_with 's/^values, lock = .*/&\nif os.path.exists(path): sys.exit("I only start once")/'
    sed 's/disk.power_loss(1, {.*})/process.kill(1)/; s/time = 6,/&settle = 5,/' "$temporary/power.lua" \
        >"$temporary/once.lua"
    run run "$temporary/once.lua" "${target[@]}"
    expect_status "a store that cannot be started again makes the run invalid" 1
    expect_says "and the reason is how it ended, and how often that was tried" "$out" \
        '^why +recovers: n1 .*exited by itself with status 1, and again after each of [0-9]+ restarts.*start once'
}

# What this machine does wrong is not blamed on the system: its disk runs full, a stranger kills a node.
check_machine() { # store
    local unshare=(unshare -m)
    [ "$(id -u)" -eq 0 ] || unshare+=(-Ur)
    if "${unshare[@]}" true 2>/dev/null; then
        mkdir "$temporary/small"
        status=0
        # shellcheck disable=SC2016 # the inner shell expands them
        "${unshare[@]}" --propagation private bash -c '
            mount -t tmpfs -o size=16m tmpfs "$2/small"
            "$1" run "$3/calm.lua" --world local --time 10 --seed 1 --out "$2/small" --no-report &
            for _ in $(seq 600); do
                "$1" show last --out "$2/small" --json 2>/dev/null | grep "\"operations\": [1-9]" >/dev/null && break
                sleep 0.1
            done
            cat /dev/zero >"$2/small/filler" 2>/dev/null
            wait $!' - "$harrow" "$temporary" "$scenarios" >out.txt 2>err.txt </dev/null || status=$?
        expect_status "a full disk of the machine makes the run unknown" 2
        expect_found "and the reason names it" '^why +machine: .*No space left on device' "$(cat out.txt)"
    else
        skip "a full disk of the machine: user namespaces are not available"
    fi
    "${as[@]}" "$harrow" run "$scenarios/calm.lua" --world local --time 20 --seed 1 --out "$1" --no-report \
        >out.txt 2>err.txt </dev/null &
    local pid=$!
    await under_way "$1" || true
    kill -KILL "$(node_pid 2)" || true
    wait "$pid" || true
    expect_found "a node that somebody else killed is a fault of the machine" \
        '^ *machine .*n2 was killed with SIGKILL by another program' "$(cat out.txt)"
    expect_nothing_left "nothing is left of these runs"
}

check_compare() { # store
    echo 'return { time = 6, min_ops = 20, workload = register { rate = 100 }, checks = { linearizable() } }' \
        >"$temporary/untimed.lua" # calm promises latencies, which a machine that stands still does not keep
    run compare "$temporary/untimed.lua" --world local --targets 'raft,epaxos' --seeds 1..1 --out "$1" --csv
    expect_status "targets are compared on real processes" 0
    expect_found "what they sent is counted" ',epaxos,1,valid,messages_per_op,,,1/op,[1-9]' "$(cat out.txt)"
    expect_found "what they used is counted" ',raft,1,valid,cpu_per_op,,,us/op,[1-9]' "$(cat out.txt)"
    expect_found "the nodes tell of their fast path" ',epaxos,1,valid,fast_path,,,%,[1-9]' "$(cat out.txt)"
    expect_nothing_left "nothing is left of a comparison"
}

check_user() { # name
    local who=$1 store=$temporary/$1
    mkdir -p "$store"
    [ ${#as[@]} -eq 0 ] || chown 65534:65534 "$store"
    run run "$scenarios/leader-kill.lua" --world local --time 16 --seed 1 --out "$store" --no-report
    if [ "$status" -eq 254 ] && grep -q 'cannot create namespaces' err.txt; then
        skip "local world as $who: user namespaces are not available"
        return
    fi
    expect_valid "$who: leader-kill is valid on real processes"
    expect_nothing_left "$who: nothing is left of it"
    run run "$scenarios/leader-isolation.lua" --world local --time 16 --seed 1 --out "$store" --pcap --record
    expect_valid "$who: leader-isolation is valid on real processes"
    grep -hq '"rule_add"' "$store"/leader-isolation-*/switch.jsonl && ok "$who: the switch logged the cut" ||
        not_ok "$who: the switch logged the cut" "$(ls "$store"/*)"
    check_artifacts "$who" "$(ls -d "$store"/leader-isolation-*)" "$store"
    run run "$temporary/deceived-leader.lua" --world local --mutant raft/leader-reads-locally --no-invariants --seed 1 \
        --out "$store" --no-report
    expect_status "$who: stale reads of a planted bug are found in the history" 1

    # kill -9 in the middle: the outermost process, as an impatient user does.
    "${as[@]}" "$harrow" run "$scenarios/leader-kill.lua" --world local --time 30 --seed 2 --out "$store" --no-report \
        >killed.txt 2>&1 </dev/null &
    local pid=$!
    await under_way "$store" || true
    kill -9 "$pid"
    wait "$pid" 2>/dev/null || true
    expect_nothing_left "$who: nothing is left after kill -9"
    run show last --out "$store"
    expect_status "$who: the killed run can be shown" 0
    grep -q interrupted out.txt && ok "$who: it is called interrupted" ||
        not_ok "$who: it is called interrupted" "$(cat out.txt)"
}

can "the local world" 'local|network|libpcap' || finish
ends=$temporary/ends
mkdir -p "$ends"
for part in ${1:-self ends disks machine compare nobody}; do
    case $part in
    self) check_user "$(id -un)" ;;
    ends) check_ends "$ends" ;;
    disks) check_disks "$ends" ;;
    machine) check_machine "$ends" ;;
    compare) check_compare "$ends" ;;
    nobody)
        if [ "$(id -u)" -ne 0 ]; then
            ok "local world as an ordinary user: this is one"
        elif command -v setpriv >/dev/null; then
            as=(setpriv --reuid=65534 --regid=65534 --clear-groups)
            check_user nobody
        else
            skip "local world as an ordinary user: there is no setpriv"
        fi
        ;;
    esac
done
finish
