#!/usr/bin/env bash
# Makes the pictures of the README and the manual from real runs. Needs chromium, pngquant, python3 and etcd.
# HARROW names the program.
set -euo pipefail

pictures=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
docs=$pictures/..
harrow=${HARROW:-$docs/../build/harrow}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

save_block() { # page, name of a block of code in it
    awk -v name="$2" '/^```/ {inside = $2 == name; next} inside' "$docs/$1" >"$2"
}

# Runs harrow with the store `name`. Some of the runs are meant to be invalid.
run() { # name, arguments...
    "$harrow" "${@:2}" --out "$1" >/dev/null || [ $? -eq 1 ]
}

photograph() { # name, height, page, anchor
    local flags=(--headless --disable-gpu --disable-quic --no-first-run --disable-background-networking
        --disable-component-update --disable-sync --host-resolver-rules='MAP * ~NOTFOUND' --hide-scrollbars)
    [ "$(id -u)" -ne 0 ] || flags+=(--no-sandbox)
    # A screenshot always shows the top of a page, so scroll the page in a frame.
    echo "<body style='margin:0'><iframe src='$3${4:-}' width=1280 height=$2 frameborder=0></iframe>" >frame.html
    chromium "${flags[@]}" --user-data-dir="$work/browser" --window-size="1280,$2" --screenshot=shot.png \
        "file://$work/frame.html" >browser.log 2>&1
    pngquant --force --output "$pictures/$1.png" shot.png
}

save_block ../README.md first.lua
run timeline run first.lua --seed 1
photograph timeline 584 timeline/*/report.html '#time'

run glance compare first.lua --targets raft,epaxos
photograph glance 720 glance/compare.html

run valid run leader-isolation --seed 7
photograph valid 800 valid/*/report.html

save_block guides/write-a-scenario.md split.lua
run scenario run split.lua --seed 1
photograph scenario 584 scenario/*/report.html '#time'

run failure run stale-reads --mutant raft/leader-reads-locally --no-invariants --seed 1
photograph failure 800 failure/*/report.html

save_block guides/your-own-system.md store.py
save_block guides/your-own-system.md store.lua
run your-own-system run leader-kill --target ./store.lua:flush=never --set nodes=1 --time 20 --seed 1
photograph your-own-system 800 your-own-system/*/report.html

run index test leader-kill power-loss stale-reads --mutant raft/leader-reads-locally --no-invariants
photograph index 720 index/index.html

run hunt hunt lagging-leader --target etcd --seeds 9..18 --keep-going --no-shrink
photograph hunt 900 hunt/hunt.html

run compare compare leader-kill --targets raft,epaxos --set clients=100
photograph compare 800 compare/compare.html

run latency run leader-kill --seed 1 --set rate=500 --set clients=300
run latency report --latency last
photograph latency 800 latency/*/latency/latency.html
