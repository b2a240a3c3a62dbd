-- How Wireshark shows the messages of Raft. See add_table in targets/node/dissector.lua.

add_fields({
  pre_vote = ProtoField.bool("harrow.raft.pre_vote", "Pre-vote", 8, nil, 0x01),
  transfer = ProtoField.bool("harrow.raft.transfer", "Transfer", 8, nil, 0x02),
  success = ProtoField.bool("harrow.raft.success", "Success", 8, nil, 0x04),
  last = ProtoField.bool("harrow.raft.last", "Last", 8, nil, 0x08),
  entry_term = ProtoField.uint64("harrow.raft.entry_term", "Entry term"),
})

messages.raft = {
  flags = { f.pre_vote, f.transfer, f.success, f.last },
  words = { "pre-vote", [3] = "success" },
  header = "U64(term)",
  entry = { "entry_term" },
}
