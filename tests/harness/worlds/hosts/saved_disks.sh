#!/usr/bin/env bash
# A replay says if it cannot save the disk of a simulated node.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

can "saving disks" programs || finish
cat >idle.lua <<'END'
return { doc = "a test",
  node = function() return { argv = { "sleep", "1000" }, files = { note = "x" } } end,
  ready = function() return true end,
  open = function() return {} end,
  operations = { read = function() return ok(nil) end },
}
END
echo 'return { nodes = 1, time = 1, min_ops = 1, workload = register { rate = 10, mix = { read = 1 } } }' >reads.lua
run run reads.lua --target ./idle.lua --seed 1 --no-report
run replay last
file=$(echo store/*/n1/disk/note)
expect_same "a replay saves the disk without a warning" "$(cat "$file")$err" x
rm "$file"
mkdir "$file"
run replay last
expect_says "a copy that fails is reported" "$err" 'cannot copy the disk of n1: cp exited with status 1'
finish
