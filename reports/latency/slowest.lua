-- The slowest operations of a run, each with its tries and where its time went.
local html = require "reports.html"
local list = require "reports.list"
local page = require "reports.page"
local parts = require "reports.parts"
local text = require "reports.text"

local TRIES_OPEN_MAX, TRIES_SHOWN_MAX = 4, 100
local OUTCOMES = { answered = "answered", session = "opened a session", refused = "refused or failed",
  timeout = "timed out", unknown = "gave no result" }

local slowest = {}

local function duration(ms) return text.duration(ms * 1e6) end

local function tries_cell(op)
  local steps = list.map(op.tries, function(try)
    return ("%s %s after %s"):format(try.node, OUTCOMES[try.outcome], duration(try.ms))
  end)
  if #steps <= TRIES_OPEN_MAX then return table.concat(steps, "; ") end

  local nodes = list.pluck(list.groups(op.tries, function(try) return try.node end), "key")
  local all = table.concat(list.slice(steps, 1, TRIES_SHOWN_MAX), "; ") .. (#steps > TRIES_SHOWN_MAX and "; …" or "")
  return { ("%d tries at %s; the last: %s"):format(#steps, text.list(nodes), steps[#steps]),
    page.more(page.notes { all }) }
end

local function outcome_cell(op, most)
  if op.parts then return parts.bar(op.parts, most) end
  if op.answered then return "not recorded" end
  return op.ended_ms and "ended without an answer after " .. duration(op.ended_ms) or "never ended"
end

function slowest.table(run)
  local rows = list.map(run.slowest, function(op)
    return { duration(op.ms) .. (op.answered and "" or "+"), ("%.3f s"):format(op.due),
      { "#", op.op, " ", html.code(html.value(op.text)), op.region and { " from ", op.region } }, tries_cell(op),
      outcome_cell(op, run.slowest[1].ms) }
  end)
  local columns = { { "latency", class = "k" }, { "due at", class = "r" }, "operation", "tries",
    "where the time went, ms" }
  return rows[1] and html.div { class = "slowest", html.h3 "The slowest operations that were sent",
    list.pluck(run.slowest, "parts")[1] and parts.legend(), page.table(columns, rows) }
end

return slowest
