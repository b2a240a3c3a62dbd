-- server.py as an application: the service `app` forwards to `db`.
local function server(database)
  return function(cluster)
    return { argv = { "/usr/bin/python3", "-BS", cluster.here .. "/server.py", cluster.settings.bug, database } }
  end
end

return {
  doc = "an application with a planted bug",
  settings = { bug = { "unsynced", "buffered", "stale", "retry", "halfway", "clock" } },
  services = {
    db = { node = server(), ready = 7000 },
    app = { node = server "db", count = 2, ready = 7000, after = { "db" } },
  },
  open = function(_, node) return node end,
  close = function() end,
  operations = require "client",
}
