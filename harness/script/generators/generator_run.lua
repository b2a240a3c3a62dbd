-- Runs generators: the driver that the client loop in C calls, gen.simulate for trying a generator on a fake clock, and
-- generator { ... }, which makes a workload. See generator.lua.
local core = ...
local recipe = core.import("harness/script/generators/recipe.lua")
local internal = core.import("harness/script/generators/generator.lua")
local gen = core.import("harness/script/generators/generator_clients.lua")
core.import("harness/script/generators/generator_rate.lua")
local PENDING, EMPTY_STEPS_MAX = internal.PENDING, internal.EMPTY_STEPS_MAX
local ask, update, is_object, is_operation = internal.ask, internal.update, internal.is_object, internal.is_operation
local nanoseconds, copy_list = internal.nanoseconds, internal.copy_list

local FRESH_NUMBERS_FROM = 1000000000 -- above the workloads' numbers, and below those of the probes

core.sources = {} -- maps the generator of a library workload to the Lua call that creates it

--| @type Context [generators/generator-tables]
--| The state of the run, which the functions in a generator get as `ctx`.
--| @option now integer = present -- the time since the start, in nanoseconds
--| @option time seconds = present -- the same time in seconds
--| @option clients integer[] = present -- the numbers of the generator's clients
--| @option free integer[] = present -- the clients that have no operation in progress
--| @option process integer[] = present -- the current [process number](runs.md#client-numbers) of each client
--|
--| @type Event
--| The invocation or completion of an operation, as a generator sees it.
--| @option type "invoke"|"ok"|"fail"|"info" = present -- what happened. `"info"` means that the outcome is unknown
--| @option client integer = present -- the client, counted from 1
--| @option process integer = present -- the client's process in the history
--| @option f string = present -- the name of the operation
--| @option key any -- its key
--| @option value any -- the result of a successful read or recipe, and otherwise the argument
--| @option result any -- the result, if `type` is `"ok"`
--| @option now integer = present -- the time since the start, in nanoseconds
--| @option time seconds = present -- the same time in seconds

-- ctx.free is computed on first use, because that takes time for each client.
local Context = {}

function Context.__index(ctx, field)
  if field ~= "free" then return nil end
  ctx.free = core.free_clients(ctx.is_free)
  return ctx.free
end

-- The interface to the client loop in C. peek(now, is_free, process) returns the time of the next operation and true,
-- or only the time to ask again, or nil (wait for a completion), or false (exhausted). take(now) commits to the
-- operation, and update(...) reports a completion.
local function driver(g, clients, recipes, last_call)
  local all, announced, successor, open, running = {}, nil, nil, {}, {}
  for client = 1, clients do all[client] = client end
  local ctx, adopted, number = nil, {}, FRESH_NUMBERS_FROM
  local self = {}

  local function context(now, is_free, process)
    return setmetatable({ now = now, time = now / 1e9, clients = all, is_free = is_free, process = process,
      senders = false, resume = false }, Context)
  end

  function self.peek(now, is_free, process)
    ctx = context(now, is_free, process)
    if announced then return announced.time, true end -- no event since the last peek
    for _ = 1, EMPTY_STEPS_MAX do
      ctx.resume = false
      local op, rest, wake = ask(g, ctx)
      if op == nil then
        g = nil
        return false
      end
      if op == PENDING then
        g = rest
        if not wake then return nil end
        if wake > now then return wake end
      elseif not op.log then
        if not is_free[op.client] then core.fail("gen.map: the function chose a client that is busy") end
        if op.time < 0 then op.time = 0 end
        announced, successor = op, rest
        return op.time, true
      elseif op.time > now then
        return op.time
      else
        print(op.log)
        g = rest
      end
    end
    core.fail("the generator keeps waiting for a time that has already come")
  end

  function self.update(now, kind, client, process, f, key, value)
    local op, result = open[client], nil
    if kind == "ok" then result = value end
    if f ~= "read" and op and not op.composite then value = op.value end
    open[client] = nil
    announced = nil
    g = update(g, ctx, { type = kind, client = client, process = process, f = f, key = key, value = value, now = now,
      time = now / 1e9, result = result })
  end

  -- Runs the recipe of the client's current operation up to its next step (see recipe.lua).
  function self.step(client, now, status, value, reason, error_kind)
    if not running[client] then
      local op, process = open[client], adopted[client] or ctx.process[client]
      recipes.memory[process] = recipes.memory[process] or {}
      running[client] = recipe.start(recipes.by_name[op.f], op, process, recipes.memory[process])
    end
    local verb, result, why = running[client](now, status, value, reason, error_kind)
    if verb ~= "txn" and verb ~= "sleep" then running[client] = nil end
    return verb, result, why
  end

  -- Replaces peek and take for an operation from the scenario's field `operations`.
  function self.adopt(op, process)
    op.composite = recipes ~= nil and recipes.by_name[op.f] ~= nil
    open[op.client], adopted[op.client], running[op.client] = op, process, nil
  end

  function self.last_call(latest, reads)
    number = number + 1
    local op = last_call(latest, number, reads)
    if type(op) ~= "table" or type(op.f) ~= "string" then
      core.fail('last_call must return an operation, such as { f = "write", key = op.key, value = number }')
    end
    return { f = op.f, key = op.key and tostring(op.key), value = op.value }
  end

  function self.take(now)
    local op = announced
    if now ~= ctx.now then ctx = context(now, ctx.is_free, ctx.process) end
    op.composite = recipes ~= nil and recipes.by_name[op.f] ~= nil
    if op.schedule then core.take_arrival(op.schedule, op.origin, op.time) end
    g, announced, open[op.client] = successor, nil, op
    g = update(g, ctx, { type = "invoke", client = op.client, process = ctx.process[op.client], f = op.f,
      key = op.key, value = op.value, now = ctx.now, time = ctx.time })
    return op
  end

  function self.stop(now)
    for _, entry in ipairs(internal.schedules(g, now, {})) do
      core.close_schedule(entry[1], entry[2], now)
      core.stop_arrivals(entry[1], now)
    end
  end

  return self
end

-- Returns is_free for gen.simulate. `open` lists the operations in progress, sorted by their end.
local function simulated_free(open, clients)
  local is_free = {}
  for client = 1, clients do is_free[client] = true end
  for _, entry in ipairs(open) do is_free[entry.op.client] = false end
  return is_free
end

--| @function gen.simulate(g, options?) -> Event[] [generators/generator-workload]
--| Runs a generator without a cluster, and returns its events. Use it to try out a generator.
--| @arg g Generator -- the generator
--| @option clients integer = 3 -- the number of clients
--| @option latency seconds|(fun(op: Operation): seconds) = 0.01 -- how long each operation takes
--| @option result "ok"|"fail"|"info"|function = "ok" -- the outcome of each operation. A function gets the operation,
--|   and returns the outcome and optionally a value
--| @option most integer = 1000 -- the number of operations after which to stop
--| @option time seconds = no limit -- the time after which to stop
--| @example for _, event in ipairs(gen.simulate(gen.each_client { f = "read", key = "x" })) do print(event.type) end
function gen.simulate(g, given)
  local options = { clients = 3, latency = 0.01, result = "ok", most = 1000, time = math.huge }
  for key, value in pairs(given or {}) do options[key] = value end
  local run, events, open, now_ns, count, process = driver(g, options.clients), {}, {}, 0, 0, {}
  for client = 1, options.clients do process[client] = client - 1 end
  local function outcome(option, op)
    if type(option) == "function" then return option(op) end
    return option
  end
  local function record_event(kind, op, value)
    events[#events + 1] = { type = kind, f = op.f, key = op.key, value = value, client = op.client,
      process = process[op.client], time = now_ns / 1e9 }
  end
  local function invoke()
    local op = run.take(now_ns)
    count = count + 1
    record_event("invoke", op, op.value)
    local kind, value = outcome(options.result, op)
    if value == nil then value = op.value end
    local ends = now_ns + nanoseconds(outcome(options.latency, op), "gen.simulate: latency")
    local at = #open + 1
    while at > 1 and open[at - 1].ends > ends do at = at - 1 end
    table.insert(open, at, { op = op, kind = kind, value = value, ends = ends })
  end
  local function complete()
    local entry = table.remove(open, 1)
    local op, client = entry.op, entry.op.client
    now_ns = math.max(now_ns, entry.ends)
    record_event(entry.kind, op, entry.value)
    run.update(now_ns, entry.kind, client, process[client], op.f, op.key, entry.value)
    if entry.kind == "info" then process[client] = process[client] + options.clients end
  end
  while true do
    local is_free = simulated_free(open, options.clients)
    local due = count < options.most and run.peek(now_ns, is_free, copy_list(process))
    local ends = open[1] and open[1].ends
    if due and (not ends or due < ends) and math.max(due, now_ns) / 1e9 < options.time then
      if due > now_ns then now_ns = due else invoke() end
    elseif ends then
      complete()
    else
      return events
    end
  end
end

-- Generators run when no line of the scenario does. So their errors name the call that first got the faulty table.
local function note_origins(g, ...)
  if core.note_origin(g) then
    for i = 1, rawlen(g) do note_origins(rawget(g, i)) end
  end
  return g, ...
end

local public_gen = {}
for name, make in pairs(gen) do
  public_gen[name] = type(make) ~= "function" and make or function(...)
    for i = 1, select("#", ...) do note_origins((select(i, ...))) end
    return note_origins(make(...))
  end
end

local Workload = { __name = "generator workload" }
local workload_fields = {
  clients = true, final = true, recipes = true, last_call = true, checks = true, ordered = true,
}

-- Validates the recipes early, while an error can still name the line of the workload.
local function check_recipes(recipes)
  if type(recipes) ~= "table" then
    core.fail("generator: recipes must be a table, as in recipes = { acquire = acquire }, not a " .. type(recipes))
  end
  for name, f in pairs(recipes) do
    if type(name) ~= "string" then
      core.fail("generator: a recipe needs the name of its operation, as in recipes = { acquire = acquire }")
    end
    if type(f) ~= "function" then
      core.fail("generator: the recipe of '" .. name .. "' must be a function(store, op), not a " .. type(f), recipes,
        name)
    end
  end
end

local function check_names_of_checks(checks)
  if type(checks) ~= "table" or #checks == 0 then
    core.fail('generator: checks must be a list of names, as in checks = { "leases" }')
  end
  for _, name in ipairs(checks) do
    if type(name) ~= "string" then
      core.fail('generator: checks: expected the name of a check, such as "leases"')
    end
    check(name) -- raises an error for an unknown name
  end
end

--| @function generator(options) -> Workload
--| Makes a workload from your own generators.
--| @option [integer] Generator -- the generators of the main phase, which run one after the other
--| @option clients integer = 10 -- the number of clients, up to 4,096
--| @option final Generator -- runs after all faults have ended
--| @option recipes table<string, fun(store: Store, op: Operation): any> -- the [recipes](workloads.md#recipes), by the
--|   names of their operations
--| @option last_call fun(op: Operation, number: integer, reads: boolean): Operation -- returns a fresh operation for a
--|   [last call](checks.md#outages). `op` is the latest one of the kind that is not being served. `number` is unique
--|   and above a billion, for use as a new value. `reads` is true if a recipe's reading step is not being served.
--|   harrow repeats plain reads by itself
--| @option checks string[] = { "linearizable" } -- the [models](models.md) to check if the scenario has no `checks`
--| @option ordered boolean = false -- whether the recipes need a total order of changes, as revisions and leases do.
--|   If true, harrow refuses a target that has no total order, such as EPaxos
--| @example generator { clients = 4, gen.rate(100, gen.repeated { f = "read", key = "x" }) }
local function generator(given)
  if type(given) ~= "table" or is_object(given) or is_operation(given) then
    core.fail("generator: expected a table, as in generator { clients = 10, gen.mix { ... } }")
  end
  for field in pairs(given) do
    if type(field) == "string" and not workload_fields[field] then
      core.fail("generator: unknown field '" .. field
        .. "'; the fields are clients, final, recipes, last_call, checks and ordered", given, field)
    end
  end
  local clients = given.clients
  if clients ~= nil and (math.type(clients) ~= "integer" or clients < 1 or clients > 4096) then
    core.fail("generator: clients must be a whole number from 1 to 4096, not " .. tostring(clients), given, "clients")
  end
  if #given == 0 then
    core.fail("generator: the table contains no generator; write generator { clients = 10, gen.mix { ... } }")
  end
  if given.recipes ~= nil then check_recipes(given.recipes) end
  if given.last_call ~= nil and type(given.last_call) ~= "function" then
    core.fail("generator: last_call must be a function(op, number), not a " .. type(given.last_call), given,
      "last_call")
  end
  if given.checks ~= nil then check_names_of_checks(given.checks) end
  note_origins(given)
  local body = #given == 1 and given[1] or copy_list(given)
  -- The final phase shares the memory of the processes.
  local recipes = given.recipes and { by_name = given.recipes, memory = {}, ordered = given.ordered }
  return setmetatable({ clients = clients, final = given.final, body = body, recipes = recipes,
    last_call = given.last_call, checks = given.checks }, Workload)
end

-- Returns the list of checks that a workload names, or nil for any other value.
local function checks_of(value)
  return getmetatable(value) == Workload and (value.checks or {}) or nil
end

-- Returns to the loader a workload's generator, number of clients, final generator, recipes, last_call, checks and
-- source.
local function prepare(workload, clients, clients_given)
  if getmetatable(workload) == Workload then
    return workload.body, clients_given and clients or workload.clients or clients, workload.final, workload.recipes,
      workload.last_call, workload.checks, core.sources[workload.body]
  end
  if type(workload) == "table" and not is_object(workload) and not is_operation(workload) and #workload == 0 then
    core.fail("the workload is a table without a generator; write, for example, workload = register { rate = 100 }")
  end
  return workload, clients, nil
end

return { gen = public_gen, generator = generator, driver = driver, prepare = prepare, checks_of = checks_of,
  reserve_evenly = internal.reserve_evenly }
