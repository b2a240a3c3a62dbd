-- server.py as a target file: n1 is the database, and the others forward to it.
return {
  doc = "a store with a planted bug",
  settings = { bug = { "unsynced", "buffered", "stale", "retry", "halfway", "clock" } },
  sizes = { 3 },
  shape = { leaders = "none", serves = "any", voters = { 1 } },
  node = function(cluster, node)
    return { argv = { "/usr/bin/python3", "-BS", cluster.here .. "/server.py", cluster.settings.bug,
      node ~= cluster.nodes[1] and cluster.nodes[1].address or nil } }
  end,
  ready = function(_, node)
    local socket = tcp.connect(node.address, 7000)
    return socket ~= nil and (socket:close() or true)
  end,
  open = function(_, node) return node end,
  close = function() end,
  operations = require "client",
}
