#!/usr/bin/env bash
# `why` names first the fault that caused a failure. That one is known by construction: see first_fault/drawn.lua.
# Usage: first_fault.sh [FIRST LAST], with seeds. Each seed has one of six bugs, in a target file or an application.
# Tier: ci 104 109
# Tier: nightly 101 140
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"
cp "$tree"/tests/reports/first_fault/* .

bugs=(unsynced buffered stale retry halfway clock)
targets=(cluster application)
failed=0 right=0 wrong=""
for seed in $(seq "${1:-104}" "${2:-109}"); do
    bug=${bugs[seed % 6]} target=${targets[(seed + seed / 6) % 2]} at=$((1 + seed % 3)).$((100 + seed * 137 % 900))
    run run drawn.lua --target "./$target.lua:bug=$bug" --set "bug=$bug" --set "at=$at" --seed "$seed" --out "$seed"
    [ "$status" = 1 ] || continue
    failed=$((failed + 1))
    why=$(sed -n '/^why/,/^report/p' <<<"$out" | tr -s ' \n' ' ')
    first=$(grep -oE '" \((from )?[0-9.]+ s' <<<"$why" | head -1 | grep -oE '[0-9.]+' || true)
    if [ "$first" = "$at" ]; then
        right=$((right + 1))
    else
        wrong+="seed $seed, $bug in $target at $at: ${why:0:700}"$'\n'
    fi
done

echo "# $right of $failed failures name the causing fault first"
printf '%s' "$wrong" | sed 's/^/# /'
expect "most seeds fail" [ $((failed * 3)) -ge $(((${2:-109} - ${1:-104} + 1) * 2)) ]
expect "nine failures in ten name the causing fault first" [ $((right * 10)) -ge $((failed * 9)) ]
finish
