#!/usr/bin/env bash
# `harrow node` as real processes on loopback: it elects, serves, survives kill -9 of one and of all, waits for room on
# a full disk, refuses a second process on its folder, and garbage on its ports. HARROW names the program.
# Tier: check real-time
# shellcheck disable=SC2317
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

declare -A pids=()
end_all() {
    for pid in "${pids[@]}"; do kill -9 "$pid" 2>/dev/null || true; done
    wait 2>/dev/null || true
    rm -rf "$temporary"
}
trap end_all EXIT

expect_soon() { # WHAT COMMAND...: until the command succeeds
    local what=$1
    shift
    if await "$@"; then ok "$what"; else not_ok "$what" "$(tail -n 5 log* 2>/dev/null)"; fi
}
reserve_ports 11 # three each for peers, clients and metrics, and two for a process that must not start
peers=$(addresses "${ports[@]:0:3}")
HARROW_NODES=$(addresses "${ports[@]:3:3}")
alone=(--id 1 --peers "127.0.0.1:${ports[0]}" --clients "127.0.0.1:${ports[3]}" --metrics "${ports[6]}")
export HARROW_NODES

start() { # number
    "$harrow" node --id "$1" --peers "$peers" --clients "$HARROW_NODES" --metrics "${ports[5 + $1]}" --data "data$1" \
        --snapshot-entries 500 2>>"log$1" &
    pids[$1]=$!
}
end() { # number, signal
    kill "-$2" "${pids[$1]}"
    status=0
    wait "${pids[$1]}" 2>/dev/null || status=$?
    unset "pids[$1]"
}
kv() { "$harrow" kv --timeout 60 "$@" 2>&1; } # of several times the last one counts
http() { # port, first line of the request
    exec 4<>"/dev/tcp/127.0.0.1/$1"
    printf '%s\r\n\r\n' "$2" >&4
    cat <&4
    exec 4>&-
}
metric() { http "${ports[5 + $1]}" 'GET /metrics HTTP/1.1' | sed -n "s/^harrow_$2 //p"; } # node, name
leader() {
    local i
    for i in 1 2 3; do
        if [ -n "${pids[$i]:-}" ] && [ "$(metric "$i" role)" = 2 ]; then echo "$i" && return; fi
    done
    return 1
}
present_leader() {
    await leader || true
    leader || echo 1
}
is() { # value, command...: prints exactly that
    local value=$1
    shift
    [ "$("$@")" = "$value" ]
}
refused() { # what, status, pattern, arguments of node...
    local what=$1 expected=$2 pattern=$3 got=0
    shift 3
    timeout 60 "$harrow" node "$@" >refused.txt 2>&1 </dev/null || got=$?
    if [ $got -eq "$expected" ] && grep -Eq -- "$pattern" refused.txt; then
        ok "$what"
    else
        not_ok "$what" "status $got: $(cat refused.txt)"
    fi
}

refused "node without options is bad usage" 254 '--id N' --data x
refused "an unknown option is named" 254 '--elction-timeout' --elction-timeout 5
refused "a bad address is named" 254 'nowhere' --id 1 --peers nowhere --data x
refused "an id beyond the peers is refused" 254 '--id 4' --id 4 --peers "$peers" --data x
refused "a heartbeat slower than elections is refused" 254 '--heartbeat' \
    --id 1 --peers "$peers" --data x --heartbeat 900
for fd in 0 99; do
    refused "--control $fd is no socket" 254 'not the descriptor' --id 1 --peers "$peers" --data x --control $fd
done
refused "a mutant that is not there is refused" 254 'raft/none' --id 1 --peers "$peers" --data x --mutant raft/none

for i in 1 2 3; do start $i; done
expect_soon "three nodes elect a leader" leader
expect_soon "a put is acknowledged" kv put greeting hello
expect_soon "and read back" is hello kv get greeting
expect_found "load is served" 'operations' "$(kv bench --clients 16 --seconds 1)"

old=$(present_leader)
end "$old" 9
expect_soon "after kill -9 of the leader another one leads" leader
expect_soon "and has what was acknowledged" is hello kv get greeting
expect_soon "a put is acknowledged by two of three" kv put second two
start "$old"
applied_everywhere() { [ "$(metric 1 applied_index)" = "$(metric 2 applied_index)" ] &&
    [ "$(metric 2 applied_index)" = "$(metric 3 applied_index)" ]; }
expect_soon "who was killed comes back and catches up" applied_everywhere

for i in 1 2 3; do end $i 9; done
for i in 1 2 3; do start $i; done
expect_soon "after kill -9 of all what was acknowledged is there" is two kv get second

refused "a second process on the same folder is refused" 2 'used by another process' \
    --id 1 --peers "127.0.0.1:${ports[9]}" --clients "127.0.0.1:${ports[10]}" --data data1
refused "an address that is taken is named" 2 'cannot listen' "${alone[@]}" --data other

garbage() { # port
    (exec 5<>"/dev/tcp/127.0.0.1/$1" && head -c 100000 /dev/urandom >&5) 2>/dev/null || true
    (exec 5<>"/dev/tcp/127.0.0.1/$1" && printf 'hrw1\001\000\000\000\012\000\000\000garbagegarbagegarbage' >&5) \
        2>/dev/null || true
}
for port in "${ports[@]:0:6}"; do garbage "$port"; done
expect_soon "after garbage on every port the cluster serves" kv put third three
for i in 1 2 3; do
    expect_soon "and node $i says why it closed them" grep '"connection_refused".*not a frame' log$i
done

http_port=${ports[6]}
metrics=$(http "$http_port" 'GET /metrics HTTP/1.1' | sed '1,/^\r$/d')
comment='^# (HELP|TYPE) harrow_[a-z_]+ .+$'
sample='^harrow_[a-z_]+(\{[a-z]+="[^"]*"\})? [0-9.e+-]+$'
bad=$(grep -Ev "$comment|$sample" <<<"$metrics" || true)
expect_none "metrics are in Prometheus' text format" "$bad"
for name in term leader_id commit_index fsync_duration_seconds_count responses_total election_duration_seconds_bucket \
    peer_queue_bytes disk_full withheld_messages; do
    grep -q "^harrow_$name" <<<"$metrics" || not_ok "metrics have $name"
done
expect_found "sums of histograms are exact to the nanosecond" '_sum [0-9]*\.[0-9]{7,}$' "$metrics"
expect_found "anything else is 404" '^HTTP/1.1 404' "$(http "$http_port" 'GET /nothing HTTP/1.1')"
expect_found "a bad request is 400" '^HTTP/1.1 400' "$(http "$http_port" 'nonsense')"
expect_found "a node that serves is healthy" '^HTTP/1.1 200' "$(http "$http_port" 'GET /health HTTP/1.1')"
if command -v python3 >/dev/null; then
    if python3 -c 'import json, sys
for line in sys.stdin:
    o = json.loads(line)
    assert o["ts"].endswith("Z") and o["node_id"] in (1, 2, 3) and o["event_type"] and o["term"] >= 0' \
        < <(cat log1 log2 log3); then
        ok "every line of the logs is JSON"
    else
        not_ok "every line of the logs is JSON"
    fi
else
    skip "every line of the logs is JSON: no python3 here"
fi
snapshots() {
    kv bench --clients 4 --seconds 1 || true
    grep '"event_type":"snapshot_taken"' log1 log2 log3
}
expect_soon "snapshots are taken" snapshots

# The one that ends lives to see its successor, unless the machine stands still just then; it is given 0.3 s.
hands_over() {
    old=$(present_leader)
    end "$old" TERM
    [ "$status" -eq 0 ] || return 0
    sed '1,/"event_type":"stop"/d' "log$old" | grep '"role":"follower"' && return 0
    mv "log$old" "late$old"
    start "$old"
    return 1
}
expect_soon "a leader that is told to end hands over first" hands_over
expect_none "SIGTERM ends a node with status 0" "${status#0}"
expect_soon "and another one leads" leader
for i in "${!pids[@]}"; do end "$i" TERM; done

file=$(find data1 -type f -size +1k | sort | head -n 1)
printf 'XXXXXXXXXXXXXXXX' | dd of="$file" bs=1 seek=200 conv=notrunc 2>/dev/null
refused "a log that is corrupt is refused and named" 2 "$(basename "$file")" --id 1 --peers "$peers" \
    --clients "$HARROW_NODES" --data data1

# Its own network namespace has no other interface, so that nothing can reach the node.
if unshare -rn true 2>/dev/null; then
    unshare -rn "$harrow" node --id 1 --peers 0.0.0.0:7400 --data exposed 2>log_exposed &
    pids[1]=$!
    expect_soon "a node that listens beyond loopback warns of it" grep '"unprotected_port".*7401.*anyone' log_exposed
    end 1 TERM
else
    skip "a node that listens beyond loopback: no namespaces here"
fi

if [ "$(id -u)" -ne 0 ] || ! unshare -m true 2>/dev/null; then
    skip "a full disk: mounting a small file system needs root"
    finish
fi
small_node() { # options of tmpfs, options of node...; its folder is small/, its log log_full
    local options=$1
    shift
    rm -f log_full
    # shellcheck disable=SC2016
    unshare -m sh -c 'options=$1; shift; mount -t tmpfs -o "$options" none small && exec "$@"' sh "$options" \
        "$harrow" node "${alone[@]}" --data small/data "$@" 2>log_full &
    pids[1]=$!
}
restart_there() { # in the file system of the node that runs; options of node...
    local old=${pids[1]}
    exec 6<"/proc/$old/ns/mnt"
    end 1 "$1"
    shift
    # shellcheck disable=SC2016
    nsenter --mount=/proc/self/fd/6 sh -c 'cd "$1" && shift && exec "$@"' sh "$PWD" \
        "$harrow" node "${alone[@]}" --data small/data "$@" 2>>log_full &
    pids[1]=$!
    exec 6<&-
}
fill() { head -c 64M /dev/zero >"$filler" 2>/dev/null || true; }
strained() { # puts find no room, and it says so
    kv bench --clients 4 --seconds 1 || true
    is 1 metric 1 disk_full
}
last=0 tried=0
filled() { # by one put after another, each of its own key; `last`: of those that were acknowledged
    tried=$((tried + 1))
    if kv put "tried$tried" "value$tried" --timeout 1; then last=$tried; fi
    is 1 metric 1 disk_full
}
mkdir small
export HARROW_NODES=127.0.0.1:${ports[3]}
small_node size=32m
expect_soon "a node alone serves" kv put before full
filler=/proc/${pids[1]}/root$PWD/small/filler
fill
expect_soon "on a full disk it says so" strained
expect_found "and is not healthy" '^HTTP/1.1 503' "$(http "$http_port" 'GET /health HTTP/1.1')"
expect_found "its log says why" '"disk_full".*No space left on device; waiting for 4 MiB' "$(cat log_full)"
if kv put during full --timeout 1 >/dev/null; then
    not_ok "and acknowledges nothing"
else
    ok "and acknowledges nothing"
fi
rm -f "$filler"
expect_soon "with room again it goes on, the same process" kv put after full
expect_soon "and nothing is lost" is full kv get before
expect_found "it said when" '"event_type":"disk_room"' "$(cat log_full)"

fill
expect_soon "a second time it says so, too" strained
: >log_full
restart_there 9
# Recovery may have freed the page that a torn write began.
expect_soon "a node that starts on a full disk waits for room" strained
expect_found "and says why" '"disk_full".*No space left' "$(cat log_full)"
rm -f "/proc/${pids[1]}/root$PWD/small/filler"
expect_soon "and serves once there is some" is full kv get after
end 1 TERM

# A snapshot is many times what a command takes: it is what finds no room.
small_node size=32m --snapshot-entries 20
expect_soon "a node with large values serves" kv put key0 zero
filler=/proc/${pids[1]}/root$PWD/small/filler
large=$(head -c 60000 /dev/zero | tr '\0' v)
for i in $(seq 30); do kv put "key$i" "$large" >/dev/null; done
head -c $(($(stat -f -c '%a * %S' "${filler%/*}") - 1000000)) /dev/zero >"$filler"
expect_soon "without room for a snapshot the disk is full" filled
expect_found "the snapshot is named" '"disk_full".*snap-.*No space left' "$(cat log_full)"
rm -f "$filler"
expect_soon "with room again what was acknowledged is there" is "value$last" kv get "tried$last"
end 1 TERM

# No room for a name, though there is some for bytes.
small_node size=32m,nr_inodes=8 --snapshot-entries 20
expect_soon "a node in a folder of few files serves" kv put few files
held=/proc/${pids[1]}/root$PWD/small
for i in $(seq 8); do touch "$held/name$i" 2>/dev/null || true; done
expect_soon "where no file can be made the disk is full" filled
rm -f "$held"/name*
expect_soon "and with names again it serves" is files kv get few
end 1 TERM
finish
