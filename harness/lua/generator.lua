-- Generators: what the clients do next, as values that combine (the design of Jepsen's generators). All are pure: asked
-- for an operation, a generator returns it together with the generator of what follows, and itself stays as it was; so
-- the loop can ask, wait, learn of a completion, and ask again. (Some remember an answer to save asking twice.)
--
-- A generator is one of
--   nil                       nothing more
--   { f = "read", key = "x" } one operation
--   function(ctx)             called for a generator whenever one is needed, until it returns nil
--   { g1, g2, ... }           one after the other
--   an object that the functions below make: it has ask(self, ctx) and tell(self, ctx, event)
--
-- ask returns nil (it is over), or operation and next generator, or PENDING, next generator and perhaps a time: nothing
-- can be done before a completion comes or that time (in nanoseconds) is reached. tell returns what the generator
-- becomes by an event. A context has now (nanoseconds), time (seconds), clients (numbers of all), free (those with
-- nothing open), is_free and process (by client).
local core = ...
local gen = {}
local PENDING = setmetatable({}, { __name = "pending" })
local EMPTY_STEPS_MAX = 10000 -- of functions or filters that yield nothing, before it is an error
local type, rawget, getmetatable, setmetatable = type, rawget, getmetatable, setmetatable
local classes = {} -- the set of all kinds of objects
local ask, tell

-- People put the generator first.
local function number_first(n, what)
  if type(n) == "table" or type(n) == "function" then
    core.fail(what .. ": the number is the first argument, as in " .. what .. "(5, generator)")
  end
end

local function nanoseconds(seconds, what)
  number_first(seconds, what)
  return core.nanoseconds(seconds, what)
end

local function count_of(n, what)
  number_first(n, what)
  if math.type(n) ~= "integer" or n < 0 then core.fail(what .. ": expected a whole number, not " .. tostring(n)) end
  return n
end

local function copy_list(list)
  return table.move(list, 1, #list, 1, {})
end

local function copy_op(op)
  return { f = op.f, key = op.key, value = op.value, client = op.client, time = op.time, log = op.log }
end

-- The operation, or a copy of it that is due later.
local function not_before(op, due)
  if op.time >= due then return op end
  op = copy_op(op)
  op.time = due
  return op
end

local function function_of(f, what)
  if type(f) ~= "function" then core.fail(what .. ": expected a function, not a " .. type(f)) end
  return f
end

local function earlier(a, b)
  if a and b then return math.min(a, b) end
  return a or b
end

-- An object around another generator, g. `given` is what it was made with, `state` what changes as it goes on.
local function around(kind, g, given, state)
  return setmetatable({ g = g, given = given, state = state }, kind)
end

-- The same object around what g has become.
local function go_on(self, g)
  return around(getmetatable(self), g, self.given, self.state)
end

local function pass(self, op, rest)
  return op, go_on(self, rest)
end

local function ask_around(self, ctx)
  local op, rest, wake = ask(self.g, ctx)
  if op == nil then return nil end
  if op == PENDING then return PENDING, go_on(self, rest), wake end
  return self:pass(op, rest, ctx)
end

local function tell_around(self, ctx, event)
  local g = tell(self.g, ctx, event)
  return g == self.g and self or go_on(self, g)
end

-- A kind of object: its table of methods. As they are here, it does what g does. A kind may replace pass, which gets
-- each operation of g and what follows it in g, and returns an operation and the next generator; or all of ask or tell.
local function class()
  local methods = { __name = "generator", ask = ask_around, pass = pass, tell = tell_around }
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

-- What follows in a list: `first` before the elements from `at` on.
local Sequence = class()

local function sequence(first, list, at)
  if first == nil and at > #list then return nil end
  return around(Sequence, first, list, at)
end

function Sequence:ask(ctx)
  local head, at, list = self.g, self.state, self.given
  while true do
    if head ~= nil then
      local op, rest, wake = ask(head, ctx)
      if op then return op, sequence(rest, list, at), wake end
    end
    if at > #list then return nil end
    head, at = list[at], at + 1
  end
end

function Sequence:tell(ctx, event)
  local first = tell(self.g, ctx, event)
  return first == self.g and self or sequence(first, self.given, self.state)
end

-- A function, with what is left of its last call in front.
local Calls = class()

local function ask_calls(f, head, ctx)
  for _ = 1, EMPTY_STEPS_MAX do
    if head == nil then
      head = f(ctx)
      if head == nil then return nil end
    end
    local op, rest, wake = ask(head, ctx)
    if op then return op, rest == nil and f or around(Calls, rest, f), wake end
    head = nil
  end
  core.fail("a generator function keeps returning generators that have no operations")
end

function Calls:ask(ctx)
  return ask_calls(self.given, self.g, ctx)
end

-- Asks any generator.
function ask(g, ctx)
  if g == nil then return nil end
  if classes[getmetatable(g)] then return g:ask(ctx) end
  local kind = type(g)
  if kind == "function" then return ask_calls(g, nil, ctx) end
  if kind == "table" then
    if rawget(g, "f") ~= nil then
      local op = core.operation(g, ctx.free, ctx.is_free, ctx.now)
      if op then return op, nil end
      return PENDING, g
    end
    if getmetatable(g) == nil and (#g > 0 or next(g) == nil) then return Sequence.ask({ given = g, state = 1 }, ctx) end
  end
  local words = { table = "a table without f", userdata = "a workload" }
  core.fail("a generator must be an operation such as { f = \"read\", key = \"x\" }, a function that returns one, "
    .. "a list, or the result of a gen function, not " .. (words[kind] or "a " .. kind))
end

-- Tells any generator of an event; returns what it becomes. An event has type ("invoke", "ok", "fail", "info"), client,
-- process, f, key, now, time, and value: of a read that is ok what was read, else what the operation was given.
function tell(g, ctx, event)
  if g and classes[getmetatable(g)] then return g:tell(ctx, event) end
  return g
end

-- One after the other, as a plain list does.
function gen.sequence(...)
  return sequence(nil, { ... }, 1)
end

-- Waits until every client is free, then goes on as g, which hears of nothing before.
local Synchronize = class()

function gen.synchronize(g)
  return around(Synchronize, nil, g)
end

function Synchronize:ask(ctx)
  if #ctx.free < #ctx.clients then return PENDING, self end
  return ask(self.given, ctx)
end

-- Each part begins when every operation of the one before has ended.
function gen.phases(...)
  local parts = {}
  for i, g in ipairs { ... } do parts[i] = gen.synchronize(g) end
  return sequence(nil, parts, 1)
end

-- Alternates between a and b, until one is over.
local FlipFlop = class()

function gen.flip_flop(a, b)
  return setmetatable({ a = a, b = b }, FlipFlop)
end

function FlipFlop:ask(ctx)
  local op, rest, wake = ask(self.a, ctx)
  if op == nil then return nil end
  if op == PENDING then return PENDING, gen.flip_flop(rest, self.b), wake end
  return op, gen.flip_flop(self.b, rest)
end

function FlipFlop:tell(ctx, event)
  local a, b = tell(self.a, ctx, event), tell(self.b, ctx, event)
  return a == self.a and b == self.b and self or gen.flip_flop(a, b)
end

-- Runs g to its end, and again from its beginning: cycle(g) without end, cycle(times, g).
local Cycle = class()

function gen.cycle(times, g)
  if g == nil then times, g = nil, times end
  if times then count_of(times, "gen.cycle") end
  return around(Cycle, g, g, times)
end

function Cycle:ask(ctx)
  local head, left = self.g, self.state
  for _ = 1, EMPTY_STEPS_MAX do
    if left == 0 then return nil end
    local op, rest, wake = ask(head, ctx)
    if op then return op, around(Cycle, rest, self.given, left), wake end
    head, left = self.given, left and left - 1
  end
  core.fail("gen.cycle: the generator has no operations")
end

-- At most n operations.
local Limit = class()

function gen.limit(n, g)
  return around(Limit, g, nil, count_of(n, "gen.limit"))
end

function Limit:ask(ctx)
  if self.state == 0 then return nil end
  return ask_around(self, ctx)
end

function Limit:pass(op, rest)
  return op, around(Limit, rest, nil, self.state - 1)
end

-- The first operation only.
function gen.once(g)
  return gen.limit(1, g)
end

-- The first operation of g again and again: repeated(g), repeated(times, g). g itself never advances.
local Repeated = class()
Repeated.ask = Limit.ask

function gen.repeated(times, g)
  if g == nil then times, g = nil, times end
  if times then count_of(times, "gen.repeated") end
  return around(Repeated, g, nil, times)
end

function Repeated:pass(op)
  return op, around(Repeated, self.g, nil, self.state and self.state - 1)
end

-- Operations that are due within so many seconds from when it is first asked.
local TimeLimit = class()

function gen.time_limit(seconds, g)
  return around(TimeLimit, g, nanoseconds(seconds, "gen.time_limit"))
end

function TimeLimit:ask(ctx)
  local deadline = self.state or ctx.now + self.given
  if ctx.now >= deadline then return nil end
  local op, rest, wake = ask(self.g, ctx)
  if op == nil then return nil end
  local following = around(TimeLimit, rest, self.given, deadline)
  if op == PENDING then return PENDING, following, earlier(wake, deadline) end
  if op.time >= deadline then return nil end
  return op, following
end

-- Ends when n different processes have acted. A process whose operation ended unknown is succeeded by a new one.
local ProcessLimit = class()

function gen.process_limit(n, g)
  return around(ProcessLimit, g, count_of(n, "gen.process_limit"), {})
end

function ProcessLimit:pass(op, rest, ctx)
  local process, seen = ctx.process[op.client], self.state
  for _, other in ipairs(seen) do
    if other == process then return op, go_on(self, rest) end
  end
  if #seen == self.given then return nil end
  seen = copy_list(seen)
  seen[#seen + 1] = process
  return op, around(ProcessLimit, rest, self.given, seen)
end

-- Operations of g until one of them has ended ok. Its state: the processes with an operation of g.
local UntilOk = class()

function gen.until_ok(g)
  return around(UntilOk, g, nil, {})
end

function UntilOk:pass(op, rest, ctx)
  local open = copy_list(self.state)
  open[#open + 1] = ctx.process[op.client]
  return op, around(UntilOk, rest, nil, open)
end

function UntilOk:tell(ctx, event)
  if event.type == "invoke" then return tell_around(self, ctx, event) end
  local rest, open, mine = tell(self.g, ctx, event), {}, false
  for _, process in ipairs(self.state) do
    if process == event.process then mine = true else open[#open + 1] = process end
  end
  if mine and event.type == "ok" then return nil end
  return around(UntilOk, rest, nil, open)
end

-- Operations on average so many seconds apart (exponentially distributed), over all clients together.
local Stagger = class()

function gen.stagger(seconds, g)
  return around(Stagger, g, nanoseconds(seconds, "gen.stagger"))
end

function Stagger:ask(ctx)
  local op, rest, wake = ask(self.g, ctx)
  if op == nil then return nil end
  local due = self.state or ctx.now + core.exponential_ns(self.given)
  if op == PENDING then return PENDING, around(Stagger, rest, self.given, due), wake end
  op = not_before(op, due)
  return op, around(Stagger, rest, self.given, op.time + core.exponential_ns(self.given))
end

-- Operations at least so many seconds apart; evenly, as long as clients are free.
local Delay = class()

function gen.delay(seconds, g)
  return around(Delay, g, nanoseconds(seconds, "gen.delay"))
end

function Delay:pass(op, rest)
  op = not_before(op, self.state or op.time)
  return op, around(Delay, rest, self.given, op.time + self.given)
end

-- Nothing for so many seconds from when it is first asked; then it is over.
local Sleep = class()

function gen.sleep(seconds)
  return around(Sleep, nil, nanoseconds(seconds, "gen.sleep"))
end

function Sleep:ask(ctx)
  local deadline = self.state or ctx.now + self.given
  if ctx.now >= deadline then return nil end
  return PENDING, around(Sleep, nil, self.given, deadline), deadline
end

-- Prints the text into the history, in its turn; takes no time and no client.
local Log = class()

function gen.log(text)
  return setmetatable({ text = tostring(text) }, Log)
end

function Log:ask(ctx)
  return { log = self.text, time = ctx.now }, nil
end

-- Each time one of the list, by chance, until all are over.
function gen.mix(list)
  if type(list) ~= "table" or #list == 0 then
    core.fail("gen.mix: expected a list of generators, as in gen.mix { g1, g2 }")
  end
  local weighted = {}
  for i, g in ipairs(list) do weighted[i] = { 1, g } end
  return gen.weighted(weighted)
end

-- The same with weights: weighted { {3, reads}, {1, writes} }.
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
  for _, entry in ipairs(entries) do sum = sum + entry[1] end
  local at = random(sum)
  while at > entries[i][1] do
    at = at - entries[i][1]
    i = i + 1
  end
  return i
end

local function replaced(entries, i, g)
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
    if op == PENDING then return PENDING, weighted(replaced(entries, i, rest), i), wake end
    if op then return op, weighted(replaced(entries, i, rest), nil) end
    entries = replaced(entries, i, nil)
    if #entries == 0 then return nil end
    i = draw_entry(entries)
  end
end

function Weighted:tell(ctx, event)
  local entries = self.entries
  for i, entry in ipairs(self.entries) do
    -- What has become nothing keeps its place as an empty list, so that `chosen` still means the same.
    local rest = tell(entry[2], ctx, event)
    if rest ~= entry[2] then entries = replaced(entries, i, rest == nil and {} or rest) end
  end
  return entries == self.entries and self or weighted(entries, self.chosen)
end

-- Whichever of several has the next operation first; among equals a random one.
local Any = class()

local function any(list, count)
  return setmetatable({ list = list, count = count }, Any)
end

function gen.any(...)
  local list = table.pack(...)
  return any(list, list.n)
end

function Any:ask(ctx)
  local list, best, best_op, best_rest, equals, wake, over = {}, nil, nil, nil, 0, nil, true
  for i = 1, self.count do
    local op, rest, part_wake = ask(self.list[i], ctx)
    list[i] = self.list[i]
    over = over and op == nil
    if op == PENDING then
      list[i], wake = rest, earlier(wake, part_wake)
    elseif op then
      equals = best and op.time == best_op.time and equals + 1 or 1
      if not best or op.time < best_op.time or (op.time == best_op.time and random(equals) == 1) then
        best, best_op, best_rest = i, op, rest
      end
    end
  end
  if over then return nil end
  if not best then return PENDING, any(list, self.count), wake end
  list[best] = best_rest
  return best_op, any(list, self.count)
end

function Any:tell(ctx, event)
  local list, changed = {}, false
  for i = 1, self.count do
    list[i] = tell(self.list[i], ctx, event)
    changed = changed or list[i] ~= self.list[i]
  end
  return changed and any(list, self.count) or self
end

-- Every operation as f(op, ctx) returns it.
local Map = class()

function gen.map(f, g)
  return around(Map, g, function_of(f, "gen.map"))
end

function Map:pass(op, rest, ctx)
  if not op.log then
    local time, client = op.time, op.client
    op = self.given(copy_op(op), ctx)
    if not is_operation(op) then core.fail("gen.map: the function must return an operation, not a " .. type(op)) end
    op.time, op.client = op.time or time, op.client or client
  end
  return op, go_on(self, rest)
end

-- Only the operations for which f(op, ctx) is true.
local Filter = class()

function gen.filter(f, g)
  return around(Filter, g, function_of(f, "gen.filter"))
end

function Filter:ask(ctx)
  local current = self.g
  for _ = 1, EMPTY_STEPS_MAX do
    local op, rest, wake = ask(current, ctx)
    if op == nil then return nil end
    if op == PENDING or op.log or self.given(op, ctx) then return op, go_on(self, rest), wake end
    current = rest
  end
  core.fail("gen.filter: the function rejected " .. EMPTY_STEPS_MAX .. " operations in a row")
end

-- As g, but at every event f(g, ctx, event) decides what it becomes; gen.update(g, ctx, event) is what it would become.
local OnUpdate = class()

function gen.on_update(f, g)
  return around(OnUpdate, g, function_of(f, "gen.on_update"))
end

function OnUpdate:tell(ctx, event)
  local g = self.given(self.g, ctx, event)
  return g == self.g and self or go_on(self, g)
end

-- Each time the operation that f(event, ctx) returns; event is how the last one ended, nil at first.
local React = class()

function gen.react(f)
  return around(React, nil, function_of(f, "gen.react"))
end

function React:ask(ctx)
  if #ctx.free == 0 then return PENDING, self end
  local op, _, wake = ask(self.given(self.state, ctx), ctx)
  return op, op and self, wake
end

function React:tell(_, event)
  return event.type == "invoke" and self or around(React, nil, self.given, event)
end

gen.update = tell

local protocol = {
  PENDING = PENDING, EMPTY_STEPS_MAX = EMPTY_STEPS_MAX, ask = ask, tell = tell, class = class, is_object = is_object,
  is_operation = is_operation, nanoseconds = nanoseconds, count_of = count_of, function_of = function_of,
  copy_list = copy_list, earlier = earlier, around = around, go_on = go_on,
}
core.import("harness/lua/generator_clients.lua").add(gen, protocol)
local run = core.import("harness/lua/generator_run.lua").add(gen, protocol)

return { gen = gen, generator = run.generator, driver = run.driver, prepare = run.prepare }
