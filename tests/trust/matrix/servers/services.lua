-- store.lua as one service of an application.
local store = require "store"
return {
  doc = "the store, and a service that has nothing to do with it",
  settings = store.settings,
  services = {
    store = { count = 3, serves = true, node = store.node, ready = store.ready, status = store.status, failover = 2 },
    web = { command = { "sleep", "10000" }, after = { "store" } },
  },
  open = store.open,
  close = store.close,
  operations = store.operations,
}
