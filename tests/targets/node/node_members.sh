#!/usr/bin/env bash
# `harrow node` as real processes on loopback that join and leave. HARROW names the program. With the argument
# check-all, a cluster also grows and shrinks under load, and one is upgraded from the last release.
# Tier: check real-time
# Tier: weekly real-time includes-lower check-all
# shellcheck disable=SC2317
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

part=${1:-check}

declare -A pids=()
end() { # names of processes
    local name
    for name in "$@"; do
        kill -9 "${pids[$name]}" 2>/dev/null || true
        wait "${pids[$name]}" 2>/dev/null || true
        unset "pids[$name]"
    done
}
trap 'end "${!pids[@]}"; rm -rf "$temporary"' EXIT

reserve_ports 21
peer() { echo "127.0.0.1:${ports[$1 - 1]}"; }
client() { echo "127.0.0.1:${ports[$1 + 6]}"; }
HARROW_NODES=$(addresses "${ports[@]:7:3}")
export HARROW_NODES

launch() { # number, options...; `program` may name another harrow
    local n=$1
    shift
    "${program:-$harrow}" node --id "$n" --metrics "${ports[$n + 13]}" --data "data$n" --snapshot-entries 200 \
        --protocol "$protocol" "$@" 2>>"log$n" &
    pids[$n]=$!
}
found() { launch "$1" --peers "$(addresses "${ports[@]:0:3}")" --clients "$(addresses "${ports[@]:7:3}")" "${@:2}"; }
newcomer() { launch "$1" --listen "$(peer "$1")" --clients "$(client "$1")" "${@:2}"; }
begin() { # protocol
    end "${!pids[@]}"
    rm -rf data* log*
    protocol=$1
}

kv() { "$harrow" kv --timeout 60 "$@" 2>&1; }
members() { kv member list | awk 'NR > 1 {printf "%s%s:%s", (NR > 2 ? " " : ""), $1, $2}'; }
has_members() { prints "^$1$" members; }
http() { # node, method, path, body, header
    local body=${4:-}
    exec 4<>"/dev/tcp/127.0.0.1/${ports[$1 + 13]}"
    printf '%s %s HTTP/1.1\r\n%s\r\nContent-Length: %d\r\n\r\n%s' "$2" "$3" "${5:-Host: node}" "${#body}" "$body" >&4
    tr -d '\r' <&4 | paste -sd ' '
    exec 4>&-
}
prints() { # pattern, command...
    "${@:2}" >last.txt 2>&1 || true
    grep -Eq -- "$1" last.txt
}
soon() { # what, command...
    await "${@:2}" || { not_ok "$1" "$(cat last.txt; tail -n 4 log*)"; finish; } # the later steps depend on it
    ok "$1"
}
fails() { # what, status, pattern, arguments of harrow...
    local status=0
    timeout 60 "$harrow" "${@:4}" >out.txt 2>&1 </dev/null || status=$?
    expect_found "$1" "^$2: .*$3" "$status: $(tail -n 1 out.txt)"
}
# On a busy machine, a learner may be given up, or a change may commit after the leader has lost track of it.
change() { # what, the members afterwards, arguments of kv member...
    attempt() { kv member "${@:2}" || true; has_members "$1"; }
    soon "$1" attempt "${@:2}"
}

check_usage() {
    local own=(node --id 4 --data x)
    fails "--join needs --listen" 254 'in place of --peers' "${own[@]}" --peers "$(peer 1)" --join "$(peer 2)"
    fails "--listen must be reachable" 254 'not 0.0.0.0' "${own[@]}" --listen 0.0.0.0:7400
    fails "a fixed protocol takes no new node" 254 'fixed' "${own[@]}" --listen "$(peer 4)" --protocol epaxos
    fails "member needs a verb" 254 'usage: harrow kv member' kv member drop 1
    fails "member remove needs a node" 254 'not a node' kv member remove n16
    expect_found "the verbs are completed" '^promote$' "$("$harrow" --complete kv member p)"
}

check_joining() {
    for n in 1 2 3; do found $n --record "recording$n"; done
    soon "three founders serve" kv put greeting hello
    expect_none "their folders record no change" "$(find data* -name member)"
    fails "a stranger cannot be removed" 1 'n9 is not a member' kv member remove 9 --timeout 60
    fails "a node must run before it is added" 2 'nothing was changed.*start the new node first' \
        kv member add "$(peer 4)" --timeout 0.3

    newcomer 4 --join "$(peer 2)" --record recording4
    soon "a node joins with one command" has_members "n1:voter n2:voter n3:voter n4:voter"
    newcomer 5
    soon "a node without --join waits" prints '503 .*not a member yet' http 5 GET /health
    soon "POST /join adds it" prints '200 OK.*"node":5' \
        http 3 POST /join "{\"address\": \"$(client 5)\", \"learner\": true}"
    soon "GET /members shows it" prints '"node":5,[^}]*"learner"' http 1 GET /members
    soon "so do the metrics" prints 'harrow_voters 4 .*harrow_member\{node="5"\} 3' http 1 GET /metrics
    change "a learner is promoted" "n1:voter n2:voter n3:voter n4:voter n5:voter" promote n5
    soon "a new node can lead" kv transfer 5
    expect_found "a client finds it through the founders" '^hello$' "$(kv get greeting)"

    expect_found "a bad body is explained" '400 .*must be JSON' "$(http 1 POST /join '{"address": "nowhere"}')"
    expect_found "GET changes nothing" '405 ' "$(http 1 GET /leave)"
    expect_found "nor does a web page" '403 ' "$(http 1 POST /leave '' 'Origin: null')"
    expect_found "a malformed header is refused" '400 .*not an HTTP' "$(http 1 GET /health '' 'no colon')"
    expect_found "a request for HTTP/2 keeps its body" '400 .*must be empty, or JSON' \
        "$(http 1 POST /leave '{"node": 0}' $'Connection: Upgrade\r\nUpgrade: h2c')"
    expect_found "a body in chunks is refused" '400 .*needs the header Content-Length' \
        "$(http 1 POST /join '' 'Transfer-Encoding: chunked')"
    soon "POST /leave removes the leader" prints '200 OK|409 .*not a member' http 5 POST /leave
    soon "which says so in its log" grep '"event_type":"removed"' log5
    soon "and in its status" prints '^n5 .*removed from the cluster' kv status --nodes "$(client 5)"
    expect_found "a client that knows only that node goes on" '^hello$' "$(kv get greeting --nodes "$(client 5)")"
    fails "it cannot return with its data" 1 'was removed' kv member add "$(peer 5)" --timeout 60
    end 5
}

check_folders() {
    local four=(--listen "$(peer 4)" --clients "$(client 4)" --data data4)
    end 4
    expect_found "the recording of a new node replays" '^0$' \
        "$("$harrow" replay --node recording4 --trace trace4 >/dev/null; echo $?)"
    expect_found "with its messages" 'message from n' "$(cat trace4)"
    fails "the folder of another node is refused" 2 'belongs to the node with --id 4' node --id 6 "${four[@]}"
    fails "so is that of another cluster" 2 'another --cluster' node --id 4 "${four[@]}" --cluster other
    mv data4 kept4
    fails "a new node needs the right name" 2 'same --cluster' node --id 4 "${four[@]}" --join "$(peer 1)" --cluster x
    fails "its folder may then be deleted" 2 'which has never been used' node --id 4 "${four[@]}" --join "$(peer 1)"
    rm -r data4
    fails "a wiped node cannot return under its old id" 2 'remove that member first' \
        node --id 4 "${four[@]}" --join "$(peer 1)"
    rm -r data4
    mv kept4 data4
    newcomer 4 --join "$(peer 2)"
    soon "a restart needs no new options" kv transfer 4
    end 3
    launch 3 --peers "$(addresses "${ports[@]:0:4}")" --clients "$(addresses "${ports[@]:7:4}")"
    soon "a founder may now list the new node in --peers" kv transfer 3
    change "a follower is removed" "n1:voter n2:voter n3:voter" remove 4
    end 4 1
    expect_found "the recording of a founder replays" '^0$' "$("$harrow" replay --node recording1 >/dev/null; echo $?)"
}

check_repair() { # n1 is down
    local commands file
    fails "a removal that would lose the quorum is refused" 1 'lose its quorum.*n1' kv member remove 2 --timeout 60
    file=$(find data1 -name 'wal*' | sort | head -n 1)
    printf 'XXXXXXXXXXXXXXXX' | dd of="$file" bs=1 seek=100 conv=notrunc 2>/dev/null
    found 1
    wait "${pids[1]}" || true
    # shellcheck disable=SC2016
    mapfile -t commands < <(tail -n 1 log1 | grep -o '`harrow [^`]*`' | sed 's/`harrow //; s/`//; s/EMPTY_DIR/data1b/')
    expect_found "a node with a damaged log names two commands" '^2 ' "${#commands[@]} $(tail -n 1 log1)"
    # shellcheck disable=SC2086
    expect_found "the first removes it" '^n1 is removed$' "$("$harrow" ${commands[0]} --timeout 60 2>&1)"
    # shellcheck disable=SC2086
    "$harrow" ${commands[1]} 2>>log1 &
    pids[1]=$!
    soon "the second replaces it" has_members "n1:voter n2:voter n3:voter"
    end 2
    soon "the new node stands in for another" kv put second two
    expect_found "and nothing is lost" '^hello$' "$(kv get greeting)"
}

write_until_stopped() { # appends the keys that were acknowledged to a file
    local i=0
    until [ -e stop ]; do
        i=$((i + 1))
        if kv put "w$i" x --nodes "$(addresses "${ports[@]:7:7}")" >/dev/null; then echo "w$i" >>acknowledged; fi
    done
}

# The watch and the benchmark know only the first three nodes.
check_resizing() {
    local n expected="n1:voter n2:voter n3:voter"
    rm -f stop acknowledged
    for n in 1 2 3; do found $n; done
    soon "$protocol: three founders serve" kv put w0 x
    "$harrow" kv watch w --timeout 60 >watched 2>&1 &
    pids[watch]=$!
    is_watched() { kv put "$1" x && grep -x "$1" watched; }
    soon "a watch begins" is_watched w0
    "$harrow" kv bench --clients 2 --keys 1 --seconds 600 >/dev/null &
    pids[bench]=$!
    write_until_stopped &
    pids[writer]=$!
    for n in 4 5 6 7; do
        newcomer $n --join "$HARROW_NODES"
        expected+=" n$n:voter"
    done
    soon "four nodes join at once" has_members "$expected"
    local -x HARROW_NODES
    HARROW_NODES=$(client 7)
    for n in 1 2 3 4; do
        expected=${expected#* }
        change "n$n leaves" "$expected" remove $n
        end $n
    done
    touch stop
    wait "${pids[writer]}"
    expect_found "writes were acknowledged" '^w' "$(cat acknowledged)"
    expect_none "none of them is lost" "$(grep -vxFf <(kv range w) acknowledged || true)"
    soon "a watch that knew only the founders goes on" is_watched wlast
    expect_none "and has missed nothing" "$(grep -vxFf watched acknowledged || true)"
    soon "the key of the benchmark is deleted" kv del k0
    soon "and the benchmark writes it again" kv get k0
}

check_single_founder() {
    launch 1 --peers "$(peer 1)" --clients "$(client 1)"
    soon "$protocol: one founder serves" kv put greeting hello
    soon "and lists itself" has_members n1:voter
    if [ "$protocol" = epaxos ]; then
        fails "its membership is fixed" 1 'fixed membership' kv member remove 1 --timeout 60
        return
    fi
    fails "the last voter stays" 1 'no voter' kv member remove 1 --timeout 60
    newcomer 2 --join "$(peer 1)" --learner
    soon "a learner joins it" has_members "n1:voter n2:learner"
    change "and gets a vote" "n1:voter n2:voter" add "$(peer 2)"
    end 1
    fails "its new directory gives way to the node that joined" 2 'calls itself n2 has known n1' \
        node --id 1 --peers "$(peer 1)" --clients "$(client 1)" --protocol "$protocol" --data "typo-$protocol"
    launch 1 --peers "$(peer 1)" --clients "$(client 1)"
    change "the founder leaves" n2:voter remove 1
    end 1
    expect_found "the new node has its data" '^hello$' "$(kv get greeting)"
}

check_mixed_cluster() { # the program of the last release
    found 1
    for n in 2 3; do program=$1 found $n; done
    soon "$protocol: two releases serve together" kv put greeting hello
    end 2 && found 2
    soon "a node is upgraded" kv transfer 2
    end 2 && program=$1 found 2
    soon "and downgraded again" kv transfer 2
    soon "the new one leads" kv transfer 1
    program=$1 newcomer 4 --join "$(peer 1)"
    soon "and adds an old node" has_members "n1:voter n2:voter n3:voter n4:voter"
    soon "an old node leads" kv transfer 4
    newcomer 5 --join "$(peer 4)"
    soon "and adds a new node" has_members "n1:voter n2:voter n3:voter n4:voter n5:voter"
    change "a founder is removed" "n1:voter n3:voter n4:voter n5:voter" remove 2
    end 4
    newcomer 4
    soon "the old node that joined is upgraded" kv transfer 4
    expect_found "an old client still works" '^hello$' "$("$1" kv get greeting --timeout 60 2>&1)"
}

begin epaxos
check_single_founder
begin raft
check_usage
check_joining
check_folders
check_repair
begin raft
check_single_founder
[ "$part" = check-all ] || finish

for name in raft multipaxos; do
    begin $name
    check_resizing
done
begin multipaxos
check_single_founder
release=$(tail -n 1 "$tree/packaging/releases" | cut -d ' ' -f 1)
old=$("$tree/packaging/build-release.sh" "$release") # a failed build ends the test
[ -n "$old" ] || { skip "an upgrade from $release: git's history lacks that release" && finish; }
for name in raft multipaxos; do
    begin $name
    check_mixed_cluster "$old"
done
finish
