-- Process faults: kill, terminate, fail to start, move, twin, lie, pause, slow down and preempt. Each function returns
-- a fault on the nodes that `who` selects when it starts. With the option `program`, it hits only that program of each.
local core = ...
local args = core.import("nemesis/arguments.lua")
local lib = core.import("nemesis/cluster.lua")
local services = core.import("nemesis/services.lua")
local process = {}

local on_nodes, on_program = lib.on_nodes, lib.on_program

--| @type ProgramOptions [faults/process-faults]
--| The option of process and clock faults for nodes that run several programs, and for pods with several containers.
--| @option program string = all programs -- affect only the program with this name on each node

--| @type NameOptions
--| The option of faults that stop the nodes of a target file or a Compose file.
--| @option drop_names boolean = false -- as under Docker, DNS leaves a node out while it is down. A name without any
--|   other node gets NXDOMAIN

--| @type PodOptions
--| The options of faults that stop [pods](kubernetes.md#pods). They change nothing for other nodes.
--| @option delete boolean = false -- delete the pod, so that its controller replaces it. Without this, only its
--|   containers restart. With a `grace` below a second, this is a forced deletion: the pod leaves its Services at once,
--|   `pre_stop` gets 1 s, and the stop signal 2 s
--| @option idle boolean = false -- the containers get an image that does nothing, as in Chaos Mesh's `pod-failure`. The
--|   pod then stays in its Services, unless a container has its own command, or a startup or readiness probe

--| @function process.kill(who?, options?) -> Fault
--| Crashes nodes with SIGKILL, and restarts them when the fault ends. Unsynced writes survive, because the machine
--| keeps running; use `disk.power_loss` to lose them.
--| @arg who Who = "random" -- the nodes to kill
--| @options ProgramOptions
--| @options NameOptions
--| @options PodOptions
--| @example process.kill("leader")
function process.kill(who, options)
  local defaults = { program = args.none, drop_names = args.none, delete = args.none, idle = args.none }
  return on_program("kill", "kill", who, args.options_of("process.kill", options, defaults))
end

--| @function process.destroy(who?) -> Fault
--| Kills nodes permanently. The `recovers` check and the final reads ignore them.
--|
--| A majority always stays alive, and so does [a quorum](target-file.md#the-shape-of-a-system): harrow spares any
--| further nodes, with a warning. The cluster needs at least three nodes.
--|
--| In a run with membership changes, harrow skips a `process.destroy` that might leave no majority alive. The fault
--| counts as having had no effect.
--| @arg who Who = "random" -- the nodes to destroy
--| @example nemesis = every { fault = process.destroy("leader"), times = 1 }
function process.destroy(who)
  lib.check_who(who)
  return core.declare({
    name = "destroy",
    colour = core.colours.kill,
    start = function(cluster)
      local nodes = {}
      if cluster.minority == 0 then return lib.misfit("process.destroy: the cluster needs at least three nodes") end
      for _, node in ipairs(cluster:pick(who)) do
        if not cluster:status(node).dead then
          nodes[#nodes + 1] = node
          if not core.survives { nodes = nodes } then
            nodes[#nodes] = nil
            core.warn("process.destroy spared a node, because a majority and a quorum must stay alive",
              "use more nodes, or destroy others")
          end
        end
      end
      if #nodes == 0 then return end
      core.begin { kind = "kill", name = "destroy", colour = core.colours.kill, nodes = nodes,
        detail = core.names(nodes), forever = true }
    end,
  }, "kill")
end

--| @function process.terminate(who?, options?) -> Fault
--| Shuts nodes down gracefully, with SIGTERM or their own [stop signal](applications.md#how-a-node-runs), and restarts
--| them when the fault ends.
--| @arg who Who = "random" -- the nodes to shut down
--| @option grace Range<seconds> = the service's stop_grace, or 10 -- a node that still runs then gets SIGKILL
--| @options ProgramOptions
--| @options NameOptions
--| @options PodOptions
--| @example process.terminate("leader", { grace = 2 })
function process.terminate(who, options)
  local defaults = { grace = args.none, program = args.none, drop_names = args.none, delete = args.none,
    idle = args.none }
  return lib.terminate(who, args.options_of("process.terminate", options, defaults))
end

--| @function process.start_failure(who?, options?) -> Fault
--| Kills nodes and makes their first restarts fail, as in a crash loop.
--|
--| harrow tries the first restart at once, and then one every second. Once the fault has ended, the next restart
--| succeeds.
--| @arg who Who = "random" -- the nodes to kill
--| @option times Range<integer> = 3 -- how many restarts fail
--| @options ProgramOptions
--| @example process.start_failure("follower", { times = 2 })
function process.start_failure(who, options)
  options = args.options_of("process.start_failure", options, { times = 3, program = args.none })
  return on_program("kill", "start failure", who, options, {
    failed_starts = args.draw_whole("process.start_failure: times", options.times) })
end

--| @function process.restart(who?, options?) -> Fault
--| Crashes nodes with SIGKILL, and restarts them after `down` seconds, whatever the duration of the fault is.
--| @arg who Who = "random" -- the nodes to restart
--| @option down Range<seconds> = 0.5 -- how long the nodes stay down
--| @options ProgramOptions
--| @example process.restart("all", { down = 1 })
function process.restart(who, options)
  options = args.options_of("process.restart", options, { down = 0.5, program = args.none })
  local fault = on_program("kill", "restart", who, options)
  return core.declare({
    name = fault.name,
    colour = fault.colour,
    start = function(cluster) cluster:during(fault, args.draw("process.restart: down", options.down)) end,
    stop = function() end,
  }, "kill")
end

-- Returns the nodes of services that cannot move although others can, and refuses a selection that names one. If no
-- node can move, the run refuses the scenario.
local function unmovable_nodes(who)
  local fixed, can_any = {}, false
  for _, service in ipairs(core.services() or {}) do
    can_any = can_any or service.movable
    if not service.movable then table.move(service.nodes, 1, #service.nodes, #fixed + 1, fixed) end
  end
  if not can_any then return {} end

  local named = type(who) == "table" and who.service or who
  for _, name in ipairs(type(named) == "table" and named or { named }) do
    if core.contains(fixed, (services.nodes_named(name) or { name })[1]) then
      core.fail("process.move: " .. name .. " has fixed addresses, or lacks `uses_names`; select another service")
    end
  end
  return fixed
end

local function choose_heir(cluster, who, moved)
  local candidates = core.without(cluster:pick(who == "random" and "all" or who), moved)
  if #candidates > 0 then return { choose(candidates) } end
  core.warn("process.move gave the old address to nobody", "old_address must select a node that does not move")
end

--| @function process.move(who?, options?) -> Fault
--| Kills nodes, and restarts them at [new addresses](faults.md#names-and-addresses) when the fault ends.
--|
--| The target must be a Compose file or declare `uses_names`, and the nodes must have no fixed addresses. They get
--| 10.77.0.101 and the following addresses, and keep their disks. A connection to an old address fails after about 3 s
--| with "no route to host".
--|
--| `node.address`, published ports and harrow's clients follow at once, and `cluster.tls` is valid for the new
--| addresses. The checks count a node as faulty until 1 s after its names have followed, which is the TTL. If a
--| program keeps answers for longer by design, allow for that in the target's `recovery`.
--| @arg who Who = a random node that can move -- the nodes to move
--| @option names_after Range<seconds> = 0 -- how long after the restart their names still lead to the old addresses.
--|   They follow at the latest when the main phase ends
--| @option old_address Who = nobody -- one of these nodes gets the old addresses in addition to its own, until it moves
--|   itself. It keeps running, and answers there if it listens on all addresses
--| @options NameOptions
--| @example(own) process.move("leader", { names_after = 2 })
function process.move(who, options)
  options = args.options_of("process.move", options, { names_after = 0, old_address = args.none, drop_names = false })
  args.check_range("process.move: names_after", options.names_after)
  lib.check_who(options.old_address)
  local fixed = unmovable_nodes(lib.check_who(who))
  local fault = lib.primitive("new address", core.colours.kill, function(cluster)
    local is_random = #fixed > 0 and (who or "random") == "random"
    local nodes = is_random and { choose(core.without(cluster:pick("all"), fixed)) } or cluster:pick(who)
    return { kind = "kill", nodes = nodes, detail = core.names(nodes), move = true, drop_names = options.drop_names,
      names_after = args.draw("process.move: names_after", options.names_after, cluster, nodes),
      old_address = options.old_address and choose_heir(cluster, options.old_address, nodes) }
  end)
  return core.declare(fault, "kill", { move = true })
end

-- Returns the nodes that have had a twin, and those that can have one now.
local function twin_candidates(cluster)
  local twinned = {}
  for _, node in ipairs(cluster.nodes) do twinned[#twinned + 1] = core.status(node).twin and node or nil end
  local is_full = #twinned > 0 and #cluster.nodes + #twinned == #lib.everyone(cluster)
  return twinned, is_full and twinned or cluster.nodes
end

local function random_half(nodes)
  local half = table.move(shuffle(nodes), 1, (#nodes + random(0, 1)) // 2, 1, {})
  table.sort(half)
  return half
end

--| @function process.twin(who?, options?) -> Fault
--| Runs a second copy of nodes, with their identity and address, which makes them [Byzantine](../guides/byzantine.md).
--|
--| The twin runs in a slot of its own, whose number is `cluster:status(node).twin`, and other faults can name that. It
--| is killed when the fault ends. To change who reaches a running twin, start this fault on its node again: the latest
--| active one counts. The twins of different nodes reach each other, and so do their originals.
--|
--| The node counts as faulty for the rest of the run. Its exits, log lines and states are not judged, and it need not
--| recover. The scenario's `twins` limits how many nodes get one; harrow leaves out further faults, with a warning.
--|
--| Over TCP, `clients` is a fraction of the connections, and each connection of a peer that reaches both copies goes to
--| one of them. So a client with several connections may reach the twin of one node and the original of another.
--|
--| For the twin, a target file's `node`, `started` and `ready` get the original's node with another `node.folder`.
--| Their connections and commands start on the twin. harrow does not call `status` for it. The fault takes effect only
--| if the twin becomes ready and sends something.
--|
--| Twins need one machine, a target without services, and no membership changes.
--| @arg who Who = a random node that can have a twin -- the nodes to copy
--| @option empty boolean = false -- the twin starts with an empty disk. Otherwise it gets what the node would find
--|   after a kill at this moment
--| @option peers Who = a random half of the correct nodes -- the nodes that reach the twin instead of the original
--| @option both Who = nobody -- the nodes that reach both copies
--| @option clients Range<fraction>|"both" = 0.5 -- the fraction of the clients that reach the twin instead of the
--|   original
--| @option ignores Who = nobody -- the nodes to which neither copy sends anything
--| @option lies boolean = false -- both copies give clients wrong results. Only for a bundled protocol in the simulator
--| @example process.twin("leader", { clients = 0.3 })
function process.twin(who, options)
  local defaults = { empty = false, peers = args.none, both = args.none, clients = 0.5, ignores = args.none,
    lies = false }
  options = args.options_of("process.twin", options, defaults)
  local clients_both = options.clients == "both"
  local has_no_peers = type(options.peers) == "table" and not next(options.peers)
  local clients = clients_both and 0 or options.clients
  args.check_range("process.twin: clients", clients)
  lib.check_who(who)
  lib.check_who(options.both)
  lib.check_who(options.ignores)
  if not has_no_peers then lib.check_who(options.peers) end

  return core.declare(lib.primitive("twin", core.colours.twin, function(cluster)
    local twinned, candidates = twin_candidates(cluster)
    local nodes = (who or "random") == "random" and { choose(candidates) } or cluster:pick(who)
    local both = options.both and cluster:pick(options.both) or {}
    local function others(list) return core.without(core.without(list, nodes), both) end
    local peers = has_no_peers and {} or options.peers and others(cluster:pick(options.peers))
      or random_half(others(core.without(cluster.nodes, twinned)))
    return { kind = "twin", nodes = nodes, empty = options.empty, peers = peers, both = both,
      ignores = options.ignores and cluster:pick(options.ignores) or {}, lies = options.lies,
      clients = args.draw("process.twin: clients", clients, cluster, nodes), clients_both = clients_both,
      detail = core.names(nodes) .. (#peers > 0 and " for " .. core.names(peers) or "") }
  end), "twin", { lies = options.lies })
end

-- Returns a node that can lie without exceeding what the target tolerates, if there is one.
local function random_liar(cluster)
  local faulty = {}
  for _, node in ipairs(cluster.nodes) do faulty[#faulty + 1] = core.status(node).byzantine and node or nil end
  return { choose(#faulty >= math.max(1, (core.byzantine_max(#cluster.nodes))) and faulty or cluster.nodes) }
end

--| @function process.lie(who?, options?) -> Fault
--| Changes the messages that nodes send, which makes them [Byzantine](../guides/byzantine.md). It needs a bundled
--| protocol in the simulator.
--|
--| Without `how`, each start of the fault draws two to four rules, and the nodes keep to them until it ends. With
--| `how`, the options are the only rule; combine several with `all_of`. They then change a message in turn. `how` is
--| one of these:
--|
--| - `"plus_one"`, `"minus_one"`, `"zero"`, `"huge"`: changes the number or flag that `field` names.
--| - `"earlier"`: takes the `field`, or else the whole message, from an earlier message of the same kind.
--| - `"changed"`, `"empty"`: changes the payload, whose field is called `"payload"`. Its checksum stays valid.
--| - `"withheld"`, `"repeated"`: sends the message never, or several times.
--|
--| The messages and their fields are those of the protocol's `messages.def`, and an error for a wrong name lists them.
--| An `"answer"` to a client has a `"status"` and a payload.
--|
--| A liar cannot speak for another node, or forge a client's request: it can only leave out, repeat or reorder those.
--| A lie that would make a message malformed, such as a wrong checksum, is not told. If a written rule has no effect
--| for that reason, or because the node never sends its message, the verdict is unknown. Copies are limited to 32 KiB
--| a second, for each kind of message and receiver.
--|
--| The node counts as faulty for the rest of the run, like one with a twin. Its log in the report shows the first lie
--| of each rule beside the true message, and `harrow replay` shows all of them.
--| @arg who Who = a random node; once the target tolerates no more, one that is already faulty -- the nodes that lie
--| @option how string = drawn -- what happens to a message
--| @option message string = all kinds, or drawn -- the kind of message, such as `"prepare"`
--| @option field string = none, or drawn -- the field that changes, such as `"view"`
--| @option to Who = all nodes and clients, or drawn -- the only nodes that get the lie
--| @option client integer = all -- with `"withheld"`: only this client, counted from 1, is affected. It gets no
--|   answers, and its requests are taken out of PBFT's batches. The liveness checks ask only whether some client
--|   is served, so use `success` to notice that this one is not
--| @option copies integer = 1, or 2 with `"repeated"` -- how often the message is sent, at most 1000. Each copy of a
--|   changed payload differs
--| @example(pbft) process.lie(1, { message = "prepare", field = "digest", how = "plus_one", to = { 2, 3 } })
function process.lie(who, options)
  options = args.options_of("process.lie", options, { how = args.none, message = args.none, field = args.none,
    to = args.none, client = args.none, copies = args.none })
  lib.check_who(who)
  lib.check_who(options.to)
  if options.client and not options.how then core.fail('process.lie: client needs how = "withheld"') end

  -- The `faults` check requires an effect for each name. So a written rule must have one, but only some drawn one.
  local function part(before, value) return value and before .. tostring(value) or "" end
  local name = "lie" .. part(" (", options.how and part("", options.how) .. part(" ", options.field)
    .. part(" in ", options.message) .. ")")
  local function start(cluster)
    local nodes = (who or "random") == "random" and random_liar(cluster) or cluster:pick(who)
    local given = { how = options.how, message = options.message, field = options.field, client = options.client,
      copies = options.copies, receivers = options.to and cluster:pick(options.to) }
    local rules = given.how and { given } or core.import("nemesis/lies.lua").draw(given, cluster:without(nodes))
    local handles = {}
    for i, rule in ipairs(rules) do
      rule.kind, rule.name, rule.nodes, rule.detail = "lie", name, nodes, core.names(nodes)
      handles[i] = cluster:inject(rule)
    end
    return handles
  end
  local function stop(cluster, handles)
    local affected = 0
    for _, handle in ipairs(handles) do affected = affected + (cluster:lift(handle) or 0) end
    return affected
  end
  return core.declare({ name = name, colour = core.colours.lie, start = start, stop = stop }, "lie")
end

--| @function process.pause(who?, options?) -> Fault
--| Freezes nodes with SIGSTOP until the fault ends, like a long garbage collection. The nodes keep their memory, and
--| messages to them wait.
--| @arg who Who = "random" -- the nodes to pause
--| @options ProgramOptions
--| @example process.pause("leader")
function process.pause(who, options)
  return on_program("pause", "pause", who, args.options_of("process.pause", options, { program = args.none }))
end

--| @function process.slow(who?, options?) -> Fault
--| Throttles the CPU of nodes.
--| @arg who Who = "random" -- the nodes to slow down
--| @option percent Range<percent> = 20 -- the percentage of CPU time that the nodes still get, from 1 to 99
--| @options ProgramOptions
--| @example process.slow("leader", { percent = 5 })
function process.slow(who, options)
  options = args.options_of("process.slow", options, { percent = 20, program = args.none })
  return on_program("slow", "slow process", who, options, {
    percent = args.draw_whole("process.slow: percent", options.percent) })
end

--| @function process.preempt(who?, options?) -> Fault
--| Suspends threads at random points and runs them in a random order, to expose [races](faults.md#races).
--| It needs real processes in simulated time.
--|
--| The fault applies to all threads and processes of a node. It suspends them for up to `up_to` seconds: at one system
--| call in 32, and around atomic instructions, such as those in locks. All choices come from the seed.
--|
--| harrow finds the atomic instructions by single-stepping, and stops threads there with the CPU's debug registers, so
--| it needs no symbols. It begins after 200 wake-ups of a program. Without debug registers, the fault works at system
--| calls only, and the run warns of that; `calls_only = true` gives the same run on any machine. Go programs need
--| `cluster = { processors = 4 }` or the like, because with one CPU only one goroutine runs. `harrow replay` writes
--| each suspension to the trace. Hunts generate this fault, and vary the number of CPUs. Where the fault cannot work,
--| `harrow test` leaves out the scenarios of a directory that need it, and says so.
--| @arg who Who = "random" -- the nodes whose threads are preempted
--| @option up_to Range<seconds> = 0.003 -- the longest time for which a thread is suspended
--| @option calls_only boolean = false -- suspend threads only at system calls, and not at atomic instructions
--| @example(raft:process=true) process.preempt("all", { up_to = 0.01 })
function process.preempt(who, options)
  options = args.options_of("process.preempt", options, { up_to = 0.003, calls_only = false })
  return on_nodes("preempt", "preempt", who, { up_to = options.up_to }, nil, { calls_only = options.calls_only })
end

return args.library("process", process)
