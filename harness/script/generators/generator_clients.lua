-- The functions of gen that divide the clients into groups, or work through keys. See generator.lua.
local core = ...
local internal = core.import("harness/script/generators/generator.lua")
local gen, PENDING, EMPTY_STEPS_MAX = internal.gen, internal.PENDING, internal.EMPTY_STEPS_MAX
local ask, update, class, wrap = internal.ask, internal.update, internal.class, internal.wrap
local with_inner, count_arg, function_arg = internal.with_inner, internal.count_arg, internal.function_arg
local NEVER, WIDTH = math.huge, 16

-- The parts of a generator are the leaves of a persistent tree: a change copies only the path to its leaf, so earlier
-- values of the generator stay valid. A node is a list of up to WIDTH children, each of which covers `span` parts. A
-- leaf has its generator g. After they have been asked, nodes and leaves also cache
--   expires   the time at which the cached answer expires
--   active    whether some part is not exhausted; not set in a leaf that has an operation
--   op, rest  in a leaf: its operation and its next generator
--   due       in a node: the time of its earliest operation
local function tree_of(gens, first, last, span)
  local node = {}
  for i = first, last, span do
    node[#node + 1] = span == 1 and { g = gens[i] } or tree_of(gens, i, math.min(i + span - 1, last), span // WIDTH)
  end
  return node
end

-- In these functions, `offset` is the index of a part, counted from 0.
local function leaf_at(node, span, offset)
  local child = node[offset // span + 1]
  return span == 1 and child or leaf_at(child, span // WIDTH, offset % span)
end

local function uncached_copy(node)
  return core.copy_elements(node, 3) -- with room for due, expires and active
end

-- Changes `node` itself, but copies the nodes below it.
local function set_leaf(node, span, offset, leaf)
  local at = offset // span + 1
  node[at] = span == 1 and leaf or set_leaf(uncached_copy(node[at]), span // WIDTH, offset % span, leaf)
  return node
end

-- Returns a context that contains only these clients.
local function restrict(ctx, clients)
  return { now = ctx.now, time = ctx.time, process = ctx.process, is_free = ctx.is_free, clients = clients,
    free = core.free_clients(ctx.is_free, clients), resume = ctx.resume }
end

-- Runs several generators, each on its own clients: part i has the clients lists[i] and starts as gens[i]. A part's
-- answer is cached until an event concerns it. The optional refill(state, i) is called when part i is exhausted, and
-- returns its next generator and the new state, or nil.
local Parts = class()

local function parts(lists, gens, refill, state)
  local part_of = {}
  for i, clients in ipairs(lists) do
    for _, client in ipairs(clients) do part_of[client] = i end
  end
  local span = 1
  while span * WIDTH < #lists do span = span * WIDTH end
  local layout = { lists = lists, part_of = part_of, span = span, refill = refill }
  return setmetatable({ layout = layout, tree = tree_of(gens, 1, #lists, span), state = state }, Parts)
end

function Parts:with_part(i, g)
  local tree = set_leaf(uncached_copy(self.tree), self.layout.span, i - 1, { g = g })
  return setmetatable({ layout = self.layout, tree = tree, state = self.state }, Parts)
end

-- Asks part i, and returns a leaf that caches the answer.
function Parts:ask_part(i, g, ctx)
  local part, refill = restrict(ctx, self.layout.lists[i]), self.layout.refill
  for _ = 1, EMPTY_STEPS_MAX do
    local op, rest, wake = ask(g, part)
    if op == PENDING then return { g = rest, expires = wake or NEVER, active = true } end
    if op then return { g = g, op = op, rest = rest, expires = wake or NEVER } end
    local successor, state
    if refill then successor, state = refill(self.state, i) end
    if successor == nil then return { g = g, expires = NEVER } end
    g, self.state = successor, state
  end
  core.fail("gen.concurrent_keys: the generators of the keys have no operations")
end

-- Returns the node in which a search may replace children. The root is never shared.
function Parts:writable(node)
  return node == self.tree and node or uncached_copy(node)
end

-- Like Parts:search, for a node whose children are leaves.
function Parts:search_leaves(node, first, ctx, best)
  local refreshed, now, best_time, due, expires, active = node, ctx.now, best.time, NEVER, NEVER, false
  for at = 1, #node do
    local leaf = node[at]
    local leaf_expires = leaf.expires
    if not leaf_expires or leaf_expires <= now then
      leaf = self:ask_part(first + at - 1, leaf.g, ctx)
      if refreshed == node then refreshed = self:writable(node) end
      refreshed[at], leaf_expires = leaf, leaf.expires
    end
    if leaf_expires < expires then expires = leaf_expires end

    local op = leaf.op
    if op then
      local time = op.time
      if time <= best_time then
        best_time, best.ties = time, time == best_time and best.ties + 1 or 1
        if best.ties == 1 or random(best.ties) == 1 then best.part, best.leaf = first + at - 1, leaf end
      end
      if time < due then due = time end
    end
    active = active or op ~= nil or leaf.active
  end
  best.time, refreshed.due, refreshed.expires, refreshed.active = best_time, due, expires, active
  return refreshed
end

-- Visits the parts in order, refreshes expired answers, and stores the earliest operation in `best`, breaking ties at
-- random. Skips subtrees that have neither. Returns the node with the refreshed answers.
function Parts:search(node, span, first, ctx, best)
  if span == 1 then return self:search_leaves(node, first, ctx, best) end
  local refreshed, now, due, expires, active = node, ctx.now, NEVER, NEVER, false
  for at = 1, #node do
    local child = node[at]
    if (child.expires or now) <= now or (child.due <= best.time and child.due < NEVER) then
      child = self:search(child, span // WIDTH, first + (at - 1) * span, ctx, best)
      if child ~= node[at] and refreshed == node then refreshed = self:writable(node) end
      refreshed[at] = child
    end
    if child.due < due then due = child.due end
    if child.expires < expires then expires = child.expires end
    active = active or child.active
  end
  refreshed.due, refreshed.expires, refreshed.active = due, expires, active
  return refreshed
end

function Parts:ask(ctx)
  local best = { time = NEVER, ties = 0, part = false, leaf = false }
  local tree = self:search(self.tree, self.layout.span, 1, ctx, best)
  if best.leaf and best.time <= tree.expires then return best.leaf.op, self:with_part(best.part, best.leaf.rest) end
  if not tree.active then return nil end
  return PENDING, self, tree.expires < NEVER and tree.expires or nil
end

function Parts:update(ctx, event)
  local i, span = self.layout.part_of[event.client], self.layout.span
  if not i then return self end
  local leaf = leaf_at(self.tree, span, i - 1)
  local g = update(leaf.g, ctx, event)
  if g ~= leaf.g then return self:with_part(i, g) end
  if leaf.expires then set_leaf(self.tree, span, i - 1, { g = g }) end
  return self
end

function Parts:schedules(deadline, list)
  for i = 1, #self.layout.lists do internal.schedules(leaf_at(self.tree, self.layout.span, i - 1).g, deadline, list) end
end

-- Creates the parts when it is first asked, because only then are the clients known.
local LazyParts = class()

local function lazy_parts(make_parts)
  return wrap(LazyParts, nil, make_parts)
end

function LazyParts:ask(ctx)
  return self.config(ctx.clients, self):ask(ctx)
end

--| @function gen.reserve(...) -> Generator [generators/generator-clients]
--| Divides the clients among generators. In `gen.reserve(2, a, 3, b, rest)`, the first two clients run a, the next
--| three run b, and all others run `rest`, which is optional.
--| @arg ... integer|Generator -- numbers of clients, each followed by its generator
--| @example gen.reserve(2, { f = "write", key = "x", value = 1 }, gen.rate(50, gen.repeated { f = "read", key = "x" }))
function gen.reserve(...)
  local arguments = table.pack(...)
  for i = 1, arguments.n - 1, 2 do count_arg(arguments[i], "gen.reserve") end
  return lazy_parts(function(clients, self)
    local lists, gens, first = {}, {}, 1
    for i = 1, arguments.n - 1, 2 do
      local last = first + arguments[i] - 1
      if last > #clients then
        core.fail("gen.reserve: " .. last .. " clients are needed, but there are only " .. #clients, self)
      end
      lists[#lists + 1] = table.move(clients, first, last, 1, {})
      gens[#lists] = arguments[i + 1]
      first = last + 1
    end
    if arguments.n % 2 == 1 then
      lists[#lists + 1] = table.move(clients, first, #clients, 1, {})
      gens[#lists] = arguments[arguments.n]
    end
    return parts(lists, gens)
  end)
end

-- For the library: like reserve(n, g, rest), but the regions give the n clients in turn, so that none loses all.
function internal.reserve_evenly(n, g, rest)
  return lazy_parts(function(clients)
    local sorted, rank, counts = internal.copy_list(clients), {}, {}
    for _, client in ipairs(clients) do
      local region = core.region_of_client(client)
      counts[region] = (counts[region] or 0) + 1
      rank[client] = counts[region]
    end
    table.sort(sorted, function(a, b) return rank[a] < rank[b] or (rank[a] == rank[b] and a < b) end)
    return gen.reserve(n, g, rest).config(sorted)
  end)
end

--| @function gen.each_client(g) -> Generator
--| Gives each client its own copy of g.
--| @arg g Generator -- the generator
--| @example gen.each_client { f = "read", key = "x" }
function gen.each_client(g)
  return lazy_parts(function(clients)
    local lists, gens = {}, {}
    for i, client in ipairs(clients) do lists[i], gens[i] = { client }, g end
    return parts(lists, gens)
  end)
end

local function key_at(keys, i)
  if type(keys) == "function" then return keys(i) end
  if type(keys) == "number" then return i <= keys and "k" .. (i - 1) or nil end
  return keys[i]
end

local function keys_arg(keys, what)
  if type(keys) ~= "table" and type(keys) ~= "function" and math.type(keys) ~= "integer" then
    core.fail(what .. ": the keys must be a list, a number or a function(i), not a " .. type(keys))
  end
  return keys
end

-- Sets the key of each operation of g.
local Keyed = class()

function Keyed:pass(op, rest)
  if not op.log then op.key = self.config end
  return op, with_inner(self, rest)
end

local function with_key(key, f)
  return wrap(Keyed, f(key), key)
end

--| @function gen.sequential_keys(keys, f) -> Generator
--| Runs the generator `f(key)` for one key after the other, and sets the key of its operations.
--| @arg keys any[]|integer|(fun(i: integer): any) -- a list, a count (for `"k0"`, `"k1"` and so on), or a function that
--|   returns nil after the last key
--| @arg f fun(key: any): Generator -- returns the generator for a key
--| @example gen.sequential_keys(3, function() return { { f = "write", value = 1 }, { f = "read" } } end)
local SequentialKeys = class()

function gen.sequential_keys(keys, f)
  function_arg(f, "gen.sequential_keys")
  keys_arg(keys, "gen.sequential_keys")
  return wrap(SequentialKeys, nil, { keys = keys, f = f }, 1)
end

function SequentialKeys:ask(ctx)
  local head, n = self.g, self.state
  for _ = 1, EMPTY_STEPS_MAX do
    if head == nil then
      local key = key_at(self.config.keys, n)
      if key == nil then return nil end
      head, n = with_key(key, self.config.f), n + 1
    end
    local op, rest, wake = ask(head, ctx)
    if op then return op, wrap(SequentialKeys, rest, self.config, n), wake end
    head = nil
  end
  core.fail("gen.sequential_keys: the generators of the keys have no operations", self.config.f)
end

--| @function gen.concurrent_keys(n, keys, f) -> Generator
--| Divides the clients into groups. Each group runs `f(key)` on its own key, and then takes the next key. This limits
--| the concurrency on each key, so that its history is cheap to check.
--| @arg n integer -- the number of clients in a group
--| @arg keys any[]|integer|(fun(i: integer): any) -- as for `gen.sequential_keys`
--| @arg f fun(key: any): Generator -- returns the generator for a key
--| @example gen.concurrent_keys(2, 20, function() return { { f = "write", value = 1 }, { f = "read" } } end)
function gen.concurrent_keys(n, keys, f)
  if count_arg(n, "gen.concurrent_keys") == 0 then core.fail("gen.concurrent_keys: a key needs a client or more") end
  function_arg(f, "gen.concurrent_keys")
  keys_arg(keys, "gen.concurrent_keys")
  return lazy_parts(function(clients)
    local lists = {}
    for i = 1, #clients // n do lists[i] = table.move(clients, (i - 1) * n + 1, i * n, 1, {}) end
    if #lists == 0 then
      core.fail("gen.concurrent_keys: " .. n .. " clients per key are needed, but there are only " .. #clients, f)
    end
    return parts(lists, {}, function(next_key)
      local key = key_at(keys, next_key)
      if key == nil then return nil end
      return with_key(key, f), next_key + 1
    end, 1)
  end)
end

return gen
