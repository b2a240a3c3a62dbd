#!/usr/bin/env bash
# Durability as Linux promises it, and no better, in simulated and in real time (docs/reference/faults.md).
# durability/store.py syncs in every way. With the argument check-all, each way also has to serve clients through power
# losses.
# Tier: ci real-time
# Tier: nightly real-time includes-lower check-all
store=$(realpath "$(dirname "${BASH_SOURCE[0]}")/durability/store.lua")
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

syncs='sync mapped_sync syncfs fsync fdatasync o_sync o_dsync direct_dsync rwf_sync rwf_dsync msync sendfile'
[ "$(uname -m)" != x86_64 ] || syncs+=' aio_fdsync'
no_syncs='none direct mapped msync_async sync_file_range'
other_pages='msync_other_page o_dsync_other_page'

cat >survey.lua <<'END'
local at, keep = param("at", 0.1), param("keep", 0.0)
return { nodes = 1, time = at + 0.2, min_ops = 0, cluster = { sync = 0.02 },
  workload = register { clients = 1, keys = 1, rate = 1, mix = { write = 1 } },
  nemesis = function(cluster)
    sleep(at)
    cluster:during(disk.power_loss(1, { keep = keep, tear = keep }), 0.01)
  end }
END
cat >faults.lua <<'END'
return { nodes = 1, time = param("time", 2), min_ops = 0,
  workload = register { clients = 1, keys = 1, rate = 1, mix = { write = 1 } },
  nemesis = function(cluster)
    cluster:start(disk.stall(1, { by = 0.02 }))
    cluster:start(disk.error(1, { sync = 1 }))
  end }
END
cat >outage.lua <<'END'
return { nodes = 1, time = 2, min_ops = 10, cluster = { sync = 0.02 },
  workload = register { keys = 16, clients = 10, rate = param("rate", 40), mix = { read = 1, write = 1 } },
  nemesis = every { min = 0.4, max = 0.6, duration = 0.05, fault = disk.power_loss(1, { keep = 0, tear = 0 }) } }
END
cat >twice.lua <<'END'
return { nodes = 2, time = 1, settle = 1, min_ops = 0, workload = register { rate = 1, mix = { read = 1 } },
  nemesis = function(cluster)
    for _, node in ipairs { 1, 2, 1, 2 } do
      sleep(0.1)
      cluster:during(disk.power_loss(node, { keep = 0, tear = 0 }), 0.01)
    end
  end }
END
cat >stall.lua <<'END'
return { nodes = 1, time = 1, min_ops = 1, workload = register { clients = 4, rate = 10, mix = { write = 1 } },
  nemesis = function(cluster) cluster:start(disk.stall(1, { by = 0.3 })) end, checks = { latency { p99 = 0.29 } } }
END

try() { # scenario, mode, options...: in $world. The node's output is in $log.
    rm -rf runs
    run run "$1.lua" --target "$store:mode=$2" --world "$world" --seed 1 --out runs "${@:3}"
    log=$(cat runs/*/n1/log 2>&1 || true)
}

expect_lines() { # what, ways, the rest of the line that the log must have for each
    local way missing=
    for way in $2; do grep -qx "$way $3" <<<"$log" || missing+=" $way"; done
    if [ -z "$missing" ]; then ok "$world: $1"; else not_ok "$world: $1" "not so:$missing"$'\n'"$log $(evidence)"; fi
}

check_survey() {
    try survey survey
    expect_lines "every sync takes time" "$syncs" "succeeds slowly"
    expect_lines "what was synced survives a power loss" "$syncs new" "is kept"
    expect_lines "nothing else does" "$no_syncs $other_pages" "is lost"
    expect_lines "flock works" flock excludes
    [ "$world" = local ] || expect_lines "other writes take no time" "$no_syncs" "succeeds quickly"
    expect_says "$world: the result names a file that lost data" "$out" \
        'power loss of n1 at .* s: direct lost 1 write, because'
    expect_says "$world: the report names it" "$(cat runs/*/report.html)" \
        '<code>direct</code></td><td>lost 1 write, because'
    run show last --out runs
    expect_says "$world: harrow show names all" "$out" ' s: sync_file_range lost 1 write, because'

    try survey survey --set folder_sync=true --json --no-report
    expect_lines "with folder_sync, the sync of a file does not save its name" new "is lost"
    expect_says "$world: the JSON names that file" "${out//$'\n'/}" '"node": "n1", *"file": "new", *"what": "is gone'
}

check_writeback() {
    if [ "$world" = sim ]; then
        try survey survey --set writeback=true --set at=29 --no-report
        expect_lines "nothing is written back before 30 s" "${no_syncs/direct /}" "is lost"
        try survey survey --set writeback=true --set at=32 --no-report
    else
        try survey survey --set writeback=0.1 --set at=1.5 --no-report
    fi
    expect_lines "files are written back" "$no_syncs $other_pages" "is kept"
}

check_faults() {
    if [ "$world" = sim ]; then try faults faults --set time=0.3 --no-report; else try faults faults --no-report; fi
    expect_lines "every sync can stall and fail" "${syncs#sync mapped_sync}" "fails slowly"
    expect_lines "sync stalls, but cannot report a failure" sync "succeeds slowly"
    try stall o_dsync --no-report
    expect_says "$world: a stall shows in the latency of a store that uses O_DSYNC" "$status $out" '^why +latency'
}

check_store() { # mode, status, options...
    try outage "$1" --no-report "${@:3}"
    expect_status "$world: the store in mode $1 gets the status $2" "$2"
    [ "$2" = 0 ] || expect_says "$world: mode $1 loses acknowledged writes" "$out" '^why +linearizable'
}

check_stores() {
    local mode
    if [ "$world" = sim ] || [ "$1" = check-all ]; then
        check_store racy 1 --set rate=300 --time "$([ "$world" = sim ] && echo 2 || echo 10)"
        check_store group 0 --set rate=300
    fi
    [ "$1" = check-all ] || return 0
    for mode in $syncs; do check_store "$mode" 0; done
    for mode in $no_syncs; do check_store "$mode" 1; done
}

check_repeats() {
    local first
    try survey survey --set keep=0.3 --json --no-report
    first="$(grep -E '"(file|what|trace_hash)"' <<<"$out") $log"
    try survey survey --set keep=0.3 --json --no-report
    expect "a seed loses the same data again" [ "$first" = "$(grep -E '"(file|what|trace_hash)"' <<<"$out") $log" ]
}

# Each node writes a file without a sync. After its second power loss, n2 fails in the given way.
check_order() { # how it fails, script
    cat >fragile.lua <<END
return { doc = "a test", open = function() return true end, operations = { read = function() return ok(nil) end },
  node = function(_, node) return { argv = { "sh", "-c", [[echo >>starts; sync; n=\$(wc -l <starts); echo x >\$0\$n
    if [ \$0\$n = n23 ]; then $2; fi; exec sleep 100]], node.name } } end,
  ready = function(cluster, node)
    return process.run { "test", "-e", node.folder .. "/stuck" } ~= 0
  end }
END
    run run twice.lua --target ./fragile.lua --seed 1 --json --no-report
    expect_says "the lost file of a node that then $1 comes first" "$(jq -r '.lost_files[].file' out.txt | xargs)" \
        '^n22 n11 n21 n12$'
}

[ -x /usr/bin/python3 ] || { skip "durability: python3 is not installed"; finish; }
for world in sim local; do
    [ "$world" = sim ] && needs=programs || needs='syncs|network'
    can "durability in the world $world" "local|fuse|$needs" || continue
    check_survey
    check_writeback
    check_faults
    check_stores "${1:-}"
    [ "$world" = local ] || check_repeats
    [ "$world" = local ] || check_order exits 'exit 1'
    [ "$world" = local ] || check_order "is not ready" ': >stuck'
done
echo 'return { workload = register {}, cluster = { writeback = "soon" } }' >bad.lua
expect_refused "writeback must be a time" 'writeback must be true, false, or from 0.1 to 3600 seconds' run bad.lua
finish
