#!/usr/bin/env bash
# What a hunt draws for a target file follows what the file states and lacks, and what --set gives or excludes.
#
# Tier: nightly
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

draws() { # COUNT, FIELDS OF THE TARGET FILE, OPTIONS...: writes drawn.lua
    echo "local function serve() return ok(nil) end
      return { doc = 'a store', node = function() return { argv = { 'true' } } end, ready = serve, open = serve, $2
        operations = { read = serve, write = serve, append = serve } }" >t.lua
    seq "$1" | xargs -n 1 "$harrow" draw --target ./t.lua "${@:3}" --seed >drawn.lua || not_ok "it draws for $2 ${*:3}"
}
values() { grep -oE "$1 = [0-9.]+" drawn.lua | sed 's,.* ,,' | sort -nu | xargs; }
has() { for pattern in "${@:2}"; do expect "$1: $pattern" grep -Eq "$pattern" drawn.lua; done; }
never() { expect_none "$1" "$(grep -E "$2" drawn.lua || true)"; }
restarts='process\.(kill|restart|terminate|start_failure)|power_loss|operator\.(restart|upgrade|restore)'

draws 100 '' --set classic=none
expect "most runs without a classic experiment have episodes" between "$(grep -c 'ends_run = true' drawn.lua)" 55 85
draws 100 '' --set classic=none --set episodes=false
expect "most storms are short" between "$(grep -Ec ' time = (8|12),' drawn.lua)" 80 99
draws 100 '' --set size=small,short
expect_same "clusters of four sizes are drawn" "$(values '^  nodes')" '3 4 5 7'
expect_says "and light and heavy loads" "$(values rate)" '^3 5 .* 90'
has "without lacks" power_loss 'disk\.stall' value_bytes 'process\.restart\("all"' 'network\.reset \{ nodes = "there"'
never "without a promise, no quorum must serve, and no data is lost" 'majority_serves|disk\.(damage|trunc|wipe|restore)'
draws 100 'failover = 5, lacks = { "restarts", "strings" },' --set size=small,short
never "a system without restarts or strings gets neither" "$restarts|disk\\.(error|full)|value_bytes"
draws 30 'failover = 5,' --set size=small
has "with failover" 'majority_serves \{ within = 19,'
draws 60 'lacks = { "syncs" },'
never "a system without syncs keeps its power" 'power_loss|disk\.(stall|error|slow)'
has "but is killed" 'process\.kill'
draws 10 'kinds = { { name = "a", nodes = 2 }, { name = "b", nodes = 4 } },'
expect_same "a cluster of a fixed size keeps it" "$(values '^  nodes')" 6

draws 60 '' --set size=short
expect_says "some short runs have enough load for snapshots" "$(values rate)" ' [4-9]0$'
seq 20 | xargs -n 1 "$harrow" draw --target etcd --set workload=watch --set size=short --set episodes=false \
    --seed >drawn.lua
expect "half of those with watches have a single fault" between "$(grep -c 'after = 1.5, times = 1,' drawn.lua)" 6 14
expect_says "and all have enough load for compactions" "$(values rate)" '^10 20'

draws 10 'timeouts = function() return 2, 0.2 end, failover = 5,' --set faults=stall
expect_same "faults follow the stated timeout" "$(values by | tr ' ' '\n' | grep -vxE '0.4|2|16' || echo all)" all
draws 1 'recovery = 300,' --set time=20
expect_same "a run settles for longer than the stated recovery" "$(values settle)" 320
draws 200 '' --set size=small --set time=60
has "with time for a procedure" 'operator\.'
draws 200 '' --set size=small --set time=10
never "a run that --set makes too short for a procedure has none" 'operator\.'
draws 100 'survives_wipe = true, survives_truncation = true, repaired_files = "*.wal",' --set faults=-cut,-lag,-stall
has "what the file survives" 'disk\.wipe\(1\)' 'disk\.truncate\(1, .*file = "\*\.wal"'

draws 100 'failover = 5,' --set faults=-kill,-power,-stop --set workload=-append --set size=small
never "--set excludes faults and workloads" "$restarts|append"
has "and keeps the others" 'partition\.' 'process\.pause' majority_serves
expect_refused "a misspelt exclusion" 'faults=-kil: .* kill,' draw --target ./t.lua --set faults=-kil
expect_refused "excluding every workload" 'leaves none' draw --target ./t.lua --set workload=-append,-register
run draw --target ./t.lua --set faults=-transfer,-members
expect_status "a fault that the target lacks can be excluded" 0
run draw --target ./t.lua --seed 2 --set settle=15 --set jitter=0.1 --set min_ops=7
expect_said "the scenario has what --set gives" 0 'settle = 15, min_ops = 7' 'jitter = 0.1 ' '^-- harrow: .*--seed 2$'
printf '#!/bin/sh\n' >node.sh && chmod +x node.sh
seq 10 | xargs -n 1 "$harrow" draw --target ./node.sh --set workload=echo --set faults=-partition --seed >drawn.lua
never "a node program has exclusions, too" '"partition"'
has "beside other faults" 'maelstrom\.fault'
sed -i 's/failover = 5/lacks = { "restart" }/' t.lua
expect_refused "a word in lacks that is nearly right" "not 'restart'; did you mean 'restarts'" draw --target ./t.lua
finish
