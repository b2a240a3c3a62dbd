-- The scenario of the ledger: a generator of records, and the check program Books.java.
local ACCOUNTS = 4
local last_id = 0

local function transfer()
  local from = random(ACCOUNTS)
  last_id = last_id + 1
  return { f = "transfer", value = {
    id = last_id, from = from, to = (from + random(ACCOUNTS - 1) - 1) % ACCOUNTS + 1,
    amount = json.number(("%d.%02d"):format(random(20), random(99))),
  } }
end

return {
  doc = "Transfers between a few accounts while the database crashes, and audits.",
  nodes = 1, time = 5, min_ops = 20,
  workload = generator {
    clients = 4,
    gen.any(gen.rate(40, transfer), gen.rate(1, gen.repeated { f = "audit" })),
    final = { f = "audit" },
  },
  nemesis = function(cluster)
    sleep(1 + random(20) / 10)
    cluster:during(process.kill(1), 0.5)
  end,
  checks = { check("books", { argv = { "java", "-cp", "classes", "Books" } }) },
}
