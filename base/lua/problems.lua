-- A list of what is wrong in the user's files, so that the user learns all of it at once. Each problem is one line:
--
--     shop.yaml:12: spec.replica: harrow does not know this field here; did you mean 'replicas'?
local PROBLEMS_MAX = 500 -- nobody reads more, and finding them takes time

local Problems = {}
Problems.__index = Problems

-- `line` can be nil, and `path` can be empty. If a key has the same problem in several lines, it is listed once.
function Problems:add(file, line, path, text)
  local name = ("%s\0%s\0%s"):format(file, line and path:match("^.*%.(.*)") or path, text)
  local same = self.by_name[name]
  if same then
    if line and not same.has_line[line] then same[#same + 1], same.has_line[line] = line, true end
  else
    self.by_name[name] = { place = file .. (line and ":" .. line or ""), line = line, has_line = { [line or 0] = true },
      text = (path == "" and "" or path .. ": ") .. text }
    self[#self + 1] = self.by_name[name]
  end
  self.count = self.count + 1
  if self.count == PROBLEMS_MAX then self.stop() end
end

-- Returns the lines. They end with a count of the others if they have more than `bytes_max`.
function Problems:lines(bytes_max)
  local lines, bytes = {}, 0
  for _, problem in ipairs(self) do
    local others = table.concat(problem, ", ", 1, math.min(#problem, 10)) .. (#problem > 10 and " and more" or "")
    local line = problem.place .. ": " .. problem.text
      .. (others == "" and "" or (problem[2] and " (also in lines %s)" or " (also in line %s)"):format(others))
    local fits = not (lines[1] and bytes_max) or bytes + #line <= bytes_max
    if fits then lines[#lines + 1], bytes = line, bytes + #line end
  end
  lines[#lines + 1] = #self > #lines and ("and %d more"):format(#self - #lines) or nil
  lines[#lines + 1] = self.count >= PROBLEMS_MAX and "harrow has not checked the rest" or nil
  return lines
end

-- `stop` must raise the error for the list, which has then become too long.
function Problems.new(stop) return setmetatable({ by_name = {}, count = 0, stop = stop }, Problems) end

return Problems
