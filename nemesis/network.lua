-- Network faults other than partitions: delay, loss, duplication, reordering, corruption and more. Each function takes
-- one table, with the strengths of the fault and the options that select its links.
-- A strength is a number, or { low, high } for a random value at each start.
local core = ...
local args = core.import("nemesis/arguments.lua")
local lib = core.import("nemesis/cluster.lua")
local network = {}
local colour = "#e377c2" -- differs from the colour of partitions

-- Returns the links in one direction: between nodes unless clients = "only", and with clients if the options say so.
-- The last two results are the nodes that `to` and `from` name, or nil.
local function directed_links(cluster, options)
  local from, to = cluster:pick(options.from or "all"), cluster:pick(options.to or "all")
  local senders = lib.widen(cluster, options.from or "all", from)
  local receivers = lib.widen(cluster, options.to or "all", to)
  local links = lib.directed(options.clients == "only" and {} or senders, receivers)
  local detail = core.names(from) .. " -> " .. core.names(to)
  if not options.clients then return links, detail, options.to and to, options.from and from end
  if options.from then lib.directed(senders, lib.clients(cluster), links) end
  if options.to then lib.directed(lib.clients(cluster), receivers, links) end
  return links, (options.clients == "only" and "" or detail .. " and ")
    .. (options.from and core.names(from) .. " -> " or "") .. "clients"
    .. (options.to and " -> " .. core.names(to) or ""), options.to and to, options.from and from
end

local function check_selections(what, options)
  for _, key in ipairs { "nodes", "from", "to" } do lib.check_who(options[key]) end
  local ends = options.between
  if ends == nil then return end
  if type(ends) ~= "table" or #ends ~= 2 or options.nodes or options.from or options.to or options.clients then
    core.fail(what .. ': between takes two selections, as in { "app", "db" }, and excludes nodes, from, to and clients')
  end
  if options.probes then core.fail(what .. ": between excludes probes; use nodes, from or to") end
  lib.check_who(ends[1])
  lib.check_who(ends[2])
end

local function select_links(cluster, options)
  if options.between then
    local near, far = table.unpack(options.between)
    local a, b = cluster:pick(near), cluster:pick(far)
    return lib.both_ways(lib.widen(cluster, near, a), lib.widen(cluster, far, b)),
      core.names(a) .. " <-> " .. core.names(b)
  end
  if options.from or options.to then return directed_links(cluster, options) end
  local picked = cluster:pick(options.nodes or "all")
  local selected = lib.widen(cluster, options.nodes or "all", picked)
  if options.clients == "only" then
    return lib.both_ways(selected, lib.clients(cluster)), core.names(picked) .. " | clients", picked, picked
  end
  if not options.nodes then selected = lib.everyone(cluster) end
  local links = lib.both_ways(selected, lib.everyone(cluster))
  local detail = options.nodes and core.names(picked) or "all links"
  if not options.clients then return links, detail, picked, picked end
  return lib.both_ways(selected, lib.clients(cluster), links), detail .. " and clients", picked, picked
end

local function pods_among(nodes)
  local pods = {}
  for _, node in ipairs(nodes or {}) do
    pods[#pods + 1] = (core.import("nemesis/services.lua").of_node(node) or {}).pod and node or nil
  end
  return pods[1] and pods
end

-- Returns the fields links, detail, probe_requests and probe_replies of a fault.
local function links_of(cluster, options)
  local links, detail, receivers, senders = select_links(cluster, options)
  if not options.probes then return links, detail end
  if options.probes ~= true then core.fail("probes must be true or false") end
  local requests, replies = pods_among(receivers), pods_among(senders)
  return links, detail .. ((requests or replies) and " and probes" or ""), requests, replies
end

--| @type LinkOptions [faults/network-faults]
--| The options that select the links of a network fault. By default, a fault affects all links between nodes, and no
--| link to a client. A [suite that runs as a service](applications.md#a-service-as-the-suite) counts as a client.
--|
--| Packets that do not match the `filter` of a delay overtake the delayed packets. In simulated time, packets have no
--| TCP options, so a filter cannot test those options.
--|
--| In the simulator, the nodes of a bundled protocol exchange messages rather than packets, so select traffic with
--| `message`. To use `filter`, run them with [`process=true`](worlds.md#the-real-process-in-simulated-time).
--|
--| If several faults affect a link, they are combined: the link is cut if any fault cuts it, each loss applies
--| independently of the others, delays add up, and the lowest rate applies.
--| @option nodes Who = "all" -- the links to and from these nodes. It is ignored if `from` or `to` is given
--| @option from Who = "all" -- only the packets that these nodes send
--| @option to Who = "all" -- only the packets that these nodes receive
--| @option between Who[] -- the links between two selections, in both directions, as in `{ "app", "db" }`. It cannot be
--|   combined with `nodes`, `from`, `to` or `clients`
--| @option clients boolean|"only" = false -- `true` adds the links to the clients, and `"only"` selects only those
--|   links. On these links, `to` selects requests to the given nodes, and `from` selects replies from them
--| @option probes boolean = false -- adds the HTTP and TCP probes and hooks of [pods](kubernetes.md#pods), in the same
--|   way as `clients`. With both options, `from` alone selects all that leaves a pod
--| @option filter string -- only the packets that match this tcpdump expression, such as `"tcp port 7400"`
--| @option from_opener boolean = false -- only the packets whose sender opened their TCP connection, even before the
--|   fault. Replies pass, as in a stateful firewall. In UDP, the first datagram that arrives opens a flow, which ends
--|   after 30 s of silence. Where `filter` does not work, no packet counts as a reply, and the result says so
--| @option message string -- only the messages with this name in the trace, such as `"vote"`. For a node program, the
--|   name is the message's `type`
--| @option nth integer -- with `message`: only the nth such message since the fault began

-- Makes the function network.<what>. `strengths` has the names of its options and their defaults.
local function link_fault(what, name, strengths, corrupt_regardless)
  local defaults = { nodes = args.none, from = args.none, to = args.none, clients = false, filter = args.none,
    message = args.none, nth = args.none, between = args.none, from_opener = args.none, probes = false }
  for key, value in pairs(strengths) do defaults[key] = value end
  if what == "corrupt" then defaults.checksums = args.none end -- so that an error lists it; network.corrupt reads it
  return function(options)
    options = args.options_of("network." .. what, options, defaults)
    check_selections("network." .. what, options)
    for key in pairs(strengths) do args.check_range("network." .. what .. ": " .. key, options[key] or 0) end
    local fault = lib.primitive(name, colour, function(cluster)
      local spec = { kind = "link", filter = options.filter, corrupt_regardless = corrupt_regardless,
        message = options.message, nth = options.nth, from_opener = options.from_opener }
      spec.links, spec.detail, spec.probe_requests, spec.probe_replies = links_of(cluster, options)
      for key in pairs(strengths) do
        local strength = options[key] and args.draw("network." .. what .. ": " .. key, options[key])
        local field = key == "by" and "delay" or key == "p" and what or key == "bytes_per_s" and "rate" or key
        if field == "delay" and what == "late" then field = "late_by" end
        if field == "rate" then strength = strength and math.tointeger(strength // 1) end
        spec[field] = strength
      end
      if spec.delay == math.huge then spec.delay, spec.hold = nil, true end
      return spec
    end)
    return core.declare(core.declare(fault, "link", options), nil, { [what] = options.p })
  end
end

--| @function network.delay(options?) -> Fault
--| Adds latency to links.
--|
--| Between real processes, a delay of `math.huge` drops packets, as `network.clog` does.
--| @option by Range<seconds> = 0.1 -- the added one-way latency. With `math.huge`, messages wait until the fault ends
--| @option jitter Range<seconds> = 0.02 -- how much the latency varies, up or down
--| @options LinkOptions
--| @example network.delay { nodes = "leader", by = { 0.05, 0.3 } }
network.delay = link_fault("delay", "delay", { by = 0.1, jitter = 0.02 })

--| @function network.late(options?) -> Fault
--| Delivers some packets seconds late, while the other packets overtake them.
--| @option p Range<probability> = 0.05 -- the probability that a packet is late
--| @option by Range<seconds> = { 1, 5 } -- how late it is
--| @options LinkOptions
--| @example network.late { p = 0.1, by = 2 }
network.late = link_fault("late", "late messages", { p = 0.05, by = { 1, 5 } })

--| @function network.loss(options?) -> Fault
--| Drops packets at random.
--| @option p Range<probability> = 0.2 -- the probability that a packet is dropped
--| @options LinkOptions
--| @example network.loss { from = "leader", p = 0.5 }
network.loss = link_fault("loss", "packet loss", { p = 0.2 })

-- Matches the TCP segments that have data: the packet is longer than its two headers.
local WITH_DATA = "tcp and ip[2:2] > (ip[0] & 15) * 4 + (tcp[12] >> 4) * 4"

--| @function network.lose_replies(options) -> Fault
--| Lets requests arrive, but drops the answers. Connections still open, because only TCP segments with data are lost.
--|
--| When the fault ends, TCP delivers an answer late if its connection is still there. A protocol that begins with a
--| greeting, such as TLS, cannot get a request through on a new connection.
--| @option from Who = required -- the servers, whose answers are lost
--| @option to Who = "all" -- the nodes that miss them
--| @option clients boolean|"only" = false -- `true` adds the answers to the clients, and `"only"` selects only those
--| @example(raft:process=true) network.lose_replies { from = "leader", clients = "only" }
function network.lose_replies(options)
  options = args.options_of("network.lose_replies", options, { from = args.none, to = args.none, clients = false })
  if not options.from then core.fail('network.lose_replies: name the servers, as in { from = "db", to = "app" }') end
  check_selections("network.lose_replies", options)
  return core.declare(lib.primitive("lost replies", colour, function(cluster)
    local links, detail = links_of(cluster, options)
    for _, client in ipairs(options.clients and lib.clients(cluster) or {}) do links[client] = nil end -- the requests
    return { kind = "link", loss = 1, filter = WITH_DATA, links = links, detail = detail }
  end), "link", { filter = WITH_DATA })
end

--| @function network.duplicate(options?) -> Fault
--| Delivers some packets twice.
--| @option p Range<probability> = 0.2 -- the probability that a packet is duplicated
--| @options LinkOptions
--| @example network.duplicate { p = 0.5, clients = true }
network.duplicate = link_fault("duplicate", "duplication", { p = 0.2 })

--| @function network.reorder(options?) -> Fault
--| Delivers some packets out of order.
--| @option p Range<probability> = 0.3 -- the probability that later packets may overtake a packet
--| @option jitter Range<seconds> = 0.005 -- how much the latency varies, up or down
--| @options LinkOptions
--| @example network.reorder { p = 0.5, jitter = 0.02 }
network.reorder = link_fault("reorder", "reordering", { p = 0.3, jitter = 0.005 })

--| @function network.corrupt(options?) -> Fault
--| Flips a bit in some packets.
--|
--| `checksums` defaults to `"repaired"`, except for a target file that does not say `checksums = true`. A system that
--| relies on TCP's checksum, such as etcd without TLS, would store corrupted data by design.
--|
--| If your server detects corruption itself, set `checksums = true` in its target file, so that the corrupted data
--| reaches the server.
--| @option p Range<probability> = 0.05 -- the probability that a packet is corrupted
--| @option checksums "repaired"|"broken" = depends on the target -- with `"repaired"`, the application receives the
--|   corrupted data. With `"broken"`, the receiving kernel drops the packet
--| @options LinkOptions
--| @example network.corrupt { p = 0.1, checksums = "broken" }
local corrupt_default = link_fault("corrupt", "corruption", { p = 0.05 })
local repaired = link_fault("corrupt", "corruption", { p = 0.05 }, true)
local broken = link_fault("damage", "damaged frames", { p = 0.05 })
function network.corrupt(options)
  if type(options) ~= "table" or options.checksums == nil then return corrupt_default(options) end
  local checksums = options.checksums
  options = args.copy(options)
  options.checksums = nil
  if checksums ~= "repaired" and checksums ~= "broken" then
    core.fail("network.corrupt: checksums must be \"repaired\" or \"broken\"")
  end
  return checksums == "broken" and broken(options) or repaired(options)
end

--| @function network.rate(options?) -> Fault
--| Limits the bandwidth of links.
--| @option bytes_per_s Range<number> = 50000 -- the limit, in bytes per second
--| @options LinkOptions
--| @example network.rate { nodes = "follower", bytes_per_s = 10000 }
network.rate = link_fault("rate", "low bandwidth", { bytes_per_s = 50000 })

--| @function network.reset(options?) -> Fault
--| Resets (RST) the TCP connections that exist when the fault starts. New connections can open at once.
--|
--| In real time, a connection survives if it stays idle for the whole fault. In simulated time, filter only by address
--| or port, because the filter does not see the connection's data.
--| @option nodes Who = "all" -- the connections of these nodes
--| @option between Who[] -- the connections between two selections, as in `{ "app", "db" }`
--| @option clients boolean|"only" = false -- `true` adds the clients' connections, and `"only"` selects only those
--| @option filter string -- only the connections that match this tcpdump expression
--| @example network.reset { nodes = "leader", clients = true }
function network.reset(options)
  options = args.options_of("network.reset", options,
    { nodes = args.none, between = args.none, clients = false, filter = args.none })
  check_selections("network.reset", options)
  return core.declare(lib.primitive("connection reset", colour, function(cluster)
    local links, detail = links_of(cluster, options)
    return { kind = "link", reset = true, links = links, detail = detail, filter = options.filter }
  end), "link", options)
end

--| @function network.lag(options?) -> Fault
--| Raises the latency in small steps, so that nodes fall far behind without missing a heartbeat.
--|
--| Reaching the full latency takes about 1.5 times `by`. The duration of the fault counts from then.
--| @option by Range<seconds> = 3 -- the added one-way latency after the last step
--| @option step Range<seconds> = 0.2 -- the size of each step, at least a hundredth of `by`
--| @option nodes Who = "all" -- the links to and from these nodes
--| @option from Who = "all" -- only the packets that these nodes send
--| @option to Who = "all" -- only the packets that these nodes receive
--| @option between Who[] -- the links between two selections, in both directions
--| @example network.lag { to = "leader", by = 1, step = 0.1 }
function network.lag(options)
  options = args.options_of("network.lag", options,
    { nodes = args.none, from = args.none, to = args.none, between = args.none, by = 3, step = 0.2 })
  check_selections("network.lag", options)
  return core.declare({
    name = "lag",
    colour = colour,
    start = function(cluster)
      local by, step = args.draw("network.lag: by", options.by), args.draw("network.lag: step", options.step)
      if step <= 0 or by / step > 100 then core.fail("network.lag: step must be at least by / 100") end
      local links, detail = links_of(cluster, options)
      local handle
      for i = 1, math.ceil(by / step) do
        if handle then cluster:lift(handle) end
        handle = cluster:inject { kind = "link", name = "lag", colour = colour, links = links, detail = detail,
          delay = math.min(by, i * step) }
        sleep(1.5 * step)
      end
      return handle
    end,
    stop = function(cluster, handle) return handle and cluster:lift(handle) end,
  }, "link")
end

--| @function network.clog(options?) -> Fault
--| Holds back the messages to and from one node after another. When the fault ends, it releases the nodes in reverse
--| order, and the messages arrive.
--|
--| FoundationDB calls this swizzle-clogging.
--|
--| Between real processes, `network.clog` and a delay of `math.huge` drop packets instead of holding them. TCP
--| retransmits the data after the fault, but UDP datagrams are lost.
--| @option nodes Who = "some" -- the nodes to clog
--| @option step Range<seconds> = { 0.05, 0.5 } -- the time between one node and the next
--| @example network.clog { nodes = "majority" }
function network.clog(options)
  options = args.options_of("network.clog", options, { nodes = "some", step = { 0.05, 0.5 } })
  lib.check_who(options.nodes)
  args.check_range("network.clog: step", options.step)
  local function step() sleep(args.draw("network.clog: step", options.step)) end
  return core.declare({
    name = "clog",
    colour = colour,
    start = function(cluster)
      local handles = {}
      for i, node in ipairs(shuffle(cluster:pick(options.nodes))) do
        if i > 1 then step() end
        local links, detail = links_of(cluster, { nodes = node })
        handles[i] = cluster:inject { kind = "link", name = "clog", colour = colour, hold = true, links = links,
          detail = detail }
      end
      return handles
    end,
    stop = function(cluster, handles)
      for i = #handles, 1, -1 do
        cluster:lift(handles[i])
        if i > 1 then step() end
      end
    end,
  }, "link")
end

--| @function network.storm(options?) -> Fault
--| Drops, duplicates, reorders, corrupts and delays packets, all at the same time.
--| @option loss Range<probability> = 0.05 -- the probability that a packet is dropped
--| @option duplicate Range<probability> = 0.1 -- the probability that a packet is duplicated
--| @option reorder Range<probability> = 0.2 -- the probability that a packet may be overtaken
--| @option corrupt Range<probability> = 0.01 -- the probability that a packet is corrupted
--| @option by Range<seconds> = 0.002 -- the added one-way latency
--| @option jitter Range<seconds> = 0.005 -- how much the latency varies, up or down
--| @options LinkOptions
--| @example network.storm { loss = 0.1 }
network.storm = link_fault("storm", "packet storm", {
  loss = 0.05, duplicate = 0.1, reorder = 0.2, corrupt = 0.01, by = 0.002, jitter = 0.005 })

--| @function network.slow_link(options?) -> Fault
--| Gives links high latency and low bandwidth. By default, it affects only the links of one follower.
--| @option by Range<seconds> = 0.05 -- the added one-way latency
--| @option jitter Range<seconds> = 0.02 -- how much the latency varies, up or down
--| @option bytes_per_s Range<number> = 100000 -- the bandwidth, in bytes per second
--| @options LinkOptions
--| @example network.slow_link { by = 0.2 }
local slow = link_fault("slow_link", "slow link", { by = 0.05, jitter = 0.02, bytes_per_s = 100000 })
function network.slow_link(options)
  options = args.copy(options or {})
  args.warn_of_nil_field("network.slow_link", options)
  if not (options.from or options.to or options.between) then
    options.nodes = options.nodes or lib.default_role "follower"
  end
  return slow(options)
end

--| @function network.unreachable(options?) -> Fault
--| Cuts links, and answers each attempt to connect with "host unreachable" (`EHOSTUNREACH`) instead of silence.
--|
--| Open connections and UDP notice only the cut, since Linux does not report this error to them at once. In a cut
--| of one direction, only its senders get the error: a caller on the far side just misses the answer.
--| @option nodes Who = "all" -- the links to and from these nodes
--| @option from Who = "all" -- only the packets that these nodes send
--| @option to Who = "all" -- only the packets that these nodes receive
--| @option between Who[] -- the links between two selections, in both directions
--| @option clients boolean|"only" = false -- `true` adds the links to the clients, and `"only"` selects only those
--| @example(raft:process=true) network.unreachable { nodes = "leader" }
function network.unreachable(options)
  options = args.options_of("network.unreachable", options,
    { nodes = args.none, from = args.none, to = args.none, between = args.none, clients = false })
  check_selections("network.unreachable", options)
  return core.declare(lib.primitive("unreachable", core.colours.link, function(cluster)
    local links, detail = links_of(cluster, options)
    return { kind = "link", cut = true, unreachable = true, links = links, detail = detail }
  end), "link", { unreachable = true })
end

-- stream_faults.lua has these, so that other scenarios need not load them.
for _, what in ipairs { "close_after", "http_error", "http_delay", "http_abort" } do
  network[what] = function(options) return core.import("nemesis/stream_faults.lua")[what](options, links_of) end
end

return args.library("network", network)
