-- Changes a shipped scenario in ways that --set cannot. `correct.sh wrap NAME` puts the scenario's text at the mark.
local patience = param("patience", 1) -- multiplies all limits of time
local slow = param("slow", 0) -- seconds that every link adds, one way
local binary = param("binary", false) -- the keys and values of `register` have NUL and are not UTF-8
local pace = param("pace", 0) -- the highest rate of a workload on single keys; 0: that of the scenario

local function paced(make)
  return function(options)
    if pace > 0 and options and options.rate then options.rate = math.min(options.rate, pace) end
    return make(options)
  end
end

-- A check is made later, when the number of nodes is known.
local function timed(make)
  return function(options) return { make = make, options = options } end
end

local function binary_register(options)
  local keys, written, final = { "\0", "\0\0", "k\0a", "k\0b", "k", "\255\254\n\"" }, 0, {}
  local last = {} -- the value that was last generated for each key
  for i, key in ipairs(keys) do final[i] = { f = "read", key = key } end
  local function operation()
    local key = choose(keys)
    if chance(0.5) then return { f = "read", key = key } end
    local old = chance(0.3) and last[key]
    written = written + 1
    last[key] = choose { "\0", "v\0", "\200" } .. written .. "\0"
    return { f = old and "cas" or "write", key = key, value = old and { old, last[key] } or last[key] }
  end
  return generator { clients = options.clients, final = final, gen.stagger(1 / (options.rate or 100), operation) }
end

local function long_heartbeats(options) return heartbeats { ttl = math.min(options.ttl * patience, 30) } end

local function original(available, latency, catches_up, progress, register, append, counter, set, heartbeats)
-- SCENARIO
end

local s = original(timed(available), timed(latency), timed(catches_up), timed(progress),
  paced(binary and binary_register or register), paced(append), paced(counter), paced(set), long_heartbeats)

s.nodes = param("nodes", s.nodes or 5)
s.min_ops = pace > 0 and 1 or s.min_ops
s.spares = s.spares and math.min(s.spares, 15 - s.nodes)

local function scale(fields, defaults)
  for name, default in pairs(defaults) do fields[name] = (fields[name] or default) * patience end
  return fields
end
scale(s, { settle = 10 })
s.cluster = scale(s.cluster or {}, { election_timeout = 0.3, heartbeat = 0.05 })
s.client = scale(s.client or {}, { timeout = 5, try_timeout = math.min(1, s.client and s.client.timeout or 1) })
if not supports "cluster" then s.client.try_timeout = nil end -- only the bundled clients have one

for i, check in ipairs(s.checks or {}) do
  if type(check) == "table" then
    local options = check.options
    options.within, options.p99 = options.within and options.within * patience, options.p99 and options.p99 * patience
    if s.nodes == 1 and s.nemesis then options.during = nil end -- no other node can serve during its fault
    s.checks[i] = check.make(options)
  end
end

s.network = s.network or {}
local regions = s.network.regions
if regions then
  local placement = {}
  for node = 1, s.nodes do placement[node] = regions.placement[(node - 1) % #regions.placement + 1] end
  regions.placement = placement
  for _, row in ipairs(regions.rtt) do
    for i, rtt in ipairs(row) do row[i] = rtt + 2 * slow end
  end
else
  s.network.latency = (s.network.latency or 0.0005) + slow
end
return s
