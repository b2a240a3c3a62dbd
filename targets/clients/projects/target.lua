-- How harrow starts SYSTEM and its client program. As written, it runs a stand-in server. Change the lines marked EDIT,
-- and try the file with `harrow target check`. docs/reference/target-file.md describes all fields and functions.

-- COMMANDS

return {
  doc = "SYSTEM",

  -- What the nodes owe. With a leader, use leaders = "one" and serves = "any", and add `status = "client"`.
  shape = { leaders = "none", serves = "all" }, -- EDIT

  -- The server must stay in the foreground, listen on node.address, and keep its data in node.folder.
  -- The stand-in does not replicate, so it needs --set nodes=1.
  node = function(cluster, node)
    return { argv = server(cluster.here, node.address) } -- EDIT
  end,

  -- If you give a password to the server or to the client, list it. harrow then keeps it out of the results.
  secrets = {},

  -- One copy of the program serves all clients. It does not inherit your environment; return `env` if it needs one.
  client = function(cluster)
    return { argv = client(cluster.here), shared = true }
  end,

  -- The client program has a function for each of these, and for each field whose value is "client".
  operations = { "read", "write", "cas" }, -- EDIT
  ready = "client",
}
