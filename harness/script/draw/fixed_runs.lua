-- Gives some seeds of a bundled protocol a run with fixed settings: a test of overload, or a focused run.
--
-- Most runs ask only that the cluster recovers in the end, and a timeout repairs nearly anything: a failed transfer, a
-- forgotten answer, a snapshot that starts again. In a focused run, nothing else goes wrong, so the check can ask for
-- more. Others keep up a condition that random faults seldom reach. Each is an ordinary scenario in focus/.
local core = ...
local Draw = core.import("harness/script/draw/draw.lua")
local data = core.import("harness/script/draw/data.lua")
local overload = core.import("harness/script/draw/overload.lua")

local FIRST_SEED = 47 -- the earlier ones give each workload and each classic experiment its turn

--| @term focus [scenarios/set-keys]
--| With `--set focus=calm,transfers`, every [generated scenario](hunts.md#focused-runs) is one of these focused runs
--| of a bundled protocol. `none` turns them off.
--|
--| By default, 18 % of the seeds after the first 55 have one of the kinds that suit the protocol:
--|
--| - `calm`: there are no faults. Every operation must succeed, nine in ten within 15 round trips, and the leader must
--|   stay. A heartbeat comes only every 50 round trips, so an answer that waits for a timer is too late.
--| - `competition`: messages are lost or late. Then a minority goes down, and only some kinds of its last messages
--|   arrive. The others must serve and catch up within 40 election timeouts.
--| - `steps`: one client sends random [transactions](workloads.md#steps-of-a-transaction) while leaders restart and
--|   answers are lost. Each must get the answer that a model of the store predicts.
--| - `transfers`: each leadership transfer in a healthy cluster must end within half an election timeout.
--| - `changes`: each membership change in a healthy cluster must end within an election timeout. The leader must give
--|   up on a new node that it cannot reach.
--| - `walk`: dozens of membership changes of all kinds follow each other, between transfers and restarts. Each must
--|   complete.
--| - `catch_up`: a distant node needs a snapshot of many chunks, and must catch up while the load goes on.
--| - `large`: large values go round the memory of the log, under a few faults.
--|
--| These runs have fixed settings, so a hunt with any other `--set` leaves them out.
local focused = {
  { name = "calm" },
  { name = "competition", weight = 3, needs = "durable", uses = "loss late cut kill" },
  { name = "steps", needs = "order durable", uses = "kill clients" },
  { name = "transfers", needs = "transfer", uses = "transfer" },
  { name = "changes", needs = "membership", uses = "members cut", changes_members = true },
  { name = "walk", needs = "membership", uses = "members kill transfer", changes_members = true },
  { name = "catch_up", uses = "kill cut delay" },
  { name = "large" },
}

-- Any other --set asks for something that these runs may not have.
local function choose_row(d)
  for _, key in ipairs { "overload", "focus" } do
    local offered = given(key) and d:offered(key == "focus" and focused or overload, key, true)
    if offered and offered[1] then return in_turn(offered) end
  end
  if core.has_sets() or core.seed() < FIRST_SEED then return nil end
  local stresses = d:offered(overload, "overload")
  return stresses[core.seed() - FIRST_SEED + 1] or Draw.odds("overload", 0.02) and d:choose("kind", stresses)
    or Draw.odds("focus", 0.18) and d:choose("kind", d:offered(focused, "focus"))
end

-- Returns the source text of the scenario, or nil if this seed has another kind of run.
local function draw(d)
  d:assume { durable = not supports "forgets" }
  local row = d:holds "simulator" and choose_row(d)
  if not row then return nil end
  if row.make then return data.print(data.merge(d:make("run", row), { settle = 60, min_ops = 1, stable = true })) end

  -- The parameter lets a hunt suggest --set members=false for a failure of this run.
  Draw.refuse_if(row.changes_members and not param("members", true),
    ("focus=%s and --set members=false exclude each other"):format(row.name))
  return core.embedded_text(("harness/script/draw/focus/%s.lua"):format(d:use(row).name))
end

return { draw = draw }
