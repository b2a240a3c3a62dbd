-- No fault. An early compaction names revision 0, and the periodic check for corruption then stops all writes.
return {
  nodes = 3, time = 5, settle = 5, min_ops = 1,
  settings = { check_interval = "1s" },
  workload = watch { clients = 2, watchers = 1, rate = 10, compact = 0.2 },
}
