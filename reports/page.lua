-- The frame, the header and the parts that all pages share. page.css has their look.
local native = require "native"
local html = require "reports.html"
local list = require "reports.list"

-- Even if a text slipped through as markup, the page could load nothing.
local POLICY = "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; img-src data:"

local page = {}

function page.chip(kind, label) return html.span { class = "chip " .. kind, label or kind } end

function page.command(label, command)
  return html.div { class = "replay", html.b(label), html.code(command), html.button { type = "button", "Copy" } }
end

-- A row of key figures. Each is { name, value, [remark] }.
function page.facts(facts)
  return html.dl { class = "facts", list.map(facts, function(fact)
    return html.div { html.dt(fact[1]), html.dd { fact[2], fact[3] and html.small { " ", fact[3] } } }
  end) }
end

local function heading(content) return { content.title, content.note and html.small { " ", content.note } } end

-- `content` has the children, and may have an id, a class, a title and a note beside the title.
function page.section(content)
  return html.section { id = content.id, class = content.class, content.title and html.h2(heading(content)), content }
end

-- The same, but closed until the reader asks for it.
function page.folded(content)
  local details = html.details { open = content.open, html.summary(heading(content)), content }
  return html.section { id = content.id, class = content.class, details }
end

-- Hides its content behind the word "more".
function page.more(content) return html.details { class = "more", html.summary "more", content } end

function page.notes(sentences)
  return list.map(sentences, function(note) return note and note ~= "" and html.p { class = "note", note } end)
end

-- A column is its name, or { name, class = ... }: "r" for numbers, "k" for a key, "t" for text that does not wrap.
-- A row is a list of cells, and may have a class.
function page.table(columns, rows)
  local function cells(tag, row)
    return list.map(columns, function(column, i) return tag { class = column.class, row[i] } end)
  end
  local body = list.map(rows, function(row) return { html.tr { class = row.class, cells(html.td, row) }, "\n" } end)
  return html.div { class = "wide", html.table { html.thead(html.tr(cells(html.th, columns))), html.tbody(body) } }
end

-- Hides the rows of its section that lack the typed text.
function page.filter() return html.input { type = "search", class = "filter", placeholder = "Filter" } end

local function header(p)
  local about = list.map(p.about, function(part) return { " · ", part } end)
  return html.header { class = p.verdict, html.div {
    class = "inside",
    html.p { class = "over", html.b "harrow", " ", p.kind, about },
    html.h1 { p.verdict and { page.chip(p.verdict, p.badge), " " }, p.headline },
    p.lead and html.p { class = "lead", p.lead },
    p.facts and page.facts(p.facts),
    p.command and page.command(p.command_label or "Replay", p.command),
  } }
end

local function embedded(tag, first, others)
  local texts = list.map({ first, table.unpack(others or {}) }, function(path) return native.embedded(path) end)
  return tag(html.raw((("\n" .. table.concat(texts)):gsub("\n *//[^\n]*", "")))) -- without the lines of comments
end

-- Returns the text of a whole page. `p` has the sections as its children, and:
--   kind, about      "comparison", and a list of plain texts that name the subject
--   headline, lead   the answer, and an optional sentence below it
--   verdict, badge   optional: "valid", "invalid" or "unknown", and another word for it
--   title            optional: a plain text that begins the window's title instead
--   facts            optional: as for page.facts
--   command          optional: it repeats the job; command_label may replace "Replay"
--   styles, scripts  optional: the paths of more embedded files
function page.render(p)
  local subject = table.concat({ p.title or p.badge or p.verdict or p.kind, p.about[1] }, " · ")
  local head = html.head {
    html.meta { charset = "utf-8" },
    html.meta { name = "viewport", content = "width=device-width, initial-scale=1" },
    html.meta { http_equiv = "Content-Security-Policy", content = POLICY },
    html.title { html.raw(native.escape(subject)), " · harrow" },
    embedded(html.style, "reports/page.css", p.styles),
  }
  local footer = html.footer { "Written by harrow ", native.version, ". This page needs no network." }
  local body = html.body {
    header(p), "\n", html.main { { p }, footer }, "\n", embedded(html.script, "reports/page.js", p.scripts),
  }
  return "<!DOCTYPE html>\n" .. tostring(html.html { lang = "en", head, "\n", body }) .. "\n"
end

return page
