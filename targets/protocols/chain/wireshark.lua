-- How Wireshark shows the messages of chain replication. See add_table in targets/node/dissector.lua.

add_fields({
  chain_order = ProtoField.string("harrow.chain.order", "Chain"),
  chain_holders = ProtoField.uint64("harrow.chain.holders", "Holders of the lease", base.HEX),
  chain_lease_ns = ProtoField.uint64("harrow.chain.lease_ns", "Rest of the lease (ns)"),
})

local function chain_order(c, field)
  local range, names = c:take(8), {}
  for at = 0, 14 do
    local node = range:le_uint64():rshift(4 * at):band(15):tonumber()
    if node > 0 then names[#names + 1] = "n" .. node end
  end
  c.tree:add(field, range, table.concat(names, ","))
  return " chain " .. table.concat(names, ",")
end

messages.chain = {
  words = { "pre-vote", "success" },
  header = "U64(epoch)",
  entry = { "chain_epoch" },
  read = { ORDER = chain_order },
}
