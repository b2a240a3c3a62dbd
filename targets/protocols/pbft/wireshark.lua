-- How Wireshark shows the messages of PBFT. See add_table in targets/node/dissector.lua.

f.pbft_view = f.term

messages.pbft = {
  header = "U64(view)",
  words = { "last", "active", "suspects" },
  names = { sequence = "index" },
}
for name in ("executed low top offer offer_digest restoring stamp echo reports period"):gmatch("%S+") do
  messages.pbft.names["status." .. name] = name
end
