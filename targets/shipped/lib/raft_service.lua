-- Makes a whole target file for a key-value service around a consensus library. The service speaks the protocol of
-- docs/guides/test-your-raft.md. A value is stored as JSON, and an absent key as an empty text.
--
-- Users' files require this module, so its arguments and its protocol must keep working in later releases.
local common = require "lib.common"
local operations = require "lib.operations"

local PORT = 8080
local ELECTION_TIMEOUT = 0.5 -- seconds, unless the scenario sets another
local IDS_PER_INCARNATION = 100 -- more than a cluster has places

local function connect(node) return http.connect(common.url(node, PORT)) end
local connection_to = common.kept(connect) -- for what harrow asks all the time

local function key_path(key) return "/key?name=" .. http.escape(key) end

-- Returns the key's text and its value; or nil and an outcome.
local function get(connection, key)
  local status, body = connection:get(key_path(key))
  if status ~= 200 then return nil, retry(body) end
  return body, body ~= "" and json.unpack(body) or nil
end

-- Returns the outcome; or nil if the key's text is not `old`.
local function put(connection, key, value, old)
  local path = key_path(key) .. (old and "&old=" .. http.escape(old) or "")
  local status, body, sent = connection:put(path, value == nil and "" or json.pack(value))
  if status == 200 then return ok(nil) end
  if status == 412 then return nil end
  if status == 503 then return retry(body) end
  return (status or sent) and info(body) or fail(body)
end

local function ask(node, path)
  local status, body = connection_to(node):get(path)
  return status == 200 and json.decode(body) or nil
end

local function post(node, path)
  local status, body, sent = connect(node):post(path, "")
  if status == 200 then return ok(nil) end
  if status == 404 then return fail("the service lacks POST " .. path:match("[^?]*") .. "; build it again") end
  return (status == 503 or not (status or sent)) and retry(body) or info(body)
end

-- Libraries do not let a removed member return under its old id.
local function id_of(node) return node.id + IDS_PER_INCARNATION * node.incarnation end

local function election_timeout(cluster) return cluster.election_timeout or ELECTION_TIMEOUT end

-- A path may begin a word, or follow an option or another path, as in --config=./x and -cp ./a:../b.
local function with_absolute_paths(word, here)
  local function resolve(before, dots) return before .. here .. (dots == "./" and "/" or "/../") end
  return ("=" .. word):gsub("([=:,])(%.%.?/)", resolve):sub(2)
end

local function start(command, cluster, node)
  local argv, peers = {}, {}
  for i, word in ipairs(command) do argv[i] = with_absolute_paths(word, cluster.here) end
  for i, peer in ipairs(node.joins and {} or cluster.nodes) do peers[i] = peer.id .. "=" .. peer.address end

  local env = { ADDRESS = node.address, ID = tostring(id_of(node)), PEERS = table.concat(peers, ","),
    ELECTION_MS = ("%.0f"):format(1000 * election_timeout(cluster)) }
  for name, value in pairs(cluster.settings) do env[name:upper()] = tostring(value) end
  return { argv = argv, env = env }
end

-- A service may also name a node by its id.
local function number_of(cluster, name)
  local id = math.tointeger(tonumber(name))
  return common.id_at(cluster.places, name) or id and id > 0 and id % IDS_PER_INCARNATION or nil
end

local function by_number(cluster, indices)
  if type(indices) ~= "table" then return nil end
  local result = {}
  for name, index in pairs(indices) do
    local number = number_of(cluster, name)
    if number then result[number] = index end
  end
  return result
end

local function status(cluster, node)
  local state = ask(node, "/status")
  if not state then return nil end
  state.leader = number_of(cluster, state.leader)
  state.role = state.role or (state.leader == node.id and "leader" or "follower")
  state.match, state.next = by_number(cluster, state.match), by_number(cluster, state.next)
  for _, part in ipairs { state, type(state.durable) == "table" and state.durable or nil } do
    part.vote = number_of(cluster, part.vote) or part.vote
  end
  for _, nodes in pairs(type(state.members) == "table" and state.members or {}) do
    for i, name in ipairs(type(nodes) == "table" and nodes or {}) do nodes[i] = number_of(cluster, name) or name end
  end
  return state
end

-- A node hears from a leader only after it has joined.
local function readiness(state)
  if not state then return false, "nothing on port " .. PORT .. " answers GET /status with a JSON object" end
  return state.leader ~= nil, "GET /status names no `leader`"
end

local function list_members(_, node)
  local answer, list = ask(node, "/members"), {}
  if not answer then return nil end
  for i, member in ipairs(answer.members) do
    list[i] = { node = member.address, id = tostring(member.id), learner = member.learner }
  end
  return list, answer.index
end

local function join_path(node, id) return "/join?address=" .. node.address .. "&id=" .. id end

-- The fields that each word of `offers` adds.
local offers = {
  members = { list_members = list_members, starts_before_add = true,
    add_member = function(_, via, node) return post(via, join_path(node, id_of(node))) end,
    remove_member = function(_, via, _, id) return post(via, "/remove?id=" .. id) end },
  learners = {
    add_member = function(_, via, node) return post(via, join_path(node, id_of(node)) .. "&learner=true") end,
    promote_member = function(_, via, node, id) return post(via, join_path(node, id)) end },
  demotion = { demote_member = function(_, via, _, id) return post(via, "/demote?id=" .. id) end },
  transfer = { transfer = function(_, from, to)
    connection_to(from):post("/transfer?address=" .. to.address .. "&id=" .. id_of(to), "")
  end },
  snapshot = { upkeep = { snapshot = function(_, node) return post(node, "/snapshot") end } },
}
local OFFERS = { "members", "learners", "demotion", "transfer", "snapshot" } -- a later one overrides an earlier one

local function basic_fields(command)
  return {
    ports = { client = PORT, peer = 7000 },
    promises = function(settings) return { reads = settings.reads == "local" and "stale" or "linearizable" } end,
    rules = "raft",
    ids_per_incarnation = IDS_PER_INCARNATION, -- for the service's `harrow_state` lines
    failover = 5, -- several rounds of an election
    recovery = 30,
    takes_timeouts = true,
    timeouts = function(cluster) return election_timeout(cluster), election_timeout(cluster) / 10 end,
    shape = function(cluster)
      return { leaders = "one", serves = "any", serves_reads = cluster.settings.reads == "local" and "all" or "any" }
    end,

    node = function(cluster, node) return start(command, cluster, node) end,
    status = status,

    open = function(_, node) return connect(node) end,
    close = function(connection) connection:close() end,
    operations = operations.from_versions(get, put),
  }
end

local function merge(into, from)
  for key, value in pairs(from or {}) do into[key] = value end
  return into
end

-- A file that replaces `promises` keeps `catches_up`, unless it sets that to false.
local function with_catching_up(promises)
  return function(settings, size)
    local own = promises
    if type(promises) == "function" then own = promises(settings, size) end
    return type(own) == "table" and merge({ catches_up = true }, own) or own
  end
end

-- `given` has `command` and `offers`, and any fields of a target file, which replace those from here.
local function make_file(_, given)
  if type(given.command) ~= "table" and not given.node then
    error('raft_service needs the words that start a node, as in command = { "./my-kv" }', 2)
  end
  if type(given.offers or {}) ~= "table" then error('raft_service: `offers` is a list, such as { "members" }', 2) end
  local file, wanted = basic_fields(given.command), {}
  for _, word in ipairs(given.offers or {}) do
    wanted[word] = offers[word]
      or error(("raft_service: `offers` has '%s', but can have only %s"):format(word, table.concat(OFFERS, ", ")), 2)
  end
  if wanted.learners and not wanted.members or wanted.demotion and not wanted.learners then
    error("raft_service: in `offers`, learners needs members, and demotion needs learners", 2)
  end
  for _, word in ipairs(OFFERS) do merge(file, wanted[word]) end

  file.ready = function(cluster, node) return readiness(file.status(cluster, node)) end
  merge(file, given)
  file.promises = with_catching_up(file.promises)
  file.settings = merge({ reads = { "barrier", "local" }, snapshots = { 8192, vary = { 5, 50 } } }, given.settings)
  file.command, file.offers = nil, nil
  return file
end

-- A file that replaces some of the fields can send its requests with these functions.
return setmetatable({ ask = ask, post = post, connection_to = connection_to }, { __call = make_file })
