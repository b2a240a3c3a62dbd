-- Returns the text of a target file for core.path, or raises an error with a line for each refusal.
local core = ...

-- Each object of Kubernetes has the key apiVersion at its top, and no Compose file does.
local function has_api_version(text)
  local events, depth = core.yaml_events(text), 0
  if not events then return ("\n" .. text):find("\napiVersion:") ~= nil end
  for _, event in ipairs(events) do
    if depth == 1 and event.value == "apiVersion" then return true end
    depth = depth + (event.type == "end" and -1 or (event.type == "map" or event.type == "list") and 1 or 0)
  end
  return false
end

local is_kubernetes = core.list(core.path) or has_api_version(core.read(core.path))
return core.module(is_kubernetes and "targets/kubernetes/translate" or "targets/compose/translate")
