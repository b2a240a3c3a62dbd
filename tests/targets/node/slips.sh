#!/usr/bin/env bash
# The slips of an operator of `harrow node`, with each protocol in the arguments. The node refuses a slip with status 2
# and leaves its directory as it was, or it goes on. Either way, the cluster loses no acknowledged write.
# Tier: ci real-time raft
# Tier: nightly real-time epaxos pbft multipaxos paxos vr zab chain vr:disk=none
# shellcheck disable=SC2317
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

declare -A pids=()
stop() { # slots
    local slot
    for slot in "$@"; do
        [ -n "${pids[$slot]:-}" ] || continue
        kill -9 "${pids[$slot]}" 2>/dev/null || true
        wait "${pids[$slot]}" 2>/dev/null || true
        unset "pids[$slot]"
    done
}
trap 'stop "${!pids[@]}"; rm -rf "$temporary"' EXIT

# A slot is a pair of ports. The cluster has the first slots, and `last` is the one whose operator slips.
reserve_ports 17
slots() { # offset of the ports, slots...
    local slot list=()
    for slot in "${@:2}"; do list+=("${ports[$1 + slot - 1]}"); done
    addresses "${list[@]}"
}
set_command() { # id, options...; `peers` has the slots of --peers. Of an option given twice, the last one counts.
    command=("$harrow" node --id "$1" --data "data$1" --protocol "$protocol" --election-timeout 100 --heartbeat 20
        --peers "$(slots 0 "${peers[@]}")" --clients "$(slots 8 "${peers[@]}")" "${@:2}")
}
start() { # id, options...
    local slot=${peers[$1 - 1]}
    set_command "$@"
    "${command[@]}" 2>"log$slot" &
    pids[$slot]=$!
    await grep -Eq '"event_type":"(start|error)"' "log$slot" || true
}
start_all() {
    local id
    for id in "${all[@]}"; do start "$id"; done
}
kv() { "$harrow" kv --timeout 60 --nodes "$(slots 8 "${peers[@]}")" "$@" 2>&1; }
fail() { not_ok "$protocol: $1" "$2"$'\n'"$(tail -n 4 log*)" && finish; } # the later steps depend on each one

write() { # a new key, with this value or a short one
    local key=k$((++keys)) said
    said=$(kv put "$key" "${1:-v}") || fail "a write is acknowledged" "$said"
    echo "$key" >>acknowledged
}
is_level() {
    [ "$(kv status --json --timeout 1 | grep -Eo '"applied": ?[0-9]+' | uniq -c | awk '{print $1}')" = "$last" ]
}
settle() { await is_level || fail "all nodes catch up" "$(kv status --timeout 1)"; }
loses_nothing() { # what; all nodes run as they should
    local key
    write
    while read -r key; do kv get "$key" >got || fail "$1 loses nothing" "$key: $(cat got)"; done <acknowledged
    settle
    ok "$protocol: $1 loses nothing"
}

contents() { find "$1" -type f ! -name lock -printf '%p %T@ ' -exec cksum {} ';' 2>/dev/null | sort || true; }
refused() { # what, pattern, directory, id, options...
    local before status=0
    before=$(contents "$3")
    set_command "$4" --data "$3" "${@:5}"
    timeout 60 "${command[@]}" 2>refusal </dev/null || status=$?
    says "$status $(tail -n 1 refusal)" "^2 .*$2" || fail "$1 is refused" "status $status: $(cat refusal)"
    [ "$before" = "$(contents "$3")" ] || fail "$1 writes nothing" "$before"$'\n'"$(contents "$3")"
    ok "$protocol: $1 is refused"
}
has_ended() { ! kill -0 "${pids[$1]}" 2>/dev/null; }
ends() { # what, pattern, slot
    local status=0
    await has_ended "$3" || fail "$1 stops" "it still runs"
    wait "${pids[$3]}" || status=$?
    unset "pids[$3]"
    says "$status $(tail -n 1 "log$3")" "^2 .*$2" || fail "$1 stops" "status $status"
    ok "$protocol: $1 stops"
}
copy() { rm -rf copy && cp -r "data$last" copy; }

# A directory without the file `identity` is like one of an earlier release.
slip_protocol() {
    local other
    copy
    rm copy/identity
    for other in raft multipaxos paxos epaxos vr vr:disk=none zab chain pbft; do
        [ "$other" != "$protocol" ] || continue
        refused "--protocol $other" "written with --protocol $protocol, not with $other" "data$last" "$last" \
            --protocol "$other"
        # The first two write the same log, and the third has none.
        case $protocol-$other in raft-chain | chain-raft | vr:disk=none-multipaxos) continue ;; esac
        refused "--protocol $other on an older directory" "(log of [a-z ]*|with --protocol )${protocol%:*}" copy \
            "$last" --protocol "$other"
    done
    refused "a new node with another protocol" "has --protocol $protocol, but" new "$last" \
        --protocol "$([ "$protocol" = raft ] && echo zab || echo raft)"
}

slip_peers() {
    local -a usual=("${peers[@]}")
    local -a peers=("${usual[@]}" 5 6)
    refused "a longer --peers" "started with --peers $(slots 0 "${usual[@]}");" "data$last" "$last"
    refused "a new node in a longer --peers" "has $last addresses in --peers, but" new "$((last + 1))"
    peers=(2 1 "${usual[@]:2}")
    [ "$last" -gt 3 ] || refused "--peers in another order" 'but this node expects' "data$last" "$last"
    stop 1
    peers=(1)
    refused "only itself in --peers" 'started with --peers' data1 1
    rm -rf copy && cp -r data1 copy && rm copy/identity
    [ "$protocol" != epaxos ] || refused "the same on an older directory" 'written with 3 addresses' copy 1
    peers=("${usual[@]}")
    start 1
}

slip_directory() {
    refused "another --cluster" 'belongs to --cluster harrow, not to test' "data$last" "$last" --cluster test
    rm -rf copy && cp -r similar/data1 copy
    refused "the directory of another node" 'belongs to the node with --id 1' copy "$last"
    refused "the directory of a similar cluster" 'another data directory' "similar/data$last" "$last"
    refused "a mistyped --data" "has known n$last with another data directory, so with --data typo" typo "$last"
    copy && rm copy/identity
    refused "a deleted identity" "has known n$last with another" copy "$last"
    copy && rm copy/wal-*
    refused "a deleted log" 'has lost its log' copy "$last"
    copy && truncate -s -1 copy/identity
    refused "a damaged identity" 'file identity: it is damaged' copy "$last"
}

# The node that lags and the empty one would be a majority.
slip_empty_while_alone() {
    local id
    [ "$protocol" != vr:disk=none ] || return 0 # It does not survive the stop of a majority.
    write
    stop "${all[@]}"
    start 2 --data typo
    start "$last"
    [ "$protocol" != pbft ] || start 1 # one node alone may lie
    ends "an empty node that started before its peers" 'has known n2 with another' 2
    for id in "${all[@]}"; do [ -n "${pids[$id]:-}" ] || start "$id"; done
}

# A second cluster has the address of the last node in its --peers. Its own last node does not exist.
start_neighbour() {
    local id
    local -a others=(5 6 7)
    local -a peers=("${others[@]:0:last-1}" "$last")
    for id in "${all[@]:0:last-1}"; do start "$id" --data "neighbour$id"; done
}
check_neighbours() {
    local slot
    [ "$protocol" != vr:disk=none ] || return 0
    stop "${all[@]}"
    start "$last"
    start_neighbour
    kv put theirs 1 --nodes "$(slots 8 5 6 7)" >got || fail "the neighbour serves" "$(cat got)"
    await grep -q '"peer_refused".*belongs to another cluster' log5 || fail "a neighbour is refused" ""
    stop 5 6 7
    rm -rf neighbour*
    for slot in "${all[@]:0:last-1}"; do start "$slot"; done
    loses_nothing "a neighbour with a wrong port"
}

# Here, the node with the neighbour's wrong port is new, so only the addresses tell the clusters apart.
check_new_neighbours() {
    start_neighbour
    start "$last"
    kv put theirs 1 --nodes "$(slots 8 5 6 7)" >got || fail "the neighbour serves" "$(cat got)"
    await grep -q '"peer_connected","peer":'"$last" log5 || fail "the neighbour reaches the node" ""
    kv put theirs 2 --nodes "$(slots 8 5 6 7)" >got
    expect_none "$protocol: a new node takes nothing from a neighbour" "$(grep -rl theirs "data$last" || true)"
    stop 5 6 7 "$last"
    rm -rf neighbour*
}

slip_message_bytes() {
    write "$(printf %020000d 0)"
    stop 1
    refused "a --message-bytes below an entry" 'too large for --message-bytes 8192.* 20[0-9]{3} or more' data1 1 \
        --message-bytes 8192
    start 1
    start "$last" --message-bytes 8192
    await grep -q '"options_differ".*--message-bytes 131072' "log$last" || fail "unequal sizes are logged" ""
    write
    has_ended "$last" && fail "a node with a lower --message-bytes runs on" ""
    stop "$last"
}

# Each of these changes on one node, and then on all.
harmless=(--reads=lease --election-timeout=200 --heartbeat=10 --clock-drift-ppm=1000 --snapshot-entries=5
    --snapshot-bytes=1 --segment-bytes=256 --message-bytes=262144 --seed=7 --log-level=debug --record=recording
    --record-max-mib=1 "--metrics=${ports[16]}")
check_harmless_options() {
    local option id
    local -a shared=()
    for option in "${harmless[@]}"; do
        if [ "$protocol$option" = pbft--snapshot-entries=5 ]; then
            refused "$option" 'start the node with --snapshot-entries 128' "data$last" "$last" "$option"
            continue
        fi
        start "$last" "$option"
        write
        settle
        stop "$last"
        case $option in --record=* | --metrics=* | --seed=*) ;; *) shared+=("$option") ;; esac
    done
    start "$last"
    for id in "${all[@]}"; do settle && stop "$id" && start "$id" "${shared[@]}" && write; done
    for id in "${all[@]}"; do settle && stop "$id" && start "$id" --message-bytes 262144; done
    loses_nothing "a change of any other option"
}

check_move() {
    local id
    stop "$last"
    peers[last - 1]=8
    start "$last"
    for id in "${all[@]:0:last-1}"; do
        [ "$protocol" != vr:disk=none ] || return 0 # The moved node cannot recover before its peers know its address.
        stop "$id"
        start "$id"
    done
    loses_nothing "a move to another address"
}

check_restore() {
    local id
    case $protocol in paxos | epaxos | pbft | vr:disk=none) return 0 ;; esac
    stop "${!pids[@]}"
    mv data1 backup
    for id in "${all[@]}"; do rm -rf "data$id" && cp -r backup "data$id" && rm "data$id/identity"; done
    start_all
    loses_nothing "a new cluster from a backup"
}

check_protocol() {
    protocol=$1 keys=0 all=(1 2 3)
    [ "$protocol" != pbft ] || all+=(4)
    last=${all[-1]} peers=("${all[@]}")
    mkdir "$protocol" "$protocol/similar"
    cd "$protocol/similar"
    start_all && write && settle && stop "${all[@]}"
    cd ..

    check_new_neighbours
    start_all && write && settle && stop "$last"
    slip_protocol
    slip_directory
    [ "$protocol" = vr:disk=none ] || slip_peers
    slip_empty_while_alone
    [ -n "${pids[$last]:-}" ] || start "$last"
    loses_nothing "each of these slips"
    check_neighbours
    stop "$last"
    [ "$protocol" = vr:disk=none ] || slip_message_bytes
    check_harmless_options
    check_move
    check_restore
    stop "${!pids[@]}"
    cd ..
}

# Those that only a node that joins or a test uses are in node_members.sh and test_mutants.c.
tested="--id --peers --clients --data --protocol --cluster --listen --join --learner --mutant --control --incarnation "
for option in "${harmless[@]}"; do tested+="${option%%=*} "; done
expect_same "the options of harrow node are those in this table" "$(xargs -n 1 <<<"$tested" | sort)" \
    "$("$harrow" help node | sed -n '/^Options/,$s/^  \(--[a-z-]*\) .*/\1/p' | sort)"

for name in "$@"; do check_protocol "$name"; done
finish
