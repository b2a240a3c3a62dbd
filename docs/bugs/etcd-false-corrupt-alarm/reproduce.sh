#!/bin/sh
# Shows the false alarm with only etcd and curl: three members on loopback, one write, and a compaction to revision $1.
# Revision 0, the default, raises the alarm. Revision 1 does not.
set -eu
folder=$(mktemp -d) pids=
trap 'kill $pids; wait; rm -r "$folder"' EXIT
for n in 1 2 3; do
    etcd --name n$n --data-dir "$folder/n$n" --experimental-corrupt-check-time 1s \
        --listen-client-urls http://127.0.0.1:2379$n --advertise-client-urls http://127.0.0.1:2379$n \
        --listen-peer-urls http://127.0.0.1:2380$n --initial-advertise-peer-urls http://127.0.0.1:2380$n \
        --initial-cluster n1=http://127.0.0.1:23801,n2=http://127.0.0.1:23802,n3=http://127.0.0.1:23803 \
        >"$folder/n$n.log" 2>&1 &
    pids="$pids $!"
done
post() { printf '%s: %s\n' "$1" "$(curl -s "http://127.0.0.1:23791/v3/$1" -d "$2")"; }
sleep 5
post kv/put '{"key": "YQ==", "value": "MQ=="}'
post kv/compaction "{\"revision\": ${1:-0}, \"physical\": true}"
sleep 3
post maintenance/alarm '{"action": "GET"}'
post kv/put '{"key": "YQ==", "value": "Mg=="}'
grep -h 'compact revision from follower' "$folder"/*.log | head -n 2
