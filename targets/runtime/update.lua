-- with_update(update, operations) adds the missing operations that change a value, for systems that offer only
-- conditional writes. update(connection, key, change) reads the value, and writes change(value) unless someone else
-- wrote in between, in which case it starts again. If change returns nil and an outcome, it writes nothing.
local function list_of(value)
  return value == nil and json.array() or value
end

return function(update, operations)
  local added = {}

  added.cas = function(connection, key, expected, value)
    return update(connection, key, function(found)
      if json.pack(found) == json.pack(expected) then return value end
      return nil, fail("mismatch")
    end)
  end

  added.append = function(connection, key, element)
    return update(connection, key, function(list)
      list = list_of(list)
      list[#list + 1] = element
      return list
    end)
  end

  added["set-add"] = function(connection, key, element)
    return update(connection, key, function(set)
      set = list_of(set)
      for _, other in ipairs(set) do
        if other == element then return nil, ok(nil) end
      end
      set[#set + 1] = element
      return set
    end)
  end

  added.add = function(connection, key, amount)
    return update(connection, key, function(count) return (count or 0) + amount end)
  end

  for name, operation in pairs(added) do operations[name] = operations[name] or operation end
  return operations
end
