-- The target file of the store: how harrow starts its nodes, talks to them, and what they promise.
-- luacheck: read globals fail info json ok retry tcp
local PORT = 7001

local defects = {
  "none",
  "ack-before-sync",
  "sync-retried",
  "full-disk-ignored",
  "snapshot-unsynced",
  "rename-unsynced",
  "zeroed-tail-fatal",
  "vote-forgotten",
  "log-reset-first",
  "longest-log-wins",
  "old-term-commit",
  "commit-past-match",
  "early-read",
  "wall-clock-lease",
  "deposed-says-retry",
  "snapshot-merged",
  "snapshot-not-resent",
  "snapshot-skips-members",
  "members-not-reverted",
  "handover-never-ends",
  "stalled-link-kept",
}

local function id_of(node) return tostring(node.id + 100 * node.incarnation) end

-- Sends a request, and returns the answer's first word and its rest. A socket is used again only after an answer.
local function ask(session, ...)
  local socket, problem = session.socket, nil
  session.socket = nil
  if not socket then socket, problem = tcp.connect(session.address, PORT) end
  if not socket then return "RETRY", problem end
  local line
  line, problem = socket:send(table.concat({ ... }, "\t") .. "\n")
  if line then line, problem = socket:receive("line") end
  if not line then
    socket:close()
    return "UNKNOWN", problem
  end
  session.socket = socket
  return line:match("^(%u+) ?(.*)$")
end

local function session_with(node) return { address = node.address } end

local function outcome(word, rest)
  if word == "OK" then return ok(nil) end
  if word == "MISMATCH" then return fail("mismatch") end
  if word == "ERROR" then return fail(rest) end
  return word == "RETRY" and retry(rest) or info(rest)
end

local kept = {} -- a new connection for each status would be slow
local function query(node, request)
  kept[node.address] = kept[node.address] or session_with(node)
  local word, rest = ask(kept[node.address], request)
  return word == "OK" and json.decode(rest) or nil
end

return {
  doc = "a small replicated key-value store with Raft, in C",
  settings = { bin = "", defect = defects, snapshot_every = { 1000, vary = { 10, 50, 200 } } },
  rules = "raft",
  shape = { leaders = "one", serves = "any" }, -- followers refuse requests
  failover = 5,
  recovery = 10,
  timeouts = function() return 0.5, 0.1 end,

  logs = {
    failures = { "^FATAL" },
    moments = {
      ["it stands for election"] = "^standing for election",
      ["it votes"] = "^voting for",
      ["it is elected"] = "^elected leader",
      ["it steps down"] = "^stepping down",
      ["it transfers leadership"] = "^transferring leadership",
      ["it truncates its log"] = "^truncating the log",
      ["it takes a snapshot"] = "^taking a snapshot",
      ["it compacts its log"] = "^compacting the log",
      ["it sends a snapshot"] = "^sending a snapshot",
      ["it installs a snapshot"] = "^installing a snapshot",
    },
    change_moments = { ["it proposes a membership"] = "^proposing a membership" },
  },

  node = function(cluster, node)
    local settings = cluster.settings
    local program = settings.bin ~= "" and settings.bin or cluster.here .. "/store"
    local argv = { program, id_of(node), node.address, settings.snapshot_every, settings.defect }
    if not node.joins then
      for _, founder in ipairs(cluster.nodes) do argv[#argv + 1] = founder.id .. "=" .. founder.address end
    end
    return { argv = argv }
  end,

  ready = function(_, node) return (query(node, "STATUS") or {}).leader ~= nil end,
  status = function(_, node) return query(node, "STATUS") end,
  digest = function(_, node)
    local state = query(node, "STATUS")
    if not state then return nil, "no answer" end
    return state.hash, state.applied
  end,

  open = function(_, node)
    local socket, problem = tcp.connect(node.address, PORT)
    if not socket then return nil, problem end
    return { address = node.address, socket = socket }
  end,
  close = function(session)
    if session.socket then session.socket:close() end
  end,
  operations = {
    read = function(session, key)
      local word, text = ask(session, "GET", key)
      if word ~= "OK" then return retry(text) end
      if text == "" then return ok(nil) end
      return ok(json.unpack(text:sub(1, 1) == "," and "[" .. text:sub(2) .. "]" or text)) -- appends make a list
    end,
    write = function(session, key, value) return outcome(ask(session, "PUT", key, json.pack(value))) end,
    delete = function(session, key) return outcome(ask(session, "DELETE", key)) end,
    cas = function(session, key, expected, value)
      return outcome(ask(session, "CAS", key, expected == nil and "" or json.pack(expected), json.pack(value)))
    end,
    append = function(session, key, element) return outcome(ask(session, "APPEND", key, "," .. json.pack(element))) end,
  },

  list_members = function(_, node)
    local config = query(node, "MEMBERS")
    if not config or #config.members == 0 then return nil end
    local members = {}
    for i, member in ipairs(config.members) do
      members[i] = { node = member.address, id = member.id, learner = not member.voter }
    end
    return members, config.index
  end,
  add_member = function(_, via, node) return outcome(ask(session_with(via), "ADD", id_of(node), node.address)) end,
  promote_member = function(_, via, node) return outcome(ask(session_with(via), "PROMOTE", id_of(node))) end,
  remove_member = function(_, via, node, id) return outcome(ask(session_with(via), "REMOVE", id or id_of(node))) end,
  transfer = function(_, from, to) ask(session_with(from), "TRANSFER", id_of(to)) end,
  upkeep = { snapshot = function(_, node) return outcome(ask(session_with(node), "SNAPSHOT")) end },
}
