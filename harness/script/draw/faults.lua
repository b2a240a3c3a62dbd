-- The faults that a hunt draws for one cluster. draw.lua explains the fields that all rows have. These are for faults:
--   mild        it changes only messages and syncs that happen, so it has no effect on a node that is silenced
--   crashes     it ends what other faults can do to its node
--   focus       it needs the node "there"
--   alone       it is never a part of a combined fault
--   waits       what it waits for may never come
--   loses_data  its node needs the others to get its data back
--   lasting     its node may not count for a majority afterwards
local core = ...
local text = core.import("harness/script/draw/code.lua")
local code, either, T, name_from, present = text.code, text.either, text.timeouts, text.name_from, text.present
local tagged, leader = text.tagged, text.word "leader"
local power_loss, stall = tagged("power", "disk.power_loss"), tagged("writes", "disk.stall")
local one, some, pair, links = text.word "one", text.word "some", text.word "pair", text.word "links"
local clientside, expendable, doomed = text.word "clientside", text.word "expendable", text.word "doomed"

-- The nodes of a third-party system may send each other only datagrams, but its clients mostly have connections.
local reset_there = 'network.reset { nodes = "there", clients = true }'

-- A network fault on up to three kinds of messages, since most kinds are rarely sent.
local function on_messages(fault, fields)
  local parts = {}
  for i, name in ipairs(shuffle(message_names())) do
    if i > 3 then break end
    parts[i] = code("network.%s { %s, message = %s%s }", fault, fields, name_from { name }, i > 1 and links or "")
  end
  return code("all_of(%s)", text.joined(parts, ",\n        "))
end

-- A function that stops a process, or false if none may be used.
local function way_to_stop(d)
  local kill, pause = d:may_use "kill" and "process.kill", d:may_use "pause" and not d.avoid and "process.pause"
  local terminate = d:may_use "stop" and "process.terminate"
  return (kill or terminate or pause) and either(kill, kill, terminate, pause, pause)
end

local function on_programs(nodes, parts, stop)
  local forms = {}
  for i, name in ipairs(stop and parts.programs or {}) do
    local ids = parts.holders[name]
    local holders = either(table.unpack(ids))
    holders[#ids + 1] = "{ " .. table.concat(ids, ", ") .. " }"
    forms[i] = code("%s(%s, { program = %s })", stop, #ids == nodes and some or holders, name_from { name })
  end
  return forms
end

local function on_kinds(kinds, functions)
  local forms, who = {}, code("{ kind = %s%s }", name_from(kinds), either("", ', count = "all"'))
  for i, name in ipairs(present(functions)) do forms[i] = code("%s(%s)", name, who) end
  return forms
end

--| @term cluster-faults [commands/hunting]
--| The names that `--set faults` accepts for a target without services.
--|
--| - processes: `kill`, `stop` (SIGTERM, failed starts), `destroy`, `reboot` (repeated restarts of one node or all;
--|   third-party only), `pause`, `preempt`, `clock`, `program` (one of a node's programs), `kind` (nodes of one kind).
--| - network: `cut`, `loss`, `disorder`, `late`, `delay`, `lag`, `clog`, `wire` (corruption, resets, low bandwidth),
--|   `message` (some kinds of messages), `distant` (a node hears some peers late, and cannot reach them), `resend` (a
--|   connection ends while answers are lost or late; third-party only), `clients`.
--| - disks: `power`, `torn` (a power loss during a sync), `stall`, `disk` (errors, a full or slow disk), `unreadable`
--|   (at a restart). Also `damage`, `truncate`, `wipe` and `restore`, if the target file says that the system survives
--|   them.
--| - cluster: `absence` (the others restart while a node is cut off), `behind` (a fault hits a node that is catching
--|   up; third-party only), `transfer`, `cascade`, `moment`, `members`, and `twin` and `lie` if the target tolerates
--|   Byzantine nodes. `--set twins=N` gives N nodes a twin in every run, and `--set liars=N` makes N nodes lie, even if
--|   the target tolerates fewer.
--| @term never-generated
--| The few faults and settings that no hunt generates.
--|
--| A hunt can generate every fault, fault option, setting and procedure except these:
--|
--| - `disk.lie`, `sync_lie`: a node that loses synced data can break the guarantees of any protocol.
--| - `disk.rot`, `read_rot`: a log cannot distinguish a flipped bit in its last write from a torn write, so it drops
--|   that write.
--| - `corrupt_regardless`: a system that relies on TCP's checksum cannot detect corruption that bypasses the checksum.
--| - `filter`, `port`, `http_method`, `http_path`, `names`: they require knowing the system's ports, requests or names.
--| - `from_opener`: generated faults select links by the direction of packets, which includes these packets.
--| - `old_address`, `address`, `address_of`: most applications trust that a name leads to the right service.
--| - `stale`: a move with `names_after` has the same effect.
--| - `of_clients`: it would test the test commands, and not the system.
--| - `idle`, `probe_requests`, `probe_replies`: they reproduce details of Kubernetes for imported experiments.
--| - `errno`: `disk.error` and `disk.full` already give the errors that real disks give.
--| - `read_delay`, `write_delay`: they work only in real time.
--| - `name_faults`: generated nemeses declare what they need.
--| - `partition.groups`, `network.slow_link`, `network.storm`: they are special cases or combinations of generated
--|   faults.
--| - `byte_cost`, `sync_cost`, `read_cost`: a hunt uses `costs = "measured"`, which sets them all.
--| - `late_after`, `traceparent`: they are meant for measuring and tracing.
--| - `extra_reads`: it is on by default, and turning it off would only hide violations.
local function rows(d, cluster, parts)
  local kill, cut, power, stop = d:may_use "kill", d:may_use "cut", d:may_use "power", way_to_stop(d)
  local crash = power and power_loss or kill and "process.kill"
  local repaired = d.stated.repaired_files and code("file = %s", name_from { d.stated.repaired_files })
  return {
    { name = "kill", weight = 4, needs = "tolerates_crash restarts", crashes = true, lasting = d.forgets, forms = {
      code("process.kill(%s)", some),
      code("process.restart(%s, { down = %s })", some, either(0.01, 0.1)) } },
    { name = "stop", needs = "tolerates_crash restarts", crashes = true, lasting = d.forgets, forms = {
      code("process.terminate(%s, { grace = %s })", some, either(0.01, 10)),
      code("process.start_failure(%s, { times = %s })", some, either(1, 2)) } },
    { name = "power", weight = 2, needs = "tolerates_crash restarts syncs fuse", crashes = true, lasting = d.forgets,
      forms = { code("%s(%s, { keep = %s, tear = %s })", power_loss, some, either(0, 0.3, 0.9), either(0, 0.3)) } },
    -- A power loss during a sync.
    { name = "torn", weight_if = { third_party = 4 }, needs = "known_bugs durable", uses = "power stall", focus = true,
      forms = { code('staggered({ %s, %s }, %s("there", { by = %s }), %s("there", { keep = 0, tear = 1 }))',
        T(0.1), T(0.5), stall, T(1), power_loss) } },
    { name = "destroy", needs = "durable expendable replaceable", alone = true, lasting = true, forms = {
      tagged("destroy", code("process.destroy(%s)", doomed)) } },
    { name = "cut", weight = 6, needs = "links", forms = {
      code("partition.one(%s)", one),
      code("partition.isolate(%s%s)", one, either("", ", { clients = true }")),
      either("partition.halves()", "partition.bridge()", "partition.ring()"),
      'partition.majority_minority { leader = "minority" }',
      code("partition.one_way(%s)", pair),
      code("partition.one_way(%s)", pair) } },
    -- A node misses what happens to the others.
    { name = "absence", weight_if = { third_party = 6 }, needs = "links", uses = "cut kill", focus = true,
      lasting = d.forgets, forms = {
      code('staggered({ %s, %s }, partition.one("there"), process.restart("%s", { down = 0.01 }))', T(1), T(4),
        either("others", "others", "peers")) } },
    -- A node falls behind, perhaps so far that it needs a snapshot, and is disturbed while it catches up.
    { name = "behind", weight = 4, needs = "third_party links", uses = "cut", focus = true, alone = true, forms = {
      code([[function(cluster)
        cluster:during(partition.one("there"), uniform(%s, %s))
        sleep(uniform(0, %s))
        cluster:during(%s, uniform(%s, %s))
      end]], T(2), T(6), T(0.2, 1.5), either(code("partition.one(%s)", leader), 'partition.one_way("there", "others")',
        kill and 'process.kill("there")', kill and code("process.kill(%s)", leader)), T(0.1), T(2)) } },
    -- TCP hides duplicates. But a node sends its messages again if their answers are lost with the connection.
    { name = "resend", weight = 4, needs = "third_party links", uses = "cut delay", focus = true, forms = {
      code('staggered({ %s, %s }, partition.one_way(%s), %s)', T(0.2), T(1),
        either('"there", "others"', '"others", "there"'), reset_there),
      code('staggered({ %s, %s }, network.delay { nodes = "there", by = { %s, %s } }, %s)', T(0.2), T(1), T(0.1),
        T(0.6), reset_there) } },
    -- A node starts from what it has written after its previous start. If all restart, none can repair the others.
    { name = "reboot", weight = 5, needs = "third_party links", uses = "kill", crashes = true, forms = {
      code("process.restart(%s, { down = %s })", either(1, 2, 3), either(0.01, 0.01, T(1))),
      'process.restart("all", { down = 0.01 })' } },
    { name = "loss", weight = 3, needs = "links", mild = true, forms = {
      code("network.loss { p = %s%s }", either(0.1, 0.3, 0.5), links) } },
    { name = "disorder", weight = 2, needs = "links disorder", mild = true, forms = {
      code("network.duplicate { p = %s%s }", either(0.2, 0.5), links),
      code("network.reorder { p = %s, jitter = %s%s }", either(0.1, 0.3), T(0.1, 0.3, 1), links) } },
    { name = "wire", needs = "links", mild = true, forms = {
      code("network.corrupt { p = %s%s }", either(0.02, 0.2), links),
      code('network.corrupt { p = 0.2, checksums = "broken"%s }', links),
      code("network.reset { nodes = %s%s }", some, d.bundled and "" or ", clients = true"),
      code("network.rate { bytes_per_s = %s%s }", either(20000, 100000), links) } },
    { name = "message", weight = 4, needs = "messages links", mild = true, waits = true, forms = {
      on_messages("loss", code("p = %s", either(0.5, 1, 1))),
      on_messages("late", code("p = %s, by = { %s, %s }", either(0.5, 1), T(1), T(3, 10))),
      on_messages("late", code("p = 1, nth = %s, by = { %s, %s }", either(1, 2, 3), T(1), T(10))),
      on_messages("duplicate", "p = 1") } },
    { name = "late", weight = 4, needs = "known_bugs links", mild = true, forms = {
      code("network.late { p = %s, by = { %s, %s }%s }", either(0.1, 0.2, 0.5), T(1), T(3, 10), links) } },
    { name = "delay", weight = 3, needs = "known_bugs links", mild = true, forms = {
      code("network.delay { to = %s, by = { %s, %s }, jitter = 0 }", leader, T(0.4), T(0.95)),
      code("network.delay { by = %s, jitter = 0%s }", T(0.2, 1, 5), links) } },
    -- The followers of a third-party leader may send nothing but answers, so those must lag before it falls silent.
    { name = "lag", weight = 2, weight_if = { third_party = 8 }, needs = "known_bugs links", mild = true, forms = {
      code("%snetwork.lag { to = %s, by = %s, step = %s }, %s)",
        d.bundled and "all_of(" or code("staggered(%s, ", T(0.3)), leader, T(1.4, 3.5), T(0.7), either(
        code('partition.one_way(%s, "followers")', leader),
        code("network.delay { from = %s, by = %s }", leader, T(9)))) } },
    -- A node keeps some peers, and hears the others late. Two followers may never talk, so the leader is one of those.
    { name = "distant", weight = 2, needs = "known_bugs links", focus = true, forms = {
      not d.bundled and code([[function(cluster)
        local leader = cluster:leader()
        local far = leader ~= cluster.there and leader or "peers"
        return all_of(network.lag { from = far, to = "there", by = %s, step = %s }, partition.one_way("there", far))
      end]], T(1.4, 3.5), T(0.5)) or code('all_of(network.lag { from = "peers", to = "there", by = %s, step = %s }, '
        .. 'partition.one_way("there", "peers"))', T(1.4, 3.5), T(0.5)) } },
    { name = "clog", weight = 2, needs = "known_bugs links", forms = {
      code("network.clog { nodes = %s, step = { %s, %s } }", some, T(0.1), T(2)) } },
    { name = "pause", weight = 2, needs = "known_bugs", forms = {
      code("process.pause(%s)", some),
      code("process.pause(%s)", leader),
      code("process.slow(%s)", some) } },
    { name = "clients", weight = 3, mild = true, forms = {
      code("network.loss { p = %s, %s }", either(0.2, 0.5, 1), clientside),
      code("network.late { p = %s, by = { %s, %s }, %s }", either(0.2, 0.5), T(1), T(5, 25), clientside),
      d.bundled and code("network.delay { by = %s, jitter = 0, %s }", T(1, 3), clientside)
        or 'network.reset { clients = "only" }' } },
    { name = "clock", mild = true, forms = {
      code("clock.drift(%s)", some),
      code("clock.%s(%s)", either("skew", "jump", "strobe"), some) } },
    { name = "preempt", weight = 6, weight_if = { bundled_process = 1 }, needs = "preempt", mild = true, forms = {
      tagged("preempt", d.bundled_process
        and code("process.preempt(%s, { up_to = %s, calls_only = true })", some, either(0.003, 0.02))
        or code("process.preempt(%s, { up_to = %s%s })", either('"all"', '"all"', leader), either(0.001, 0.003, 0.02),
          either("", "", "", ", calls_only = true"))) } },
    { name = "stall", weight_if = { third_party = 5 }, needs = "known_bugs durable syncs", mild = true, forms = {
      code("%s(%s, { by = %s })", stall, one, T(0.2, 1, 8, 8)),
      code("%s(%s, { by = %s })", stall, leader, T(8)) } },
    -- A node may stop at an error of its disk. One that then forgets its state would be a crash too many.
    { name = "disk", weight = 2, needs = "known_bugs durable restarts syncs fuse", mild = true, forms = {
      tagged("writes", code("disk.error(%s, { sync = %s, write = %s })", some, either(0.1, 0.5), either(0, 0, 0.1))),
      tagged("writes", code("disk.full(%s, { bytes = %s })", some, either(1, d.bundled and 2000 or 300))),
      tagged("writes", code("disk.slow(%s, { by = %s })", some, T(0.01, 0.1))) } },
    { name = "unreadable", needs = "known_bugs durable fuse", uses = "kill", focus = true, forms = {
      code('all_of(disk.read_error("there", { read = %s }), process.restart("there", { down = 0.01 }))',
        either(0.3, 0.7)) } },
    { name = "transfer", weight = 2, weight_if = { leased = 5 }, needs = "links transfer", alone = true, forms = {
      "function(cluster) cluster:transfer(cluster:random_node()) end" } },
    { name = "cascade", weight_if = { leased = 3 }, needs = "links bundled", uses = "cut kill", alone = true,
      lasting = d.forgets, forms = {
      code([[function(cluster)
        cluster:start(partition.one_way("leader", "follower"))
        sleep(uniform(%s, %s))
        cluster:isolate("leader")
        cluster:during(%s("follower"), 0.01)
        sleep(%s)
        cluster:heal()
      end]], T(0.5), T(1.5),
        either("process.kill", power and tagged("undeclared_disk", crash) or crash), T(1, 3)) } },
    { name = "moment", weight = 6, needs = "moments links", waits = true, lasting = d.forgets, forms = present {
      kill and 'process.restart("there", { down = 0.01 })',
      d:may_use "pause" and 'process.pause("there")',
      power and code('%s("there", { keep = 0 })', power_loss) or kill and 'process.kill("there")',
      cut and 'partition.one("there")',
      d:may_use "clog" and 'network.clog { nodes = "there" }',
      d:may_use "delay"
        and code('network.delay { %s = "there", by = { %s, %s } }', either("from", "to"), T(1), T(5)) } },
    { name = "damage", needs = "survives_damage restarts fuse expendable", crashes = true, loses_data = true, forms = {
      code("disk.damage(%s%s)", expendable, repaired and code(", { %s }", repaired) or "") } },
    { name = "truncate", needs = "survives_truncation restarts fuse expendable", crashes = true, loses_data = true,
      forms = { code("disk.truncate(%s, { bytes = { 1, %s }%s })", expendable, either(16, 512, 100000),
        repaired and code(", %s", repaired) or "") } },
    { name = "restore", needs = "survives_restore restarts fuse expendable", crashes = true, loses_data = true,
      forms = { code("disk.restore(%s)", expendable) } },
    { name = "wipe", weight = 2, needs = "survives_wipe restarts expendable", crashes = true, loses_data = true,
      forms = { code("disk.wipe(%s)", expendable) } },
    { name = "members", needs = "membership" }, -- operators.lua adds them on top of the other faults
    { name = "twin", needs = "byzantine" }, -- and so does schedules.lua with these two
    { name = "lie", needs = "lying" },
    { name = "program", weight = 8, crashes = true, forms = on_programs(cluster.nodes, parts, stop) },
    { name = "kind", weight = 6, needs = "kinds", crashes = true,
      forms = on_kinds(parts.kinds, { stop, stop, crash, cut and "partition.one" }) },
  }
end

return { rows = rows }
