-- EPaxos' messages for Wireshark (message.c): kind, flags, then the parts of that kind in the order of its layout. A
-- part may hold a number for each node. The build appends this file to targets/node/dissector.lua.

local epaxos_kinds = {
  "PREACCEPT", "PREACCEPT_REPLY", "ACCEPT", "ACCEPT_REPLY", "COMMIT", "PREPARE", "PREPARE_REPLY", "TRY_PREACCEPT",
  "TRY_PREACCEPT_REPLY", "WAITING", "STATE", "FETCH", "SNAPSHOT_OFFER", "SNAPSHOT_REQUEST", "SNAPSHOT_CHUNK",
}
add_fields({
  epaxos_kind = ProtoField.uint8("harrow.epaxos.kind", "Kind", base.DEC, epaxos_kinds),
  instance_replica = ProtoField.uint8("harrow.epaxos.replica", "Led by"),
  instance_number = ProtoField.uint32("harrow.epaxos.number", "Number"),
  seq = ProtoField.uint64("harrow.epaxos.seq", "Seq"),
  dependency = ProtoField.uint32("harrow.epaxos.dependency", "Depends up to"),
  weak = ProtoField.uint32("harrow.epaxos.weak", "Depends weakly up to"),
  executed = ProtoField.uint32("harrow.epaxos.executed", "Executed up to"),
  floor = ProtoField.uint32("harrow.epaxos.floor", "Floor"),
  leaders = ProtoField.uint16("harrow.epaxos.leaders", "Leaders of conflicts", base.HEX),
  count = ProtoField.uint32("harrow.epaxos.count", "Count"),
  instance_status = ProtoField.uint8("harrow.epaxos.status", "Status"),
})

local epaxos_parts = {
  id = { size = 5 }, ballot = { size = 4 }, accepted = { size = 5 }, at = { size = 8, vectors = 1 },
  leaders = { size = 2 }, count = { size = 4 }, vector = { size = 0, vectors = 1 }, floor = { size = 0, vectors = 1 },
  index = { size = 16 }, command = { size = 1, data = true }, data = { size = 0, data = true },
  weak = { size = 0, vectors = 1 },
}
local epaxos_layouts = {
  { "id", "at", "command" }, { "id", "ballot", "at" }, { "id", "ballot", "at", "command" }, { "id", "ballot" },
  { "id", "at", "command" }, { "id", "ballot" }, { "id", "ballot", "accepted", "at", "command" },
  { "id", "ballot", "at", "command" }, { "id", "ballot", "leaders" }, { "id", "count" }, { "vector", "floor" },
  { "id", "count" }, { "index" }, { "count", "vector", "index" }, { "count", "vector", "index", "data" },
}

-- How many nodes there are: as many as make the message end where it does.
local function epaxos_nodes(range, layout)
  for nodes = 1, 15 do
    local size, data = 2, false
    for _, name in ipairs(layout) do
      local part = epaxos_parts[name]
      size = size + part.size + 4 * nodes * (part.vectors or 0)
      data = data or part.data
    end
    local fits = data and size + 4 <= range:len()
    if size == range:len() or (fits and size + 4 + range(size, 4):le_uint() == range:len()) then return nodes end
  end
  error("the length of the message does not match any cluster size", 0)
end

local function epaxos_ballot(number) return math.floor(number / 16) .. ".n" .. (number % 16 + 1) end

local read_epaxos = {
  id = function(c)
    local replica = c:u8(f.instance_replica)
    return " " .. (replica + 1) .. "." .. c:u32(f.instance_number)
  end,
  ballot = function(c) return " ballot " .. epaxos_ballot(c:u32(f.ballot)) end,
  accepted = function(c)
    c:u8(f.instance_status)
    return " accepted " .. epaxos_ballot(c:u32(f.accepted))
  end,
  at = function(c, nodes)
    local text = " seq " .. tostring(c:u64(f.seq))
    for _ = 1, nodes do c:u32(f.dependency) end
    return text
  end,
  leaders = function(c)
    c:u16(f.leaders)
    return ""
  end,
  count = function(c) return " count " .. c:u32(f.count) end,
  vector = function(c, nodes)
    local numbers_of = {}
    for i = 1, nodes do numbers_of[i] = c:u32(f.executed) end
    return " executed " .. table.concat(numbers_of, " ")
  end,
  weak = function(c, nodes)
    for _ = 1, nodes do c:u32(f.weak) end
    return " weak"
  end,
  floor = function(c, nodes)
    for _ = 1, nodes do c:u32(f.floor) end
    return ""
  end,
  index = function(c) return numbers(c, { "index", "offset" }) end,
  command = function(c)
    local kind = c:u8(f.entry_kind)
    local command = c:bytes(f.data)
    return ", " .. (kind == 0 and command and kv_command(cursor(command, c.tree)) or entry_kinds[kind] or "?")
  end,
  data = function(c)
    c:bytes(f.data)
    return ""
  end,
}

function messages.epaxos(c)
  local kind, flags, layout = begin(c, f.epaxos_kind, epaxos_layouts)
  if flags >= 128 then layout = { "weak", table.unpack(layout) } end
  local nodes, text = epaxos_nodes(c.range, layout), epaxos_kinds[kind]
  for _, name in ipairs(layout) do text = text .. read_epaxos[name](c, nodes) end
  return text .. (flags % 2 == 1 and " unchanged" or "") .. (flags % 4 >= 2 and " refused" or "")
end
