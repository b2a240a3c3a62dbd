-- Functions on lists. None changes its argument.
local list = {}

-- Calls f(item, index), and leaves out the results that are nil or false.
function list.map(items, f)
  local results = {}
  for i, item in ipairs(items or {}) do results[#results + 1] = f(item, i) or nil end
  return results
end

function list.filter(items, keeps)
  return list.map(items, function(item, i) return keeps(item, i) and item end)
end

function list.find(items, matches) return list.filter(items, matches)[1] end

function list.pluck(items, key)
  return list.map(items, function(item) return item[key] end)
end

function list.slice(items, first, last) return table.move(items, first, math.min(last or #items, #items), 1, {}) end

-- Sorts by key(item), ascending. Equal items keep their order.
function list.sorted(items, key)
  local entries = list.map(items, function(item, i) return { item = item, key = key(item), index = i } end)
  table.sort(entries, function(a, b) return a.key < b.key or a.key == b.key and a.index < b.index end)
  return list.pluck(entries, "item")
end

-- Returns the string keys of a table, sorted.
function list.keys(object)
  local keys = {}
  for key in pairs(object or {}) do
    if type(key) == "string" then keys[#keys + 1] = key end
  end
  table.sort(keys)
  return keys
end

return list
