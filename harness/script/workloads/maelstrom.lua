-- The workloads of Maelstrom, for node programs. Its lin-kv is `register`.
local core = ...
local common = core.import("harness/script/workloads/common.lua")
local gen = common.gen
local workloads = {}

local DRAIN_S = 10 -- the time that each client has to poll the logs to their ends
local CONVERGE_S = 10

--| @type MaelstromOptions [workloads/maelstrom-workloads]
--| The options that all of Maelstrom's workloads share.
--| @option clients integer = 10 -- the number of clients
--| @option rate per_second = 20 -- the operations of all clients; it cannot be 0
--| @option nodes integer = 1 -- set it to the size of the cluster, so that the final reads reach every node
local function options(name, defaults, given)
  defaults.rate, defaults.nodes = 20, { 1, 1 }
  return common.require_rate("maelstrom." .. name, common.options("maelstrom." .. name, defaults, given))
end

-- Every client runs `final` after the nodes have had time to converge. A node without a client gets one for that.
local function workload(o, check, operations, last_call, final, recipes)
  local body, clients = gen.rate(o.rate, operations), o.clients
  if final and clients < o.nodes then body, clients = gen.reserve(clients, body), o.nodes end
  return common.generator { body, clients = clients, checks = { check }, recipes = recipes, last_call = last_call,
    final = final and gen.phases(gen.sleep(o.converge), gen.each_client(final)) }
end

local function same_again(op) return op end

-- Maelstrom's messages, elements and keys begin at 0, which a careless node takes for a missing value.
local function counting()
  local count = -1
  return function()
    count = count + 1
    return count
  end
end

--| @function maelstrom.echo(options?) -> Workload
--| Sends strings that the node must send back. Its check is `echo`.
--| @options MaelstromOptions
--| @example(own) maelstrom.echo { rate = 10 }
function workloads.echo(given)
  local number = counting()
  local function echo() return { f = "echo", value = "Please echo " .. number() } end
  return workload(options("echo", {}, given), "echo", echo, echo)
end

--| @function maelstrom.unique_ids(options?) -> Workload
--| Asks for ids, which must all differ. Its check is `unique-ids`.
--| @options MaelstromOptions
--| @example(own) maelstrom.unique_ids { rate = 100 }
function workloads.unique_ids(given)
  return workload(options("unique_ids", {}, given), "unique-ids", gen.repeated { f = "generate" }, same_again)
end

local function adds_and_reads(name, f, make_values)
  workloads[name] = function(given)
    local value, read = make_values(), { f = "read" }
    local function add() return { f = f, value = value() } end
    local function last_call(_, number) return { f = f, value = f == "add" and 1 or number } end
    local o = options(name, { converge = CONVERGE_S }, given)
    return workload(o, (name:gsub("_", "-")), gen.mix { add, gen.repeated(read) }, last_call, read)
  end
end

--| @function maelstrom.broadcast(options?) -> Workload
--| Sends messages that must reach every node in the end. Its check is `broadcast`.
--| @option converge seconds = 10 -- the wait before the final reads, up to 100
--| @options MaelstromOptions
--| @example(own) maelstrom.broadcast { clients = 5, nodes = 5 }
adds_and_reads("broadcast", "set-add", counting)

--| @function maelstrom.g_set(options?) -> Workload
--| Adds elements to a grow-only set. Its check is `g-set`.
--| @option converge seconds = 10 -- the wait before the final reads, up to 100
--| @options MaelstromOptions
--| @example(own) maelstrom.g_set { clients = 5, nodes = 5 }
adds_and_reads("g_set", "set-add", counting)

--| @function maelstrom.g_counter(options?) -> Workload
--| Adds to a grow-only counter. Its check is `g-counter`.
--| @option converge seconds = 10 -- the wait before the final reads, up to 100
--| @options MaelstromOptions
--| @example(own) maelstrom.g_counter { converge = 5 }
adds_and_reads("g_counter", "add", function() return function() return random(0, 4) end end)

--| @function maelstrom.pn_counter(options?) -> Workload
--| Adds positive and negative numbers to a counter. Its check is `pn-counter`.
--| @option converge seconds = 10 -- the wait before the final reads, up to 100
--| @options MaelstromOptions
--| @example(own) maelstrom.pn_counter { converge = 5 }
adds_and_reads("pn_counter", "add", function() return function() return random(-5, 4) end end)

-- Returns a list of the keys in use, and a function that returns one of them with a value that is new for it. A new key
-- replaces one that has had all its writes.
local function key_pool(o, prefix)
  local keys, writes, number = {}, {}, counting()
  for i = 1, o.keys do keys[i] = prefix .. number() end
  return keys, function()
    local i = random(o.keys)
    if writes[i] == o.writes_per_key then keys[i], writes[i] = prefix .. number(), 0 end
    writes[i] = (writes[i] or 0) + 1
    return keys[i], writes[i]
  end
end

local function transactions(name, write, check)
  workloads[name] = function(given)
    local o = options(name, { keys = { 4, 1 }, txn_length = { 4, 1, 16 }, writes_per_key = { 16, 1 } }, given)
    local keys, next_write = key_pool(o, "k")
    local function last_call(op, number) return { f = "txn", value = { { write, op.value[1][2], number } } } end
    return workload(o, check, function()
      local steps = {}
      for i = 1, random(o.txn_length) do
        steps[i] = chance(0.5) and { write, next_write() } or { n = 3, "r", choose(keys) }
      end
      return { f = "txn", value = steps }
    end, last_call)
  end
end

--| @function maelstrom.txn_list_append(options?) -> Workload
--| Runs transactions that append to lists and read them. Its check is `list-append`.
--| @option keys integer = 4 -- the number of keys in use at a time
--| @option writes_per_key integer = 16 -- how often a key is written before a new key replaces it
--| @option txn_length integer = 4 -- the largest number of steps in a transaction, up to 16
--| @options MaelstromOptions
--| @example maelstrom.txn_list_append { keys = 2 }
transactions("txn_list_append", "append", "list-append")

--| @function maelstrom.txn_rw_register(options?) -> Workload
--| Runs transactions that write and read registers. Its check is `rw-register`.
--| @option keys integer = 4 -- the number of keys in use at a time
--| @option writes_per_key integer = 16 -- how often a key is written before a new key replaces it
--| @option txn_length integer = 4 -- the largest number of steps in a transaction, up to 16
--| @options MaelstromOptions
--| @example maelstrom.txn_rw_register { txn_length = 2 }
transactions("txn_rw_register", "w", "rw-register")

local function call(store, ...)
  return store:txn { { ... } }[1]
end

local function as_pairs(map)
  local list = {}
  for key, value in pairs(map) do list[#list + 1] = { key, value } end
  return list
end

-- The memory of a process is the offset that it polls next, for each of its keys.
local function poll(store)
  local offsets, polled = store.memory, {}
  local logs = call(store, "poll", "", as_pairs(offsets))
  for _, log in ipairs(logs) do
    for _, entry in ipairs(log[2]) do polled[log[1]] = math.max(entry[1], polled[log[1]] or entry[1]) end
  end
  if next(polled) then call(store, "commit_offsets", "", as_pairs(polled)) end
  for key, offset in pairs(polled) do offsets[key] = offsets[key] and offset + 1 end
  return { { "poll", logs } }
end

-- A process keeps its place in the keys that it has already, and starts the others at their committed offsets.
local function assign(store, keys, rewind)
  local offsets, wanted = store.memory, {}
  for _, key in ipairs(keys) do wanted[key] = 0 end
  for _, committed in ipairs(call(store, "list_committed_offsets", "", keys)) do
    local key = committed[1]
    wanted[key] = wanted[key] and (rewind and 0 or committed[2])
  end
  for key, offset in pairs(offsets) do
    wanted[key], offsets[key] = wanted[key] and (rewind and 0 or offset), nil
  end
  for key, offset in pairs(wanted) do offsets[key] = offset end
  return keys
end

local function found_nothing(event)
  for _, log in ipairs(event.result[1][2]) do
    if #log[2] > 0 then return false end
  end
  return true
end

--| @function maelstrom.kafka(options?) -> Workload
--| Sends messages to logs, polls them, and commits offsets. Its check is `log`.
--| @option keys integer = 4 -- the number of keys in use at a time
--| @option writes_per_key integer = 16 -- how often a key is written before a new key replaces it
--| @option converge seconds = 10 -- the wait before the final reads, up to 100
--| @options MaelstromOptions
--| @example(own) maelstrom.kafka { keys = 2 }
function workloads.kafka(given)
  local o = options("kafka", { keys = { 4, 1 }, writes_per_key = { 16, 1 }, converge = CONVERGE_S }, given)
  local keys, next_write = key_pool(o, "")
  local all_keys, draining = {}, false
  local recipes = { poll = poll, assign = function(store, op) return assign(store, op.value, draining) end }
  function recipes.send(store, op)
    local _, key, message = table.unpack(op.value[1])
    if not all_keys[key] then all_keys[key], all_keys[#all_keys + 1] = true, key end
    return { { "send", key, { call(store, "send", key, message), message } } }
  end
  local drain = gen.react(function(event, ctx)
    local time = common.later(ctx, 0.01)
    draining = true
    if not event or event.type ~= "ok" then
      return { f = "assign", value = table.move(all_keys, 1, #all_keys, 1, {}), time = time }
    end
    if event.f == "poll" and found_nothing(event) then return nil end
    return { f = "poll", value = { { "poll" } }, time = time }
  end)
  local function some_keys() return { f = "assign", value = subset(keys) } end
  local operations = gen.weighted {
    { 4, function() return { f = "send", value = { { "send", next_write() } } } end },
    { 3, gen.repeated { f = "poll", value = { { "poll" } } } },
    { 1, some_keys },
  }
  local function last_call(op, number, reads)
    return reads and op or { f = "send", value = { { "send", keys[1], number } } }
  end
  return workload(o, "log", operations, last_call, gen.time_limit(DRAIN_S, drain), recipes)
end

return common.library(workloads, "maelstrom.")
