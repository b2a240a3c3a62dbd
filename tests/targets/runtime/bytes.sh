#!/usr/bin/env bash
# Shipped targets store keys and values that have NUL or are not UTF-8. A client program gets them only if it asks.
# With the argument check-all, the targets whose servers start slowly.
# Tier: ci
# Tier: nightly check-all
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
can "target files" programs || finish
export XDG_CACHE_HOME=$temporary/cache

cat >bytes.lua <<'END'
local ops = {}
for _, text in ipairs { "\255", "\254\"\\\n", "a\0b", "a\0c", '{"base64":"/w=="}' } do
  local list = text .. " list"
  for _, op in ipairs {
    { f = "write", key = text, value = text }, { f = "cas", key = text, value = { text, text .. "\200" } },
    { f = "read", key = text }, { f = "write", key = list, value = { text } }, { f = "read", key = list },
  } do ops[#ops + 1] = op end
  if supports "txn" then ops[#ops + 1] = { f = "txn", key = text, value = { { "read", text } } } end
end
local function all_come_back(history)
  for op in history:ops {} do
    if op.status ~= "ok" then return false, "an operation is not ok", { op.index } end
    local found = op.f == "txn" and op.result[1][3] or op.f == "read" and (op.result or "")
    if type(found) == "table" then found = found[1] .. "\200" end
    if found and found ~= op.key:gsub(" list$", "") .. "\200" then return false, "other bytes", { op.index } end
  end
  return true, "all bytes came back"
end
return {
  nodes = param("nodes", 1), time = 10, min_ops = #ops, workload = generator { clients = 1, ops },
  checks = { check("bytes", all_come_back) },
}
END
check_target() { # TARGET ARGUMENTS...
    if lacks "${1%%:*}" >/dev/null; then
        skip "bytes on $1: it is not installed"
        return
    fi
    run run bytes.lua --target "$1" --seed 1 --no-report "${@:2}"
    expect_said "$1 stores any bytes" 0 'bytes +valid'
}

if [ "${1:-}" = check-all ]; then
    check_target postgres
    check_target mariadb
    check_target zookeeper
    check_target redis-sentinel --set nodes=3
    finish
fi
check_target etcd
check_target redis
check_target nats

cat >text.lua <<'END'
return {
  doc = "a client program that takes only text",
  node = function() return { argv = { "sleep", "1000" } } end,
  ready = function() return true end,
  client = function() return { argv = { "sh", "-c", [[echo '{"type": "ready"}'; sleep 1000]] } } end,
}
END
cat >write.lua <<'END'
return { nodes = 1, time = 1, min_ops = 1, checks = { linearizable() },
  workload = generator { clients = 1, { f = "write", key = "k", value = "\255" } } }
END
run run write.lua --target ./text.lua --seed 1 --no-report
expect_said "for another client program, the run is unknown" 2 'text.lua:5: .*not UTF-8.*base64 = true'
finish
