-- Returns the text of a target file for core.path, or raises an error with a line for each refusal.
local core = ...

-- The modules of base/lua also run in scenarios, and expect these.
function core.import(file) return core.module((file:gsub("%.lua$", ""))) end
function core.fail_in(file, line, message) error(("%s:%d: %s"):format(file, line, message), 0) end

-- Each object of Kubernetes has the key apiVersion at its top, and no Compose file does. The parser also applies the
-- limits, before Compose would expand the aliases.
local function has_api_version(text)
  if ("\n" .. text):find("\napiVersion:", 1, true) then return true end
  local events, at = core.module("base/lua/yaml").events_of(core.path, text), 1
  if events and not events[1] then error("the file is empty; if a command has written it, look at its errors", 0) end
  while events and events[at] do
    local inner = at + 1
    at = events[at].after or inner
    while inner < at do
      if events[inner].value == "apiVersion" then return true end
      inner = events[inner].after or inner + 1
    end
  end
  return not events and text:find('^%s*{%s*"apiVersion"') ~= nil
end

local is_kubernetes = core.list(core.path) or has_api_version(core.read(core.path))
return core.module(is_kubernetes and "targets/kubernetes/translate" or "targets/compose/translate")
