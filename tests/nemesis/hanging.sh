#!/usr/bin/env bash
# A disk or a link that hangs lets no write through, and works again when the fault ends, in every world.
# Tier: ci real-time
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

hangs() { # FAULT, OPTIONS...
    cat >s.lua <<END
local function judge(history)
  local fault, after = history:faults()[1], 0
  for op in history:ops { f = "write", status = "ok" } do
    if op.invoked > fault.started + 0.1 and op.completed < fault.ended - 0.1 then return false, "it did not hang" end
    if op.completed > fault.ended then after = after + 1 end
  end
  return after > 0, after .. " writes after the fault"
end
return { nodes = 3, time = 4, min_ops = 1, workload = register { rate = 20, mix = { write = 1 } },
  nemesis = function(c) c:await_leader() sleep(0.5) c:during($1, 1) end, checks = { check("hangs", judge) } }
END
    run run s.lua --seed 1 --no-report "${@:2}"
    expect_valid "$*"
}

stall='disk.stall("all", { by = math.huge })' slow='disk.slow("all", { by = 3600 })'
hangs "$stall"
hangs "$slow" --set costs=measured
hangs 'network.delay { by = math.huge }'
if can "hanging disks of processes" 'local|programs|fuse'; then
    hangs "$stall" --target raft:process=true
    hangs "$stall" --world local
    hangs "$slow" --world local

    echo "return { nodes = 3, time = 4, min_ops = 1, workload = register { rate = 200, mix = { write = 1 } },
      nemesis = function(c) c:await_leader() for _ = 1, 5 do
        sleep(0.2) c:start($slow) sleep(0.1) c:during($slow, 0.1) c:heal() end end }" >s.lua
    run run s.lua --seed 1 --no-report --world local
    expect_valid "a disk fault that begins while a write hangs causes no deadlock"
fi
finish
