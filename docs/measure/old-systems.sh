#!/usr/bin/env bash
# Builds old versions of libraries, whose bugs are known, into the examples' services. Prints the target file of each.
# A version that DIR has already is not built again. The builds download their packages.
#
#     docs/measure/old-systems.sh DIR NAME...    NAME is openraft-0.9, ratis-3.1 or dragonboat-3.1
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
mkdir -p "${1:?usage: old-systems.sh DIR NAME...}"
directory=$(realpath "$1")

for name in "${@:2}"; do
    example=${name%-*}
    if [ ! -e "$directory/$name/built" ]; then
        mkdir -p "$directory/$name"
        cp -r "$here/../examples/$example/." "$directory/$name"
        cd "$directory/$name"
        patch -s -f -p1 <"$here/$name.patch"
        case $example in
        openraft) cargo build -q ;;
        ratis) mvn -q package && ./jvm archive ratis.lua ;;
        dragonboat) CGO_ENABLED=0 go build -mod=mod -tags dragonboat_no_rocksdb ;;
        esac >&2
        touch built
    fi
    echo "$directory/$name/$example.lua"
done
