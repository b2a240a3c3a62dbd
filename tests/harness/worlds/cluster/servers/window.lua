-- The target file of window.c, whose program must be beside it. It stores each value plus one, since 0 is no record.
local function ask(node, line)
  local connection, word = tcp.connect(node.address, 7000)
  if not connection then return fail(word) end
  connection:send(line .. "\n")
  local stored = math.tointeger(connection:receive("line") or "")
  connection:close()
  if not stored then return info("no answer") end
  return ok(stored > 0 and stored - 1 or nil)
end

return {
  doc = "a register that loses its value if it crashes within 1 ms after a log line",
  logs = { moments = { ["it replaces its log"] = "^replacing the log %(%d+" } },
  node = function(cluster) return { argv = { cluster.here .. "/window" } } end,
  ready = function(_, node) return tcp.connect(node.address, 7000) ~= nil end,
  open = function(_, node) return node end,
  operations = {
    read = function(node) return ask(node, "read") end,
    write = function(node, _, value) return ask(node, value + 1) end,
  },
}
