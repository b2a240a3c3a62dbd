-- The target file for steps.c, whose executable is next to this file. The clients do nothing.
-- luacheck: read globals tcp ok
local start_port = 6999

return {
  doc = "small programs on TCP connections from n1 to n2",
  settings = { file = "programs.txt" },
  node = function(cluster, node)
    local here = cluster.here .. "/"
    return { argv = { here .. "steps", here .. cluster.settings.file, tostring(node.id), cluster.nodes[2].address } }
  end,
  -- n2 listens once it has all its connections. Both nodes then start their programs, together with the scenario.
  ready = function(cluster, node)
    if node.id == 1 then return true end
    return tcp.connect(node.address, start_port) ~= nil and tcp.connect(cluster.nodes[1].address, start_port) ~= nil
  end,
  open = function() return true end,
  operations = { read = function() return ok(nil) end },
}
