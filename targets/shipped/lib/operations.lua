-- Builds the operations of a target from the few that its system offers. Each function adds to the table `given`.
local operations = {}

-- For a store with conditional writes. get(connection, key) returns the key's version and value, or nil and an outcome.
-- put(connection, key, value, version) returns the outcome, or nil if the key has another version. Without a version
-- it always writes, and a value of nil deletes.
function operations.from_versions(get, put, given)
  local function update(connection, key, change)
    while true do
      local version, value = get(connection, key)
      if version == nil then return value end
      local new, outcome = change(value)
      outcome = outcome or put(connection, key, new, version)
      if outcome then return outcome end
    end
  end

  given = given or {}
  given.read = given.read or function(connection, key)
    local version, value = get(connection, key)
    return version == nil and value or ok(value)
  end
  given.write = given.write or function(connection, key, value) return put(connection, key, value) end
  given.delete = given.delete or function(connection, key) return put(connection, key, nil) end
  return with_update(update, given)
end

-- For a store with transactions. Adds txn, and for cas and each of `names` a transaction of one step.
function operations.from_txn(txn, names, given)
  for _, name in ipairs(names) do
    given[name] = function(connection, key, argument) return txn(connection, key, { { name, key, argument } }) end
  end
  given.cas = function(connection, key, old, new) return txn(connection, key, { { "cas", key, { old, new } } }) end
  given.txn = txn
  return given
end

return operations
