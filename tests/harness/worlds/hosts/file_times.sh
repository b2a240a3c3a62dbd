#!/usr/bin/env bash
# What stat says in simulated time about a node's faulty disk and its log, before and after a power loss.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

can "times of files on a faulty disk" 'local|programs|fuse' || finish

cat >outage.lua <<'END'
return { nodes = 1, time = 5, min_ops = 0, workload = register { clients = 1, rate = 1, mix = { read = 1 } },
  nemesis = function(cluster)
    sleep(3)
    cluster:during(disk.power_loss(1), 0.1)
  end }
END
cat >node.lua <<'END'
local script = [[
if [ ! -e file ]; then
    echo x >file; sleep 1; echo y >>file; sync; sleep 1
    echo "first start"; sleep 0.5
    stat -L -c 'log %Y' /proc/self/fd/1
fi
stat -c 'file %Y %y %d %i' file
stat -f -c 'free %a' .
exec sleep 100]]
return {
  doc = "a test",
  node = function() return { argv = { "sh", "-c", script } } end,
  ready = function() return true end,
  open = function() return true end,
  operations = { read = function() return ok(nil) end },
}
END
for run in 1 2; do
    timeout -k 5 600 "$harrow" run outage.lua --target ./node.lua --seed 1 --out "store$run" >out.txt 2>&1 || true
    cat "store$run"/*/n1/log >"log$run"
done

expect_count() { # what, count, actual count
    if [ "$3" -eq "$2" ]; then ok "$1"; else not_ok "$1" "$(cat log1 log2 out.txt)"; fi
}
start=1767225600 # of the simulated clock
expect_count "a file on the disk has the time of its last write" 2 "$(grep -c "^file $((start + 1)) " log1)"
expect_count "a power loss keeps its time and its numbers" 1 "$(grep '^file' log1 | sort -u | wc -l)"
expect_count "the log has the time of its last line" 1 "$(grep -c "^log $((start + 2))$" log1)"
expect_count "a second run sees the same" 0 "$(diff log1 log2 | wc -l)"
finish
