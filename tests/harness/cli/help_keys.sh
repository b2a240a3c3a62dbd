#!/usr/bin/env bash
# `harrow help` finds every key that --set takes, and the other words that users meet.
# Tier: nightly
root=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../../..")
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

run help read_share
expect_said "a key of the loader" 0 'set read_share=0.9'
run help appendfsync
expect_said "a setting of a target" 0 'everysec' redis
run help largest
expect_said "a parameter of a scenario" 0 'scenario resize'
expect_refused "a misspelt key" 'did you mean "appendfsync"' help apendfsync

while IFS='|' read -r name text; do
    read -ra words <<<"$name"
    run help "${words[@]}"
    expect_said "help $name" 0 "$text"
done <<'END'
eventually|^TestKind
suite|options of: TestKind
require|lib/faults.lua
prune|^harrow runs
runs prune|^harrow runs
target check|^harrow target
leader-kill|harrow scenarios leader-kill
etcd|harrow targets etcd
rate|operations of all clients
keys|the number of locks
END

# The refusal of an unknown key lists the known ones. Generated scenarios declare some only for some seeds.
run run calm --set no_such_key=1
{
    sed -n 's/.*are: \(.*\), and the fields.*/\1/p' err.txt | grep -oE '\w+'
    "$harrow" targets --json | jq -r '.[].settings[].name'
    grep -rhv '^ *--' --include='*.lua' "$root/scenarios" "$root/harness/script" | grep -oE '\b(param|given)[( ]"\w+' |
        cut -d'"' -f2
} | sort -u >keys.txt
expect_says "all three sources give keys" "$(xargs <keys.txt)" 'appendfsync .* min_voters .* read_share'

"$harrow" --complete help '' >names.txt
unknown=$(grep -vxFf names.txt keys.txt | while read -r key; do
    says "$("$harrow" help "$key" 2>&1)" "^--set $key=" || echo "$key" # a match of the search is not enough
done)
expect_none "help finds each of them" "$unknown"
finish
