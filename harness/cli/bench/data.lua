-- For `harrow bench local`: fills three nodes with keys of 16 bytes and values of 100, and then writes random ones in a
-- closed loop. The benchmark sets `count` and `seconds`.
local count, value, filled = param("count", 1000), ("v"):rep(100), 0

local function key(n) return ("key-%012d"):format(n) end

local function fill()
  local steps = {}
  while #steps < 16 and filled < count do
    filled = filled + 1
    steps[#steps + 1] = { "w", key(filled), value }
  end
  return #steps > 0 and { f = "txn", value = steps } or nil
end

local function put() return { f = "write", key = key(random(count)), value = value } end

return {
  doc = "Three nodes that hold many keys, under as much load as the clients make.",
  nodes = 3,
  time = 1800,
  cluster = { snapshot_entries = 10000 }, -- the default of `harrow node`
  client = { timeout = 30 },
  workload = generator { clients = 64, gen.phases(fill, gen.time_limit(param("seconds", 5), put)) },
  checks = { available { within = 5 } },
}
