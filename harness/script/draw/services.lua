-- Generates the faults of an application with services. Its bugs mostly lie in how its own services cope with their
-- dependencies, so a nemesis takes a node of one service ("there") and, for a link, a service that it calls ("peers").
-- Only the run knows those links, so nemesis/aim.lua chooses them while the run goes on. The switch and the simulated
-- kernel note which node has sent a SYN or a datagram to which. If a node has called nobody, the nemesis takes the
-- links on which it was called, and otherwise any link.
--
-- draw.lua explains the fields that all rows have. These are for the faults of services:
--   of_service  what the service must support, or be (see traits_of)
--   outlasts    it keeps a node from renewing a lease, but the node remembers that it had one
--   extra_time  the most seconds that it takes to begin and to end
--   is_brief    it does its harm only if a retry can soon succeed
--
-- `make` gets `some` nodes of the service, an `expendable` one, its `containers`, `everyone` that faults may hit, and
-- the `longest` duration of the fault. A delay of math.huge would drop packets, and their sender may never repeat them.
local core = ...
local Draw = core.import("harness/script/draw/draw.lua")
local data = core.import("harness/script/draw/data.lua")
local decide, pick, where, merge, calls = Draw.decide, Draw.pick, Draw.where, data.merge, data.calls()
local process, partition, network = data.calls "process", data.calls "partition", data.calls "network"
local disk, clock, dns, staggered = data.calls "disk", data.calls "clock", data.calls "dns", calls.staggered

local function outward(options) return merge(options, { from = "there", to = "peers" }) end
local function inward(options) return merge(options, { from = "peers", to = "there" }) end
local function both_ways(options) return merge(options, { between = { "there", "peers" } }) end
local function is_late() return chance(2 / 3) end

--| @term service-faults [commands/hunting]
--| The faults that `anything {}` [generates for services](hunts.md#faults-of-services), and which services get them.
--|
--| A network fault affects the links between the attacked node and a second service, called the partner below. harrow
--| takes the links on which the node has called another service so far, or else those on which it was called. The first
--| nemesis of a run takes all such links in turn, and the next seed continues where it ended. A hunt therefore tries
--| `resend` on each link within its first seeds, and then the other faults of links.
--|
--| These are the names for `faults`, each with what happens to the node:
--|
--| - `kill`, `stop`: it gets SIGKILL (`kill`) or its stop signal (`stop`), and then restarts. This applies only if the
--|   service supports `restarts`.
--| - `delete`: it is deleted, by force or gracefully, and a new pod takes its place. This applies only to
--|   [pods](kubernetes.md#pods) that have a controller, and whose service supports `restarts`.
--| - `container`: one container of a pod with several is killed, stopped or paused.
--| - `power`: it loses power, and with it unsynced writes. This applies only if the service supports `restarts` and
--|   `syncs`.
--| - `pause`: it is frozen with SIGSTOP.
--| - `cut`: it is cut off from the partner, in one direction or both, or from all services.
--| - `delay`: its messages to or from the partner are delayed, by up to the duration of the fault.
--| - `stale`: its messages to the partner are delayed by the duration of the fault, and then the node is paused. The
--|   messages may arrive after another node has taken over.
--| - `resend`: its requests reach the partner, even on new connections, but the replies are lost. Then the connections
--|   are reset.
--| - `midway`: the partner's replies are lost in the same way, and then the node is killed. This applies only if the
--|   service supports `restarts`.
--| - `probes`: all that it sends is delayed or lost, including its answers to probes and to a suite. This applies only
--|   to pods whose service supports `restarts`, and only if no service has `faults = false`.
--| - `loss`: its links to the partner lose packets.
--| - `wire`: its links to the partner get connection resets or low bandwidth.
--| - `http`: half of its HTTP requests to the partner get an error, a reset or a delay, mostly after they took effect.
--| - `connections`: the partner is unreachable, or their connections close after some bytes.
--| - `move`: it restarts at a new address. This applies only if the service supports `restarts`, has no fixed
--|   addresses, and is in a Compose file or declares `uses_names`. If the target states dependencies, a single
--|   node moves only if another service depends on it.
--| - `dns`: its name lookups fail, hang or give a dead address. This also needs a Compose file or `uses_names`.
--| - `clients`: its links to the clients lose packets, or get connection resets. This applies only if the service
--|   serves clients.
--| - `clock`: its clock drifts, is skewed, or jumps.
--| - `preempt`: its threads are suspended at random points (only in simulated time). This applies only if the service
--|   does not use a target that ships with harrow.
--| - `stall`: its syncs are slow, or hang. This applies only if the service supports `syncs`.
--| - `destroy`: it is killed permanently. This applies only if the service has at least three nodes, and declares
--|   `failover`.
--| - `wipe`: it restarts with an empty disk. This applies only if the service has at least three nodes, supports
--|   `restarts`, and declares `survives_wipe`.
--|
--| harrow assumes that every service supports `restarts` and `syncs`. A target file can
--| [opt out](target-file.md#features-that-a-system-lacks), as in `lacks = { "syncs" }`.
--|
--| `destroy` and `wipe` always hit the highest-numbered node of a service, so that a majority of its nodes keep their
--| data. A cluster that you define as three services of one node each gets neither fault.
--|
--| A service counts as your own unless it uses a shipped target, such as `postgres`. If one of your own services has
--| several nodes, harrow looks for failover bugs by attacking your services more often than the shipped ones. If each
--| of your own services has only one node, bugs are more likely in retries and restarts. harrow then attacks all
--| services equally often, and keeps most faults short.
--|
--| Generated faults spare one-shot jobs, a suite, and services with `faults = false`, and except for `probes` also
--| their links. Nor do they aim at a service that has exited with status 0 as a finished job.
--|
--| If the only load is a [suite](applications.md#test-commands), its executions take much of the CPU time. A run then
--| has at most three faults, and the suite runs once for each, or twice if it passes within the fault. A fault begins
--| while the suite runs, at another point in each seed, because it mostly hits only the test that first meets it. A
--| suite with many tests therefore needs many seeds. To reach a test sooner, select it in the suite's command.
local rows = {
  { name = "kill", weight = 6, of_service = "restarts", crashes = true,
    make = function(x) return pick(process.kill(x.some), process.restart(x.some, { down = pick(0.01, 0.5) })) end },
  { name = "stop", weight = 2, of_service = "restarts", make = function(x) return process.terminate(x.some) end },
  { name = "delete", weight = 6, of_service = "replaced restarts",
    make = function(x) return pick(process.kill, process.terminate)(x.some, { delete = true }) end },
  { name = "container", weight = 6, uses = "kill", of_service = "sidecars restarts", make = function(x)
    return process[pick("kill", "kill", "terminate", "pause")](x.some, { program = choose(x.containers) })
  end },
  { name = "power", weight = 2, needs = "fuse", of_service = "restarts syncs", crashes = true,
    make = function(x) return disk.power_loss(x.some, { keep = pick(0, 0.3), tear = 0 }) end },
  { name = "pause", weight = 3, of_service = "known_bugs", outlasts = true,
    make = function() return process.pause("there") end },
  -- A request takes effect, but its answer is lost with the connection. This comes first of the faults of links.
  { name = "resend", weight = 4, uses = "cut", of_service = "linked", is_brief = true,
    make = function() return staggered({ 0.2, 1 }, network.lose_replies(inward {}), network.reset(both_ways {})) end },
  -- A dependency answers with an error, mostly after it has done the work.
  { name = "http", weight = 3, needs = "stream_faults", of_service = "linked", is_brief = true, make = function()
    return pick(network.http_error(outward { p = 0.5, after = true }),
      network.http_error(outward { status = pick(502, 503), p = 0.5, after = is_late() }),
      pick(network.http_abort(outward { p = 0.5, after = is_late() }),
        network.http_delay(outward { by = { 1, 6 }, p = 0.5, after = is_late() })))
  end },
  { name = "cut", weight = 4, of_service = "linked", outlasts = true, make = function(x)
    return pick(partition.link("there", "peers"), partition.link(x.some, "peers"), partition.link("there", x.everyone),
      pick(partition.one_way("there", "peers"), partition.one_way("peers", "there")))
  end },
  { name = "delay", weight = 3, of_service = "linked known_bugs", outlasts = true, make = function(x)
    return network.delay(pick(outward, outward, inward) { by = pick(x.longest, { 0.1, x.longest }), jitter = 0 })
  end },
  -- A request is held up, and arrives after the others have given its sender up. A pause alone would have to hit the
  -- instant between the node's decision and its request.
  { name = "stale", weight_if = { standby = 5 }, uses = "delay pause", of_service = "linked known_bugs",
    outlasts = true, extra_time = 3, make = function(x)
      return staggered({ 0.5, 1.5 }, network.delay(outward { by = x.longest, jitter = 0 }), process.pause("there"))
    end },
  -- A request takes effect, but its sender crashes before it can take the next step.
  { name = "midway", weight = 3, uses = "cut kill", of_service = "linked restarts",
    make = function() return staggered({ 0.2, 1 }, network.lose_replies(inward {}), process.kill("there")) end },
  -- A liveness probe takes a slow network for a dead server, and the restart does the harm.
  { name = "probes", weight = 4, of_service = "probed restarts", outlasts = true, make = function()
    local links = { from = "there", clients = true, probes = true }
    return pick(network.delay(merge({ by = { 1, 6 }, jitter = 0 }, links)), network.loss(merge({ p = 1 }, links)))
  end },
  { name = "loss", weight = 2, of_service = "linked",
    make = function() return network.loss(both_ways { p = pick(0.1, 0.3, 0.5) }) end },
  { name = "wire", weight = 2, of_service = "linked", make = function()
    return pick(network.reset(both_ways {}), network.rate(both_ways { bytes_per_s = pick(2000, 20000) }))
  end },
  { name = "connections", needs = "stream_faults", uses = "cut", of_service = "linked", make = function()
    return pick(network.unreachable(both_ways {}),
      network.close_after(pick(outward, inward) { bytes = { 1, pick(200, 5000) } }))
  end },
  -- Moving a service that nobody calls would only refresh the addresses that it keeps, and so hide that bug.
  { name = "move", weight = 6, needs = "new_address", uses = "kill", of_service = "restarts new_address called",
    make = function(x) return process.move(x.some, pick({ drop_names = true }, { names_after = { 0, 3 } })) end },
  { name = "dns", weight = 2, needs = "dns_faults", of_service = "linked dns_faults", make = function()
    return pick(dns.fail { nodes = "there", error = pick("servfail", "nxdomain") },
      pick(dns.hang, dns.wrong) { nodes = "there" })
  end },
  { name = "clients", weight = 2, of_service = "serves", make = function(x)
    return pick(network.loss { clients = "only", [pick("from", "to")] = x.some, p = pick(0.3, 1) },
      network.reset { clients = "only", nodes = x.some })
  end },
  { name = "clock", weight = 2, make = function() return clock[pick("drift", "skew", "jump")]("there") end },
  { name = "preempt", needs = "preempt", of_service = "own",
    make = function(x) return process.preempt(x.some, { up_to = pick(0.003, 0.02) }) end },
  { name = "stall", needs = "fuse", of_service = "syncs known_bugs",
    make = function(x) return disk.stall(x.some, { by = pick(0.2, 1, math.huge) }) end },
  -- These always hit the same node of a service, so that a majority keeps its data.
  { name = "destroy", of_service = "replicated fails_over",
    make = function(x) return process.destroy(x.expendable) end },
  { name = "wipe", of_service = "replicated restarts survives_wipe",
    make = function(x) return disk.wipe(x.expendable) end },
}

-- The seconds of a lease or a timeout. harrow does not know them, so the seeds take these in turn. A seed with 0
-- has only short faults, but more of them. long_run_time() derives the length of the run from the lease:
--
--   assumed lease, in seconds            none   3   5  10  15  30
--   seeds out of 13, with a standby         3   1   3   3   2   1
--   seeds out of 13, without a standby     10   0   1   1   0   1
--   length of the run, in seconds          20  26  30  40  27  42
--   rounds of the long fault                0   2   2   2   1   1
--
-- If the long fault is `stale`, the run is three or six seconds longer than the table says.
local LEASES = { 5, 0, 10, 5, 15, 0, 3, 10, 5, 0, 15, 10, 30 }
local LEASES_WITHOUT_STANDBY = { 0, 0, 10, 0, 0, 0, 5, 0, 0, 0, 30, 0, 0 } -- timeouts can still expire
local TAKEOVER = 3 -- seconds for another node to notice that a lease has ended, and to do some work
local REST = 4 -- the most seconds between two long faults; a node that returns needs some to do harm
local CALM = 2 -- seconds before the first fault
local USUAL_TIME, SHORT_LEASE = 20, 10 -- seconds
local OWN_WEIGHT = 4 -- other services have 1
local LINK_TURNS = 210 -- seeds; then the numbers of the links begin anew
local SEEDS_FOR_LINKS = 20 -- the first seeds take the links in turn; some later ones have episodes instead
local EPISODES = 6
-- With a sparse workload, a suite runs when a fault begins. It may take seconds of CPU time, so there are few faults.
-- A run without a lease then has two rounds of a fault of links, and after them mostly one fault of a node.
local SUITE_TIME, SUITE_CALM, SUITE_ROUNDS = 12, 0.2, 2

-- Whether one node of the user's own code can take over from another. If no service has such a standby, bugs lie in
-- retries and restarts more than in leases. Most faults are then short, and they aim at all services alike.
-- The fault `stale` is then rare. Services with `once = true` or `faults = false` do not count as a standby.
local function has_standby(service) return #service.nodes > 1 and not service.shipped end

local function is_of_links(row) return core.contains(core.words(row.of_service or ""), "linked") end
local function is_of_nodes(row) return not is_of_links(row) end

-- Whether other nodes seem to call the service. If the target states no dependencies, any service may be called.
local function is_called(service, exposed)
  local callers = where(exposed, function(other) return #other.after > 0 end)
  return #service.nodes > 1 or #callers == 0
    or #where(callers, function(other) return core.contains(other.after, service.name) end) > 0
end

-- A suite that runs as a service takes the place of the clients, and the fault `clients` spares its links.
local function traits_of(d, service, exposed)
  local has_suite = #where(d.stated.services, function(other) return other.suite end) > 0
  local spared = where(d.stated.services, function(other) return other.spared and not (other.once or other.suite) end)
  return setmetatable({
    own = not service.shipped,
    replaced = service.pod and not service.is_bare,
    sidecars = #service.containers > 1,
    probed = service.pod and #spared == 0,
    known_bugs = not (d.avoid and service.shipped),
    linked = #exposed > 1 or #service.nodes > 1,
    serves = service.serves and not has_suite,
    called = is_called(service, exposed),
    replicated = #service.nodes >= 3,
    fails_over = service.failover ~= nil and service.supports.failover,
  }, { __index = service.supports })
end

-- Returns the selection of all nodes of these services, which may repeat.
local function list_of(services)
  local names = {}
  for _, service in ipairs(services) do
    if not core.contains(names, service.name) then names[#names + 1] = service.name end
  end
  return names
end

-- Returns the services that faults may hit, as rows.
local function exposed_services(d)
  local is_keyword, found = core.import("nemesis/cluster.lua").is_keyword, {}
  local exposed = where(d.stated.services, function(service) return not (service.once or service.spared) end)
  if #exposed == 0 then error("no fault can be generated: each service has `once = true` or `faults = false`", 0) end
  for i, service in ipairs(exposed) do
    -- With a standby, each of the user's services is attacked four times as often as a shipped one, or eight times as
    -- often if it has dependencies. It is then more likely the user's own code, and not a stock database in an image.
    found[i] = Draw.extend(service, { traits = traits_of(d, service, exposed),
      weight_if = { standby = service.shipped and 1 or OWN_WEIGHT * (#service.after > 0 and 2 or 1) },
      selector = is_keyword(service.name) and { service = service.name } or service.name })
  end
  return found
end

-- Returns the offered rows, each with the `services` that it fits.
local function offer_faults(d, exposed)
  local services, fitted = d:offered(exposed, "services"), {}
  d:assume { fuse = param("power", true), restarts = true } -- each service says for itself if it restarts
  for i, row in ipairs(rows) do
    local fitting = services
    for _, trait in ipairs(core.words(row.of_service or "")) do
      fitting = where(fitting, function(service) return service.traits[trait] end)
    end
    fitted[i] = Draw.extend(row, { services = fitting, is_unfit = #fitting == 0 })
    if (row.name == "move" or row.name == "dns") and not supports "dns_faults" and given "faults" == row.name then
      error("--set faults=" .. row.name .. " needs one machine, and `uses_names = true` in the target file", 0)
    end
  end
  return d:offered(fitted, "faults", true)
end

-- Returns the selection of "there". If the service names no leader, any node may have a special role, so each round
-- takes another one.
local function aim_at(service)
  if #service.nodes == 1 then return service.selector end
  return { service = service.name, who = service.has_leader and chance(0.6) and "leader" or "next" }
end

local function make_fault(d, row, service, everyone, longest)
  return d:make("form", row, { everyone = everyone, longest = longest, containers = service and service.containers,
    some = service and #service.nodes > 1 and Draw.one_of("some", "there", "there", service.selector) or "there",
    expendable = service and core.names { service.nodes[#service.nodes] } })
end

local function link_turn() return (core.seed() - 1) % LINK_TURNS end

-- Returns an empty list of nemeses, and a function that adds one. Its `rest` and `duration` are ranges of seconds.
-- Without a service, the rounds take all links of the row's services. Without `after`, they begin after `calm`.
local function new_nemeses(d, everyone, calm)
  local out = {}
  return out, function(row, service, rest, duration, rounds, after)
    local fields = { on = service and aim_at(d:use(service)) or list_of(row.services), after = after or calm,
      link = is_of_links(row) and 1 + SUITE_ROUNDS * (link_turn() + #out) or nil, times = rounds or nil,
      min = data.rounded(rest[1]), max = data.rounded(rest[2]), duration = duration,
      fault = make_fault(d, row, service, everyone, duration[2]) }
    if service and service.may_complete then -- if that was a job, clients must be using another service
      fields.otherwise = row.of_service == "serves" and everyone or list_of(row.services)
    end
    out[#out + 1] = calls.every(fields)
  end
end

-- Any node may hold the lease, so a short one gets two rounds.
local function long_run_time(row, lease)
  local round = REST + lease + TAKEOVER + 1 + (row.extra_time or 0)
  return math.ceil(CALM + (lease <= SHORT_LEASE and 2 or 1) * round + REST / 2)
end

-- The length of the lease that this seed tries to outlast, or 0. A run whose `time` is fixed gets one that fits.
local function choose_lease(d, time, can_outlast)
  local leases = d.conditions.standby and LEASES or LEASES_WITHOUT_STANDBY
  local fitting = where(leases, function(lease) return not time or CALM + 2 * REST + lease + TAKEOVER <= time end)
  local guess = can_outlast and #fitting > 0 and in_turn(fitting) or 0
  local lease = param("outlast", d.defaults.outlast or guess)
  if lease < 0 or lease > 1800 then error("outlast: expected the seconds of a lease, from 0 to 1800", 0) end
  if lease > 0 and not can_outlast then
    error("outlast needs one of the faults pause, cut, delay, stale and probes", 0)
  end
  if lease > 0 and time and time < CALM + REST + lease + TAKEOVER then
    error(("outlast=%g needs a time of at least %g seconds"):format(lease, CALM + REST + lease + TAKEOVER), 0)
  end
  return lease
end

-- Consecutive seeds take the same fault, until they can have tried it on each link. Only a run knows the links, so the
-- dependencies stand for their number.
local function link_fault_in_turn(d, of_links)
  local links = 1
  for _, service in ipairs(d.stated.services) do links = links + (service.suite and 0 or #service.after) end
  local seeds_per_fault = math.max(1, links // SUITE_ROUNDS)
  return of_links[link_turn() // seeds_per_fault % #of_links + 1]
end

-- The first nemesis takes all links in turn, so that the first seeds reach each of them. The second hits a node, so
-- that an application without links gets faults, too.
local function add_short_faults(d, faults, time, is_sparse, add)
  local of_links, of_nodes, later = where(faults, is_of_links), where(faults, is_of_nodes), nil
  local function add_one(i)
    local takes_all_links = i == 1 and #of_links > 0
    local row = takes_all_links and link_fault_in_turn(d, of_links)
      or d:choose("fault", i == 2 and of_nodes[1] and of_nodes or faults)
    local service = not takes_all_links and d:choose("service", row.services) or nil
    if not is_sparse and takes_all_links and row.is_brief then
      -- A retry needs a system that works. So these rounds follow each other quickly, and other faults begin later.
      add(row, service, { 0.2, 1 }, { 0.2, 1 })
      later = time / 2
    elseif not is_sparse then
      add(row, service, pick({ 0.5, 2 }, { 1, 4 }, { 3, 8 }), pick({ 0.2, 1 }, { 1, 4 }), nil, later)
    elseif i == 1 then
      add(row, service, { 0.2, 1 }, row.is_brief and { 1, 3 } or { 2, 4 }, SUITE_ROUNDS)
    else -- mostly after the first, because a node that is down would hide what a link's fault does
      local rest = chance(0.25) and { 0.1, 0.8 * time } or { 0.8 * time, 0.85 * time }
      add(row, service, rest, pick({ 0.2, 1 }, { 1, 2 }), 1)
    end
  end
  for i = 1, is_sparse and 2 or Draw.one_of("nemeses", 2, 3, 4) do decide("nemesis " .. i, add_one, i) end
end

-- Adds a fault that lasts longer than a lease, mostly for a service in which another node can take over. That needs
-- the node and its dependencies to work, so further faults could prevent it. The run gets at most one other nemesis.
local function add_long_fault(d, exposed, faults, row, lease, is_sparse, add)
  local with_standby = where(row.services, has_standby)
  local service = d:choose("service", #with_standby > 0 and chance(0.6) and with_standby or row.services)
  add(row, service, { REST / 2, REST }, { lease + TAKEOVER, lease + TAKEOVER + 1 }, is_sparse and SUITE_ROUNDS)

  -- If all services but one turn out to be jobs, there is no link, and only a fault of a node can have an effect.
  local may_lack_links = #where(exposed, function(other) return not other.may_complete end) < 2
  local fallbacks = may_lack_links and is_of_links(row) and where(faults, is_of_nodes) or {}
  if not (fallbacks[1] or not is_sparse and Draw.odds("has another", 2 / 3)) then return end
  decide("other", function()
    local other = d:choose("fault", fallbacks[1] and fallbacks or faults)
    add(other, d:choose("service", other.services), { 3, 10 }, pick({ 0.2, 1 }, { 1, 4 }), is_sparse and 1)
  end)
end

-- A strike comes when a node has just sent a request or an answer, or has stored what it was asked to.
local function draw_request(d, faults, everyone, weight_of)
  local row = d:choose("fault", faults, weight_of)
  local service = d:use(d:choose("service", row.services))
  local step = row.crashes and service.supports.syncs and chance(0.4) and "after sync " or "after send "
  local strike = { when = d:holds "io_steps fuse" and step .. pick(1, 1, 2, 3, 5, 8) or nil, lasts = pick(0.2, 1, 3) }
  strike.fault = make_fault(d, row, service, everyone, strike.lasts)
  return { situation = "request", service = service.selector, strikes = { strike } }
end

-- After a slow start, a run has episodes more often, and more of them.
local function warm_factor(d) return d:holds "slow_start" and 2 or 1 end

local function draw_episodes(d, faults, everyone, calm)
  local options = { after = calm, rest = { 0.2, 1 }, patience = 3, repeats = true, optional = true }
  local swarm = d:swarm("fault", faults)
  local function weight_of(row) return swarm(row) * d:warmth(row) end
  for i = 1, EPISODES * warm_factor(d) do
    options[i] = decide("episode " .. i, draw_request, d, faults, everyone, weight_of)
  end
  return { calls.episodes(options) }
end

-- Services recover one after another, so the promise of one is no limit for all.
local function settle_time(d, time)
  local recovery = d.stated.recovery or 30
  for _, service in ipairs(d.stated.services) do recovery = math.max(recovery, service.recovery or 0) end
  return math.max(Draw.settle_time(1, time), Draw.settle_time(1, time, recovery))
end

-- Returns the nemeses, the length of the run, and the time to settle. `fixed_time` is the scenario's own, if any.
local function choose_faults(d, fixed_time, is_sparse)
  local exposed = exposed_services(d)
  d:assume { standby = #where(exposed, has_standby) > 0 }
  local faults = offer_faults(d, exposed)
  local long_faults = where(faults, function(row) return row.outlasts end)
  local has_episodes = param("episodes", not (is_sparse or given "outlast" or d.defaults.outlast)
    and core.seed() > SEEDS_FOR_LINKS and Draw.odds("episodes", 0.3 * warm_factor(d)))
    and #faults > 0
  Draw.refuse_if(has_episodes and (given "outlast" or "0") ~= "0", "episodes=true and --set outlast exclude each other")
  local lease = choose_lease(d, fixed_time, #long_faults > 0 and not has_episodes)
  local long_fault = lease > 0 and d:choose("long fault", long_faults)
  local time = fixed_time or long_fault and long_run_time(long_fault, lease) or is_sparse and SUITE_TIME
    or USUAL_TIME * (has_episodes and warm_factor(d) or 1)

  local calm = math.min(is_sparse and SUITE_CALM or CALM, time / 4)
  if has_episodes then return draw_episodes(d, faults, list_of(exposed), calm), time, settle_time(d, time) end
  local nemeses, add = new_nemeses(d, list_of(exposed), calm)
  if long_fault then decide("long", add_long_fault, d, exposed, faults, long_fault, lease, is_sparse, add) end
  if not long_fault and #faults > 0 then add_short_faults(d, faults, time, is_sparse, add) end
  return nemeses, time, settle_time(d, time)
end

return { choose_faults = choose_faults, settle_time = settle_time }
