#!/usr/bin/env bash
# Runs the experiments under examples/ of chaos-mesh/chaos-mesh on a stand-in application, for docs/results.md.
#
#     chaos-mesh.sh CLONE            counts those that run, and those that harrow refuses, by reason
#     chaos-mesh.sh CLONE effects    for ten of them, prints what the nodes saw on each link that was disturbed
set -euo pipefail
examples=$(realpath -e "${1:?give a clone of chaos-mesh}/examples")
here=$(realpath "$(dirname "$0")")
harrow=${HARROW:-$here/../../build/harrow}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cp "$here/stand-in.pl" .
install -D /dev/stdin tests/serial_driver_wait <<<$'#!/bin/sh\nexec sleep 5'

map=app.kubernetes.io/component=web-app:a,app.kubernetes.io/component=pool:c,app.kubernetes.io/component=monitor:c
for app in etcd nginx web-show hello-kubernetes; do map+=,app=$app:a; done

run() { # file, seconds between datagrams, their padding
    cat >app.lua <<END
local function node(name, ...) return { "perl", "./stand-in.pl", name, "$2", "$3", ... } end
local tikv = { ["app.kubernetes.io/component"] = "tikv" }
return {
  doc = "three nodes that send each other datagrams",
  services = {
    a = { command = node("a", "b", "c"), labels = tikv },
    b = { command = node("b", "a", "c"), labels = tikv },
    c = { command = node("c", "a", "b"), aliases = { "chaos-mesh.test" } },
  },
  tests = "./tests",
}
END
    rm -rf store
    "$harrow" run "$1" --target ./app.lua --seed 1 --set "map=$map" --no-report >output 2>&1
}

count() {
    grep -rl --include='*.yaml' '^apiVersion: chaos-mesh.org' "$examples" | sort | while read -r file; do
        if run "$file" 0.5 0 </dev/null; then
            echo "ran, and is valid"
        elif grep -q ^why output; then
            echo "ran, but ${file##*/} is not valid: $(grep ^why output)"
        else
            grep -m 1 '^harrow run:' output | sed -E 's/^.*yaml:[0-9]+: [^ ]+ /refused: /; s/;.*//'
        fi
    done | sort | uniq -c
}

# A datagram counts as disturbed if it is missing, doubled, late by 5 ms, or from a wrong clock. The figures are about
# the time from the first such datagram of a link to its last.
summarize() { # seconds between datagrams, their size
    grep -rhao 'got [a-c] [a-c] .*' --include=log store | awk -v period="$1" -v size="$2" '
        { link = $2 " -> " $3; n = $4; copies[link, n]++; delay[link, n] = $6; skew[link, n] = $7
          if (n > last[link]) last[link] = n }
        END {
            for (link in last) {
                from = to = got = doubled = sum = most = early = 0
                for (n = int(2 / period); n <= last[link]; n++)
                    if (copies[link, n] != 1 || delay[link, n] > 0.005 || skew[link, n] ^ 2 > 1) {
                        to = n
                        if (!from) from = n
                    }
                if (!from) continue
                for (n = from; n <= to; n++) {
                    got += copies[link, n] > 0; doubled += copies[link, n] > 1; sum += delay[link, n]
                    early += copies[link, n] && (n - from) * period + delay[link, n] < 8
                    if (delay[link, n] > most) most = delay[link, n]
                }
                sent = to - from + 1
                printf "  %s for %.2f s: %.1f %% lost, %.1f %% doubled, delay %.0f ms (at most %.0f), clock %+.1f s",
                    link, sent * period, 100 - 100 * got / sent, 100 * doubled / sent, got ? 1000 * sum / got : 0,
                    1000 * most, skew[link, from]
                print size ? sprintf(", %.0f bytes/s in the first 8 s", early * size / 8) : ""
            }
        }' | sort
}

effects() {
    while read -r name period padding; do
        echo "$name"
        run "$examples/$name-example.yaml" "$period" "$padding" </dev/null || grep ^why output || tail -n 1 output
        summarize "$period" $((padding ? padding + 80 : 0)) # with the text and the headers
    done <<END
network-delay 0.04 0
network-delay-with-target 0.04 0
network-netem 0.04 0
network-netem-with-target 0.04 0
network-loss 0.04 0
network-duplicate 0.04 0
network-corrupt 0.04 0
network-partition 0.1 0
network-bandwidth 0.0125 1350
time-chaos 0.2 0
END
}

if [ "${2-}" = effects ]; then effects; else count; fi
