-- gen.rate, the open loop. See generator.lua, and workloads/arrivals.h for the schedule.
--
-- Unlike a generator, a schedule changes. So asking only looks at its next request, and marks the operation with the
-- fields `schedule` and `origin`. The driver takes the request when it starts that operation.
local core = ...
local internal = core.import("harness/script/generators/generator.lua")
local gen, PENDING, ask, wrap = internal.gen, internal.PENDING, internal.ask, internal.wrap

local RATE_MIN, RATE_MAX = 0.001, 1000000

-- The state is the schedule: { arrivals =, started = whether a request has been taken }.
local Rate = internal.class()

function gen.rate(rate, g)
  if type(rate) ~= "number" or not (rate == 0 or (rate >= RATE_MIN and rate <= RATE_MAX)) or g == nil then
    core.fail(("gen.rate: expected operations per second, from %g to %d or 0 for no limit, and a generator, as in "
      .. "gen.rate(100, generator)"):format(RATE_MIN, RATE_MAX))
  end
  return rate == 0 and g or wrap(Rate, g, { rate = rate, offered = {} })
end

-- A schedule begins when the generator is first asked. That answer may be discarded with the successor that holds the
-- schedule, so each group of clients is offered the same schedule until it has started.
local function schedule_for(config, ctx)
  local schedule = config.offered[ctx.clients[1] or 0]
  if not schedule or schedule.started then
    schedule = { arrivals = core.schedule(config.rate, ctx.clients, ctx.now) }
    config.offered[ctx.clients[1] or 0] = schedule
  end
  return schedule
end

function Rate:ask(ctx)
  local schedule = self.state or schedule_for(self.config, ctx)
  local due, client, origin = core.next_arrival(schedule.arrivals, ctx.now, ctx.is_free)
  if not due then return PENDING, wrap(Rate, self.g, self.config, schedule) end

  ctx.senders = { client }
  local op, rest, wake = ask(self.g, ctx)
  ctx.senders = false
  if op == nil then return nil end
  local successor = self.state and rest == self.g and self or wrap(Rate, rest, self.config, schedule)

  -- Time in which the inner generator sleeps is no wait for the system.
  local ready = op == PENDING and wake or op.time
  if ready and ready > ctx.now and ready > due then
    core.skip_arrivals(schedule.arrivals, ready)
    due = ready
  end
  if op == PENDING or op.log then return op, successor, wake end
  op = internal.copy_op(internal.unscheduled(op, "another gen.rate"))
  op.time, op.schedule, op.origin = due, schedule, origin
  return op, successor
end

function Rate:stop(time, of_run)
  for _, schedule in pairs(self.state and { self.state } or self.config.offered) do
    if self.g ~= nil and (self.state or not schedule.started) then
      core.stop_arrivals(schedule.arrivals, time, of_run)
      schedule.started = true
    end
  end
end

-- Called when a marked operation starts.
local function take(op)
  op.schedule.started = true
  core.take_arrival(op.schedule.arrivals, op.origin)
end

return { take = take }
