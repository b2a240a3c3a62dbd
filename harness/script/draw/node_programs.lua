-- Generates the scenario of a node program. Its workloads and the names of its faults are those of Maelstrom
-- (workloads/maelstrom_scenarios.lua).
local core = ...
local Draw = core.import("harness/script/draw/draw.lua")
local data = core.import("harness/script/draw/data.lua")
local library = core.import("harness/script/workloads/maelstrom_scenarios.lua")
local one_of, setting, calls, maelstrom = Draw.one_of, Draw.setting, data.calls(), data.calls "maelstrom"
local programs = {}

local PACES = { 1, 1, 3, 3, 8, 20 } -- seconds; the long faults outlast the nodes' timeouts

-- Returns the fields of a scenario for this workload.
local function workload_fields(name, nodes, load, converge)
  if name == "lin-kv" then
    return { workload = calls.register(data.merge(load, { keys = setting("keys", 1, 2, 4) })) }
  end
  local function_name, fields = name:gsub("-", "_"), {}
  if not library.workloads[function_name] then
    error("harrow must know which workload the node serves: --set workload=NAME, with echo, unique-ids, broadcast, "
      .. "g-set, g-counter, pn-counter, lin-kv, txn-list-append, txn-rw-register or kafka", 0)
  end
  fields.cluster = name == "broadcast" and { topology = param("topology", "grid") } or nil
  if name:find("^txn") then
    fields.checks = {}
    for model in param("consistency", "strict-serializable"):gmatch("[^, ]+") do
      table.insert(fields.checks, calls.check(name:sub(5), { consistency = model }))
    end
  elseif name ~= "echo" and name ~= "unique-ids" then
    load.nodes, load.converge = nodes, converge or param("converge", 10)
  end
  fields.workload = maelstrom[function_name](load)
  return fields
end

-- Returns a storm, whose faults last about `pace` seconds.
local function draw_nemeses(nodes, pace, default_faults)
  local names = Draw.where(library.kinds_asked(default_faults),
    function(name) return nodes > 1 or library.kinds[name][1] ~= "link" end)
  local nemeses = {}
  for i = 1, #names > 0 and one_of("nemeses", 1, 1, 2, 3) or 0 do
    nemeses[i] = calls.every { fault = maelstrom.fault(Draw.decide("fault " .. i, choose, names)), after = 2,
      min = pace / 4, max = pace / 2, duration = { pace, 1.5 * pace } }
  end
  return nemeses
end

-- For anything {}: returns the nemeses and the length of the run. `fixed_time` is the scenario's own, if any.
function programs.faults(nodes, fixed_time, default_faults)
  local pace = math.min(Draw.decide("pace", choose, PACES), (fixed_time or math.huge) / 3)
  return draw_nemeses(nodes, pace, default_faults or "any"), fixed_time or 8 + 3 * pace
end

--| @term node-program-hunts [commands/hunting]
--| What a hunt generates for a node program.
--|
--| If you do not set `workload`, harrow uses short runs to detect which [workload](workloads.md#node-programs) the
--| program serves. These runs cannot tell Maelstrom's two counter workloads apart. harrow chooses `pn-counter` if the
--| program's file name contains `pn-counter` or `pn_counter`, and otherwise `g-counter`.
--|
--| A generated scenario for a node program has 3 or 5 nodes and up to three nemeses. By default, it uses `faults=any`,
--| which means all faults except the crashes `kill` and `power`. To add those, pass `--set faults=any,kill,power`.
--| `--set` also accepts `nodes`, `time`, `latency`, `clients`, `rate`, `timeout`, `keys`, `consistency`, `topology` and
--| `converge`.
function programs.scenario()
  local nodes, pace = setting("nodes", 3, 3, 5, 5, 5), Draw.decide("pace", choose, PACES)
  local load = { clients = setting("clients", nodes, 2 * nodes), rate = setting("rate", 5, 10, 20) }
  local fields, nemeses = workload_fields(param("workload", ""), nodes, load), draw_nemeses(nodes, pace, "any")
  local latency = setting("latency", 0.0005, 0.005, 0.02)
  if core.byzantine_max(nodes) > 0 and not given "faults" and Draw.odds("twins", 0.5) then -- as many as it tolerates
    nemeses[#nemeses + 1] = calls.every { fault = data.calls("process").twin(), after = 2, max = 1, duration = pace }
  end
  return data.print(data.merge(fields, { nodes = nodes, time = param("time", 8 + 3 * pace), min_ops = 1,
    nemesis = nemeses,
    client = { pinned = true, timeout = param("timeout", math.max(one_of("timeout", 1, 1, 5), 10 * latency)) },
    network = { latency = latency, jitter = latency / 2 } }))
end

-- Returns the short scenario with which a hunt finds out whether the program serves this workload.
function programs.trial(name)
  return data.print(data.merge(workload_fields(name, 3, { clients = 3, rate = 10 }, 0),
    { nodes = 3, time = 8, settle = 0.1, client = { pinned = true, timeout = 1 } }))
end

return programs
