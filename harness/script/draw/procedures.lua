-- An operator's procedure as the situation of a run: a fault comes in its middle, and another just after its end.
local core = ...
local Draw = core.import("harness/script/draw/draw.lua")
local data = core.import("harness/script/draw/data.lua")
local pick, operator, calls = Draw.pick, data.calls "operator", data.calls()
local procedures = {}

-- `make` gets an aim, the options that all procedures have, and the target's settings that may vary. Those that run
-- `alone` get no further fault: it could make every region look slow, or spoil the backup.
local rows = {
  { name = "restart", weight = 2, needs = "links", uses = "stop",
    make = function(x, o) return operator.restart(data.merge(o, { down = x:T(0.1, 2), pause = x:T(0.1, 2) })) end },
  { name = "upgrade", needs = "settings links", uses = "stop", make = function(x, o, varied)
    local setting = choose(varied)
    return operator.upgrade(data.merge(o, { to = setting.name .. "=" .. choose(setting.values), down = x:T(0.1) }))
  end },
  { name = "replace", needs = "grows", uses = "members destroy", spares = 2,
    make = function(x, o) return operator.replace(data.merge(o, { who = x:one(), notice = x:T(0, 4) })) end },
  { name = "reconcile", needs = "grows", uses = "members", spares = 3, make = function(x, o)
    return operator.reconcile(data.merge(o, { size = { x.nodes + 2, x.nodes }, crash = pick(0, 0.4), pause = x:T(1) }))
  end },
  { name = "evacuate", needs = "grows regions", uses = "members", spares = 3, alone = true,
    make = function(x, o)
      return operator.evacuate(data.merge(o, { limit = x:T(0.5), notice = x:T(3), times = 1 }))
    end },
  -- A restore loses writes by design, so it has its own workload and check. Only `register` gives way to that.
  { name = "restore", weight = 12, needs = "backup links restore restarts", alone = true, checks = { calls.restored() },
    workload = { name = "set", make = function(w) return calls.set(w:load { keys = 2,
      mix = { ["set-add"] = 1 } }) end },
    make = function(x, o) return operator.restore(data.merge(o, { age = x:T(1, 6), down = x:T(1) })) end },
}

-- The seconds by which a procedure makes a run longer.
function procedures.time(d, cluster) return 4 * cluster.nodes * cluster.timeout + (d.bundled and 0 or 15) end

function procedures.offered(d, run)
  local nodes = run.cluster.nodes
  d:assume {
    grows = supports "membership" and given "members" ~= "false" and nodes >= 3
      and nodes + 3 <= select(2, d:size_limits()),
    settings = not d.bundled and #run.varied > 0,
    regions = given "regions" ~= "false" and not given "latency",
    backup = d:selection "procedure" ~= nil
      or d:may_use "power" and d.any_fault and run.workload.name == "register" and param("workload", "any") == "any",
  }
  return d:offered(rows, "procedure", true)
end

-- `severe` are the faults to choose from.
function procedures.draw(d, run, severe)
  local x, options = run.aims.anywhere, { after = data.rounded(run.times.calm + run.cluster.timeout) }
  if severe[1] and Draw.odds("fault during the procedure", 0.7) then
    options.during, options.duration = d:make("during", d:choose("fault during", severe), x), { x:T(1), x:T(6) }
  end
  local procedure = d:make("procedure", run.procedure, x, options, run.varied)
  if run.procedure.alone or not severe[1] then return procedure end

  local strike = { on = "anyone", when = "done", fault = d:make("after", d:choose("fault after", severe), x),
    at = { 0, x:T(0.2) }, lasts = { x:T(0.1), x:T(2) } }
  return calls.episodes { patience = x:T(1), optional = true, { situation = procedure, strikes = { strike } } }
end

return procedures
