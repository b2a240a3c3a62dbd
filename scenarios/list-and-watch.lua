-- As Kubernetes' controllers do, three clients list all keys and then watch them from the revision of the list. They
-- list again if the changes are gone, and now and then without a reason. The other clients put and remove keys.
local written = 0

local function writer()
  written = written + 1
  if random(5) == 1 then return { f = "remove", key = "k" .. random(8) } end
  return { f = "put", key = "k" .. random(8), value = written }
end

local watcher = gen.react(function(event)
  local last = event and event.result
  if not last or last[1] == "compacted" or random(5) == 1 then return { f = "list", key = "" } end
  return { f = "watch", key = "", value = last[1] + 1 }
end)

local function has_changes(watch) return watch.result[1] ~= "compacted" and #watch.result[2] > 0 end

return {
  doc = "Lists and watches agree with the changes, while nodes are cut off; for Kubernetes.",
  needs = "watch",
  nodes = 3,
  time = 15,
  min_ops = 50,
  workload = generator {
    ordered = true,
    clients = 6,
    checks = { "watch" },
    gen.reserve(3, gen.each_client(gen.delay(0.1, watcher)), gen.rate(param("rate", 20), writer)),
  },
  nemesis = every { fault = partition.one("random"), min = 1, max = 3, duration = { 1, 3 } },
  checks = { check("watch"), progress { f = "watch", when = has_changes, each_process = true, within = 12 } },
}
