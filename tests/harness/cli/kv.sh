#!/usr/bin/env bash
# A live cluster of three node processes on loopback, used as a person uses it: harrow kv, recordings of the nodes and
# their replay, one of them killed, and the dissector on what went over the wire. HARROW names the program.
#
#     tests/harness/cli/kv.sh [check | check-all]
# Tier: check real-time
# Tier: weekly real-time includes-lower check-all
# shellcheck disable=SC2317
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

dissector=$(dirname "$(realpath "$harrow")")/wireshark.lua

pids=()
stop_all() {
    local pid
    for pid in "${pids[@]}"; do kill "$pid" 2>/dev/null || true; done
    for pid in "${pids[@]}"; do wait "$pid" 2>/dev/null || true; done
    pids=()
}
capturing=
trap 'stop_all; [ -z "$capturing" ] || kill "$capturing" 2>/dev/null; rm -rf "$temporary"' EXIT

kv() { run kv --timeout 60 "$@"; } # of several times the last one counts
serves() { kv put first 1 --timeout 2 && [ "$status" -eq 0 ]; }
leads() { kv status && [ "$status" -eq 0 ] && grep ' leader ' <<<"$out"; }

settled() { grep 'listening on' tcpdump.log || ! kill -0 "$capturing"; } # it captures, or may not
# Three nodes of protocol $1 on their own ports, with their traffic captured in wire-$1.pcap.
cluster() {
    local peers id
    reserve_ports 7 # nobody listens on the last one
    peers=$(addresses "${ports[@]:0:3}")
    HARROW_NODES=$(addresses "${ports[@]:3:3}")
    export HARROW_NODES
    capturing=
    rm -f tcpdump.log # of the cluster before, which would count as settled
    if command -v tcpdump >/dev/null && command -v tshark >/dev/null; then
        tcpdump -Z root --immediate-mode -B 65536 -i lo -U -w "wire-$1.pcap" \
            "tcp port ${ports[0]}$(printf ' or %s' "${ports[@]:1:5}")" 2>tcpdump.log &
        capturing=$!
        await settled || true
        grep -q 'listening on' tcpdump.log || { kill "$capturing" 2>/dev/null || true; capturing=; }
    fi
    for id in 1 2 3; do
        "$harrow" node --id $id --peers "$peers" --clients "$HARROW_NODES" --protocol "$1" --data "$1-$id" \
            --record "$1-$id.rec" 2>"log$id" &
        pids+=($!)
    done
}
dissected() { # PROTOCOL PATTERN...: each is found in what the dissector says, and nothing is malformed
    if [ -z "$capturing" ]; then
        skip "dissector: $1: tshark or tcpdump is not installed, or may not capture"
        return
    fi
    kill "$capturing"
    wait "$capturing" 2>/dev/null || true
    capturing=
    local protocol=$1 pattern
    tshark -r "wire-$1.pcap" -X lua_script:"$dissector" -Y harrow -T fields -e _ws.col.Info >frames.txt \
        2>tshark.log || true
    shift
    for pattern; do
        expect_found "dissector: $protocol: ${pattern%% *}" "$pattern" "$(grep -Em1 "$pattern" frames.txt || true)"
    done
    expect_none "dissector: $protocol: nothing is malformed" \
        "$(tshark -r "wire-$protocol.pcap" -X lua_script:"$dissector" -Y harrow.malformed 2>/dev/null | head -n 5)"
}

cluster raft
if ! await serves; then
    not_ok "kv: a cluster of three serves" "$(cat log1 log2 log3)"
    finish
fi

kv put greeting hello
expect_said "kv put: says nothing when it is done" 0 '^$'
kv get greeting
expect_said "kv get: prints the value" 0 '^hello$'
kv get nothing
expect_said "kv get: an absent key is status 1" 1 'no key "nothing"'
kv cas greeting hello goodbye
expect_said "kv cas: of the right value" 0 ''
kv cas greeting hello again
expect_said "kv cas: of a wrong value is status 1 and shows it" 1 'mismatch'
kv add n -5
expect_said "kv add: a negative number is not an option" 0 '^-5$'
for i in 1 2 3; do kv append list $i; done
kv get list --json
expect_said "kv get --json: a list" 0 '1,'
kv del greeting
expect_said "kv del: of a key that is there" 0 ''
kv del greeting
expect_said "kv del: of an absent key is status 1" 1 'no key'
kv add greeting x
expect_said "kv: a bad number is refused" 254 'not a 64-bit integer'
kv get greeting --nodes nonsense
expect_said "kv: a bad address is refused" 254 'HOST:PORT'
kv put x y --nodes "127.0.0.1:${ports[6]}" --timeout 0.3
expect_said "kv: what was never sent did not happen" 2 'did not happen'
await leads || true
expect_said "kv status: a line per node, one leads" 0 ' leader '
to=$(awk '$3 == "leader" {leads = substr($1, 2)} END {print leads % 3 + 1}' <<<"$out")
kv transfer "$to"
expect_said "kv transfer: the leadership moves to the named node" 0 "n$to is the leader"
measures() { kv bench --clients 8 --seconds 1 --mix mixed --json && [ "$status" -eq 0 ]; }
await measures || true
expect_said "kv bench: measures" 0 '"ok": [1-9]'

dissected raft 'HELLO from n[123] to n[123], raft' 'REQUEST cas greeting' 'APPEND_REQUEST term [0-9]+ index'

# The capture has ended: the dissector does not know these commands yet.

kv put r/b 2
kv put r/a 1
kv range r/
expect_none "kv range: keys and values in order" "$(diff out.txt <(printf '%s\n' r/a 1 r/b 2))"
kv range r/ --limit 1
expect_none "kv range: a limit" "$(diff out.txt <(printf '%s\n' r/a 1))"
large=$(head -c 40000 /dev/zero | tr '\0' v)
for key in c a b; do kv put "large/$key" "$large"; done
kv range large/
expect_none "kv range: more than one answer holds" "$(printf '%s\n' large/a "$large" large/b "$large" large/c "$large" |
    cmp - out.txt 2>&1)"
kv put raw $'::\e[31m\xff'
kv get raw
expect_none "kv get: a file gets the exact bytes" "$(cmp out.txt <<<$'::\e[31m\xff' 2>&1)"
kv range r/ --limit x
expect_said "kv range: a bad limit is refused" 254 'limit cannot be "x"'

txn() { # its lines
    status=0
    printf '%s\n' "$@" | "$harrow" kv txn --timeout 60 >out.txt 2>err.txt || status=$?
    out=$(cat out.txt) err=$(cat err.txt)
}
txn 'value("r/a") = "1"' 'version("r/c") = "0"' '' 'put r/c "two words"' 'get r/c' 'del r/b' '' 'get r/a'
expect_none "kv txn: all comparisons hold" \
    "$(diff out.txt <(printf '%s\n' SUCCESS '' OK '' r/c 'two words' '' 1))"
txn 'value("r/a") = "1"' 'version("r/c") = "0"' '' 'put r/a 3' '' 'get r/a'
expect_none "kv txn: one does not, so nothing of the first branch happens" \
    "$(diff out.txt <(printf '%s\n' FAILURE '' r/a 1))"
txn 'value("r/a") = "1"' 'size("r/a") = "1"' '' 'get r/a'
expect_said "kv txn: a bad comparison is refused with its line" 254 'line 2: expected value, version'
txn '' 'get r/a' 'put r/a' ''
expect_said "kv txn: a bad operation is refused with its line" 254 'line 3: .*put KEY VALUE'
txn '' 'put r/a "x' ''
expect_said "kv txn: a missing quote is refused with its line" 254 'line 2: expected a closing "'

kv lease grant 600
expect_said "kv lease grant: prints the ID" 0 '^lease [0-9a-f]{12} granted with TTL\(600s\)$'
lease=$(awk '{print $2}' out.txt)
kv put r/leased x --lease "$lease"
kv range r/leased --json
expect_said "kv range --json: the lease of a key" 0 "\"lease\": \"$lease\""
kv lease list
expect_said "kv lease list: the ID" 0 "^$lease\$"
interrupted() { # PID: ends a command in the background, with its status
    kill -INT "$1" || true
    status=0
    wait "$1" || status=$?
    out=$(cat out.txt) err=$(cat err.txt)
}
"$harrow" kv lease keep-alive "$lease" >out.txt 2>err.txt &
await grep keepalived out.txt || true
interrupted $!
expect_said "kv lease keep-alive: until it is interrupted" 0 "^lease $lease keepalived with TTL\(600\)\$"
kv lease revoke "$lease"
kv get r/leased
expect_said "kv lease revoke: deletes the keys" 1 'no key'
kv lease keep-alive "$lease"
expect_said "kv lease keep-alive: of a revoked lease is status 1" 1 'expired or was revoked'
kv put r/leased x --lease "$lease"
expect_said "kv put: with a revoked lease is status 1" 1 'no such lease'
kv lease grant 1
kv put r/leased x --lease "$(awk '{print $2}' out.txt)"
vanished() { kv get r/leased && [ "$status" -eq 1 ]; }
await vanished || true
expect_said "kv lease: the keys vanish when it expires" 1 'no key'

# shellcheck disable=SC2016
kv lock one -- sh -c 'echo "$HARROW_LOCK_KEY $HARROW_LOCK_TOKEN"; exit 7'
expect_said "kv lock: the status is that of the command" 7 '^one/[0-9a-f]{12} [0-9]+$'
kv lock one -- nothing-of-this-name
expect_said "kv lock: a command that does not exist" 127 'cannot run nothing-of-this-name'
queued() { kv range queue/ && [ "$(grep -c queue/ out.txt)" -eq "$1" ]; }
"$harrow" kv lock queue >first.txt 2>first.err &
first=$! waiters=()
await queued 1 || true
for i in 2 3 4; do
    "$harrow" kv lock queue -- sh -c "echo $i >>order.txt" >/dev/null 2>>order.txt &
    waiters+=($!)
    await queued $i || true
done
expect_none "kv lock: nobody else has it while it is held" "$(cat order.txt)"
interrupted $first
expect_said "kv lock: without a command, until it is interrupted" 0 ''
for pid in "${waiters[@]}"; do wait "$pid" || true; done
expect_none "kv lock: the others get it in the order in which they came" "$(diff order.txt <(printf '%s\n' 2 3 4))"
kv range queue/
expect_none "kv lock: nothing remains of it" "$out"
"$harrow" kv lock lost -- sh -c 'sleep 600; echo went on' >out.txt 2>err.txt </dev/null &
await grep lost/ out.txt || true
"$harrow" kv lease revoke "$(sed -n 's|^lost/||p' out.txt)" >/dev/null
status=0
wait $! || status=$?
out=$(cat out.txt) err=$(cat err.txt)
expect_said "kv lock: a command ends when the lock is lost" 143 'lost the lock'

kv watch w/ --rev 1
expect_said "kv watch: changes that were compacted" 1 'up to revision [0-9]+ were compacted'
kv transfer 3
kv range w/ --json
revision=$(sed -n 's/.*"revision": \([0-9]*\).*/\1/p' out.txt)
"$harrow" kv watch w/ --rev $((revision + 1)) >watch.txt 2>&1 &
watch=$!
for i in 1 2 3; do kv put w/$i $i; done
await grep w/3 watch.txt || true
kill -9 "${pids[2]}"
wait "${pids[2]}" 2>/dev/null || true
for i in 4 5; do kv put w/$i $i; done
kv del w/1
await grep DELETE watch.txt || true
interrupted $watch
expect_said "kv watch: until it is interrupted" 0 ''
expect_none "kv watch: every change once, though the leader was killed" "$(
    diff watch.txt <(for i in 1 2 3 4 5; do printf '%s\n' PUT w/$i $i; done; printf '%s\n' DELETE w/1 '')
)"

stop_all
for id in 1 2; do
    run replay --node raft-$id.rec --trace "trace$id"
    expect_said "replay --node: n$id is the same again" 0 'same as in the recording'
    expect_found "replay --node: the trace of n$id shows messages" 'message from n|sends to n' \
        "$(head -n 2000 "trace$id")"
done
run replay --node raft-3.rec
expect_said "replay --node: a node that was killed is replayed up to its end, with a note" 0 'cut '
printf 'X' | dd of=raft-1.rec bs=1 seek=2000 conv=notrunc 2>/dev/null
run replay --node raft-1.rec
expect_said "replay --node: a damaged recording is refused with the offset" 254 'damaged at offset'
run replay --node log1
expect_said "replay --node: a file of another kind is refused" 254 'not a recording'

other() { # PROTOCOL TRANSFER-STATUS TRANSFER-OUTPUT PATTERN...
    local protocol=$1 transfer_status=$2 transfer_says=$3 to
    shift 3
    cluster "$protocol"
    if ! await serves; then
        not_ok "kv: $protocol: a cluster of three serves" "$(cat log1 log2 log3)"
        return
    fi
    for to in 1 2 3 4 5; do kv put second $to; done
    kv get second
    expect_said "kv get: $protocol" 0 '^5$'
    if [ "$transfer_status" -eq 0 ]; then await leads || true; fi
    to=$(awk '$3 == "leader" {leads = substr($1, 2)} END {print leads % 3 + 1}' <<<"$out")
    kv transfer "$to"
    expect_said "kv transfer: $protocol" "$transfer_status" "$transfer_says"
    stop_all
    dissected "$protocol" "$@"
}
other multipaxos 0 'n[123] is the leader' 'PREPARE ballot [0-9]+\.n[123] slot' 'PROMISE .* success' \
    'ACCEPT ballot .* put second' 'ACCEPTED ballot .* held' 'HANDOVER ballot'
other paxos 1 'has no leader' 'PREPARE slot [0-9]+ ballot [0-9]+\.n[123]' 'ACCEPT slot .* put second' \
    'CHOSEN slot .* commit'
other epaxos 1 'has no leader' 'PREACCEPT [123]\.[0-9]+ seq .* put second' \
    'PREACCEPT_REPLY .* ballot 0' 'COMMIT [123]\.[0-9]+ seq' 'STATE executed [0-9]+ [0-9]+ [0-9]+'

has_first() { kv get first && [ "$status" -eq 0 ]; }
few_refused() { awk -F '[:,]' '/"ok"/ { ok = $2 } /"refused"/ { no = $2 } END { exit !(no * 10 < ok) }' out.txt; }
settles() { measures && few_refused; }
for variant in $(variants | grep -Evx 'raft|multipaxos|paxos|epaxos'); do
    [ "${1:-check}" = check-all ] || [[ $variant = *:* || $variant = pbft ]] || continue
    cluster "$variant"
    await serves || not_ok "kv: $variant: a cluster of three serves" "$(cat log1 log2 log3)"
    await has_first || true # a local read of a new client may be stale
    expect_said "kv get: $variant" 0 '^1$'
    if [ "${1:-check}" = check-all ]; then
        await settles || status=1
        expect_said "kv bench: $variant: clients stay with the nodes that serve their reads and writes" 0 '"refused"'
    fi
    stop_all
    dissected "$variant" "HELLO .*$variant" 'MESSAGE .'
    run replay --node "$variant-1.rec"
    expect_said "replay --node: $variant" 0 "$variant"
done
finish
