-- shapes.py as proxies in front of one store.
local target = require "shapes"
target.doc = "a correct store of two tiers"
target.settings = { shape = "tiers" }
target.kinds = { { name = "store", nodes = 1, serves = false }, { name = "proxy", after = "store" } }
return target
