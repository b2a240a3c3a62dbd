-- Prints the help for all but commands: a description, a list of them, an option, or the results of a search.
local commands = require "reports.api.commands"
local descriptions = require "reports.api.descriptions"
local list = require "reports.list"
local lookup = require "reports.api.lookup"
local search = require "reports.api.search"

local api, plain = lookup.api, descriptions.plain
local help = {}

local PLACES = { scenarios = "In scenarios. ", ["target-files"] = "In target files. ", commands = "", json = "",
  targets = "" }
local MATCHES_MAX, FURTHER_MATCHES_MAX = 6, 3 -- about one screen

local function start_paragraph(out)
  if #out > 0 then out:line() end
end

local function type_and_default(value)
  local default = value.default and "; default: " .. plain(value.default) or value.required and "; required" or ""
  return descriptions.readable_type(value.type) .. default
end

local function print_values(out, title, values)
  if values[1] then out:line("\n%s:", title) end
  for _, value in ipairs(values) do
    out:describe("  " .. descriptions.usage(value), value.type and type_and_default(value) or "function", 20)
    out:describe("", plain(value.text), 20)
  end
end

-- The types that the entry mentions, and the pages that it links to.
local function references(entry)
  local found = {}
  local texts = list.slice(entry.paragraphs, 1)
  for _, value in ipairs(list.flat { { entry }, entry.arguments, descriptions.all_options(api, entry) }) do
    for name in (value.type or value.returns or ""):gmatch("%u%w+") do found[name] = api.types[name] end
    texts[#texts + 1] = value.text
  end
  for page in table.concat(texts):gmatch("%]%(([%w./-]+%.md[^)]*)%)") do
    found[page:match("^%.%./(.*)") or "reference/" .. page] = true
  end
  return list.keys(found)
end

local function print_paragraph(out, paragraph)
  out:line()
  if paragraph:find("^    ") then return out:line("%s", paragraph) end
  for line in plain(paragraph):gmatch("[^\n]+") do
    local item = line:match("^%- (.*)")
    out:wrap(item and "  - " or "  ", item or line)
  end
end

local function print_entry(out, entry)
  start_paragraph(out)
  if entry.type then
    out:wrap(entry.name .. ": ", type_and_default(entry))
  else
    out:wrap("", descriptions.usage(entry) .. (entry.returns and " -> " .. entry.returns or ""))
  end
  for _, paragraph in ipairs(entry.paragraphs) do print_paragraph(out, paragraph) end
  for _, example in ipairs(entry.examples) do out:line("\n    %s", (example.code:gsub("\n", "\n    "))) end

  print_values(out, "Arguments", entry.arguments)
  print_values(out, descriptions.contents(api, entry))

  out:line()
  if entry.aliases[1] then out:wrap("Other names: ", table.concat(entry.aliases, ", ")) end
  out:wrap("", ("%sSee also: %s"):format(PLACES[entry.topic] or PLACES[entry.scope],
    table.concat(list.flat { { entry.group }, references(entry) }, ", ")))
end

local function groups_of(entries)
  return list.groups(entries, function(entry) return entry.group end)
end

-- Several groups show only their names, unless the user asks for more.
local function print_list(out, entries)
  local groups = groups_of(entries)
  local names_only = #groups > 2 and not out.verbose
  for i, group in ipairs(groups) do
    if i == 1 or not names_only then start_paragraph(out) end
    if names_only then
      out:describe(group.key, table.concat(list.map(group, descriptions.written_name), ", "), 22)
    else
      out:line("%s:", group.key)
      for _, entry in ipairs(group) do out:describe("  " .. descriptions.written_name(entry), plain(entry.text), 26) end
    end
  end
  out:line("\n`harrow help NAME` explains one of these.")
end

local function print_topics(out)
  out:line("The Lua API of scenarios and target files has these topics and groups:\n")
  for _, topic in ipairs(descriptions.TOPICS) do
    local entries = list.filter(api, function(entry) return entry.topic == topic and entry.kind ~= "type" end)
    out:describe(topic, table.concat(list.pluck(groups_of(entries), "key"), ", "), 14)
  end
  out:line()
  out:wrap("", "`harrow help NAME` lists a topic or a group, or explains a name such as partition.isolate. If NAME is "
    .. "also a command, write api/NAME.")
end

-- Explains the options with this name. Entries that describe theirs alike share a paragraph.
local function print_options(out, name, entries)
  local uses = {}
  for _, entry in ipairs(entries) do
    local use = { name = entry.name, text = plain(entry.text) }
    for _, option in ipairs(entry.options) do
      if option.name == name:match("[^./]*$") then
        use.text = ("%s (%s): %s"):format(option.name, type_and_default(option), plain(option.text))
      end
    end
    uses[#uses + 1] = use
  end
  for _, group in ipairs(list.groups(uses, function(use) return use.text end)) do
    out:wrap("  ", table.concat(list.pluck(group, "name"), ", "))
    out:wrap("      ", group.key)
  end
end

local function print_meanings(out, name, found)
  local only = not found.exact[1] and not found.listed[1] and #found.related == 1 and found.related[1]
  if only and only.kind ~= "term" then return print_entry(out, only) end -- a term can have dozens of other keys
  if list.without(found.listed, found.exact)[1] then print_list(out, found.listed) end
  for _, entry in ipairs(found.exact) do print_entry(out, entry) end
  if found.related[1] and not found.exact[1] and not found.listed[1] then
    start_paragraph(out)
    out:line("`%s` %s:\n", name, only and "is a key of" or "has several meanings")
    print_options(out, name, found.related)
  elseif found.related[1] then
    start_paragraph(out)
    out:wrap("", ("`%s` is in the name or the options of: %s"):format(name:gsub("^api/", ""),
      table.concat(list.pluck(found.related, "name"), ", ")))
  end
end

-- `keys` are the shipped targets and scenarios, and their settings and parameters, that have this name.
local function print_keys(out, name, keys)
  local scenarios = {}
  for _, key in ipairs(keys) do
    scenarios[#scenarios + 1] = key.scenario
    if key.shipped then
      start_paragraph(out)
      out:wrap("", ("%s is a shipped %s. `harrow %ss %s` shows it."):format(name, key.shipped, key.shipped, name))
    elseif key.target then
      start_paragraph(out)
      local default = key.values[1] == "" and "empty" or key.values[1]
      out:wrap("", ("--set %s=%s is a setting of the target %s (default: %s)%s. See `harrow targets %s`."):format(name,
        key.values[2] and table.concat(key.values, "|") or "VALUE", key.target, default,
        key.doc and ". " .. key.doc:gsub("%.$", "") or "", key.target))
    end
  end
  if not scenarios[1] then return end
  start_paragraph(out)
  out:wrap("", ("--set %s=VALUE is a parameter of %s%s. `harrow scenarios %s` shows how it is used."):format(name,
    #scenarios == 1 and "the scenario " or #scenarios .. " scenarios, such as ", scenarios[1], scenarios[1]))
end

-- Returns the name of the command-line option that the user means, if there is one.
local function print_command_options(out, asked)
  local name, letter = asked.name:lower():match("^%-*(.*)"), asked.name:match("^%-(%a)$")
  local options = list.filter(commands.options(asked.commands), function(option)
    return option.name == name or letter and option.letter == letter
  end)
  for _, option in ipairs(options) do
    start_paragraph(out)
    out:wrap("", ("%s is an option of: harrow %s"):format(commands.option_usage(option),
      table.concat(option.commands, ", ")))
    out:wrap("  ", option.doc)
  end
  return options[1] and options[1].name
end

local function print_matches(out, asked, matches, is_further)
  if not matches[1] then return end
  matches = list.pluck(list.groups(matches, function(match) return match.place end), 1)
  local shown = list.slice(matches, 1, out.verbose and #matches or is_further and FURTHER_MATCHES_MAX or MATCHES_MAX)
  if is_further then out:line("\nMore about `%s`:", asked.name) end
  for _, match in ipairs(shown) do
    out:line("%s", match.place)
    out:wrap("    ", search.excerpt(match, asked.name))
  end

  local notes = list.present { #shown < #matches and ("--verbose shows all %d matches."):format(#matches),
    list.pluck(shown, "page")[1] and "The pages are in " .. asked.manual }
  if notes[1] then out:line("\n%s", table.concat(notes, "\n")) end
end

function help.explain(out, asked)
  if asked.name == "api" then return print_topics(out) end
  local found = lookup.find(asked.name)
  local is_name = found.exact[1] or found.listed[1]
  if is_name then print_meanings(out, asked.name, found) end
  local option = print_command_options(out, asked)
  if not is_name then print_meanings(out, asked.name, found) end
  print_keys(out, asked.name, list.filter(asked.keys, function(key) return key.name == asked.name end))
  if is_name and asked.name:find("[.:/]") or #out == 0 and search.is_misspelt(asked.name) then return end

  -- After a description, only the manual's sections about the word add something.
  print_matches(out, asked, list.filter(search.find(asked), function(match)
    if is_name and not out.verbose then return match.page and match.in_title end
    local name = match.place:match("^harrow help %-*(.*)")
    return match.page or name ~= asked.name and name ~= option and not list.has(found.related, match.entry)
  end), #out > 0)
end

-- Follows the help of a command, as in `harrow help run directory`.
function help.further(out, asked) print_matches(out, asked, search.find(asked), true) end

-- Follows the help of a command.
function help.mention(out, name)
  local found = lookup.find(name)
  if not found.exact[1] and not found.listed[1] then return end
  out:line("\nFor `%s` in the Lua API, see `harrow help api/%s`.", name, name)
end

return help
