-- complete.lua as one service of an application.
local store = require "complete"
return {
  doc = "the store, and a service that has nothing to do with it",
  settings = store.settings,
  lacks = store.lacks,
  uses_names = true,
  tests = store.tests,
  services = {
    store = { count = 3, serves = true, node = store.node, ready = store.ready, status = store.status, failover = 2 },
    web = { command = { "sleep", "10000" } },
  },
  open = store.open,
  close = store.close,
  operations = store.operations,
}
