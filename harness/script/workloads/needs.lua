-- What the workloads in this directory need from a target, as features of harness/worlds/capabilities.c. A hunt draws
-- only workloads whose needs are met, and a suite leaves out the others.
local core = ...
local needs = {}

local lock = { acquire = "write compare revision grant attach revoke", release = "revoke", use = "read cas" }
local remove = "compare delete revision"

-- The steps of `txn` that each recipe sends. Those at index 1 are sent without a recipe.
local steps = {
  bank = { read = "read", transfer = "read cas" },
  config = { "r w" },
  long_fork = { "r w" },
  write_skew = { insert = "read write compare" },
  log = { send = "read write cas", poll = "read" },
  queue = { enqueue = "write", dequeue = "range compare delete" },
  jobs = { enqueue = "write", dequeue = "write delete compare range grant attach revoke", ack = "compare delete",
    nack = "revoke", ["dead-letter"] = "range compare delete" },
  lock = lock,
  election = lock,
  lock_service = { acquire = "grant lock revoke", release = "unlock" },
  leases = { grant = "write grant attach", keepalive = "keepalive", revoke = "revoke", read = "range" },
  heartbeats = { grant = "write grant attach", keepalive = "keepalive", read = "compare range" },
  watch = { put = "write revision", ["put-all"] = "write revision", remove = remove, watch = "changes" },
  registry = { register = "write revision grant attach", remove = remove, list = "range revision", watch = "changes" },
  history = { read = "read", write = "write revision past" },
  revisions = { update = "write delete compare else range revision", list = "range revision", ["read-at"] = "past" },
}

-- With weaker transactions, a correct system fails the checks of these workloads.
local isolation = { bank = "snapshot_isolation", long_fork = "snapshot_isolation", write_skew = "serializable" }

-- Returns the features that the workload needs with these options, as a list. An operation that the target implements
-- itself needs no recipe, and so no step.
function needs.of(name, options)
  local features = { isolation[name] }
  local function add(names)
    for _, step in ipairs(core.words(names)) do features[#features + 1] = "txn:" .. step end
  end
  if options.service and supports "txn:lock" then name = "lock_service" end
  for recipe, names in pairs(steps[name] or {}) do
    local is_unused = recipe == "use" and options.fencing == false
    if not (is_unused or core.target_implements(recipe)) then add(names) end
  end
  if (options.compact or 0) > 0 and not core.target_implements("compact") then add("compact") end
  return features
end

function needs.are_met(name)
  for _, feature in ipairs(needs.of(name, {})) do
    if not supports(feature) then return false end
  end
  return true
end

return needs
