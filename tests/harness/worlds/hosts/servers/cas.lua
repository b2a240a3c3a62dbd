-- The target file for cas.c and cas.go. The setting `program` names the executable, which is next to this file.
local function ask(socket, ...)
  local sent, word = socket:send(table.concat({ ... }, " ") .. "\n")
  if not sent then return nil, word end
  local line, why = socket:receive("line")
  return line and math.tointeger(tonumber(line)), why
end

return {
  doc = "a register whose compare-and-set may have a race",
  settings = { program = "cas", bug = { "no", "yes" } },
  node = function(cluster, node)
    return { argv = { cluster.here .. "/" .. cluster.settings.program, node.address, cluster.settings.bug } }
  end,
  ready = function(_, node) return tcp.connect(node.address, 7000) ~= nil end,
  leader = function() return 1 end,
  open = function(_, node) return tcp.connect(node.address, 7000) end,
  close = function(socket) socket:close() end,
  operations = {
    read = function(socket)
      local value, why = ask(socket, "r")
      if not value then return fail(why) end
      return ok(value >= 0 and value or nil)
    end,
    write = function(socket, _, value)
      local done, why = ask(socket, "w", value)
      return done and ok(value) or info(why)
    end,
    cas = function(socket, _, expected, value)
      local done, why = ask(socket, "c", expected or -1, value)
      if not done then return info(why) end
      return done == 1 and ok(value) or fail("mismatch")
    end,
  },
}
