-- Finds the elements that a failure of a list or set is about, since a long read is shown shortened.
--
-- It compares the offending operations with each other, so it works for every check and for stored runs. Each has
-- `accesses`: a key, a function `f`, and the JSON of the element that it `adds` or of the `list` that it read.
local list = require "reports.list"
local common = require "reports.run.common"

local REMARKS_MAX = 4
local GROWING_LISTS = { append = true, ["list-append"] = true } -- the models in which the order of elements is fixed

local elements = {}

local function remark(op, format, ...)
  op.remarks = op.remarks or {}
  table.insert(op.remarks, format:format(...))
end

local function compare_with_adds(read, adds)
  local latest -- of the appends that the read has: the one that stands last among those that have ended
  for _, add in ipairs(adds) do
    local op, needle = add.op, "," .. add.adds .. ","
    local at = read.items:find(needle, 1, true)
    local function blame(format, ...)
      remark(read.op, format, add.adds, ...)
      op.is_involved, read.op.is_wrong = true, true
    end
    if not at and op.status == "ok" and op.stop < read.op.start then
      blame "lacks %s"
      op.remarks = { "missing later" }
    elseif at and (op.status == "fail" or op.start > read.op.stop) then
      blame "has %s"
    elseif at and read.items:find(needle, at + 1, true) then
      blame "has %s twice"
    elseif at and latest and at < latest.at and latest.op.stop < op.start then
      blame("has %s before %s", latest.adds)
      latest.op.is_involved = true
    elseif at and add.f == "append" and op.status == "ok" and (not latest or at > latest.at) then
      latest = { at = at, op = op, adds = add.adds }
    end
  end
end

-- A list that only grows begins with what an earlier read returned.
local function compare_reads(earlier, later)
  local next_item, position = later.items:gmatch("[^,]+"), 0
  for item in earlier.items:gmatch("[^,]+") do
    local other = next_item()
    position = position + 1
    if other ~= item then
      if not other and earlier.op.stop >= later.op.start then return end
      remark(earlier.op, "element %d is %s", position, item)
      remark(later.op, "element %d is %s", position, other or "missing")
      later.op.is_wrong = true
      return
    end
  end
end

-- Returns copies of the check's operations. A `remark` names the elements, and a read that is at fault `is_wrong`.
function elements.annotate(check)
  local adds, reads = {}, {}
  local ops = list.map(check.ops, function(op) return setmetatable({}, { __index = op }) end)
  for _, op in ipairs(ops) do
    for _, access in ipairs(op.accesses) do
      local items = access.list and "," .. access.list:sub(2, -2) .. ","
      table.insert(items and reads or adds, { op = op, key = access.key, f = access.f, adds = access.adds,
        items = items })
    end
  end
  for i, read in ipairs(reads) do
    local function same_key(other) return other.key == read.key end
    compare_with_adds(read, list.filter(adds, same_key))
    local earlier = common.last(list.filter(list.slice(reads, 1, i - 1), same_key), 1)[1]
    if earlier and GROWING_LISTS[check.model] and not read.op.is_wrong then compare_reads(earlier, read) end
  end
  for _, op in ipairs(ops) do
    local remarks = common.distinct(op.remarks or {})
    op.remark = remarks[1] and
      table.concat(list.slice(remarks, 1, REMARKS_MAX), ", ") .. (#remarks > REMARKS_MAX and ", …" or "")
  end
  return ops
end

-- Returns the operations without those that only added what the reads returned, if the failure lies elsewhere.
function elements.essential(ops)
  if not list.find(ops, function(op) return op.is_wrong end) then return ops end
  return list.filter(ops, function(op)
    return op.is_involved or #op.accesses == 0 or list.find(op.accesses, function(access) return access.list end)
  end)
end

return elements
