-- A Wireshark dissector of harrow's wire protocol (targets/node/wire.h): frames over TCP, and the commands and results
-- of the store (targets/kv/codec.c). The build appends the files wireshark.lua and messages.def of each protocol.
-- Checksums are shown, not verified. It decodes the usual ports of harrow, and other ports where a segment starts with
-- the magic number:
--
--     wireshark -X lua_script:build/wireshark.lua capture.pcap
--
-- Which protocol the nodes speak stands in the HELLO of a connection. Of one whose HELLO is not in the capture it is
-- the preference harrow.protocol (-o harrow.protocol:epaxos), else raft.

local harrow = Proto("harrow", "harrow wire protocol")

local MAGIC = "hrw1"
local HEADER = 16
local PAYLOAD_MAX = 2 * 1024 * 1024
local NODE_NONE = 255

local types = { "HELLO", "MESSAGE", "REQUEST", "REPLY", "STATUS", "ASK", "TRANSFER", "MEMBERS", "CHANGE", "IDENTITY" }
local entry_kinds = { [0] = "command", "noop", "configuration" }
local statuses = { [0] = "ok", "not leader", "busy", "unknown", "refused", "given up" }
local roles = { [0] = "follower", "candidate", "leader", "peer" }
-- The build writes the table `operations` above this file, from base/cluster/operations.def and
-- targets/kv/primitives.def: by code, { name, argument }.
local op_kinds = {}
for code, operation in pairs(operations) do op_kinds[code] = operation[1] end
local value_kinds = { [0] = "absent", "bytes", "counter", "list", "rows" }
local compared, comparisons = { [0] = "value", "version", "created", "changed", "lease" }, { [0] = "=", "!=", "<", ">" }
local results = {
  [0] = "ok", "cas mismatch", "wrong type", "too large", "no session", "stale", "bad command", "no lease",
  "unsupported", "compacted", "lease exists",
}

-- Fields by name. Filters call them harrow.NAME.
local f = {}
local function add_fields(more)
  local list = {}
  for name, field in pairs(more) do
    f[name] = field
    list[#list + 1] = field
  end
  harrow.fields = list
end
add_fields({
  type = ProtoField.uint8("harrow.type", "Type", base.DEC, types),
  check = ProtoField.uint24("harrow.check", "Header check", base.HEX),
  size = ProtoField.uint32("harrow.size", "Payload size"),
  checksum = ProtoField.uint32("harrow.checksum", "Checksum", base.HEX),
  cluster = ProtoField.uint64("harrow.cluster", "Cluster", base.HEX),
  from = ProtoField.uint8("harrow.from", "From"),
  to = ProtoField.uint8("harrow.to", "To"),
  members = ProtoField.bytes("harrow.members", "Members"),
  token = ProtoField.uint64("harrow.token", "Token", base.HEX),
  status = ProtoField.uint8("harrow.status", "Status", base.DEC, statuses),
  leader = ProtoField.uint8("harrow.leader", "Leader"),
  node = ProtoField.uint8("harrow.node", "Node"),
  role = ProtoField.uint8("harrow.role", "Role", base.DEC, roles),
  serving = ProtoField.uint8("harrow.serving", "Serving"),
  commit = ProtoField.uint64("harrow.commit", "Commit"),
  applied = ProtoField.uint64("harrow.applied", "Applied"),
  last_index = ProtoField.uint64("harrow.last_index", "Last index"),
  state_hash = ProtoField.uint64("harrow.state_hash", "State hash", base.HEX),
  fast_commits = ProtoField.uint64("harrow.fast_commits", "Fast commits"),
  slow_commits = ProtoField.uint64("harrow.slow_commits", "Slow commits"),
  reason = ProtoField.string("harrow.reason", "Reason"),
  term = ProtoField.uint64("harrow.term", "Term"),
  index = ProtoField.uint64("harrow.index", "Index"),
  round = ProtoField.uint64("harrow.raft.round", "Round"),
  offset = ProtoField.uint64("harrow.raft.offset", "Offset"),
  entries = ProtoField.uint32("harrow.raft.entries", "Entries"),
  entry_kind = ProtoField.uint8("harrow.raft.entry_kind", "Entry kind", base.DEC, entry_kinds),
  data = ProtoField.bytes("harrow.data", "Data"),
  protocol = ProtoField.string("harrow.protocol", "Protocol"),
  flags = ProtoField.uint8("harrow.flags", "Flags", base.HEX),
  ballot = ProtoField.uint64("harrow.ballot", "Ballot"),
  slot = ProtoField.uint64("harrow.slot", "Slot"),
  accepted = ProtoField.uint64("harrow.accepted", "Accepted at"),
  session = ProtoField.uint64("harrow.kv.session", "Session"),
  sequence = ProtoField.uint64("harrow.kv.sequence", "Sequence"),
  op = ProtoField.uint8("harrow.kv.op", "Operation", base.DEC, op_kinds),
  key = ProtoField.string("harrow.kv.key", "Key"),
  value_kind = ProtoField.uint8("harrow.kv.value_kind", "Value", base.DEC, value_kinds),
  value = ProtoField.bytes("harrow.kv.value", "Bytes"),
  counter = ProtoField.int64("harrow.kv.counter", "Number"),
  result = ProtoField.uint8("harrow.kv.result", "Result", base.DEC, results),
  failed_at = ProtoField.uint8("harrow.kv.failed_at", "Failed at"),
  revision = ProtoField.uint64("harrow.kv.revision", "Revision"),
  created = ProtoField.uint64("harrow.kv.created", "Created in revision"),
  version = ProtoField.uint64("harrow.kv.version", "Version"),
  lease = ProtoField.uint64("harrow.kv.lease", "Lease", base.HEX),
})
local shared_fields = {} -- those above, without the ones that protocols add
for name, field in pairs(f) do shared_fields[name] = field end

local malformed = ProtoExpert.new("harrow.malformed", "Malformed", expert.group.MALFORMED, expert.severity.ERROR)
harrow.experts = { malformed }

-- A cursor over a part of the packet: each call shows a field and moves on. Reading past the end stops the payload by
-- an error, which `guarded` below turns into an expert note.
local Cursor = {}
Cursor.__index = Cursor

local function cursor(range, tree) return setmetatable({ range = range, at = 0, tree = tree }, Cursor) end

function Cursor:left() return self.range:len() - self.at end

function Cursor:take(size)
  if size > self:left() then error("the payload is too short", 0) end
  local part = size > 0 and self.range(self.at, size) or nil
  self.at = self.at + size
  return part
end

for name, size in pairs({ u8 = 1, u16 = 2, u32 = 4, u64 = 8 }) do
  Cursor[name] = function(self, field, tree)
    local part = self:take(size)
    if field then (tree or self.tree):add_le(field, part) end
    return size == 8 and part:le_uint64() or part:le_uint()
  end
end

function Cursor:bytes(field, tree)
  local size = self:u32()
  local part = self:take(size)
  if part and field then (tree or self.tree):add(field, part) end
  return part, size
end

local function node_name(node)
  return node == NODE_NONE and "none" or "n" .. (node + 1)
end

function Cursor:node(field)
  local part = self:take(1)
  self.tree:add(field, part):append_text(" (" .. node_name(part:uint()) .. ")")
  return node_name(part:uint())
end

-- The store's commands and results.

local kv_value

-- A key as a range or a list of changes has it.
local function kv_row(c, parent)
  local key = c:take(c:u8())
  local tree = parent:add(harrow, c.range(c.at, 8), "Row: " .. (key and key:string() or ""))
  if key then tree:add(f.key, key) end
  for _, name in ipairs({ "revision", "created", "version", "lease" }) do c:u64(f[name], tree) end
  kv_value(c, tree)
end

-- Returns the number, if it is one.
function kv_value(c, tree)
  local kind = c:u8(f.value_kind, tree)
  if kind == 1 then
    c:bytes(f.value, tree)
  elseif kind == 2 then
    return c:u64(f.counter, tree)
  elseif kind == 3 then
    local list = c:bytes()
    for at = 0, (list and list:len() or 0) - 8, 8 do tree:add_le(f.counter, list(at, 8)) end
  elseif kind == 4 then
    local rows = c:bytes()
    local inner = rows and cursor(rows, tree)
    while inner and inner:left() > 0 do kv_row(inner, tree) end
  end
end

local function kv_op(c)
  local part = c:take(1)
  local kind = part:uint()
  local tree = c.tree:add(harrow, part, "Operation")
  tree:add(f.op, part)
  local key = c:take(c:u16())
  local name = key and key:string() or ""
  if key then tree:add(f.key, key) end
  local argument = operations[kind] and operations[kind][2]
  local number
  if argument == "PAIR" then kv_value(c, tree) end
  if argument == "PAIR" or argument == "VALUE" then number = kv_value(c, tree) end
  if argument == "INTEGER" then c:u64(f.counter, tree) end
  local text = (op_kinds[kind] or "?") .. " " .. name
  if op_kinds[kind] == "compare" and number then
    local how = number:tonumber()
    text = text .. " " .. (compared[math.floor(how / 4)] or "?") .. " " .. comparisons[how % 4]
  end
  tree:append_text(": " .. text)
  return text
end

local function kv_command(c)
  c:u64(f.session)
  c:u64(f.sequence)
  local ops = {}
  for i = 1, c:u8() do ops[i] = kv_op(c) end
  return #ops > 0 and table.concat(ops, ", ") or "open a session"
end

local function kv_result(c)
  local status = c:u8(f.result)
  c:u8(f.failed_at)
  c:u64(f.revision)
  c:u64(f.session)
  for _ = 1, c:u8() do kv_value(c, c.tree) end
  return results[status] or "?"
end

-- Messages of the nodes: each targets/protocols/NAME/wireshark.lua adds a function messages.NAME(cursor), which shows a
-- message and returns its line for the list of packets. If the protocol has a messages.def, add_table makes it.
local messages = {}

-- For a protocol without a messages.def: the beginning of a message. Returns its kind, its flags, and its layout.
local function begin(c, kinds, layouts)
  local kind, flags = c:u8(kinds), c:u8(f.flags)
  return kind, flags, layouts[kind] or error("a message of an unknown kind", 0)
end

-- Ballots hold the number of a node in their last four bits.
local function ballot_name(ballot) return tostring(ballot:rshift(4)) .. ".n" .. (ballot:band(15):tonumber() + 1) end

local function number(c, field, name)
  local value = c:u64(field)
  return " " .. name .. " " .. ((name == "ballot" or name == "accepted") and ballot_name(value) or tostring(value))
end

-- Shows the 64-bit fields with these names. Returns their texts for the list.
local function numbers(c, names)
  local text = ""
  for _, name in ipairs(names) do text = text .. number(c, f[name], name) end
  return text
end

-- Three sets of nodes with these titles, followed by the id of each node.
local function member_sets(c, titles)
  local start, words, named = c.at, {}, {}
  for _, title in ipairs(titles) do
    local mask, names = c:take(2):le_uint(), {}
    for place = 0, 14 do
      if math.floor(mask / 2 ^ place) % 2 == 1 then
        names[#names + 1] = "n" .. place + 1
        named[place] = true
      end
    end
    if #names > 0 then words[#words + 1] = title .. " " .. table.concat(names, " ") end
  end
  for _ in pairs(named) do c:take(12) end
  c.tree:add(f.members, c.range(start, c.at - start))
  return table.concat(words, ", ")
end

local function show_configuration(range, tree)
  return member_sets(cursor(range, tree), { "voters", "outgoing", "learners" })
end

-- The entries in the data of a message: the numbers in `layout`, a kind and a payload each. `show` shows the payload of
-- a command. Returns their texts for the list.
local function show_entries(c, count, layout, show)
  local data = c:bytes()
  if not data then return "" end
  local inner, texts = cursor(data, c.tree), ""
  for i = 1, count do
    local tree = c.tree:add(harrow, data(inner.at, 1), "Entry " .. i)
    inner.tree = tree
    numbers(inner, layout)
    local kind = inner:u8(f.entry_kind)
    local payload = inner:bytes(f.data)
    local text = kind == 0 and payload and show(payload, tree) or entry_kinds[kind] or "?"
    if kind == 2 and payload then text = text .. " (" .. show_configuration(payload, tree) .. ")" end
    tree:append_text(": " .. text)
    texts = texts .. ", " .. text
  end
  return texts
end

local function show_command(range, tree) return kv_command(cursor(range, tree)) end

-- By the types of targets/protocols/messages.h: shows a field, and may return its text for the list.
local read_field = {
  U8 = function(c, field) c:u8(field) end,
  U16 = function(c, field) c:u16(field) end,
  U32 = function(c, field, name) return " " .. name .. " " .. c:u32(field) end,
  U64 = number,
  BYTES = function(c) c:bytes(f.data) end,
  COUNT = function(c, field, name)
    c.count = c:u32(field)
    return ", " .. c.count .. " " .. name
  end,
  ENTRIES = function(c)
    local entry = c.style.entry or {}
    return show_entries(c, c.count, entry[c.kind] or entry, c.style.command or show_command)
  end,
}

-- A name stands for the field f.PROTOCOL_NAME, or else a shared one. A number that has neither gets a new field.
local function field_of(protocol, type, name)
  local key, bits = protocol .. "_" .. name, type:match("^U(%d+)$")
  if bits and not f[key] and not shared_fields[name] then
    local label = name:gsub("_", " "):gsub("^.", string.upper)
    add_fields({ [key] = ProtoField["uint" .. bits]("harrow." .. protocol .. "." .. name, label) })
  end
  return f[key] or shared_fields[name]
end

-- These types differ from their encoding only for a node that lies.
local encodings = { CHECKSUM = "U64", REQUESTS = "BYTES", BATCH = "BYTES" }

local function parse_fields(protocol, style, kind, text)
  local parts, names, read = {}, style.names or {}, style.read or {}
  for declared, member in text:gmatch("(%u[%u%d_]*)%(([%w_.]+)%)") do
    local type = encodings[declared] or declared
    local name = names[kind .. " " .. member] or names[member] or member
    local field, reader = field_of(protocol, type, name), read[name] or read[type] or read_field[type]
    parts[#parts + 1] = { type = type, name = name, field = field, read = reader }
  end
  return parts
end

local function show_fields(c, parts)
  local text = ""
  for _, part in ipairs(parts) do text = text .. (part.read(c, part.field, part.name) or "") end
  return text
end

-- Makes messages.PROTOCOL from the text of its messages.def. The build adds a call for each such file. Until then,
-- messages.PROTOCOL is a table of options:
--   header   the fields between the flags and those of the kind, written as in messages.def
--   flags    the fields that show the byte of flags
--   words    by the position of a flag, from 1: its word in the list of packets
--   entry    the names of the numbers before each entry's kind, or such lists by the kind of message
--   command  shows the payload of an entry that holds a command
--   names    other names for kinds, for members, and for the member of one kind, as in "KIND member"
--   read     by name or type: functions like those of read_field
local function add_table(protocol, text) -- luacheck: ignore 211
  local style, kinds, layouts = messages[protocol] or {}, {}, {}
  for row in text:gmatch("\nMESSAGE(%b())") do
    local code, kind = row:match("(%d+),%s*%w+_([%w_]+)")
    kinds[tonumber(code)] = style.names and style.names[kind] or kind
    layouts[tonumber(code)] = parse_fields(protocol, style, kind, row)
  end
  local header = parse_fields(protocol, style, "", style.header or "")
  local kind_field = ProtoField.uint8("harrow." .. protocol .. ".kind", "Kind", base.DEC, kinds)
  add_fields({ [protocol .. "_kind"] = kind_field })
  messages[protocol] = function(c)
    local code, flags = c:u8(kind_field), c:take(1)
    for _, field in ipairs(style.flags or { f.flags }) do c.tree:add(field, flags) end
    c.layout = layouts[code] or error("a message of an unknown kind", 0)
    c.style, c.kind, c.flags = style, kinds[code], flags:uint()
    local line = c.kind .. show_fields(c, header) .. show_fields(c, c.layout)
    for position = 1, 8 do
      local word = style.words and style.words[position]
      if word and math.floor(c.flags / 2 ^ (position - 1)) % 2 == 1 then line = line .. " " .. word end
    end
    return line
  end
end

harrow.prefs.protocol = Pref.string("Protocol", "raft", "Protocol to assume if a connection's HELLO was not captured")

local stream_of = Field.new("tcp.stream")
local protocol_of = {} -- by stream, as its HELLO says

function harrow.init() protocol_of = {} end

local function stream()
  local found = stream_of()
  return found and found.value
end

-- Payloads, by the frame's type. Each returns what the packet list shows.

local function protocol_name(c)
  local part = c:take(c:left())
  c.tree:add(f.protocol, part)
  protocol_of[stream() or 0] = part:string():match("[^:]*") -- without its settings
  return part:string()
end

local function greeting(c)
  c:u64(f.cluster)
  return "from " .. c:node(f.from) .. " to " .. c:node(f.to)
end

local function members_frame(c)
  local text = greeting(c)
  c:take(17) -- the receiver's incarnation, the sender's id, and flags
  c:u64(f.index)
  text = text .. ", " .. member_sets(c, { "voters", "outgoing", "learners" })
  c:take(4)
  return text .. ", " .. protocol_name(c)
end

local payloads = {
  [1] = function(c)
    local from_node = c:left() >= 10 and c.range(8, 1):uint() ~= NODE_NONE
    if from_node and c.range(9, 1):uint() == NODE_NONE then return members_frame(c) end
    local text = greeting(c)
    if c:left() == 1 and not from_node then return c:take(1) and text .. ", a visitor" end
    return c:left() == 0 and text or text .. ", " .. protocol_name(c)
  end,
  [2] = function(c)
    local read = messages[protocol_of[stream() or 0] or harrow.prefs.protocol]
    if not read then error("a message of an unknown protocol", 0) end
    return read(c)
  end,
  [3] = function(c)
    c:u64(f.token)
    return kv_command(c)
  end,
  [4] = function(c)
    c:u64(f.token)
    local status = c:u8(f.status)
    local leader = c:node(f.leader)
    c:u64(f.index)
    if c:left() > 0 and status >= 4 then return (statuses[status] or "?") .. ": " .. c:take(c:left()):string() end
    if c:left() > 0 then return kv_result(c) end
    return (statuses[status] or "?") .. ", leader " .. leader
  end,
  [5] = function(c)
    local node = c:node(f.node)
    local role = c:u8(f.role)
    c:node(f.leader)
    c:u8(f.serving)
    local term = c:u64(f.term)
    for _, name in ipairs({ "commit", "applied", "last_index", "state_hash", "fast_commits", "slow_commits" }) do
      c:u64(f[name])
    end
    c:bytes(f.reason)
    return node .. " " .. (roles[role] or "?") .. " of term " .. tostring(term)
  end,
  [6] = function() return "" end,
  [7] = function(c) return "to " .. c:node(f.to) end,
  [8] = members_frame,
  [9] = function(c)
    c:u64(f.token)
    return member_sets(c, { "voters", "learners", "remove" })
  end,
  [10] = function(c)
    c:u64(f.cluster)
    c:bytes() -- the name of the cluster
    local protocol = c:bytes()
    local from = c:node(f.from)
    c:take(c:left()) -- the founders, the ids of their directories, and some options
    return from .. (protocol and ", " .. protocol:string() or "")
  end,
}

local function guarded(payload, range, tree, type)
  local c = cursor(range, tree)
  local fine, text = pcall(payload, c)
  if fine and c:left() > 0 then fine, text = false, "bytes after the payload's end" end
  if fine then return text end
  tree:add_proto_expert_info(malformed, types[type] .. ": " .. tostring(text))
  return "malformed"
end

local function frame_size(buffer, _, at)
  return HEADER + buffer(at + 8, 4):le_uint()
end

local first_of_packet -- several frames may be in one: they share the info column

local function dissect_frame(buffer, pinfo, root)
  local type, size = buffer(4, 1):uint(), buffer(8, 4):le_uint()
  local tree = root:add(harrow, buffer(0, HEADER + size), "harrow " .. (types[type] or "of an unknown type"))
  tree:add(f.type, buffer(4, 1))
  tree:add_le(f.check, buffer(5, 3))
  tree:add_le(f.size, buffer(8, 4))
  tree:add_le(f.checksum, buffer(12, 4))
  local text = ""
  if payloads[type] then
    text = size > 0 and guarded(payloads[type], buffer(HEADER, size), tree, type) or ""
  end
  tree:append_text(" " .. text)
  pinfo.cols.protocol = "harrow"
  if first_of_packet then pinfo.cols.info:clear() else pinfo.cols.info:append("; ") end
  first_of_packet = false
  pinfo.cols.info:append((types[type] or "?") .. (text ~= "" and " " or "") .. text)
  return HEADER + size
end

local function is_frame(buffer)
  return buffer:len() >= HEADER and buffer(0, 4):string() == MAGIC and buffer(8, 4):le_uint() <= PAYLOAD_MAX
end

function harrow.dissector(buffer, pinfo, root)
  first_of_packet = true
  if buffer:len() >= 4 and buffer(0, 4):string() ~= MAGIC then return 0 end
  dissect_tcp_pdus(buffer, root, HEADER, frame_size, dissect_frame)
  return buffer:len()
end

local ports = DissectorTable.get("tcp.port")
for _, port in ipairs({ 7400, 7401, 7402 }) do ports:add(port, harrow) end

harrow:register_heuristic("tcp", function(buffer, pinfo, root)
  if not is_frame(buffer) then return false end
  pinfo.conversation = harrow
  harrow.dissector(buffer, pinfo, root)
  return true
end)
