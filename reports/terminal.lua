-- Lays out text for a terminal. A command's module gets a printer and the JSON of its result.
local list = require "reports.list"

local COLUMNS = 80 -- without a terminal

-- A printer is a list of lines. It is `brief` if the text must fit one screen.
local printer = {}

function printer:line(format, ...) self[#self + 1] = (format or ""):format(...) end

-- Breaks the text at spaces. Its first line follows `head`, and the others are indented as far.
function printer:wrap(head, text)
  local line, is_empty = head, true
  for word in text:gmatch("%S+") do
    if not is_empty and #line + 1 + #word > self.columns then
      self:line("%s", line)
      line, is_empty = (" "):rep(#head), true
    end
    line, is_empty = line .. (is_empty and "" or " ") .. word, false
  end
  self:line("%s", line)
end

-- Prints a term, and its description from the column `indent` on.
function printer:describe(term, text, indent)
  if #term >= indent then
    self:line("%s", term)
    term = ""
  end
  self:wrap(term .. (" "):rep(indent - #term), text)
end

-- Calls print_item for each item. A brief printer stops after `limit` items, and says so after `indent`.
function printer:each(items, limit, print_item, indent)
  local shown = self.brief and #items > limit + 1 and limit or #items
  for i = 1, shown do print_item(items[i]) end
  if shown < #items then self:line("%sand %d more; --verbose prints them", indent or "  ", #items - shown) end
end

local terminal = {}

function terminal.print(call)
  local out = setmetatable({ brief = call.brief, verbose = call.verbose, columns = call.columns or COLUMNS },
    { __index = printer })
  local module, name = call.printer:match("(.*)%.(.*)")
  require(module)[name](out, call.result)
  return table.concat(list.map(out, function(line) return line .. "\n" end))
end

return terminal
