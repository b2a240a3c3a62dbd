-- Transactions on several keys.
local core = ...
local common = core.import("harness/script/workloads/common.lua")
local gen, generator = common.gen, common.generator
local workloads = {}

local STEPS_MAX = 16 -- in one transaction

local INITIAL_BALANCE = 100
local LAG_SECONDS = 1 -- for so long, a replica may lack a new account

-- An account has its initial balance until a transfer writes it. If it is missing later, its money is lost. Otherwise
-- a store that forgets everything would keep the total.
local function bank_recipes(may_be_stale)
  local written = {} -- for each account, when the first transfer ended

  local function read_balances(store, accounts)
    local steps, balances, began = {}, {}, store.now
    for i, account in ipairs(accounts) do steps[i] = { "read", "account" .. account } end
    local found = store:txn(steps)
    for i, account in ipairs(accounts) do
      local is_owed = not may_be_stale and written[account] and began > written[account] + LAG_SECONDS
      balances[i] = found[i] or is_owed and 0 or INITIAL_BALANCE
    end
    return balances, found
  end

  local function read(store, op)
    local accounts, rows = {}, {}
    for i = 1, op.value do accounts[i] = i end
    for i, balance in ipairs((read_balances(store, accounts))) do rows[i] = { i, balance } end
    return rows
  end

  local function transfer(store, op)
    local from, to, amount = table.unpack(op.value)
    local balances, found = read_balances(store, { from, to })
    if balances[1] < amount then store:fail("not enough") end
    local steps = {
      { "cas", "account" .. from, { found[1], balances[1] - amount } },
      { "cas", "account" .. to, { found[2], balances[2] + amount } },
    }
    if not store:txn(steps) then store:fail("somebody else changed an account") end
    written[from], written[to] = written[from] or store.now, written[to] or store.now
    return op.value
  end

  return { read = read, transfer = transfer }
end

--| @function bank(options?) -> Workload [workloads/transaction-workloads]
--| Transfers money between accounts that start with 100 each. The total must never change. Its check is `bank`.
--|
--| An account that vanishes has the balance 0, unless the target promises only stale reads. A transfer that is lost as
--| a whole keeps the total, and so does a stale read. Use `transactions` to find those.
--|
--| It tests this [guarantee](workloads.md#which-workload-tests-which-guarantee) of the store:
--|
--| - A transaction whose comparison fails changes nothing.
--|   Scenario `bank`, check `bank`, planted bug `store/half-transaction`.
--| @option accounts integer = 8 -- the number of accounts, from 2 to 16
--| @option rate per_second = 100 -- the operations of all clients, or 0 for no limit
--| @option clients integer = 10 -- the number of clients
--| @example bank { accounts = 4 }
function workloads.bank(given)
  local o = common.options("bank", { accounts = { 8, 2, STEPS_MAX }, rate = 100 }, given)
  local function move()
    local from = random(o.accounts)
    return { f = "transfer", value = { from, from % o.accounts + 1, random(5) } }
  end
  return generator {
    clients = o.clients,
    recipes = bank_recipes(supports "stale_reads"),
    last_call = function(op) return { f = "transfer", value = { op.value[1], op.value[2], 0 } } end,
    checks = { "bank" },
    gen.rate(o.rate, gen.mix { move, gen.repeated { f = "read", value = o.accounts } }),
  }
end

--| @function config(options?) -> Workload
--| Changes several keys together, like a configuration. No read may see a partial change. Its check is `rw-register`.
--|
--| It tests this [guarantee](workloads.md#which-workload-tests-which-guarantee) of the store:
--|
--| - A transaction is atomic, also in a crash.
--|   Scenario `config-rollout`, check `rw-register`, planted bug `store/transaction-cut-by-crash`.
--| @option keys integer = 3 -- the number of keys, up to 16
--| @option rate per_second = 100 -- the operations of all clients, or 0 for no limit
--| @option clients integer = 10 -- the number of clients
--| @example config { keys = 5 }
function workloads.config(given)
  local o = common.options("config", { keys = { 3, 1, STEPS_MAX }, rate = 100 }, given)
  local version = 0
  local function steps(f, value)
    local list = {}
    for i = 1, o.keys do list[i] = { n = 3, f, "config" .. i, value } end
    return { f = "txn", value = list }
  end
  local function change()
    version = version + 1
    return steps("w", version)
  end
  return generator {
    clients = o.clients,
    last_call = function(_, number) return steps("w", number) end,
    checks = { "rw-register" },
    gen.rate(o.rate, gen.weighted { { 1, change }, { 3, function() return steps("r") end } }),
  }
end

--| @function long_fork(options?) -> Workload
--| Writes each key once, and reads groups of keys. All reads must agree on the order of the writes. Its check is
--| `long-fork`.
--| @option group integer = 3 -- the number of keys that are read together, up to 16
--| @option rate per_second = 100 -- the operations of all clients, or 0 for no limit
--| @option clients integer = 10 -- the number of clients
--| @example long_fork { group = 4 }
function workloads.long_fork(given)
  local o = common.options("long_fork", { group = { 3, 1, STEPS_MAX }, rate = 100 }, given)
  local written = 0
  local function write()
    written = written + 1
    return { f = "txn", value = { { "w", "k" .. written, 1 } } }
  end
  local function read()
    local first, steps = written // o.group * o.group, {}
    for i = 1, o.group do steps[i] = { n = 3, "r", "k" .. (first + i) } end
    return { f = "txn", value = steps }
  end
  return generator {
    clients = o.clients,
    last_call = function(_, number) return { f = "txn", value = { { "w", "k" .. number, 1 } } } end,
    checks = { "long-fork" },
    gen.rate(o.rate, gen.weighted { { 1, write }, { 3, read } }),
  }
end

-- At most one of two tables may have a row for a key. Each insert first reads both.
local function insert(store, op)
  local a, b = "a/" .. op.key, "b/" .. op.key
  local found = store:txn { { "read", a }, { "read", b } }
  if found[1] or found[2] then store:fail("there is a row") end
  local guard, row = { "compare", a, { 0, "version =" } }, { "compare", b, { 0, "version =" } }
  if not store:txn { guard, row, { "write", op.value[1] and a or b, op.value[1] or op.value[2] } } then
    store:fail("somebody else was faster")
  end
  return op.value
end

--| @function write_skew(options?) -> Workload
--| Runs pairs of transactions that insert the same key into different tables, provided that neither table has it yet.
--| Only one may succeed, but snapshot isolation can let both succeed. Its check is `write-skew`.
--| @option rate per_second = 100 -- the operations of all clients, or 0 for no limit
--| @option clients integer = 10 -- the number of clients
--| @example write_skew { rate = 200 }
function workloads.write_skew(given)
  local o = common.options("write_skew", { rate = 100 }, given)
  local count = 0
  local function try()
    count = count + 1
    local row = count % 2 == 1 and { n = 2, count } or { nil, count }
    return { f = "insert", key = "k" .. (count + 1) // 2, value = row }
  end
  return generator {
    clients = o.clients,
    recipes = { insert = insert },
    last_call = function(_, number) return { f = "insert", key = "k" .. number, value = { nil, number } } end,
    checks = { "write-skew" },
    gen.rate(o.rate, try),
  }
end

return common.library(workloads)
