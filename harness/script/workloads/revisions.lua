-- The data model of a store with revisions.
local core = ...
local common = core.import("harness/script/workloads/common.lua")
local gen, generator = common.gen, common.generator
local workloads = {}

local PREFIX = "item/"
local FIELDS = { "value", "changed", "created", "version" } -- in the order in which a row has them after the key
local COMPARISONS = { "=", "!=", "<", ">" }                 -- values support only the first two

-- Adds a branch that reads all keys before and after its writes. Returns the indexes of the two reads.
local function add_branch(steps, writes)
  local before = #steps + 1
  steps[before] = { "range", PREFIX }
  for _, write in ipairs(writes) do steps[#steps + 1] = { write[2] and "write" or "delete", write[1], write[2] } end
  table.move({ { "range", PREFIX }, { "revision" } }, 1, 2, #steps + 1, steps)
  return { before = before, after = #steps - 1 }
end

-- `latest` is updated with the newest revision that any client has seen, and with its rows by key.
local function update(latest)
  return function(store, op)
    local steps = {}
    for i, c in ipairs(op.value[1]) do steps[i] = { "compare", c[1], { c[4], c[2] .. " " .. c[3] } } end
    local first = add_branch(steps, op.value[2])
    steps[#steps + 1] = { "else" }
    local second = add_branch(steps, op.value[3])
    local answers = store:txn(steps) or store:fail("neither branch ran")
    local taken = answers[second.before - 1] and second or first
    local revision, after = answers[taken.after + 1], answers[taken.after]
    if revision and revision >= latest.revision then
      latest.revision, latest.rows = revision, {}
      for _, row in ipairs(after or {}) do latest.rows[row[1]] = row end
    end
    return { n = 4, revision, taken == first and 1 or 2, answers[taken.before], after }
  end
end

local function list(store, op)
  local answers = store:txn { { "range", op.key, op.value }, { "revision" } }
  return { answers[2], answers[1] }
end

local function read_at(store, op)
  return store:txn { { "past", op.key, op.value } }[1]
end

--| @function revisions(options?) -> Workload [workloads/watch-workloads]
--| Tests etcd's data model: conditional updates, versions and ranges. Its check is `revisions`.
--|
--| Updates compare the values, versions and revisions of keys with numbers close to the actual ones, and write or
--| delete keys in both branches. Other operations list keys, read an old revision, or compact.
--|
--| It tests these [guarantees](workloads.md#which-workload-tests-which-guarantee) of the store:
--|
--| - `=`, `!=`, `<` and `>` choose the branch.
--|   Scenario `revisions`, check `revisions`, planted bug `store/less-or-equal`.
--| - `else` runs if a comparison fails.
--|   Scenario `revisions`, check `revisions`, planted bug `store/else-is-skipped`.
--| - `version` counts the writes since a key was created.
--|   Scenario `revisions`, check `revisions`, planted bug `store/version-stands-still`.
--| - `changed` is the revision of a key's last write.
--|   Scenario `revisions`, check `revisions`, planted bug `store/changed-stands-still`.
--| - `created` is the revision that created a key.
--|   Scenario `revisions`, check `revisions`, planted bug `store/created-not-in-snapshot`.
--| - A range with a limit has the first keys, in order.
--|   Scenario `revisions`, check `revisions`, planted bug `store/limit-keeps-last`.
--| - A read of an old revision finds no key that had been deleted by then.
--|   Scenario `revisions`, check `revisions`, planted bug `store/past-misses-deletion`.
--| @option keys integer = 4 -- the number of keys under each of two prefixes, up to 100
--| @option compact fraction = 0.02 -- the fraction of operations that compact
--| @option rate per_second = 100 -- the operations of all clients, or 0 for no limit
--| @option clients integer = 10 -- the number of clients
--| @example revisions { keys = 2 }
function workloads.revisions(given)
  local o = common.options("revisions", { keys = { 4, 1, 100 }, rate = 100, compact = 0.02 }, given)
  local latest, written = { revision = 0, rows = {} }, 0
  local function key() return PREFIX .. (random(2) == 1 and "a" or "b") .. random(o.keys) end
  local function condition()
    local name, field = key(), random(#FIELDS)
    local now = latest.rows[name] and latest.rows[name][field + 1] or 0
    return { name, FIELDS[field], COMPARISONS[random(field == 1 and 2 or 4)], math.max(0, now + random(-1, 1)) }
  end
  local function write(name)
    written = written + 1
    return random(4) == 1 and { name } or { name, written }
  end
  local function writes()
    local a, b = key(), key()
    if a == b or random(2) == 1 then return random(8) == 1 and {} or { write(a) } end
    return { write(a < b and a or b), write(a < b and b or a) }
  end
  local function operation()
    local kind, old = random(4), latest.revision - random(0, 20)
    if old > 10 and random() < o.compact then return { f = "compact", value = old - 10 } end
    if kind == 1 and old > 0 then return { f = "read-at", key = key(), value = old } end
    if kind == 2 then return { f = "list", key = PREFIX .. choose { "", "a", "b" }, value = random(0, o.keys) } end
    local conditions = { condition(), random(4) == 1 and condition() or nil }
    return { f = "update", value = { conditions, writes(), writes() } }
  end
  return generator {
    ordered = true,
    clients = o.clients,
    recipes = { update = update(latest), list = list, ["read-at"] = read_at, compact = common.compact },
    last_call = function(_, number, reads)
      return reads and { f = "list", key = PREFIX, value = 0 }
        or { f = "update", value = { {}, { { PREFIX .. "a1", number } }, {} } }
    end,
    checks = { "revisions" },
    final = common.until_ok { f = "update", value = { {}, {}, {} } },
    gen.rate(o.rate, operation),
  }
end

return common.library(workloads)
