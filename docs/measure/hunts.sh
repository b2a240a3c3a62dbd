#!/usr/bin/env bash
# The benchmark of hunts: which known bugs a plain hunt finds, and after how much CPU time. It runs `harrow`.
#
#     docs/measure/hunts.sh DIR [NAME...]    builds in DIR; by default, all five, which takes about 80 CPU minutes
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
directory=${1:?usage: hunts.sh DIR [etcd|independent|openraft-0.9|ratis-3.1|dragonboat-3.1]...}
names=("${@:2}")
[ ${#names[@]} -gt 0 ] || names=(etcd independent openraft-0.9 ratis-3.1 dragonboat-3.1)

for name in "${names[@]}"; do
    case $name in
    etcd) harrow bench hunt --target etcd --for 10m ;;
    independent)
        servers=$here/../../tests/trust/independent/servers
        mkdir -p "$directory"
        "${CC:-cc}" -O1 -g "$servers"/*.c -o "$directory/independent"
        harrow bench hunt --target "$servers/store.lua:bin=$(realpath "$directory/independent")" \
            --bugs "$servers/defects.tsv" --seeds 1..60
        ;;
    *)
        target=$("$here/old-systems.sh" "$directory" "$name")
        minutes=15
        [ "$name" != ratis-3.1 ] || minutes=30
        harrow bench hunt --target "$target" --bugs "$here/$name-bugs.tsv" --for ${minutes}m
        ;;
    esac
done
