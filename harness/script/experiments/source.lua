-- Writes values, calls and steps as Lua text. Whatever comes from the file is a number or a string, and is quoted.
local core = ...
local literal = core.import("base/lua/literal.lua")
local code, text_of = literal.code, literal.of
local source = { code = code, nodes = code "nodes", peers = code "peers" } -- a step's fault has the last two arguments

-- A table whose keys come from the file.
function source.map(map)
  local entries = {}
  for key, value in pairs(map) do entries[#entries + 1] = code("[" .. text_of(key) .. "] = " .. text_of(value)) end
  return code(text_of(entries))
end

function source.call(name, ...)
  local parts = { ... }
  for i, argument in ipairs(parts) do parts[i] = text_of(argument) end
  local arguments = table.concat(parts, ", ")
  return code(name .. (#parts == 1 and arguments:find("^{") and " " .. arguments or "(" .. arguments .. ")"))
end

-- A call of network.NAME with the options of both tables.
function source.network(name, links, options)
  for key, value in pairs(links) do options[key] = value end
  return source.call("network." .. name, options)
end

-- Returns true if the target has pods, and otherwise nil.
function source.has_pods()
  for _, service in ipairs(core.services() or {}) do
    if service.pod then return true end
  end
  return nil
end

function source.all_of(faults) return faults[2] and source.call("all_of", table.unpack(faults)) or faults[1] end

-- netem's jitter lets packets overtake each other. Those of network.delay wait for each other, which raises the mean.
function source.netem_delay(links, by, jitter)
  return source.all_of { source.network("delay", links, { by = by, jitter = jitter }),
    jitter > 0 and source.network("reorder", links, { p = 1, jitter = 0 }) or nil }
end

-- Throttles the nodes as if they shared one CPU with workers that keep from `low` to `high` percent of a CPU busy.
function source.cpu_stress(field, low, high, program)
  local least, most = math.max(1, 100 * 100 // (100 + high)), math.max(1, 100 * 100 // (100 + low))
  field:note("%s gets %s %% of its CPU time, as if it shared one CPU with the workers", program or "the node",
    least == most and least or least .. " to " .. most)
  return source.call("process.slow", source.nodes,
    { percent = least == most and least or { least, most }, program = program })
end

local STEP_KEYS = { "parallel", "every", "overlap", "limit", "repeats_for", "same_nodes", "on", "peers", "in_turn",
  "lasts", "after_exit", "rest", "await_ready", "ends_run", "pods" }

-- `step` is as in nemesis/steps.lua, but its fault is the result of source.call.
function source.step(step, indent)
  local inner, settings, lines = indent .. "  ", {}, {}
  for _, key in ipairs(STEP_KEYS) do
    if step[key] then settings[#settings + 1] = key .. " = " .. text_of(step[key]) end
  end
  if settings[1] then lines[1] = table.concat(settings, ", ") end
  if not (step.fault or step[1]) then return "{ " .. (lines[1] or "") .. " }" end

  if step.fault then
    lines[#lines + 1] = ("fault = function(nodes%s) return %s end"):format(step.peers and ", peers" or "",
      step.fault.code)
  end
  for _, child in ipairs(step) do lines[#lines + 1] = source.step(child, inner) end
  for _, key in ipairs { "probes", "omitted", "notes" } do
    local items = {}
    for i, item in ipairs(step[key] or {}) do items[i] = inner .. "  " .. text_of(item) .. ",\n" end
    if items[1] then lines[#lines + 1] = key .. " = {\n" .. table.concat(items) .. inner .. "}" end
  end
  return "{\n" .. inner .. table.concat(lines, ",\n" .. inner) .. ",\n" .. indent .. "}"
end

return source
