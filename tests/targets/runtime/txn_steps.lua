-- What each step of a transaction answers. The bundled store and third-party targets have to agree, so the same file
-- runs on all of them (tests/targets/runtime/servers.sh). Revisions are counted from the one at the beginning.
local function text(value)
  if type(value) ~= "table" then return tostring(value) end
  local parts, last = {}, 0
  for i in pairs(value) do last = math.max(last, i) end
  for i = 1, last do parts[i] = text(value[i]) end
  return "[" .. table.concat(parts, " ") .. "]"
end

-- Transactions in order, and their answers: one for each step; nothing if a comparison does not hold.
local cases = {
  { "a key that is not there", { { "r", "a" }, { "read", "b" } }, "[]" },
  { "writes are read within their transaction", { { "w", "a", 1 }, { "write", "b", "x" }, { "r", "a" } },
    "[nil nil 1]" },
  { "the last write of a key stays", { { "w", "a", 2 }, { "r", "a" }, { "w", "a", 3 }, { "r", "a" } },
    "[nil 2 nil 3]" },
  { "a cas that fits", { { "cas", "a", { 3, 4 } }, { "cas", "c", { nil, 1 } }, { "r", "a" } }, "[nil nil 4]" },
  { "a cas that does not", { { "w", "b", 9 }, { "cas", "a", { 3, 5 } } }, "nil" },
  { "leaves all as it was", { { "r", "a" }, { "r", "b" } }, "[4 x]" },
  { "a cas of what was written", { { "w", "c", 5 }, { "cas", "c", { 5, 6 } }, { "r", "c" } }, "[nil nil 6]" },
  { "a delete", { { "delete", "c" }, { "r", "c" }, { "r", "a" } }, "[nil nil 4]" },
  { "appends", { { "append", "l", 1 }, { "r", "l" }, { "append", "l", 2 }, { "r", "l" } }, "[nil [1] nil [1 2]]" },
  { "an append and a write", { { "r", "a" }, { "append", "l", 3 }, { "w", "a", 5 } }, "[4]" },
  { "sums and sets", { { "add", "n", 3 }, { "add", "n", -1 }, { "set-add", "s", 7 }, { "set-add", "s", 7 } }, "[]" },
  { "which are there", { { "r", "n" }, { "r", "s" }, { "r", "l" }, { "r", "a" } }, "[2 [7] [1 2 3] 5]" },
  { "equal values", { { "compare", "a", 5 }, { "compare", "b", { "x", "=" } }, { "r", "a" } }, "[nil nil 5]" },
  { "unequal values", { { "compare", "a", { 4, "value !=" } }, { "compare", "c", { 4, "!=" } }, { "r", "a" } },
    "[nil nil 5]" },
  { "unequal", { { "compare", "a", { 5, "!=" } } }, "nil" },
  { "not less", { { "compare", "a", { 1, "version <" } }, { "w", "a", 0 } }, "nil" },
  { "absent",
    { { "compare", "c", nil }, { "compare", "c", { 0, "version =" } }, { "compare", "a", { 0, "created >" } } },
    "[]" },
  { "present", { { "compare", "a", { 0, "version =" } }, { "w", "a", 0 } }, "nil" },
  { "the first branch", { { "compare", "a", 5 }, { "r", "a" }, { "else" }, { "r", "b" } }, "[nil 5]" },
  { "the other branch", { { "compare", "a", 4 }, { "r", "a" }, { "else" }, { "r", "b" } }, "[nil nil 1 x]" },
  { "a comparison there", { { "compare", "a", 4 }, { "else" }, { "compare", "a", 4 }, { "w", "a", 1 } }, "nil" },
  { "an append there",
    { { "cas", "a", { 4, 1 } }, { "append", "l", 9 }, { "else" }, { "append", "l", 4 }, { "r", "l" } },
    "[nil nil 1 nil [1 2 3 4]]" },
}

local function run(store, steps)
  local answers = store:txn(steps)
  for i, step in ipairs(steps) do
    local echoed = answers and type(answers[i]) == type(step[3]) and text(answers[i]) == text(step[3])
    if echoed and step[1] ~= "r" and step[1] ~= "read" then answers[i] = nil end
  end
  return text(answers)
end

local function expect(what, found, expected)
  if found ~= expected then error(what .. ": " .. found .. " instead of " .. expected, 0) end
end

-- Revisions as they are counted from `base`.
local function since(base, rows, fields)
  local found = {}
  for i, row in ipairs(rows) do
    found[i] = {}
    for n, field in ipairs(fields) do
      local value = row[field[1]]
      found[i][n] = field[2] and value - base or value
    end
  end
  return text(found)
end

local RANGE = { { 1 }, { 2 }, { 3, true }, { 4, true }, { 5 } }
local CHANGES = { { 1, true }, { 2 }, { 3 } }

local function check_rows(store)
  local base = store:txn { { "revision" } }[1]
  store:txn { { "w", "x/1", 1 }, { "w", "x/2", "two" } }
  expect("a revision", store:txn { { "w", "x/1", 3 }, { "revision" } }[2] - base, 2)
  store:txn { { "delete", "x/2" } }
  store:txn { { "w", "y", 1 } }
  local rows = store:txn { { "range", "x/" }, { "range", "x", 1 }, { "range", "z" } }
  expect("a range", since(base, rows[1], RANGE), "[[x/1 3 2 1 2]]")
  expect("a range with a limit", #rows[2], 1)
  expect("an empty range", #rows[3], 0)
  local found = store:txn { { "changes", "x/", base + 1 } }[1]
  expect("changes", since(base, found[2], CHANGES), "[[1 x/1 1] [1 x/2 two] [2 x/1 3] [3 x/2]]")
  if found[1] < base + 3 then error("the changes end at " .. found[1] - base, 0) end
  found = store:txn { { "changes", "", base + 3 } }[1]
  expect("changes of all keys", since(base, found[2], CHANGES), "[[3 x/2] [4 y 1]]")
  store:txn { { "compact", "", base + 3 } }
  local told = store:txn { { "revision" }, { "w", "y", 2 } }[1]
  expect("a revision that stands before a write", store:txn { { "revision" } }[1] - told, 0)
  expect("compacted changes", text(store:txn { { "changes", "x/", base + 1 } }[1]), "[compacted " .. base + 3 .. "]")
end

local function check_leases(store)
  expect("no lease to renew", store:txn { { "keepalive", "p1" } }[1], 0)
  expect("no lease to revoke", store:txn { { "revoke", "p1" } }[1], 0)
  local ttl = store:txn { { "grant", "p1", 5000 } }[1]
  if ttl < 5000 then error("a lease of " .. ttl .. " ms", 0) end
  store:txn { { "w", "held/1", 1 }, { "attach", "held/1", "p1" }, { "w", "held/2", 2 } }
  store:txn { { "attach", "held/2", "p1" } }
  expect("a lease to renew", store:txn { { "keepalive", "p1" } }[1], ttl)
  expect("its keys", #store:txn { { "range", "held/" } }[1], 2)
  expect("a comparison of leases", text(store:txn { { "compare", "held/2", { 0, "lease =" } } }), "nil")
  expect("a lease to revoke", store:txn { { "revoke", "p1" } }[1], 1)
  expect("its keys go with it", #store:txn { { "range", "held/" } }[1], 0)
end

local function check(store, op)
  local case = cases[op.value]
  if case then
    expect(case[1], run(store, case[2]), case[3])
  else
    check_rows(store)
    check_leases(store)
  end
  return op.value
end

-- Each case is a write of its number, which the default check knows.
return {
  nodes = 1,
  time = 5,
  min_ops = #cases + 1,
  workload = generator {
    clients = 1,
    recipes = { write = check },
    gen.each_client(gen.react(function(event)
      local next = event and event.value + 1 or 1
      if next <= #cases + 1 then return { f = "write", key = "k", value = next } end
    end)),
  },
}
