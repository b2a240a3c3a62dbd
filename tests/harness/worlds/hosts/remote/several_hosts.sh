#!/usr/bin/env bash
# A cluster across hosts, end to end. Time is real here: what computes beside it needs a low priority.
#
#     tests/harness/worlds/hosts/remote/several_hosts.sh PART...
#
#     check       one short run
#     raft, etcd  five nodes on five hosts under each kind of fault, and a bug
#     nobody      runs the parts that follow it as an ordinary user
#     no-fuse     a power loss, although the controller cannot open /dev/fuse
#     ends        nothing is left when the controller or a connection dies
#     commands    a plain command instead of ssh; host keys
#     latency     prints the latencies that docs/results.md lists
# Tier: check real-time check
# Tier: ci real-time no-fuse
# Tier: nightly real-time commands
# Tier: nightly real-time raft
# Tier: nightly real-time etcd
# Tier: nightly real-time ends
# Tier: weekly real-time nobody raft etcd ends
# shellcheck source=tests/testbed.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../../testbed.bash"

mkdir -m 777 stores
install -m 644 "$tree"/tests/harness/worlds/hosts/{deceived-leader,cut-off-follower}.lua .
who=$(id -un)

new_store() { store=$(mktemp -u stores/XXXXXX); }
run_on_hosts() { # scenario, options...
    new_store
    status=0
    "${as[@]}" "$harrow" run "$@" --hosts "$hosts" --seed 1 --out "$store" >out.txt 2>err.txt </dev/null || status=$?
    out=$(cat out.txt) err=$(cat err.txt)
}

# Waits for 5 s. It counts its sleeps instead of reading the clock, so a machine that stands still does not fail a test.
leftovers_after_5_s() { # hosts, by default all
    local hosts=${1:-$hosts}
    for _ in $(seq 50); do
        [ -n "$(host_leftovers)" ] || return 0
        sleep 0.1
    done
    host_leftovers
}
run_folders() { for host in ${hosts//,/ }; do enter "$host" find /tmp -name 'run-*' -prune; done; }
expect_nothing_left() { expect_none "$1" "$(leftovers_after_5_s; run_folders)"; }

check_observer() {
    cat >unplugged.lua <<'END'
return { nodes = 3, time = 5, min_ops = 1, client = { timeout = 1 }, workload = register { clients = 1, rate = 5 },
  nemesis = function(cluster)
    sleep(0.5)
    cluster:start(network.loss { p = 1, clients = "only" })
    sleep(2.5)
    expect("the leader is seen", function() return cluster:leader() ~= nil end, 1)
  end }
END
    run_on_hosts unplugged.lua --target etcd
    expect_says "$who: the observer sees etcd while its clients are cut off" "$out" 'expect[a-z]* +valid'
}

check_short_run() {
    run_on_hosts leader-kill --set min_ops=100 --time 9
    expect_valid "leader-kill is valid with five nodes on two hosts"
    expect_says "the leader was killed" "$out" '^ *faults +valid'
    expect_none "the log of each node has come back" "$(grep -L event_type "$store"/leader-kill-*/n{1..5}/log 2>&1)"
    expect_nothing_left "nothing is left on the hosts"
}

check_controller_without_fuse() {
    [ "$who" != root ] || become_nobody
    if ! "${as[@]}" ssh h1 ': <>/dev/fuse'; then
        skip "only on the hosts: power-loss: this user cannot open /dev/fuse"
        return
    fi
    install -m 000 /dev/null closed
    mount --bind closed /dev/fuse # the hosts have their own mounts
    echo 'return { nodes = 3, time = 4, min_ops = 10, workload = register { rate = 50 }, checks = { linearizable() },
      nemesis = function(cluster) sleep(1) cluster:during(disk.power_loss(1), 0.5) end }' >power.lua
    run_on_hosts power.lua --no-report
    expect_valid "only the hosts need FUSE"
    expect_says "the power loss happened" "$out" '^ *faults +valid +1 fault of 1 kind; every kind took effect'
}

check_target() { # target, the arguments of a run with a bug...
    local target=$1 scenario
    shift
    for scenario in leader-kill majority-split power-loss clock-skew; do
        if [ $scenario = power-loss ] && ! "${as[@]}" ssh h1 test -w /dev/fuse; then
            skip "$who, $target: power-loss: this user cannot open /dev/fuse"
            continue
        fi
        # A client that is cut off waits for its timeout, so only many of them are sure to send a minority a write.
        run_on_hosts $scenario --target "$target" --set nodes=5 --set clients=40 --set min_ops=100 --time 18 --no-report
        expect_valid "$who, $target: $scenario is valid"
    done
    echo 'return { nodes = 5, time = 15, min_ops = 100, workload = register { rate = 100 },
      checks = { linearizable() }, nemesis = function(cluster) sleep(6) cluster:replace("leader") end }' >replace.lua
    run_on_hosts replace.lua --target "$target" --no-report
    expect_valid "$who, $target: a change of the members is valid"
    expect_says "$who, $target: the leader was replaced" "$out" 'members +valid +2 changes: 2 done'
    run_on_hosts "$@" --no-report
    expect_says "$who, $target: the history shows the stale reads of a bug" "$status $out" '^ *linearizable +invalid'
    expect_nothing_left "$who, $target: nothing is left on the hosts"
}

# Starts a run whose partition outlasts the test, and waits for the partition. Sets `controller`.
start_partition() {
    echo 'return { time = 120, workload = register { rate = 50 }, checks = { linearizable() },
      nemesis = function(cluster) sleep(0.5) cluster:start(partition.halves()) end }' >partition.lua
    new_store
    "${as[@]}" "$harrow" run partition.lua --hosts "$hosts" --out "$store" --no-report >out.txt 2>err.txt </dev/null &
    controller=$!
    await grep -rq --include=switch.jsonl rule_add "$store" || echo "no partition began: $(cat err.txt)"
    [ "$(host_leftovers | grep harrow | cut -d : -f 1 | uniq | paste -sd ,)" = "$hosts" ] || echo "a host is unused"
}

wait_for_unknown() { # the host that was lost
    status=0
    wait "$controller" || status=$?
    [ $status -eq 2 ] && grep -Eq "^why .*\b$1\b" out.txt || echo "status $status: $(cat out.txt err.txt)"
}

kill_ten_times() { # controller or ssh
    local round host victim start ms slowest=0
    for round in $(seq 10); do
        start_partition
        host=h$((round % 5 + 1))
        start=${EPOCHREALTIME/./}
        victim=$controller
        [ "$1" != ssh ] || victim=$(pgrep -f "^[^ ]*/ssh .* $host " || true) # sees only this test's processes
        kill -9 "$victim" || { echo "there is no $1 to kill"; break; }
        [ "$1" != ssh ] || leftovers_after_5_s $host
        # The other hosts keep their agents for as long as the controller needs to fetch their files.
        if [ "$1" = ssh ]; then wait_for_unknown $host; else wait "$controller" || true; fi
        leftovers_after_5_s
        ms=$(((${EPOCHREALTIME/./} - start) / 1000))
        slowest=$((ms > slowest ? ms : slowest))
        run_folders
    done >problems.txt 2>/dev/null
    expect_none "$who: ten times, nothing is left after kill -9 of $1 (at most $slowest ms)" "$(cat problems.txt)"
}

# shellcheck disable=SC2317
has_no_agent() { ! host_leftovers | grep "^$1:.*harrow"; }

check_ends() {
    kill_ten_times controller
    kill_ten_times ssh
    {
        start_partition
        ip link set h2 down
        await has_no_agent h2 || echo "the agent of h2 still runs"
        ip link set h2 up
        wait_for_unknown h2
    } >problems.txt
    expect_none "$who: a host that is cut off ends its nodes, and the run is unknown" "$(cat problems.txt)"
}

check_commands() {
    local logins as=() # `enter` needs the capabilities
    logins=$(cat "$testbed"/h?.log)
    run_on_hosts majority-split --set min_ops=100 --time 18 --connect 'enter {}' --links controller
    expect_valid "majority-split is valid through a plain command"
    expect "no sshd was asked" [ "$(cat "$testbed"/h?.log)" = "$logins" ]
    expect_nothing_left "nothing is left on the hosts"

    sed -i.good "s|^h3 .*|h3 $(cat "$testbed/h4/key.pub")|" "$testbed/known_hosts"
    run_on_hosts calm
    expect_says "a host with another key is refused" "$status ${err//$'\n'/ }" '^254 .*h3.*verification failed'
    mv "$testbed/known_hosts.good" "$testbed/known_hosts"
    expect_nothing_left "nothing is left on the other hosts"
}

check_latency() {
    local way
    for way in "--world local" "--hosts $hosts --links "{direct,controller}; do
        # shellcheck disable=SC2086
        run run calm $way --time 20 --seed 1 --out latency --no-report
        echo "$way"
        "$harrow" show last --out latency | grep -E '^(operation|read|write) '
        grep -E '^ *(hosts|lateness) ' out.txt
    done
}

if [[ $* == check || $* == no-fuse ]]; then make_hosts 2; else make_hosts 5; fi
for part in "${@:-check}"; do
    case $part in
    check) check_short_run ;;
    raft) check_target raft deceived-leader.lua --mutant raft/leader-reads-locally --no-invariants ;;
    etcd)
        if command -v etcd >/dev/null; then
            check_observer
            # The scenarios allow an outage of 3 s. With its defaults, etcd 3.4 can exceed that: each election takes a
            # second or more, and without pre-votes a restarted node can disrupt several in a row.
            check_target etcd:pre_vote=true:election=500 cut-off-follower.lua --target etcd:reads=serializable
        else
            skip "etcd on several hosts: it is not installed"
        fi
        ;;
    nobody) [ "$who" != root ] || { become_nobody && who=nobody; } ;;
    no-fuse) check_controller_without_fuse ;;
    ends) check_ends ;;
    commands) check_commands ;;
    latency) check_latency ;;
    *) not_ok "there is a part $part" ;;
    esac
done
finish
