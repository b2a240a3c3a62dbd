-- The options of a Redis server that a hunt may vary, and what operators do to a running one.
local options = {
  ["auto-aof-rewrite-min-size"] = { "1kb", "16kb" },
  ["aof-use-rdb-preamble"] = { "no" },
  ["repl-backlog-size"] = { "16kb" },
  ["repl-diskless-sync"] = { "no" },
  ["repl-diskless-load"] = { "swapdb", "on-empty-db" },
  ["list-max-ziplist-size"] = { 2 },
  ["list-compress-depth"] = { 1 },
  ["lazyfree-lazy-user-del"] = { "yes" },
}

local function command(...)
  local words = { ... }
  return function(_, node)
    local connection, word = redis.connect(node.address, 6379)
    if not connection then return fail(word) end
    local _, failure, _, text = connection:command(table.unpack(words))
    return failure and fail(text or failure) or ok(nil)
  end
end

return {
  options = options,
  tasks = {
    rewrite_log = command("BGREWRITEAOF"),
    snapshot = command("BGSAVE", "SCHEDULE"),
    reconnect_replicas = command("CLIENT", "KILL", "TYPE", "replica"),
  },
}
