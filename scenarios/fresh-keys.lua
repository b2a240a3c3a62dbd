-- PostgreSQL up to 12.3 missed a conflict if a row was inserted and then updated while a reader ran. Each key is
-- replaced after a few appends, so that rows are inserted all the time.
return {
  doc = "Serializable transactions on rows that were only just inserted.",
  nodes = 1,
  time = 10,
  min_ops = 100,
  workload = transactions { keys = 3, steps = 6, appends_per_key = 4, clients = 10, rate = 400 },
  checks = { check("list-append", { consistency = "serializable" }) },
}
