#!/usr/bin/env bash
# Damage and truncation of a named file, and empty disks: what a node finds at its next start, what that excuses, and
# which of these faults harrow leaves out.
#
# Tier: ci sim
# Tier: ci real-time local
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

world=$1
scenario() { # NEMESIS BODY
    echo "return { nodes = ${nodes:-3}, time = ${time:-1.5}, settle = 3, min_ops = 1, workload = register { rate = 20 },
      nemesis = function(c) sleep(0.5) $1 end }" >s.lua
}

if [ "$world" = sim ]; then
    bundled() { scenario "$1" && run run s.lua --seed 1 --no-report "${@:2}"; }
    bundled 'c:during(disk.wipe(1), 0.2)'
    expect_run "Raft forgets what was on a wiped disk" 1 'invariants +invalid +recovery: n1'
    bundled 'c:during(disk.truncate(1, { bytes = 100000 }), 0.2)'
    expect_run "or in a truncated file" 1 'invalid +(recovery: )?n1'
    bundled 'c:during(disk.damage(1, { file = "*.none" }), 0.2)'
    expect_run "a pattern without a file has no effect" 2 'no file that it may hit has data'
    time=6 bundled 'c:during(disk.wipe(1), 0.2) sleep(2) c:during(disk.wipe(2), 0.2)' --target vr:disk=none
    expect_run "a node that has caught up no longer counts as lost" 0 'faults +valid +2 faults[^;]*; every kind'
    expect_none "so nothing is left out" "$(grep 'faults.*left out' out.txt || true)"
    for faults in 'disk.wipe { 1, 2 }' 'disk.truncate "all"' 'all_of(process.destroy(3), disk.wipe(1))'; do
        bundled "c:during($faults, 0.2)"
        expect_run "no system survives $faults" '[02]' 'only a minority of the voters can be wiped or truncated'
    done
    for mistake in 'disk.damage(1, { file = 7 })|file must be a name' 'disk.truncate(1, { bytes = 0 })|truncate' \
        'c:inject { kind = "power", nodes = { 1 }, file = "a" }|file needs flip or truncate' \
        'c:inject { kind = "kill", nodes = { 1 }, wipe = true, grace = 1 }|wipe cannot be combined'; do
        scenario "c:start(${mistake%|*})"
        expect_refused "${mistake%|*} is refused" "${mistake#*|}" run s.lua
    done
fi
can "files of real processes" "fuse|$([ "$world" = sim ] && echo programs || echo local)" || finish

# Each start reports what the files hold, and then makes them whole. The log has 1,000 bytes and reserved space.
# Only then does the node listen, so that harrow waits for it on a slow machine, at the start and at the end.
cat >node.sh <<'EOF'
mkdir -p data/wal
whole() { head -c 1000 /dev/zero | tr '\0' a; }
for file in data/wal/1.log data/state; do
    [ -e $file ] || { echo "found no $file"; continue; }
    echo "found $file: $(wc -c <$file) bytes, $(tr -d 'a\0' <$file | wc -c) wrong"
done
whole >data/state && whole >data/wal/1.log && truncate -s 5000 data/wal/1.log
perl -MSocket -e 'socket S, AF_INET, SOCK_STREAM, 0; setsockopt S, SOL_SOCKET, SO_REUSEADDR, 1;
    bind S, sockaddr_in(7000, INADDR_ANY); listen S, 99; close C while accept C, S' &
if [ -n "$STOP" ] && [ -e served ]; then rm served && sleep 0.3 && exit 1; fi
touch served
exec sleep 1000
EOF
cat >files.lua <<'EOF'
local function listens(node)
  local connection = tcp.connect(node.address, 7000)
  if connection then connection:close() end
  return connection ~= nil
end
return {
  doc = "nodes that only keep two files",
  settings = { stop = false },
  node = function(cluster)
    return { argv = { "sh", cluster.here .. "/node.sh" }, env = { STOP = cluster.settings.stop and "1" or "" } }
  end,
  ready = function(_, node) return listens(node) end,
  open = function(_, node) return { address = node.address } end,
  operations = { read = function(node) return listens(node) and ok(nil) or fail("starting") end },
}
EOF
found() { # FAULTS [SETTINGS]: runs them, and leaves in $found what n1 found at its second start
    scenario "$1"
    sed -i 's/rate = 20/&, mix = { read = 1 }/; s/settle = 3/settle = 60/' s.lua
    rm -rf runs
    run run s.lua --target "./files.lua${2:-}" --world "$world" --seed 1 --no-report --out runs
    found=$(grep -sho 'found .*' runs/*/n1/log | sed -n 3,4p | xargs || true)
}
found 'c:during(disk.damage(1, { file = "state" }), 0.2)'
expect_same "$world: a bit is flipped in the named file" "$found" \
    'found data/wal/1.log: 5000 bytes, 0 wrong found data/state: 1000 bytes, 1 wrong'
expect_run "and the result names it" '[02]' 'data/state has a flipped bit in byte [0-9]+'
found 'c:during(disk.truncate(1, { file = "data/*.log", bytes = 10 }), 0.2)'
expect_same "$world: truncation counts from the end of the data" "$found" \
    'found data/wal/1.log: 990 bytes, 0 wrong found data/state: 1000 bytes, 0 wrong'
found 'c:during(disk.wipe(1), 0.2)'
expect_same "$world: a wiped node finds nothing" "$found" 'found no data/wal/1.log found no data/state'
[ "$world" = sim ] || finish

found 'c:during(disk.wipe(2), 0.2) sleep(0.3) c:during(disk.wipe(1), 0.2)'
expect_run "without an index, a wiped node counts as lost for good" 0 'left out: 1 fault .disk wipe'
expect_none "and the second node keeps running" "$found"
found 'c:during(disk.truncate(1, { file = "state" }), 0.2)' :stop=true
expect_status "a node may exit after its file was truncated" 0
found 'c:during(disk.truncate(1, { file = "other" }), 0.2)' :stop=true
expect_run "but not if the fault found no file" 1 'exits +invalid'
sed -i 's/^  ready =/  prepare = function() return { commands = { { "true" } } } end,\n&/' files.lua
found 'c:during(disk.wipe(1), 0.2)'
expect_run "a node that needs a prepared disk cannot be wiped" 254 'cannot start with an empty disk'
finish
