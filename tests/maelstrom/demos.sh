#!/usr/bin/env bash
# Runs the demo nodes of Maelstrom 0.2.4, unmodified: each is valid without faults, gives one hash for a seed, and has
# the verdict under partitions that follows from its code. This takes minutes, so `make check` leaves it out.
#
#     HARROW_MAELSTROM_DEMOS=maelstrom/demo demos.sh [PATTERN]    only the demos that match the pattern, or the hunt
# Tier: nightly
# shellcheck source=tests/program.bash
demos=${HARROW_MAELSTROM_DEMOS:+$(realpath -m "$HARROW_MAELSTROM_DEMOS")}
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

if [ -z "$demos" ]; then
    skip "Maelstrom's demos: HARROW_MAELSTROM_DEMOS does not name their folder"
    finish
fi
[ -f "$demos/python/raft.py" ] || { not_ok "HARROW_MAELSTROM_DEMOS names the demos" "$demos has none"; finish; }

# The program, its workload, and the check that fails under partitions. broadcast.rb never sends a message again.
# Partitions test nothing of a program that talks only to services, so its check `faults` is unknown.
table='python/echo.py echo
python/broadcast.py broadcast
python/raft.py lin-kv
js/echo.js echo
js/echo_minimal.js echo
js/gossip.js broadcast
js/crdt_gset.js g-set
js/crdt_pn_counter.js pn-counter
js/single_key_txn.js txn-list-append faults
js/multi_key_txn.js txn-list-append faults
ruby/echo.rb echo
ruby/echo_full.rb echo
ruby/broadcast.rb broadcast broadcast
ruby/g_set.rb g-set
ruby/pn_counter.rb pn-counter
ruby/raft.rb lin-kv
ruby/lin_kv_proxy.rb lin-kv faults
ruby/datomic_list_append.rb txn-list-append faults
go echo
c++ echo'

mkdir bin
python=$(python3 -c 'import os, sys; print(os.path.realpath(sys.executable))' 2>/dev/null) &&
    ln -s "$python" bin/python && ln -s "$python" bin/python3 # raft.py asks for `python`, which Debian lacks
PATH=$PWD/bin:$PATH

# Sets `program` to a demo that can run, and builds it if need be. Fails if a tool is missing.
prepare() {
    program=$demos/$1
    case $1 in
    python/*) [ -e bin/python ] ;;
    js/*) [ -x /usr/bin/node ] ;;
    ruby/*) [ -x /usr/bin/ruby ] ;;
    go) command -v go && (cd "$demos/go" && GOPROXY=off go build -buildvcs=false -o "$temporary/go" ./cmd/*) ;;
    c++) g++ -std=c++17 -o c++ "$demos"/c++/*.cpp -lboost_json ;;
    esac >/dev/null 2>&1 || return 1
    [[ $1 == */* ]] || program=$temporary/$1
}

# Prints the hashes of five short runs.
hashes() {
    for _ in 1 2 3 4 5; do
        run run "$workload" --target "$program" --seed 2 --time 6 --set nodes=3 --set rate=5 --no-report --json
        field trace_hash <out.txt
    done
}

check_demo() { # name, the check that fails under partitions
    local options=("$workload" --target "$program" --seed 1 --time 12 --set rate=5 --no-report) all busy
    run run "${options[@]}"
    expect_status "$1 is valid without faults" 0
    run run "${options[@]}" --set faults=partition --set interval=4
    if [ -z "$2" ]; then
        expect_status "$1 is valid under partitions" 0
    elif [ "$2" = faults ]; then
        expect_said "$1 is not tested by partitions" 2 '^why +faults: .*still reached the services'
    else
        expect_says "$1 fails under partitions" "$out" "^  $2 +invalid"
    fi
    all=$(hashes)
    (while [ -d "$temporary" ]; do :; done) &
    busy=$!
    all+=$'\n'$(hashes)
    kill "$busy"
    expect_says "$1 gives one hash in 10 runs" "$(sort <<<"$all" | uniq -c)" '^ *10 [0-9a-f]{16}$'
}

while read -r name workload fails; do
    [[ $name =~ ${1:-.} ]] || continue
    if prepare "$name"; then check_demo "$name" "$fails"; else skip "$name: it cannot be built or run here"; fi
done <<<"$table"

# raft.py credits every acknowledgement to one follower, so a leader with a single follower commits.
if [[ hunt =~ ${1:-.} ]] && prepare python/raft.py; then
    run hunt lin-kv --target "$program" --seeds 1..30 --time 45 --no-shrink --no-report \
        --set faults=partition --set interval=25 --set rate=5
    expect_says "a hunt finds the bug of python/raft.py" "$out" 'seed [0-9]+: linearizable: '
fi
finish
