#!/usr/bin/env bash
# What `harrow kv --json` prints for values, transactions, refusals and nodes that do not answer.
# Tier: ci real-time
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

reserve_ports 3 # nobody listens on the last one
export HARROW_NODES=127.0.0.1:${ports[1]}
"$harrow" node --id 1 --peers "127.0.0.1:${ports[0]}" --clients "$HARROW_NODES" --data data 2>node.log &
node=$!
trap 'kill "$node"; wait "$node" || true; rm -rf "$temporary"' EXIT

kv() { run kv --timeout 60 --json "$@"; }
txn() { # its lines
    printf '%s\n' "$@" >txn.txt
    capture sh -c '"$@" <txn.txt' sh "$harrow" kv txn --timeout 60 --json
}
expect_json() { # WHAT STATUS FILTER VALUE
    expect_same "$1" "$2 $(jq -ncS "$4")" "$status $(jq -cS "$3" out.txt)"
}

kv put raw $'a\xff'
kv get raw
expect_json "binary values are in hexadecimal" 0 'del(.revision, .version)' '{status: "ok", value_hex: "61ff"}'
kv add n -5
expect_json "a counter is a number" 0 .value '(-5)'
kv append n 1
expect_json "a refusal gives its reason" 1 .status '"the key holds a value of another type"'

create=('version("a") = "0"' '' 'put a one' 'get n' '' 'get a' 'get absent')
txn "${create[@]}"
expect_json "a transaction has the answers of its first branch" 0 '[.succeeded, (.answers[] | .operation, .key)]' \
    '[true, "put", "a", "get", "n"]'
txn "${create[@]}"
expect_json "or of its second, if a comparison fails" 0 '[.succeeded, .answers[]]' \
    '[false, {operation: "get", key: "a", value: "one"}, {operation: "get", key: "absent", value: null}]'

kv transfer 1
expect_json "a transfer names the leader" 0 'del(.version)' '{transferred: true, leader: 1}'

nobody=(--nodes "127.0.0.1:${ports[2]}" --timeout 0.2)
kv put a two "${nobody[@]}"
expect_json "a write that was never sent is not ambiguous" 2 'del(.why)' '{status: "unknown", ambiguous: false}'
kv status "${nobody[@]}"
expect_json "a node that does not answer is down" 1 'map([.address, .up])' "[[\"${nobody[1]}\", false]]"
finish
