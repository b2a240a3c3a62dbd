-- Clients write a key and finally remove it, in exactly as many changes as etcd compacts in one batch. Then one of them
-- compacts all revisions, and a node is killed before it has finished. A restart must not lower its revision.
local changes = param("known_bugs", "find") == "avoid" and 900 or 1000
local written, revision, compacting = 0, 0, false

local function change(store, ...)
  local steps = { ... }
  steps[#steps + 1] = { "revision" }
  local answers = store:txn(steps)
  revision = answers and answers[#steps] or revision
  return answers and revision
end

local function put()
  written = written + 1
  return { f = "put", key = "k", value = written }
end

local function remove(store, op)
  return change(store, { "compare", op.key, { 0, "version >" } }, { "delete", op.key })
end

local function compact(store, op)
  compacting = true
  store:txn { { "compact", "", op.value } }
end

return {
  doc = "A node is killed while it compacts all revisions, and must go on with the same revision as the others.",
  needs = { "txn:write", "txn:delete", "txn:compare", "txn:revision", "txn:changes", "txn:compact" },
  nodes = 3,
  time = 20,
  workload = generator {
    ordered = true,
    clients = 3,
    recipes = {
      put = function(store, op) return change(store, { "write", op.key, op.value }) end,
      remove = remove,
      compact = compact,
      watch = function(store, op) return store:txn { { "changes", op.key, op.value } }[1] end,
    },
    checks = { "watch" },
    final = gen.each_client(gen.once(function() return { f = "watch", key = "", value = revision } end)),
    gen.phases(
      gen.limit(changes - 1, put),
      gen.once { f = "remove", key = "k" },
      gen.once(function() return { f = "compact", value = revision } end),
      gen.sleep(3),
      gen.limit(60, gen.stagger(0.02, put))
    ),
  },
  nemesis = function(cluster)
    while not compacting do sleep(0.005) end
    sleep(uniform(0.02, 0.06))
    cluster:during(process.kill("follower"), 0.5)
  end,
}
