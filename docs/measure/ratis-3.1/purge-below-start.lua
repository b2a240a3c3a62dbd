-- harrow: --seed 1
-- RATIS-2186: a follower installs a snapshot, and soon takes its own. The entries that it should keep then begin
-- before its log does.
local function large_write() return { f = "write", key = "x", value = ("v"):rep(1500) .. random(1000000) } end
return {
  nodes = 3, time = 6, settle = 6, min_ops = 1,
  cluster = { processors = 1 },
  settings = { kept_entries = "20" },
  workload = generator { clients = 3,
    gen.phases(gen.limit(20, gen.delay(0.03, large_write)), gen.sleep(3), gen.limit(4, gen.delay(0.03, large_write))) },
  nemesis = function(cluster)
    local follower = cluster:pick("follower")[1]
    cluster:kill(follower)
    sleep(1.5)
    cluster:upkeep("snapshot", "leader")
    cluster:start_node(follower)
    sleep(3.5)
    cluster:upkeep("snapshot", follower)
  end,
}
