-- Defines with_update, which builds the operations that change a value from one read-modify-write function.
local function list_of(value)
  return value == nil and json.array() or value
end

--| @function with_update(update, operations) -> Operations [target-files/target-utilities]
--| Builds `cas`, `append`, `set-add` and `add` for a system that has only conditional writes.
--|
--| Your function `update` must read the key, pass its value to `change`, and write the result back. The write must be
--| conditional: if another client has written the key in between, start again or return `retry`. When there is nothing
--| to write, as for a `cas` that does not match, `change` returns nil and the outcome that `update` should return.
--| @arg update fun(connection: any, key: string, change: function): Outcome -- changes one value atomically
--| @arg operations Operations -- your own operations, to which the missing ones are added
--| @example operations = with_update(function(c, key, change)
--|   local status, body = c:get("/k/" .. key)
--|   if status ~= 200 then return fail(body) end
--|   local value, outcome = change(json.unpack(body))
--|   if outcome then return outcome end
--|   status, body = c:put("/k/" .. key, json.pack(value), { headers = { ["If-Match"] = c:header("ETag") } })
--|   return status == 200 and ok() or status == 412 and retry("conflict") or info(body)
--| end, {})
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
