-- Words, links and JSON that all parts of a run's page use. Times are in seconds.
local native = require "native"
local html = require "reports.html"
local list = require "reports.list"
local page = require "reports.page"
local text = require "reports.text"

local STRING_BYTES_MAX = 700 -- in JSON
local DATE_SECONDS_MIN = 1e9 -- a greater time counts from 1970

local common = {}

common.outcomes = { ok = "ok", fail = "failed", info = "no answer", pending = "no answer yet" }

function common.outcome(status) return page.chip(status, common.outcomes[status]) end

function common.node(number) return number and number > 0 and native.node_name(number) or "" end

function common.service(number) return select(2, native.node_name(number)) end -- "" without services

-- A date is shown as the time of day.
function common.moment(seconds, digits)
  local shown = ("%." .. (digits or 3) .. "f"):format(seconds)
  if seconds < DATE_SECONDS_MIN then return shown .. " s" end
  local whole, fraction = shown:match("^(%d+)(.*)")
  return ("%02d:%02d:%02d%s UTC"):format(whole // 3600 % 24, whole // 60 % 60, whole % 60, fraction)
end

-- Returns how many digits after the point tell apart the moments within so many seconds.
function common.digits(seconds) return (seconds == 0 or seconds >= 0.02) and 3 or seconds >= 2e-5 and 6 or 9 end

function common.period(span, digits)
  digits = digits or common.digits(span.stop - span.start)
  return common.moment(span.start, digits) ..
    (span.stop > span.start and " to " .. common.moment(span.stop, digits) or "")
end

function common.duration(seconds) return text.duration(seconds * 1e9) end

function common.one_line(line, bytes_max)
  local cut = #line > bytes_max and utf8.offset(line, 0, bytes_max + 1)
  return ((cut and line:sub(1, cut - 1) .. "…" or line):gsub("\n", " "))
end

function common.overlap(a, b) return a.start <= b.stop and a.stop >= b.start end

function common.last(items, count) return list.slice(items, math.max(1, #items - count + 1)) end

function common.distinct(items)
  local seen = {}
  return list.filter(items, function(item)
    local is_new = not seen[item]
    seen[item] = true
    return is_new
  end)
end

-- Returns the names of the services of a mask of nodes.
function common.services(mask)
  local names = {}
  for number = 1, 32 do
    if mask >> (number - 1) & 1 == 1 then table.insert(names, common.service(number)) end
  end
  return common.distinct(names)
end

-- Returns the samples of one kind. A damaged one has an empty value.
function common.samples(data, kind)
  return list.filter(data.samples, function(sample)
    if type(sample.value) ~= "table" then sample.value = {} end
    return sample.kind == kind
  end)
end

function common.note(content) return html.p { class = "note", content } end

function common.dot(colour)
  return html.i { class = "dot", style = "background:" .. colour:gsub("^%a.*", "var(--%0)") }
end

-- Each key is a colour and its meaning.
function common.legend(keys)
  return list.map(keys, function(key) return html.span { class = "key", common.dot(key[1]), key[2] } end)
end

function common.fold(title, content) return html.details { class = "fold", html.summary(title), content } end

-- A table of the first rows_max of `items`, which says how many it leaves out.
function common.table(columns, items, rows_max, noun, row)
  local more = #items - rows_max
  return {
    page.table(columns, list.map(list.slice(items, 1, rows_max), row)),
    more > 0 and common.note { "and ", text.plural(more, "more " .. noun) },
  }
end

-- These lead to the timeline.
function common.time_link(seconds)
  return html.a { class = "jump", href = "#time", data_time = ("%.6f"):format(seconds), common.moment(seconds) }
end

function common.op_link(op) return html.a { class = "jump", href = "#time", data_op = op.id, "#", op.id } end

-- Returns JSON that is safe in a script element. html.raw marks what is JSON already.
function common.json(value)
  if type(value) == "string" then return native.script_string(value, STRING_BYTES_MAX) end
  if type(value) == "number" then return ("%.12g"):format(value) end
  if type(value) ~= "table" or getmetatable(value) then return tostring(value) end
  local members = list.map(list.keys(value), function(key)
    return common.json(key) .. ":" .. common.json(value[key])
  end)
  if #members > 0 then return "{" .. table.concat(members, ",") .. "}" end
  return "[" .. table.concat(list.map(value, common.json), ",") .. "]"
end

function common.script_data(id, value)
  return html.script { type = "application/json", id = id, html.raw(common.json(value)) }
end

return common
