-- Clock faults: offsets and jumps of the wall clock, drift of all clocks of a node, and a flickering wall clock. Each
-- function returns a fault on the nodes that `who` selects when it starts.
local core = ...
local args = core.import("nemesis/arguments.lua")
local lib = core.import("nemesis/cluster.lua")
local clock = {}

local function seconds_text(spec) return string.format("%+.3f s", spec.offset) end

--| @function clock.skew(who?, options?) -> Fault [faults/clock-faults]
--| Sets the wall clock of nodes forward or back. The clock jumps to the correct time when the fault ends.
--| @arg who Who = "random" -- the nodes whose clock is wrong
--| @option offset Range<seconds> = { -10, 10 } -- the time added to the clock, at most 31 years in either direction
--| @options ProgramOptions
--| @example clock.skew("leader", { offset = -5 })
function clock.skew(who, options)
  options = args.options_of("clock.skew", options, { offset = { -10, 10 }, program = args.none })
  return lib.on_program("clock", "clock skew", who, options, { offset = options.offset }, seconds_text)
end

--| @function clock.jump(who?, options?) -> Fault
--| Works like `clock.skew`, but with a much larger default offset.
--| @arg who Who = "random" -- the nodes whose clock jumps
--| @option by Range<seconds> = a minute to an hour, forward or back -- the time added to the wall clock
--| @options ProgramOptions
--| @example clock.jump("follower", { by = 3600 })
function clock.jump(who, options)
  options = args.options_of("clock.jump", options, { by = args.none, program = args.none })
  local function far() return uniform(60, 3600) * choose { -1, 1 } end
  return lib.on_program("clock", "clock jump", who, options, { offset = options.by or far }, seconds_text)
end

local function ppm_text(spec) return string.format("%+d ppm", spec.drift_ppm) end

local default_drifts = {} -- those that have not ended, of all nemeses: { cluster, handle, ppm }

local function is_active(drift)
  for _, handle in ipairs(drift.cluster.active) do
    if handle == drift.handle then return true end
  end
  return false
end

-- Leases assume that the rates of two clocks differ by at most cluster.clock_drift_ppm. So while other default drifts
-- last, this one takes their direction and leaves out their nodes.
local function start_default_drift(cluster, who)
  local nodes, ppm = cluster:pick(who), cluster.clock_drift_ppm * choose { -1, 1 }
  for i = #default_drifts, 1, -1 do
    local other = default_drifts[i]
    if is_active(other) then
      nodes, ppm = core.without(nodes, other.handle.nodes), other.ppm
    else
      table.remove(default_drifts, i)
    end
  end
  if #nodes == 0 and #default_drifts > 0 then
    lib.report("clock.drift: the selected nodes already drift as much as clock_drift_ppm allows; harrow adds no drift")
    return nil
  end
  local handle = cluster:inject { kind = "clock", name = "clock drift", nodes = nodes, drift_ppm = ppm,
    detail = core.names(nodes) .. " " .. ppm_text { drift_ppm = ppm } }
  default_drifts[#default_drifts + 1] = { cluster = cluster, handle = handle, ppm = ppm }
  return handle
end

--| @function clock.drift(who?, options?) -> Fault
--| Makes all clocks of nodes run fast or slow, including the monotonic clock.
--|
--| The default is the largest drift that the cluster must tolerate: the setting `cluster.clock_drift_ppm`, which is
--| 5 % by default. Overlapping default drifts have the same direction and never share a node, so no two clocks drift
--| apart faster than the setting allows.
--| @arg who Who = "random" -- the nodes whose clocks drift
--| @option ppm Range<ppm> = the setting clock_drift_ppm, fast or slow -- how much faster the clocks run. A negative
--|   value slows them down
--| @example clock.drift("leader", { ppm = -500 })
function clock.drift(who, options)
  options = args.options_of("clock.drift", options, { ppm = args.none })
  local function drift() return math.tointeger(args.draw("clock.drift: ppm", options.ppm) // 1) end
  local fault = lib.on_nodes("clock", "clock drift", who, { drift_ppm = drift }, ppm_text)
  if options.ppm then return fault end
  function fault.start(cluster) return start_default_drift(cluster, who) end
  function fault.stop(cluster, handle) return handle and cluster:lift(handle) end
  return fault
end

--| @function clock.strobe(who?, options?) -> Fault
--| Switches the wall clock of nodes back and forth between the correct time and a wrong time.
--| @arg who Who = "random" -- the nodes whose clock switches
--| @option offset Range<seconds> = { -5, 5 } -- the time added to the clock while it is wrong
--| @option period Range<seconds> = 0.5 -- the time between two switches, at least 0.01
--| @options ProgramOptions
--| @example clock.strobe("all", { offset = 2, period = 0.1 })
function clock.strobe(who, options)
  options = args.options_of("clock.strobe", options, { offset = { -5, 5 }, period = 0.5, program = args.none })
  lib.check_who(who)
  return core.declare({
    name = "clock strobe",
    colour = core.colours.clock,
    start = function(cluster)
      local nodes = cluster:pick(who)
      local hit = core.names(nodes) .. (options.program and " " .. tostring(options.program) or "")
      local state = { running = true }
      local offset = args.draw("clock.strobe: offset", options.offset)
      local period = args.draw("clock.strobe: period", options.period)
      if period < 0.01 then core.fail("clock.strobe: the period must be at least 0.01 seconds") end
      spawn(function(flicker)
        while state.running do
          local handle = flicker:inject { kind = "clock", name = "clock strobe", nodes = nodes, offset = offset,
            detail = hit .. " " .. seconds_text { offset = offset }, colour = core.colours.clock,
            program = options.program }
          sleep(period)
          flicker:lift(handle)
          sleep(period)
        end
      end)
      return state
    end,
    stop = function(_, state) state.running = false end,
  }, "clock")
end

return args.library("clock", clock)
