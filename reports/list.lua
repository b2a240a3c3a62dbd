-- Functions on lists. None changes its argument.
local list = {}

-- Calls f(item, index), and leaves out the results that are nil or false. `items` may be nil.
function list.map(items, f)
  local results = {}
  for i, item in ipairs(items or {}) do results[#results + 1] = f(item, i) or nil end
  return results
end

function list.filter(items, keeps)
  return list.map(items, function(item, i) return keeps(item, i) and item end)
end

-- Leaves out the items that are nil or false.
function list.present(items)
  local last, kept = 0, {} -- the length operator may stop at a nil
  for key in pairs(items) do
    if math.type(key) and key > last then last = key end
  end
  for i = 1, last do kept[#kept + 1] = items[i] or nil end
  return kept
end

function list.find(items, matches) return list.filter(items, matches)[1] end

function list.has(items, wanted)
  return list.find(items, function(item) return item == wanted end) ~= nil
end

function list.without(items, unwanted)
  return list.filter(items, function(item) return not list.has(unwanted, item) end)
end

-- Joins a list of lists.
function list.flat(lists)
  local all = {}
  for _, items in ipairs(lists) do table.move(items, 1, #items, #all + 1, all) end
  return all
end

-- Returns a list of the items for each key(item), in the order of their first items. Each has its `key`.
function list.groups(items, key)
  local groups, by_key = {}, {}
  for _, item in ipairs(items) do
    local k = key(item)
    if not by_key[k] then
      by_key[k] = { key = k }
      groups[#groups + 1] = by_key[k]
    end
    table.insert(by_key[k], item)
  end
  return groups
end

-- Returns the least, the median and the greatest of some numbers, or nothing.
function list.spread(numbers)
  local sorted = list.slice(numbers, 1)
  table.sort(sorted)
  if #sorted > 0 then return sorted[1], (sorted[(#sorted + 1) // 2] + sorted[#sorted // 2 + 1]) / 2, sorted[#sorted] end
end

function list.sum(numbers)
  local sum = 0
  for _, number in ipairs(numbers) do sum = sum + number end
  return sum
end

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
