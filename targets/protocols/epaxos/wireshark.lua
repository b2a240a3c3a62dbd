-- How Wireshark shows the messages of EPaxos. See add_table in targets/node/dissector.lua.

add_fields({
  epaxos_replica = ProtoField.uint8("harrow.epaxos.replica", "Led by"),
  epaxos_number = ProtoField.uint32("harrow.epaxos.number", "Number"),
  epaxos_seq = ProtoField.uint64("harrow.epaxos.seq", "Seq"),
  epaxos_dependency = ProtoField.uint32("harrow.epaxos.dependency", "Depends up to"),
  epaxos_weak = ProtoField.uint32("harrow.epaxos.weak", "Depends weakly up to"),
  epaxos_vector = ProtoField.uint32("harrow.epaxos.executed", "Executed up to"),
  epaxos_floor = ProtoField.uint32("harrow.epaxos.floor", "Floor"),
  epaxos_leaders = ProtoField.uint16("harrow.epaxos.leaders", "Leaders of conflicts", base.HEX),
  epaxos_status = ProtoField.uint8("harrow.epaxos.status", "Status"),
})

-- By type: the size of a field without its numbers for each node, and without its data.
local epaxos_sizes = { U8 = 1, U16 = 2, U32 = 4, U64 = 8, ID = 5, ATTRIBUTES = 8, COMMAND = 1 }

-- The number of nodes is the one with which the message ends where it does.
local function epaxos_nodes(c, has_weak)
  for nodes = 1, 15 do
    local size, data = c.at + (has_weak and 4 * nodes or 0), false
    for _, part in ipairs(c.layout) do
      local per_node = part.type == "ATTRIBUTES" or part.type == "PER_NODE"
      size = size + (epaxos_sizes[part.type] or 0) + (per_node and 4 * nodes or 0)
      data = part.type == "COMMAND" or part.type == "BYTES"
    end
    local length = c.range:len()
    local fits = data and size + 4 <= length
    if size == length or (fits and size + 4 + c.range(size, 4):le_uint() == length) then return nodes end
  end
  error("the length of the message does not match any cluster size", 0)
end

local function epaxos_per_node(c, field)
  local values = {}
  for i = 1, c.nodes do values[i] = c:u32(field) end
  return table.concat(values, " ")
end

local function epaxos_ballot(c, field, name)
  local ballot = c:u32(field)
  return " " .. name .. " " .. math.floor(ballot / 16) .. ".n" .. (ballot % 16 + 1)
end

messages.epaxos = {
  words = { "unchanged", "refused" },
  header = "WEAK(weak)",
  read = {
    WEAK = function(c, field)
      c.nodes = epaxos_nodes(c, c.flags >= 128)
      if c.flags >= 128 then return epaxos_per_node(c, field) and " weak" end
    end,
    ID = function(c) return " " .. (c:u8(f.epaxos_replica) + 1) .. "." .. c:u32(f.epaxos_number) end,
    ATTRIBUTES = function(c)
      local seq = c:u64(f.epaxos_seq)
      epaxos_per_node(c, f.epaxos_dependency)
      return " seq " .. tostring(seq)
    end,
    COMMAND = function(c)
      local kind, command = c:u8(f.entry_kind), c:bytes(f.data)
      return ", " .. (kind == 0 and command and kv_command(cursor(command, c.tree)) or entry_kinds[kind] or "?")
    end,
    vector = function(c, field) return " executed " .. epaxos_per_node(c, field) end,
    floor = function(c, field) epaxos_per_node(c, field) end,
    ballot = epaxos_ballot,
    accepted = epaxos_ballot,
  },
}
