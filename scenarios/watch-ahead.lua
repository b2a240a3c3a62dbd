-- Watchers wait for a revision that does not exist yet. One node is cut off, and the others restart, which leaves them
-- only the log after their last snapshot. So the node gets a snapshot when it returns. Its watchers must still wait.
local from = param("known_bugs", "find") == "avoid" and 1 or 1000000
local written = 0

local function writer()
  written = written + 1
  return { f = "put", key = "k" .. random(8), value = written }
end

return {
  doc = "Watches of a future revision return no earlier change, even after their node has received a snapshot.",
  needs = { "txn:write", "txn:revision", "txn:changes" },
  nodes = 3,
  time = 15,
  min_ops = 100,
  client = { pinned = true },
  cluster = { snapshot_entries = 20 },
  workload = generator {
    ordered = true,
    clients = 9,
    recipes = {
      put = function(store, op) return store:txn { { "write", op.key, op.value }, { "revision" } }[2] end,
      watch = function(store, op) return store:txn { { "changes", op.key, op.value } }[1] end,
    },
    checks = { "watch" },
    final = gen.once { f = "watch", key = "", value = 1 },
    gen.reserve(3, gen.stagger(0.1, gen.repeated { f = "watch", key = "", value = from }), gen.stagger(0.03, writer)),
  },
  nemesis = function(cluster)
    sleep(1)
    local behind = cluster:pick("follower")
    cluster:isolate(behind)
    sleep(4)
    cluster:during(process.kill(cluster:without(behind)), 0.1)
    sleep(4)
    cluster:heal()
    sleep(5)
  end,
}
