-- How Wireshark shows the messages of Zab. See add_table in targets/node/dissector.lua.

local zab_states = { [0] = "looking", "following", "leading" }
add_fields({
  zab_state = ProtoField.uint8("harrow.zab.state", "State", base.DEC, zab_states),
  zab_last_epoch = ProtoField.uint64("harrow.zab.last_epoch", "Epoch of the last zxid"),
  zab_zxid_epoch = ProtoField.uint64("harrow.zab.zxid_epoch", "Epoch of the zxid"),
  zab_failures = ProtoField.uint64("harrow.zab.failures", "Failures as leader"),
  zab_echo = ProtoField.uint64("harrow.zab.echo", "Echoed clock"),
  zab_answers = ProtoField.uint64("harrow.zab.answered", "Answered"),
})

messages.zab = {
  header = "U64(accepted_epoch)",
  entry = { "zab_zxid_epoch" },
  names = {
    ["history.current_epoch"] = "current_epoch", ["history.last.epoch"] = "last_epoch",
    ["history.last.index"] = "last_index", ["zxid.epoch"] = "zxid_epoch", ["zxid.index"] = "index",
    ["batch.prev_term"] = "zxid_epoch", ["batch.prev_index"] = "index", ["batch.count"] = "entries",
    clock_ns = "clock", echo_ns = "echo", answered = "answers",
  },
  read = {
    state = function(c, field) return " " .. (zab_states[c:u8(field)] or "?") end,
    vote = function(c, field) return ", votes for " .. c:node(field) end,
  },
}
