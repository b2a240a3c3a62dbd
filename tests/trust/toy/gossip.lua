-- A list of members without any gossip. With bug=alone, each node sees only itself. With bug=mute, none answers.
-- luacheck: read globals fail ok
return {
  doc = "a list of members that is wrong or missing",
  settings = { bug = "alone" },
  node = function() return { argv = { "sleep", "1000" } } end,
  ready = function() return true end,
  open = function(cluster, node) return { mute = cluster.settings.bug == "mute", id = node.id } end,
  operations = {
    members = function(connection)
      if connection.mute then return fail("not now") end
      return ok { connection.id, { connection.id } }
    end,
  },
}
