#!/usr/bin/env bash
# Whatever a scenario can say, a hunt can draw: each fault, field of a fault, setting and procedure is drawn by some
# seed, or `harrow help never-generated` says why not.
#
# Tier: weekly
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

# A field counts as drawn if a scenario gives it a value. These fields are set by a function instead.
declare -A written_as=(
    [cut]='partition\.' [hold]='network\.clog' [loss]='network\.loss' [duplicate]='network\.duplicate'
    [reorder]='network\.reorder' [late]='network\.late' [late_by]='network\.late \{[^}]* by =' [delay]='network\.delay'
    [corrupt]='network\.corrupt \{.* p = 0\.02' [damage]='checksums = "broken"' [reset]='network\.reset'
    [rate]='network\.rate' [failed_starts]='process\.start_failure' [forever]='process\.destroy'
    [settings]='operator\.upgrade' [percent]='process\.slow' [offset]='clock\.skew' [drift_ppm]='clock\.drift'
    [sync_error]='disk\.error' [write_error]='write = 0\.' [stall]='disk\.stall' [capacity]='disk\.full'
    [read_error]='disk\.read_error' [io_delay]='disk\.slow' [flip]='disk\.damage' [backup]='disk\.restore'
    [restore]='disk\.restore' [restore_from]='operator\.restore' [add]='changes = \{ "add"' [learners]='"learner"'
    [remove]='"remove"' [task]='upkeep\(' [leader]=', leader = [0-9]' [costs]='costs = "measured"'
    [truncate]='disk\.truncate' [wipe]='disk\.wipe' [http_status]='network\.http_error' [http_after]='after = true'
    [http_fraction]='http_error.* p = ' [nxdomain]='"nxdomain"' [names]='dns\..* names = '
    [peers]='process\.twin' [clients_both]='clients = "both"'
    [how]='process\.lie' [field]='process\.lie' [client]='process\.lie' [receivers]='process\.lie'
    [copies]='process\.lie' [force]='on = "leader", fault = partition' [via]='on = "leader", fault = partition'
    [idle]='process\.kill\([^)]* idle = '
)

draw_seeds() { # count, options...
    seq "$1" | xargs -n 1 "$harrow" draw "${@:2}" --seed
}

names() {
    grep -hoE '^(function )?(partition|network|process|clock|disk|operator)\.[a-z_]+' "$tree"/nemesis/*.lua |
        sed 's/^function //'
    sed -nE 's/^(TEXT|AIM)_FIELD\([^,]*, ([a-z_]+),.*/\2/p; t; s/^[A-Z]+_FIELD\([^"]*"([a-z_]+)".*/\1/p' \
        "$tree/nemesis/faults.def"
    sed -nE 's/^(OWN_)?SETTING\([A-Z_]+, [^,]*, "([a-z_]+)".*/\2/p' "$tree/harness/worlds/settings.def"
}

never_drawn() {
    local name
    for name in $(names | sort -u); do
        grep -Eq "${written_as[$name]:-\\b$name( = |\\(| \\{)}" drawn.lua || echo "$name"
    done
}

sed 's/^  doc = .*/&\n  survives_damage = true, survives_restore = true,/;
    s/survives_damage/survives_truncation = true, survives_wipe = true, repaired_files = "*.aof", &/' \
    "$tree/targets/shipped/redis-sentinel.lua" >sturdy.lua
cp -r "$tree/targets/shipped/lib" .
echo 'return { doc = "a test", uses_names = true, tests = { "true" },
  services = { web = { command = { "sleep", "9" }, count = 2 } } }' >named.lua
printf '#!/bin/sh\n' >node.sh && chmod +x node.sh
{
    draw_seeds 500 --target raft
    draw_seeds 5 --target raft:process=true --set faults=cascade
    draw_seeds 20 --target raft --set twins=1
    draw_seeds 10 --target pbft
    draw_seeds 60 --target etcd
    draw_seeds 90 --target etcd --set size=small
    draw_seeds 1 --target etcd --set procedure=upgrade
    draw_seeds 20 --target "$tree/docs/examples/billing/billing.lua"
    draw_seeds 120 --target ./named.lua --set faults=http,connections,move,dns
    draw_seeds 40 --target ./sturdy.lua --set faults=program,damage,restore,truncate,wipe
    draw_seeds 3 --target ./node.sh --set workload=broadcast
} >drawn.lua

expect "the lists of faults, fields and settings were read" [ "$(names | wc -l)" -gt 120 ]
reasons=$(sed -n '/@term never-generated/,/^[^-]/s/^--| - //p' "$tree/harness/script/draw/faults.lua")
# shellcheck disable=SC2016
explained=$(cut -d : -f 1 <<<"$reasons" | grep -o '`[^`]*`' | tr -d '`')
expect_none "exactly those are never drawn for which the manual has a reason" \
    "$(diff <(never_drawn) <(sort <<<"$explained"))"

expect "large values are drawn" grep -q 'value_bytes = ' drawn.lua
expect "a small segment of the log is drawn" grep -q 'segment_bytes = 512' drawn.lua
expect "a lasting partial partition is drawn" grep -Eq 'one_way\("(there", "peer|peer", "there)"\)' \
    <(grep -B 1 '1\.[0-9]*, duration = 86400' drawn.lua)

cat >offers.lua <<'END'
local names = {}
for i, setting in ipairs(varied_settings()) do names[i] = setting.name .. ' = "' end
for _, task in ipairs(upkeep_tasks()) do names[#names + 1] = 'upkeep("' .. task end
return drawn("--[[\n" .. table.concat(names, "\n") .. "\n]] return { workload = register {} }")
END
for target in vr zab etcd; do
    [ "$target" = etcd ] || draw_seeds 20 --target "$target" >>drawn.lua
    "$harrow" draw offers.lua --target "$target" --seed 1 | grep '"' >offered.txt
    expect_none "every setting and task that $target offers is drawn" \
        "$(while read -r text; do grep -qF "$text" drawn.lua || echo "$text"; done <offered.txt)"
done

for sets in 'quorum=true workload=register,append' sided=true try_timeout=0.7 heartbeat=0.2 rate=0 members=false \
    elections=true latency=0.003; do
    read -ra options <<<"--set ${sets// / --set }"
    expect_none "the rest of each draw fits --set $sets" "$(draw_seeds 30 "${options[@]}" 2>&1 >fitted.lua)"
done
expect "the latency of --set is in each draw" [ "$(grep -c 'latency = 0.003' fitted.lua)" -eq 30 ]

draw_seeds 60 --target zab:reads=local >sequential.lua
expect "deletes are drawn for a store that is only sequential" grep -q 'delete = ' sequential.lua
draw_seeds 200 --target vr:disk=none >forgetful.lua
expect "two nodes without disks are drawn" grep -q '^  nodes = 2,' forgetful.lua
expect_none "but no crash of them, which they could not survive" \
    "$(draw_seeds 30 --target vr:disk=none --set nodes=2 | grep -E 'kill|process.restart|terminate|power_loss')"
expect "unless --set asks for it" grep -q 'process\.' \
    <(draw_seeds 1 --target vr:disk=none --set nodes=2 --set faults=kill)

workloads=$(draw_seeds 20 --target etcd --set classic=none | sed -nE 's/^  workload = ([a-z_]+) .*/\1/p')
expect "the first 20 seeds of etcd take its 19 kinds of workload" [ "$(sort -u <<<"$workloads" | wc -l)" -eq 19 ]
finish
