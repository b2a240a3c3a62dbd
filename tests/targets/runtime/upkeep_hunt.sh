#!/usr/bin/env bash
# A hunt finds a bug that only the split of a shard at one key exposes, shrinks it, and the shrunk scenario fails again.
# Tier: nightly
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

can "upkeep" 'programs' || finish

cat >server.py <<'END'
import bisect, socket, sys
has_bug = sys.argv[1] == "true"
starts, shards = [""], [{}]
def shard_of(key, find=bisect.bisect_right):
    return shards[find(starts, key) - 1]
def answer(verb, key, value=None):
    if verb == "write":
        shard_of(key)[key] = value
        return "ok"
    if verb == "read":  # the bug: the first key of a shard is read from the shard before it
        return shard_of(key, bisect.bisect_left if has_bug else bisect.bisect_right).get(key, "none")
    if key not in starts:
        old, at = shard_of(key), bisect.bisect_right(starts, key)
        starts.insert(at, key)
        shards.insert(at, {k: old.pop(k) for k in list(old) if k >= key})
    return str(len(shards))
server = socket.create_server(("", 7000))
while True:
    try:
        with server.accept()[0] as client:
            words = client.makefile().readline().split()
            if words:
                client.sendall(answer(*words).encode() + b"\n")
    except OSError:
        pass
END
cat >store.lua <<'END'
local function ask(node, ...)
  local connection = assert(tcp.connect(node.address, 7000))
  assert(connection:send(table.concat({ ... }, " ") .. "\n"))
  local answer = assert(connection:receive "line")
  connection:close()
  return answer
end
local function split(_, node, arguments) return ok { shards = tonumber(ask(node, "split", arguments.at)) } end
return {
  doc = "a store with shards", settings = { bug = true }, sizes = { 1 },
  node = function(cluster)
    return { argv = { "python3", "-IS", cluster.here .. "/server.py", tostring(cluster.settings.bug) } }
  end,
  ready = function(_, node) return pcall(ask, node, "read", "ready") end,
  open = function(_, node) return node end,
  operations = {
    read = function(node, key) return ok(tonumber(ask(node, "read", key))) end,
    write = function(node, key, value) return ask(node, "write", key, value) and ok(value) end,
  },
  upkeep = { split = { run = split, arguments = { { at = "a" }, { at = "k0" }, { at = "k0a" }, { at = "z" } } } },
}
END

# The store has no disk, so it survives no crash.
shrink_into small.lua hunt --target ./store.lua --set faults=none --seeds 1..20 -j 1 --no-report --no-coverage
expect_status "a hunt finds the bug" 1
expect_same "the shrunk scenario has only the split that exposes it" \
    "$(sed -n 's/^    { upkeep("split", [0-9]*, \(.*\)), at = .*/\1/p' small.lua)" '{ ["at"] = "k0" }'
run run small.lua --no-report
expect_status "it fails again" 1
run shrink last --write test.lua --runs 6 --no-report
expect_says "a regression test has the arguments" "$(cat test.lua)" '\["at"\] = "k0"'
run run small.lua --target ./store.lua:bug=false --no-report
expect_status "and passes without the bug" 0
finish
