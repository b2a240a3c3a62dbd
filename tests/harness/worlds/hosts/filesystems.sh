#!/usr/bin/env bash
# The setting `filesystem` decides what a power loss keeps, in simulated and in real time. A result says what was lost,
# and shrink and explain say on which file systems. tests/nemesis/power compares the model with the real ones.
# Tier: ci real-time
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

# At its first start, the node runs `first`. After that, it starts only if `later` succeeds.
cat >habits.lua <<'END'
local habits = {
  checkpoint = { "mkdir next; echo 1 >next/part; mv next saved; echo 2 >>log; sync log",
    "test ! -e saved || test -s saved/part" },
  quiet = { "mkdir next; echo 1 >next/part; mv next saved", "test ! -e saved || test -s saved/part" },
  epoch = { "echo 2 >tmp; sync tmp; mv tmp epoch; echo 2 >>log; sync log", "grep -q 2 epoch" },
  overwrite = { "echo 2 >tmp; sync tmp; mv tmp epoch; echo 2 1<>log; sync -d log", "grep -q 2 epoch" },
  replace = { "echo 2 >tmp; mv tmp epoch; sleep 0.05; mkdir d; sync .", "test -s epoch" },
  many = { "echo 1 | tee one two state.db; sync .", "test -s state.db || ! echo cannot read ./state.db" },
  member = { "mkdir member; echo 1 >member/wal; sync member/wal member", "test -s member/wal" },
}
return { doc = "a test", open = function() return true end, operations = { read = function() return ok(nil) end },
  settings = { habit = { "checkpoint", "quiet", "epoch", "overwrite", "replace", "many", "member" } },
  node = function(cluster)
    local first, later = table.unpack(habits[cluster.settings.habit])
    return { argv = { "sh", "-c", ([[rm -f ready
      if [ -e log ]; then %s || exit 1; else echo 1 >epoch; echo 1 >log; sync epoch log .; %s; fi
      : >ready; exec sleep 100]]):format(later, first) } }
  end,
  ready = function(_, node) return process.run { "test", "-e", node.folder .. "/ready" } == 0 end }
END
cat >power.lua <<'END'
local at, keep = param("at", 0.3), param("keep", 0.0)
return { nodes = 1, time = at + 0.3, settle = param("settle", 1), min_ops = 0, disk_faults = true,
  workload = register { clients = 1, rate = 5, mix = { read = 1 } },
  nemesis = function(cluster)
    sleep(at)
    cluster:during(disk.power_loss(1, { keep = keep, tear = 0 }), 0.01)
  end }
END

try() { # habit, options...: in $world. A busy machine may need more time to tell a dead node from a late one
    local settle
    for settle in 1 30; do
        run run power.lua --target "./habits.lua:habit=$1" --world "$world" --seed 1 --set settle=$settle "${@:2}"
        [[ $world = local && $status = 2 ]] || break
    done
}

expect_failing_on() { # habit, the file systems on which it fails, options...
    local type failing=
    for type in ext4 xfs btrfs; do
        try "$1" --set filesystem=$type --no-report "${@:3}"
        [ "$status" -eq 0 ] || failing+=" $type"
        [ "$status" -le 1 ] || failing+=" (with status $status)"
    done
    expect_same "$world: the habit $1 ${*:3} fails on: $2" "$2" "$(xargs <<<"${failing:-none}")"
}

check_verdicts() {
    expect_failing_on checkpoint 'ext4 xfs btrfs'
    expect_failing_on epoch none
    expect_failing_on overwrite 'ext4 xfs'
    expect_failing_on replace 'xfs btrfs'
    [ "$world" = sim ] || return 0
    expect_failing_on member none
    expect_failing_on quiet none --set at=4
    expect_failing_on quiet ext4 --set at=7
    expect_failing_on quiet 'ext4 xfs btrfs' --set at=32
    expect_failing_on quiet none --set at=32 --set writeback=true
}

check_findings() {
    try overwrite --json
    expect_json "the result names the lost rename" 1 \
        '.lost_files[0] | .file == "epoch" and .change == "name" and .filesystem == "ext4" and (.what | test("tmp"))'
    expect_says "and so does the page" "$(cat store/*/report.html)" 'lost from disks.*the rename from tmp was lost'
    run show last
    expect_says "and the reason" "$(xargs <<<"${out#*why}")" 'After the power loss of n1 at 0.300 s on ext4, epoch is'
    run explain last --json
    expect_json "explain says where it fails" 0 \
        '[.filesystems[] | [.name, .fails, .runs]] == [["ext4", true, 1], ["xfs", true, 1], ["btrfs", false, 8]]'

    try many --no-report
    expect_says "of many lost files, the reason has the one that the node complains of" "$(xargs <<<"${out#*why}")" \
        'on ext4, state.db lost 1 write'

    try member --set folder_sync=true --json
    expect_json "synced data that only folder_sync loses is marked" 1 \
        '[.lost_files[] | select(.file | test("member")) | [.file, .change, .was_synced]]
         == [["member", "name", true], ["member/wal", "directory", true]]'
    run shrink last --runs 12
    expect_said "shrink says that no real file system shows it" 0 'disks +It was seen only with folder_sync'
}

check_hunts() {
    local seed
    for seed in {1..40}; do "$harrow" draw --target ./habits.lua --seed "$seed" --set faults=power; done >drawn.lua
    expect_same "hunts draw each real file system, and never folder_sync" 'btrfs ext4 xfs' \
        "$(grep -oE '\b(btrfs|ext4|xfs|folder_sync)\b' drawn.lua | sort -u | xargs)"
    run draw --target ./habits.lua --seed 1 --set faults=power --set folder_sync=true
    expect_said "unless the user asks for it" 0 'folder_sync = true'
}

for world in sim local; do
    [ "$world" = sim ] && needs=programs || needs='syncs|network'
    can "file systems in the world $world" "local|fuse|$needs" || continue
    check_verdicts
    [ "$world" = local ] || check_findings
    [ "$world" = local ] || check_hunts
done
echo 'return { workload = register {}, cluster = { filesystem = "zfs" } }' >bad.lua
expect_refused "an unknown file system is refused" 'zfs' run bad.lua
finish
