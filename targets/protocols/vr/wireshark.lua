-- How Wireshark shows the messages of Viewstamped Replication. See add_table in targets/node/dissector.lua.

add_fields({
  vr_replicas = ProtoField.uint8("harrow.vr.replicas", "Length of the crash vector"),
  vr_starts = ProtoField.uint32("harrow.vr.starts", "Starts"),
  vr_log_view = ProtoField.uint64("harrow.vr.log_view", "View of the entry"),
})
f.vr_view = f.term

local function vr_crash_vector(c, field)
  for _ = 1, c:u8(f.vr_replicas) do c:u32(field) end
end

messages.vr = {
  header = "U64(view) CRASH_VECTOR(starts)",
  entry = { "vr_log_view" },
  names = {
    ["batch.prev_index"] = "index", ["batch.prev_term"] = "log_view", ["batch.count"] = "entries",
    ["stamp.op"] = "index", ["stamp.view"] = "log_view", op = "matched", ["NEW_STATE op"] = "last_index",
    snapshot = "checkpoint",
  },
  read = { CRASH_VECTOR = vr_crash_vector },
}
