-- Generators decide what the clients do next. They are values that can be combined, as in Jepsen. A generator is pure:
-- asked for an operation, it returns the operation and its own successor, and does not change. So the client loop can
-- ask, wait, see a completion, and ask again. (Some generators cache their answer.)
--
-- A generator is one of
--   nil                       no more operations
--   { f = "read", key = "x" } one operation
--   function(ctx)             called whenever a new generator is needed, until it returns nil
--   { g1, g2, ... }           one after the other
--   an object from the functions below, with the methods ask(self, ctx) and update(self, ctx, event)
--
-- ask returns nil if the generator is exhausted, or an operation and the next generator, or PENDING, the next generator
-- and an optional time in nanoseconds. PENDING means: ask again after a completion or at that time. update returns the
-- generator as it is after an event. A context has now (nanoseconds), time (seconds), clients (all client numbers),
-- free (those without an operation in progress), and the tables is_free and process, which are indexed by client.
-- Inside gen.rate, `senders` replaces `free` as the list from which an operation gets its client.
--
-- After a stall, a schedule is behind the clock. If it ends then, what follows must begin in the past, or the stall
-- would go unseen. So a generator with a schedule sets ctx.resume to its end when it answers that it is exhausted.
local core = ...
local gen = {}
local PENDING = setmetatable({}, { __name = "pending" })
local EMPTY_STEPS_MAX = 10000 -- consecutive tries without an operation, before that is an error
local POLL_NS = 1000000 -- how often gen.time_limit looks whether a schedule has sent or dropped its last requests
local type, rawget, getmetatable, setmetatable = type, rawget, getmetatable, setmetatable
local classes = {} -- the set of all generator classes
local ask, update
local asked_function -- the generator function whose result is being asked, for the line of an error

-- Catches the common error of passing the generator first.
local function check_argument_order(n, what)
  if type(n) == "table" or type(n) == "function" then
    core.fail(what .. ": the number is the first argument, as in " .. what .. "(5, generator)")
  end
end

local function nanoseconds(seconds, what)
  check_argument_order(seconds, what)
  return core.nanoseconds(seconds, what)
end

local function count_arg(n, what)
  check_argument_order(n, what)
  if math.type(n) ~= "integer" or n < 0 then core.fail(what .. ": expected a whole number, not " .. tostring(n)) end
  return n
end

local function copy_list(list)
  return table.move(list, 1, #list, 1, {})
end

local function copy_op(op)
  return { f = op.f, key = op.key, value = op.value, client = op.client, time = op.time, log = op.log }
end

-- A generator that holds operations back would make those of a schedule late, and the system would get the blame.
local function unscheduled(op, what, holder)
  if op.schedule then
    core.fail("gen.rate cannot keep its schedule inside " .. what .. "; put gen.rate on the outside, or combine "
      .. "several rates with gen.any or gen.reserve", holder)
  end
  return op
end

-- Returns a list of { schedule, deadline } with the schedules that are running in g.
local function schedules(g, deadline, list)
  if g and classes[getmetatable(g)] then g:schedules(deadline, list) end
  return list
end

-- Returns the operation, or a copy with the time `due` if that is later.
local function not_before(op, due)
  if op.time >= due then return op end
  op = copy_op(op)
  op.time = due
  return op
end

local function function_arg(f, what)
  if type(f) ~= "function" then core.fail(what .. ": expected a function, not a " .. type(f)) end
  return f
end

local function earlier(a, b)
  if a and b then return math.min(a, b) end
  return a or b
end

-- Creates an object that wraps the generator g. `config` is constant, and `state` differs between its successors.
local function wrap(class, g, config, state)
  return setmetatable({ g = g, config = config, state = state }, class)
end

-- Returns a copy of the object that wraps g instead.
local function with_inner(self, g)
  return wrap(getmetatable(self), g, self.config, self.state)
end

local function pass(self, op, rest)
  return op, with_inner(self, rest)
end

local function ask_inner(self, ctx)
  local op, rest, wake = ask(self.g, ctx)
  if op == nil then return nil end
  if op == PENDING then return PENDING, with_inner(self, rest), wake end
  return self:pass(op, rest, ctx)
end

local function update_inner(self, ctx, event)
  local g = update(self.g, ctx, event)
  return g == self.g and self or with_inner(self, g)
end

local function schedules_inner(self, deadline, list)
  schedules(self.g, deadline, list)
end

-- Creates a class whose objects behave like the generator that they wrap. A class may override ask, update, or only
-- pass, which gets each operation of g with g's successor, and returns an operation and the next generator.
local function class()
  local methods = { __name = "generator", ask = ask_inner, pass = pass, update = update_inner,
    schedules = schedules_inner }
  methods.__index = methods
  classes[methods] = true
  return methods
end

local function is_object(g)
  return classes[getmetatable(g)]
end

local function is_operation(g)
  return type(g) == "table" and rawget(g, "f") ~= nil
end

-- The rest of a list: the generator `first`, and then the elements from index `at`.
local Sequence = class()

local function sequence(first, list, at)
  if first == nil and at > #list then return nil end
  return wrap(Sequence, first, list, at)
end

function Sequence:ask(ctx)
  local head, at, list = self.g, self.state, self.config
  while true do
    if head ~= nil then
      local op, rest, wake = ask(head, ctx)
      if op then return op, sequence(rest, list, at), wake end
    end
    if at > #list then return nil end
    head, at = list[at], at + 1
  end
end

function Sequence:update(ctx, event)
  local first = update(self.g, ctx, event)
  return first == self.g and self or sequence(first, self.config, self.state)
end

-- A generator function, preceded by the rest of the generator that it returned last.
local FunctionCalls = class()

local function ask_function(f, head, ctx)
  for _ = 1, EMPTY_STEPS_MAX do
    if head == nil then
      head = f(ctx)
      if head == nil then return nil end
    end
    local outer = asked_function
    asked_function = f
    local op, rest, wake = ask(head, ctx)
    asked_function = outer
    if op then return op, rest == nil and f or wrap(FunctionCalls, rest, f), wake end
    head = nil
  end
  core.fail("a generator function keeps returning generators that have no operations", f)
end

function FunctionCalls:ask(ctx)
  return ask_function(self.config, self.g, ctx)
end

--| @type Generator = Operation|table|(fun(ctx: Context): any)|nil [generators/generator-tables]
--| Decides what the clients do next. It is an operation, a list of generators, a function that returns the next
--| generator, the result of a `gen` function, or nil for no more operations.
--|
--| @type Operation
--| One request of a client.
--|
--| If a generator produces a bad operation, the error names the first line of the generator function, or the `gen`
--| call that received the operation.
--| @option f string -- its name, such as `"read"`; every operation needs one
--| @option key any -- its key
--| @option value any -- its argument: an integer or a string for `"write"`, `{ expected, new }` for `"cas"`, and an
--|   integer for `"append"`, `"add"` and `"set-add"`. An operation of your own takes [any JSON](scenarios.md#values)
--| @option client integer = any free client -- the client that must run it
--| @option time integer = at once -- its earliest start, in nanoseconds since the start of the run
function ask(g, ctx)
  if g == nil then return nil end
  if classes[getmetatable(g)] then return g:ask(ctx) end
  local kind = type(g)
  if kind == "function" then return ask_function(g, nil, ctx) end
  if kind == "table" then
    if rawget(g, "f") ~= nil then
      local op = core.operation(g, ctx.senders or ctx.free, ctx.is_free, ctx.now, asked_function)
      if op then return op, nil end
      return PENDING, g
    end
    if getmetatable(g) == nil and (#g > 0 or next(g) == nil) then return wrap(Sequence, nil, g, 1):ask(ctx) end
  end
  local descriptions = { table = "a table without f", userdata = "a workload" }
  core.fail("a generator must be an operation such as { f = \"read\", key = \"x\" }, a function that returns one, "
    .. "a list, or the result of a gen function, not " .. (descriptions[kind] or "a " .. kind), asked_function or g)
end

--| @function gen.update(g, ctx, event) -> Generator [generators/generator-reactions]
--| Passes an event to g, and returns the updated generator. Call it inside `gen.on_update` to let g continue normally.
--| @arg g Generator -- the generator
--| @arg ctx Context -- the state of the run
--| @arg event Event -- what happened
--| @example gen.on_update(function(g, ctx, event) return gen.update(g, ctx, event) end, { f = "read", key = "x" })
function update(g, ctx, event)
  if g and classes[getmetatable(g)] then return g:update(ctx, event) end
  return g
end

--| @function gen.sequence(...) -> Generator [generators/generator-order]
--| Runs generators one after the other. Each starts without waiting for the previous one's operations to
--| complete.
--| @arg ... Generator -- the generators
--| @example gen.sequence({ f = "write", key = "x", value = 1 }, { f = "read", key = "x" })
function gen.sequence(...)
  return sequence(nil, { ... }, 1)
end

--| @function gen.synchronize(g) -> Generator
--| Waits until all clients are free, and then runs g. Operations that complete during the wait are not reported to g.
--| @arg g Generator -- the generator
--| @example gen.sequence({ f = "write", key = "x", value = 1 }, gen.synchronize { f = "read", key = "x" })
local Synchronize = class()

function gen.synchronize(g)
  return wrap(Synchronize, nil, g)
end

function Synchronize:ask(ctx)
  if #ctx.free < #ctx.clients then return PENDING, self end
  ctx.resume = false
  return ask(self.config, ctx)
end

--| @function gen.phases(...) -> Generator
--| Runs generators one after the other, and waits between them. Each starts when all operations of the previous one
--| have completed.
--| @arg ... Generator -- the phases
--| @example gen.phases({ f = "write", key = "x", value = 1 }, gen.each_client { f = "read", key = "x" })
function gen.phases(...)
  local parts = {}
  for i, g in ipairs { ... } do parts[i] = gen.synchronize(g) end
  return sequence(nil, parts, 1)
end

--| @function gen.flip_flop(a, b) -> Generator
--| Takes operations from a and b in turn, until one of them ends.
--| @arg a Generator -- goes first
--| @arg b Generator -- goes second
--| @example gen.flip_flop(gen.repeated(5, { f = "write", key = "x", value = 1 }),
--|   gen.repeated { f = "read", key = "x" })
local FlipFlop = class()

function gen.flip_flop(a, b)
  return setmetatable({ a = a, b = b }, FlipFlop)
end

function FlipFlop:ask(ctx)
  local op, rest, wake = ask(self.a, ctx)
  if op == nil then return nil end
  if op == PENDING then return PENDING, gen.flip_flop(rest, self.b), wake end
  return unscheduled(op, "gen.flip_flop", self), gen.flip_flop(self.b, rest)
end

function FlipFlop:update(ctx, event)
  local a, b = update(self.a, ctx, event), update(self.b, ctx, event)
  return a == self.a and b == self.b and self or gen.flip_flop(a, b)
end

--| @function gen.cycle(times, g?) -> Generator [generators/generator-limits]
--| Starts g again whenever it ends. `gen.cycle(g)` does so forever.
--| @arg times integer|Generator -- how often to run g
--| @arg g Generator -- the generator
--| @example gen.cycle(10, { { f = "write", key = "x", value = 1 }, { f = "read", key = "x" } })
local Cycle = class()

function gen.cycle(times, g)
  if g == nil then times, g = nil, times end
  if times then count_arg(times, "gen.cycle") end
  return wrap(Cycle, g, g, times)
end

function Cycle:ask(ctx)
  local head, left = self.g, self.state
  for _ = 1, EMPTY_STEPS_MAX do
    if left == 0 then return nil end
    local op, rest, wake = ask(head, ctx)
    if op then return op, wrap(Cycle, rest, self.config, left), wake end
    head, left = self.config, left and left - 1
  end
  core.fail("gen.cycle: the generator has no operations", self)
end

-- `config` is the time of the latest operation, if it had a schedule.
local Limit = class()

--| @function gen.limit(n, g) -> Generator
--| Ends g after n operations.
--| @arg n integer -- the limit
--| @arg g Generator -- the generator
--| @example gen.limit(100, gen.repeated { f = "read", key = "x" })
function gen.limit(n, g)
  return wrap(Limit, g, nil, count_arg(n, "gen.limit"))
end

function Limit:ask(ctx)
  if self.state ~= 0 then return ask_inner(self, ctx) end
  ctx.resume = self.config or ctx.resume
  return nil
end

function Limit:pass(op, rest)
  return op, wrap(Limit, rest, op.schedule and op.time, self.state - 1)
end

function Limit:schedules(deadline, list)
  if self.state ~= 0 then schedules(self.g, deadline, list) end
end

--| @function gen.once(g) -> Generator
--| Runs only the first operation of g.
--| @arg g Generator -- the generator
--| @example gen.once(function() return { f = "write", key = "x", value = random(100) } end)
function gen.once(g)
  return gen.limit(1, g)
end

--| @function gen.repeated(times, g?) -> Generator
--| Repeats the first operation of g. `gen.repeated(g)` does so forever.
--| @arg times integer|Generator -- the number of operations
--| @arg g Generator -- the generator
--| @example gen.repeated(100, { f = "read", key = "x" })
local Repeated = class()
Repeated.ask = Limit.ask

function gen.repeated(times, g)
  if g == nil then times, g = nil, times end
  if times then count_arg(times, "gen.repeated") end
  return wrap(Repeated, g, nil, times)
end

function Repeated:pass(op)
  return unscheduled(op, "gen.repeated", self), self.state and wrap(Repeated, self.g, nil, self.state - 1) or self
end

--| @function gen.time_limit(seconds, g) -> Generator
--| Ends g after a time, counted from when g is reached.
--| @arg seconds seconds -- the limit
--| @arg g Generator -- the generator
--| @example gen.time_limit(2, gen.rate(100, gen.repeated { f = "read", key = "x" }))
local TimeLimit = class()

function gen.time_limit(seconds, g)
  return wrap(TimeLimit, g, nanoseconds(seconds, "gen.time_limit"))
end

-- After the deadline, the schedules in g still send what was due before it.
function TimeLimit:ask(ctx)
  local deadline = self.state or (ctx.resume or ctx.now) + self.config
  local is_over = ctx.now >= deadline
  if is_over and (self.state or not ctx.resume) then
    local is_behind = false
    for _, running in ipairs(schedules(self.g, deadline, {})) do
      is_behind = core.close_schedule(running[1], running[2], ctx.now) or is_behind
      ctx.resume = deadline
    end
    if not is_behind then return nil end
    ctx.resume = false
  end

  local op, rest, wake = ask(self.g, ctx)
  if op == nil then return nil end
  local successor = wrap(TimeLimit, rest, self.config, deadline)
  if op == PENDING then return PENDING, successor, earlier(wake, not is_over and deadline or nil) end
  if op.time < deadline then return op, successor end
  if #schedules(self.g, deadline, {}) == 0 then return nil end
  return PENDING, wrap(TimeLimit, self.g, self.config, deadline), is_over and ctx.now + POLL_NS or deadline
end

function TimeLimit:schedules(deadline, list)
  schedules(self.g, earlier(deadline, self.state), list)
end

--| @function gen.process_limit(n, g) -> Generator
--| Ends g before it would use more than n processes. A client gets a new process after each operation with an unknown
--| outcome.
--| @arg n integer -- the limit
--| @arg g Generator -- the generator
--| @example gen.process_limit(20, gen.rate(100, gen.repeated { f = "read", key = "x" }))
local ProcessLimit = class()

function gen.process_limit(n, g)
  return wrap(ProcessLimit, g, count_arg(n, "gen.process_limit"), {})
end

function ProcessLimit:pass(op, rest, ctx)
  local process, seen = ctx.process[op.client], self.state
  for _, other in ipairs(seen) do
    if other == process then return op, with_inner(self, rest) end
  end
  if #seen == self.config then return nil end
  seen = copy_list(seen)
  seen[#seen + 1] = process
  return op, wrap(ProcessLimit, rest, self.config, seen)
end

-- The state lists the processes that are executing an operation of g.
local UntilOk = class()

--| @function gen.until_ok(g) -> Generator
--| Ends g when one of its operations has succeeded.
--| @arg g Generator -- the generator
--| @example gen.until_ok(gen.repeated { f = "write", key = "x", value = 1 })
function gen.until_ok(g)
  return wrap(UntilOk, g, nil, {})
end

function UntilOk:pass(op, rest, ctx)
  local open = copy_list(self.state)
  open[#open + 1] = ctx.process[op.client]
  return op, wrap(UntilOk, rest, nil, open)
end

function UntilOk:update(ctx, event)
  if event.type == "invoke" then return update_inner(self, ctx, event) end
  local rest, open, mine = update(self.g, ctx, event), {}, false
  for _, process in ipairs(self.state) do
    if process == event.process then mine = true else open[#open + 1] = process end
  end
  if mine and event.type == "ok" then return nil end
  return wrap(UntilOk, rest, nil, open)
end

--| @function gen.stagger(seconds, g) -> Generator [generators/generator-timing]
--| Spaces the operations of all clients by exponentially distributed intervals. Nothing is due while all clients are
--| busy, so this is a closed loop.
--| @arg seconds seconds -- the mean interval
--| @arg g Generator -- the generator
--| @example gen.stagger(0.01, gen.repeated { f = "read", key = "x" })
local Stagger = class()

function gen.stagger(seconds, g)
  return wrap(Stagger, g, nanoseconds(seconds, "gen.stagger"))
end

function Stagger:ask(ctx)
  local op, rest, wake = ask(self.g, ctx)
  if op == nil then return nil end
  local due = self.state or ctx.now + core.exponential_ns(self.config)
  if op == PENDING then return PENDING, wrap(Stagger, rest, self.config, due), wake end
  op = not_before(unscheduled(op, "gen.stagger", self), due)
  return op, wrap(Stagger, rest, self.config, op.time + core.exponential_ns(self.config))
end

--| @function gen.delay(seconds, g) -> Generator
--| Spaces operations by equal intervals, or longer ones while all clients are busy.
--| @arg seconds seconds -- the interval
--| @arg g Generator -- the generator
--| @example gen.delay(0.01, gen.repeated { f = "read", key = "x" })
local Delay = class()

function gen.delay(seconds, g)
  return wrap(Delay, g, nanoseconds(seconds, "gen.delay"))
end

function Delay:pass(op, rest)
  op = not_before(unscheduled(op, "gen.delay", self), self.state or op.time)
  return op, wrap(Delay, rest, self.config, op.time + self.config)
end

--| @function gen.sleep(seconds) -> Generator
--| Generates no operation for a time.
--| @arg seconds seconds -- how long to wait
--| @example gen.phases({ f = "write", key = "x", value = 1 }, gen.sleep(1), { f = "read", key = "x" })
local Sleep = class()

function gen.sleep(seconds)
  return wrap(Sleep, nil, nanoseconds(seconds, "gen.sleep"))
end

function Sleep:ask(ctx)
  local deadline = self.state or (ctx.resume or ctx.now) + self.config
  local follows_schedule = self.follows_schedule or ctx.resume
  if ctx.now >= deadline then
    ctx.resume = follows_schedule and deadline
    return nil
  end
  return PENDING, setmetatable({ state = deadline, follows_schedule = follows_schedule }, Sleep), deadline
end

--| @function gen.log(text) -> Generator [generators/generator-order]
--| Writes a line into the history when it is reached. This takes no time and no client.
--| @arg text any -- the line
--| @example gen.phases(gen.log "the reads begin", { f = "read", key = "x" })
local Log = class()

function gen.log(text)
  return setmetatable({ text = tostring(text) }, Log)
end

function Log:ask(ctx)
  return { log = self.text, time = ctx.now }, nil
end

--| @function gen.mix(list) -> Generator
--| Takes each operation from a random generator, until all of them have ended.
--| @arg list Generator[] -- the generators
--| @example gen.rate(100, gen.mix { gen.repeated { f = "read", key = "x" },
--|   function() return { f = "write", key = "x", value = random(100) } end })
function gen.mix(list)
  if type(list) ~= "table" or #list == 0 then
    core.fail("gen.mix: expected a list of generators, as in gen.mix { g1, g2 }")
  end
  local weighted = {}
  for i, g in ipairs(list) do weighted[i] = { 1, g } end
  return gen.weighted(weighted)
end

--| @function gen.weighted(list) -> Generator
--| Like `gen.mix`, but chooses each generator in proportion to its weight.
--| @arg list table[] -- pairs of `{ weight, generator }`, where a weight is an integer above 0
--| @example gen.rate(100, gen.weighted { { 3, gen.repeated { f = "read", key = "x" } },
--|   { 1, gen.repeated { f = "write", key = "x", value = 1 } } })
local Weighted = class()

local function weighted(entries, chosen)
  if #entries == 0 then return nil end
  return setmetatable({ entries = entries, chosen = chosen }, Weighted)
end

function gen.weighted(list)
  if type(list) ~= "table" or #list == 0 then core.fail("gen.weighted: expected a list of { weight, generator }") end
  for _, entry in ipairs(list) do
    if type(entry) ~= "table" or #entry ~= 2 or math.type(entry[1]) ~= "integer" or entry[1] < 1 then
      core.fail("gen.weighted: each element must be { weight, generator }, with a whole number above 0 as its weight")
    end
  end
  return weighted(list, nil)
end

local function draw_entry(entries)
  local sum, i = 0, 1
  for k = 1, #entries do sum = sum + entries[k][1] end
  local at = random(sum)
  while at > entries[i][1] do
    at = at - entries[i][1]
    i = i + 1
  end
  return i
end

local function with_entry(entries, i, g)
  if g == entries[i][2] then return entries end
  local out = copy_list(entries)
  if g == nil then table.remove(out, i) else out[i] = { entries[i][1], g } end
  return out
end

function Weighted:ask(ctx)
  local entries = self.entries
  local i = self.chosen or draw_entry(entries)
  while true do
    local op, rest, wake = ask(entries[i][2], ctx)
    if op == PENDING then return PENDING, weighted(with_entry(entries, i, rest), i), wake end
    if op then return unscheduled(op, "gen.mix or gen.weighted", self), weighted(with_entry(entries, i, rest), nil) end
    entries = with_entry(entries, i, nil)
    if #entries == 0 then return nil end
    i = draw_entry(entries)
  end
end

function Weighted:update(ctx, event)
  local entries = self.entries
  for i = 1, #entries do
    local entry = entries[i]
    -- An exhausted entry is kept as an empty list, so that the index `chosen` stays valid.
    local rest = update(entry[2], ctx, event)
    if rest ~= entry[2] then entries = with_entry(entries, i, rest == nil and {} or rest) end
  end
  return entries == self.entries and self or weighted(entries, self.chosen)
end

--| @function gen.any(...) -> Generator
--| Runs generators at the same time. It takes the operation that is due first, and breaks ties at random.
--| @arg ... Generator -- the generators
--| @example gen.any(gen.rate(90, gen.repeated { f = "read", key = "x" }),
--|   gen.rate(10, gen.repeated { f = "write", key = "x", value = 1 }))
local Any = class()

local function any(list, count)
  return setmetatable({ list = list, count = count }, Any)
end

function gen.any(...)
  local list = table.pack(...)
  return any(list, list.n)
end

function Any:ask(ctx)
  local list, best, best_op, best_rest, ties, wake, exhausted = {}, nil, nil, nil, 0, nil, true
  local begin, latest_end = ctx.resume, 0
  for i = 1, self.count do
    ctx.resume = begin
    local op, rest, part_wake = ask(self.list[i], ctx)
    latest_end = latest_end and ctx.resume and math.max(latest_end, ctx.resume)
    list[i] = self.list[i]
    exhausted = exhausted and op == nil
    if op == PENDING then
      list[i], wake = rest, earlier(wake, part_wake)
    elseif op then
      ties = best and op.time == best_op.time and ties + 1 or 1
      if not best or op.time < best_op.time or (op.time == best_op.time and random(ties) == 1) then
        best, best_op, best_rest = i, op, rest
      end
    end
  end
  ctx.resume = self.count > 0 and latest_end
  if exhausted then return nil end
  if not best or (wake and wake < best_op.time) then return PENDING, any(list, self.count), wake end
  list[best] = best_rest
  return best_op, any(list, self.count)
end

function Any:update(ctx, event)
  local list, changed = {}, false
  for i = 1, self.count do
    list[i] = update(self.list[i], ctx, event)
    changed = changed or list[i] ~= self.list[i]
  end
  return changed and any(list, self.count) or self
end

function Any:schedules(deadline, list)
  for i = 1, self.count do schedules(self.list[i], deadline, list) end
end

--| @function gen.map(f, g) -> Generator [generators/generator-reactions]
--| Replaces each operation of g by the result of `f(op, ctx)`.
--| @arg f fun(op: Operation, ctx: Context): Operation -- returns the new operation
--| @arg g Generator -- the generator
--| @example gen.map(function(op) return { f = op.f, key = "k" .. op.client } end, gen.each_client { f = "read" })
local Map = class()

function gen.map(f, g)
  return wrap(Map, g, function_arg(f, "gen.map"))
end

function Map:pass(op, rest, ctx)
  if not op.log then
    local time, client, schedule, origin = op.time, op.client, op.schedule, op.origin
    op = self.config(copy_op(op), ctx)
    if not is_operation(op) then
      core.fail("gen.map: the function must return an operation, not a " .. type(op), self.config)
    end
    op.time, op.client = op.time or time, op.client or client
    op.schedule, op.origin = schedule, origin
  end
  return op, with_inner(self, rest)
end

--| @function gen.filter(f, g) -> Generator
--| Keeps only the operations of g for which `f(op, ctx)` is true.
--| @arg f fun(op: Operation, ctx: Context): any -- the condition
--| @arg g Generator -- the generator
--| @example gen.filter(function(op) return op.client ~= 1 end, gen.each_client { f = "read", key = "x" })
local Filter = class()

function gen.filter(f, g)
  return wrap(Filter, g, function_arg(f, "gen.filter"))
end

function Filter:ask(ctx)
  local current = self.g
  for _ = 1, EMPTY_STEPS_MAX do
    local op, rest, wake = ask(current, ctx)
    if op == nil then return nil end
    if op == PENDING or op.log or self.config(op, ctx) then return op, with_inner(self, rest), wake end
    current = rest
  end
  core.fail("gen.filter: the function rejected " .. EMPTY_STEPS_MAX .. " operations in a row", self.config)
end

--| @function gen.on_update(f, g) -> Generator
--| Runs g, and replaces it by the result of `f(g, ctx, event)` after each event.
--| @arg f fun(g: Generator, ctx: Context, event: Event): Generator -- returns the generator to continue with
--| @arg g Generator -- the generator
--| @example gen.on_update(function(g, ctx, event) return event.type ~= "info" and gen.update(g, ctx, event) or nil end,
--|   gen.rate(100, gen.repeated { f = "read", key = "x" }))
local OnUpdate = class()

function gen.on_update(f, g)
  return wrap(OnUpdate, g, function_arg(f, "gen.on_update"))
end

function OnUpdate:update(ctx, event)
  local g = self.config(self.g, ctx, event)
  return g == self.g and self or with_inner(self, g)
end

--| @function gen.react(f) -> Generator
--| Gets each operation from `f(event, ctx)`, where `event` is the latest completion, or nil at first. Inside
--| `gen.each_client`, each client sees only its own completions.
--| @arg f fun(event: Event|nil, ctx: Context): Generator -- returns the next operation, or nil to end
--| @example gen.each_client(gen.react(function(event)
--|   if not event or event.type ~= "ok" then return { f = "read", key = "x" } end end))
local React = class()

function gen.react(f)
  return wrap(React, nil, function_arg(f, "gen.react"))
end

function React:ask(ctx)
  if #ctx.free == 0 then return PENDING, self end
  local op, rest, wake = ask(self.config(self.state, ctx), ctx)
  if op == PENDING then unscheduled({ schedule = schedules(rest, nil, {})[1] }, "gen.react", self) end
  return op, op and self, wake
end

function React:update(_, event)
  return event.type == "invoke" and self or wrap(React, nil, self.config, event)
end

gen.update = update

return {
  gen = gen, PENDING = PENDING, EMPTY_STEPS_MAX = EMPTY_STEPS_MAX, ask = ask, update = update, class = class,
  wrap = wrap, with_inner = with_inner, is_object = is_object, is_operation = is_operation, nanoseconds = nanoseconds,
  count_arg = count_arg, function_arg = function_arg, copy_list = copy_list, copy_op = copy_op,
  schedules = schedules, unscheduled = unscheduled,
}
