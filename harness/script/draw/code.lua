-- Source text with open choices. A draw produces text, so that `harrow draw` can print exactly what runs. A piece of
-- text is a string, a number, or the result of one of the functions below. faults.lua has many examples.
local unpack, type = table.unpack, type

-- Like string.format with a %s for each piece.
local function code(format, ...) return { format = format, ... } end

-- Returns the list without its false elements, so that a list can have `condition and piece`.
local function present(list)
  local kept = {}
  for _, item in ipairs(list) do kept[#kept + 1] = item or nil end
  return kept
end

-- One of the pieces, at random.
local function either(...) return { is_choice = true, ... } end

-- One of these multiples of the election timeout.
local function timeouts(...) return { factor = select("#", ...) > 1 and either(...) or ... } end

-- A piece that depends on where it is used, such as the nodes that a fault hits. `write` looks it up.
local function word(name) return { word = name } end

-- The same piece, but its writer gets this tag. Settings and workloads adapt to the tags of the faults.
local function tagged(tag, piece) return { format = "%s", tag = tag, piece } end

local function quoted(text) return ("%q"):format(text) end

-- One of the strings, in quotes.
local function name_from(names)
  local choice = either()
  for i, name in ipairs(names) do choice[i] = quoted(name) end
  return choice
end

local function joined(pieces, separator) return code(("%s"):rep(#pieces, separator), unpack(pieces)) end

-- Returns the piece with its choices made, from left to right. Its words stay open.
local function decide(piece)
  if type(piece) ~= "table" or piece.word then return piece end
  if piece.is_choice then return decide(choose(present(piece))) end
  if piece.factor then return { factor = decide(piece.factor) } end
  local decided = { format = piece.format, tag = piece.tag }
  for i = 1, #piece do decided[i] = decide(piece[i]) end
  return decided
end

local function text_of(piece, words, out)
  if type(piece) ~= "table" then return piece end
  if piece.word then return text_of(decide(words[piece.word]), words, out) end
  if piece.factor then return ("%.4g"):format(piece.factor * out.timeout) end
  if piece.tag then out.tags[piece.tag] = true end
  for i = 1, #piece do piece[i] = text_of(piece[i], words, out) end
  return piece.format:format(unpack(piece))
end

-- Returns `fields`, which from now on takes the fields that it lacks from `base`.
local function extend(base, fields) return setmetatable(fields, { __index = base }) end

-- A writer turns pieces into text. It is also the list of the nemeses that were added to it, and has the set of the
-- `tags` that it has written. A step that draws nemeses makes its own writer, and returns it.
local Writer = {}
local function writer(words, timeout) return extend(Writer, { words = words, timeout = timeout, tags = {} }) end

-- Makes the choices of the piece, then those of its words, and returns the text. `words` replaces the writer's own.
function Writer:write(piece, words) return text_of(decide(piece), words or self.words, self) end

function Writer:add(nemesis, words) self[#self + 1] = "    " .. self:write(nemesis, words) .. ",\n" end

-- Adds a nemesis that repeats a fault from the time `after` on. `schedule` and the optional `aim` are fields of every.
function Writer:add_every(fault, after, schedule, aim, words)
  self:add(code("every { %sfault = %s,\n      %s%s }", aim and code("%s, ", aim) or "", fault,
    after > 0 and ("after = %.4g, "):format(after) or "", schedule), words)
end

local function pick(...) return choose { ... } end

return { code = code, either = either, timeouts = timeouts, word = word, quoted = quoted, name_from = name_from,
  tagged = tagged, joined = joined, present = present, writer = writer, pick = pick, extend = extend }
