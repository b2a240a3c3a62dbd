-- The search of `harrow help WORD...`. Each description, command, option, setting of a target and section of the manual
-- is a document with a `title`, a `text`, and the `place` where the user can read it.
local commands = require "reports.api.commands"
local descriptions = require "reports.api.descriptions"
local list = require "reports.list"
local lookup = require "reports.api.lookup"
local manual = require "reports.api.manual"

local search = {}

local FILLERS = { "a", "an", "the", "to", "of", "in", "on", "is", "i", "my", "do", "does", "can", "how", "what",
  "which", "for", "harrow" }
local ENDINGS = { "", "e", "s", "es", "ed", "ing" }
local TYPICAL_TEXT_BYTES = 800
local LEAD_BYTES = 150 -- the start of a text says what it is about
local EXCERPT_BYTES = 140
local SUGGESTED_TYPES = { "Check", "Fault", "Nemesis", "Workload" }
local SUGGESTIONS_MAX, CLOSE_SCORE = 3, 0.7 -- a further suggestion needs this fraction of the best one's score

local function entry_document(entry, all)
  local values = list.map(list.flat { entry.arguments, entry.options }, function(value)
    return value.name .. ": " .. value.text
  end)
  local prefix = descriptions.named(all.commands, entry.name) and "api/" or ""
  return { entry = entry, title = descriptions.written_name(entry), place = "harrow help " .. prefix .. entry.name,
    text = table.concat(list.flat { entry.paragraphs, values }, "\n\n") }
end

local function page_documents(path, all)
  local page = path:sub(#all.manual + 2)
  if page == "README.md" then return end -- it only lists the other pages
  return list.map(manual.sections(manual.read(path) or ""), function(section, i)
    return { page = page, place = i == 1 and page or page .. "#" .. section.anchor, text = table.concat(section, "\n"),
      title = section.heading .. (i == 1 and " " .. page:match("([^/]*)%.md$") or "") }
  end)
end

local function documents(all)
  return list.flat {
    list.map(all.commands, function(command)
      return { title = command.name, text = command.doc .. "\n\n" .. command.help,
        place = "harrow help " .. command.name }
    end),
    list.map(commands.options(all.commands), function(option)
      return { title = commands.option_usage(option), text = option.doc, place = "harrow help --" .. option.name }
    end),
    list.map(lookup.api, function(entry) return entry_document(entry, all) end),
    list.map(all.keys, function(key)
      return key.doc and { title = key.name, text = key.name .. ": " .. key.doc, place = "harrow help " .. key.name }
    end),
    list.flat(list.map(all.pages, function(path) return page_documents(path, all) end)),
  }
end

-- Returns the positions at which the text has the stem as a whole word, with one of the endings.
local function positions(text, stem, endings)
  local found = {}
  text = text:lower()
  local first, last = text:find(stem, 1, true)
  while first do
    local starts_word = not text:sub(first - 1, first - 1):find("%w")
    if starts_word and list.has(endings or ENDINGS, text:match("^%w*", last + 1)) then found[#found + 1] = first end
    first, last = text:find(stem, last + 1, true)
  end
  return found
end

local function stem_of(word)
  return word:match("^(....+)ing$") or word:match("^(....+)e[sd]?$") or word:match("^(..+[^s])s$") or word
end

-- As in BM25, a rare word counts more, a long text counts less, and each repetition adds less than the one before.
local function score_word(all, candidates, stem)
  local scores, matches = {}, 0
  for _, document in ipairs(candidates) do
    local in_title, found = positions(document.title, stem)[1], positions(document.text, stem)
    document.in_title = document.in_title ~= false and in_title ~= nil
    if in_title or found[1] then
      scores[document] = #found / (#found + 1 + #document.text / TYPICAL_TEXT_BYTES)
        + (in_title and 0.7 + #stem / #document.title or 0) + (found[1] and found[1] < LEAD_BYTES and 0.3 or 0)
      matches = matches + 1
    end
  end
  for document, score in pairs(scores) do
    document.words = (document.words or 0) + 1
    document.score = (document.score or 0) + score * math.log(1 + #all / matches)
  end
end

local function words_of(query)
  local words = {}
  for word in query:lower():gmatch(query:find(" ") and "[^%s?,-]+" or "[^%s?,]+") do words[#words + 1] = word end
  return list.without(words, FILLERS)
end

-- Returns the documents that have most of the words of the query, the best first. `in_title` says whether
-- a document's title has all of the words.
local function rank(all, query)
  local words = words_of(query)
  local stems = list.map(words, stem_of)
  local candidates = list.filter(all, function(document) -- a plain search is much faster than removing the markup
    local text = (document.title .. " " .. document.text):lower()
    return list.find(stems, function(stem) return text:find(stem, 1, true) end)
  end)
  for _, document in ipairs(candidates) do
    document.text = descriptions.plain(document.text):gsub("%[([^][]*)%]%(#.-%)", "%1")
  end
  for _, stem in ipairs(stems) do score_word(all, candidates, stem) end
  local found = list.filter(candidates, function(document) return (document.words or 0) > #words / 2 end)

  -- "compar" is the stem of a word, but it stands nowhere by itself. So it is a misspelling, and gets a suggestion.
  local is_word = words[2] or list.find(found, function(document)
    return positions(document.title .. " " .. document.text, words[1]:gsub("(.)s$", "%1"), { "", "s" })[1]
  end)
  return list.sorted(is_word and found or {}, function(document)
    local is_for_contributors = document.place:find("^internals/")
    return -document.score * document.words ^ 2 * (is_for_contributors and 0.2 or 1)
  end)
end

function search.find(asked) return rank(documents(asked), asked.name) end

-- Returns the parts of scenarios that an unknown name may mean, such as operator.restart for "rolling_restart".
-- Only their names and first paragraphs count, because the rest mentions too much else.
function search.functions(name)
  local all = list.map(lookup.api, function(entry)
    local title = descriptions.written_name(entry)
    return entry.kind == "function" and list.has(SUGGESTED_TYPES, entry.returns) and not title:find(":") and
      { title = title, text = entry.text or "", place = title }
  end)
  local query = name:gsub("(%l)(%u)", "%1 %2"):gsub("_", " ")
  local found = list.filter(rank(all, query), function(document) return document.words == #words_of(query) end)
  return list.map(list.slice(found, 1, SUGGESTIONS_MAX), function(document)
    return document.score >= CLOSE_SCORE * found[1].score and document.title
  end)
end

-- For a word that is not a name. One such as partition.isolat is a misspelling, even if the manual shows it as one.
function search.is_misspelt(name)
  local library = name:match("^(%l+)%.%S+$")
  return library and descriptions.members(lookup.api, library)[1] ~= nil
end

-- Returns the first of the sentences, rows and lines of code that have the most words of the query.
function search.excerpt(document, query)
  local stems, best, best_found = list.map(words_of(query), stem_of), nil, {}
  for sentence in document.text:gsub("([^\n])\n ? ?([^\n |-])", "%1 %2"):gsub("%. ", ".\n"):gmatch("[^%s|][^\n]*") do
    local found = list.map(stems, function(stem) return positions(sentence, stem)[1] end)
    if not best or #found > #best_found then best, best_found = sentence, found end
    if document.in_title then break end -- the whole text is about these words
  end
  if not best or #best <= EXCERPT_BYTES then return best or document.title end

  local skipped = (best_found[1] or 0) - EXCERPT_BYTES // 2
  if skipped > 0 then best = best:sub(skipped):gsub("^%S*", "...") end
  return #best <= EXCERPT_BYTES and best or (best:sub(1, EXCERPT_BYTES):gsub(" %S*$", " ..."))
end

return search
