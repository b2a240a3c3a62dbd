#!/usr/bin/env bash
# Fills a real node up to its quota, which takes 1 GB of memory and 2 GB of disk.
# Tier: nightly real-time
# shellcheck disable=SC2317 source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

reserve_ports 2
export HARROW_NODES=127.0.0.1:${ports[1]}
start() {
    "$harrow" node --id 1 --peers "127.0.0.1:${ports[0]}" --clients "$HARROW_NODES" --data data "$@" 2>>log &
    pid=$!
    await "$harrow" kv range k --limit 1
}
trap 'kill -9 $pid; rm -rf "$temporary"' EXIT

# With one client, the store exceeds its quota by less than one value.
fill() {
    "$harrow" kv bench --clients 1 --keys 1000000000 --value-bytes 65000 --seconds 2 || true
    run kv put key value
    [ "$status" -eq 1 ]
}

start
"$harrow" kv put spare "$(printf '%065500d' 0)" >/dev/null
await fill || true
expect_said "a full store refuses a write" 1 'the store is full .*768 MiB.* did not happen'
expect "memory is below 1.5 times the data" between "$(awk '/^VmHWM/ {print $2 / 1024}' /proc/$pid/status)" 768 1152

kill $pid && wait $pid
start --record recording --record-max-mib 1
expect "a recording of its start keeps its limit" between "$(stat -c %s recording)" 1 1048576
run kv put key value
expect_said "it is still full after a restart" 1 'the store is full'
run kv del spare
expect_status "it deletes a key" 0
run kv put key value
expect_status "and then accepts a write" 0
finish
