-- How Wireshark shows the messages of Multi-Paxos. See add_table in targets/node/dissector.lua.

messages.multipaxos = {
  words = { "canvass", [3] = "success" },
  header = "U64(ballot)",
  entry = { PROMISE = { "slot", "ballot" } },
}
