-- Reads the objects in the manifests, and harrow's settings beside them.
local core = ...
local findings = core.module "targets/translation/findings"
local fields = core.module "targets/kubernetes/fields"
local values = core.module "targets/kubernetes/values"
local text_at = values.text_at

local OWN_GROUPS = { v1 = true, apps = true, batch = true }
local UNRENDERED = { ["Chart.yaml"] = "this is a chart; give harrow the output of `helm template`",
  ["kustomization.yaml"] = "give harrow the output of `kubectl kustomize`" }
UNRENDERED["kustomization.yml"] = UNRENDERED["kustomization.yaml"]

-- A value that begins with * or ! looks like an alias or a tag, and the message would then show a part of a Secret.
function core.fail_in(file, line, message)
  local path = message:match("^(%S*[dD]ata%.%S*): .*anchor") or message:match("^(%S*[dD]ata%.%S*): .*tag")
  error(("%s:%d: %s"):format(file, line, path and path .. ": put this value in quotes" or message), 0)
end
local yaml = core.module "base/lua/yaml"

local function documents_of(path)
  local is_read, text = pcall(core.read, path)
  if not is_read then error(path .. ": " .. text, 0) end
  return (yaml.read(path, text))
end

-- As `kubectl apply -f` does, takes the files of a directory, but not those of its subdirectories.
local function list_files()
  local names, paths = core.list(core.path), {}
  for _, name in ipairs(names or {}) do
    local path = core.path:gsub("/*$", "/", 1) .. name
    if UNRENDERED[name] then error(UNRENDERED[name], 0) end
    if core.list(path) then
      if not name:find("^%.") then findings.note("harrow does not read the subdirectory %s", path) end
    elseif name:find("%.harrow%.yaml$") then
      findings.note("harrow does not read %s; its settings belong beside the directory", path)
    elseif name:lower():find("%.ya?ml$") or name:lower():find("%.json$") then
      paths[#paths + 1] = path
    end
  end
  if names and not paths[1] then
    error("Is a directory without manifests; name a target file, a program, or a directory of YAML files", 0)
  end
  return names and paths or { core.path }
end

--| @term settings-file [kubernetes/manifests]
--| The file `NAME.harrow.yaml` beside the manifests `NAME.yaml` or `NAME/`, which has
--| [harrow's settings](kubernetes.md#settings-for-harrow) for them.
--|
--| Its only key is `x-harrow`, with the fields of a target file that need no Lua function. `services` has
--| [fields of a service](applications.md#services) by the name of a workload, which override what harrow derives from
--| the manifests. Paths are relative to this file. As in a Compose file, `$$` stands for `$`.
--|
--| `without` at the top lists objects to leave out, as `KIND` or `KIND/NAME`. In a service, it lists containers and
--| init containers to leave out.
local function read_settings()
  local base = core.path:gsub("/+$", "")
  if not core.list(base) then base = base:gsub("%.%a+$", "") end
  local path = base .. ".harrow.yaml"
  local documents = core.file_type(path) and documents_of(path) or {}
  if not documents[1] then return {}, path end
  local top = documents[1].by_key["x-harrow"]
  if not top or documents[1][2] or documents[2] then documents[1]:refuse("expected only the key x-harrow") end

  local texts, services = { type = "list", item = { type = "text" } }, top:expect("map").by_key.services
  local function check_without(field) return field.by_key.without and values.read(texts, field.by_key.without) end
  check_without(top)
  for _, service in ipairs(services and services:expect("map") or {}) do check_without(service:expect("map")) end
  findings.stop_if_refused()
  return values.plain(top) or {}, path
end

local settings, settings_path = read_settings()
local objects = { settings = settings, settings_path = settings_path }
local idle, left_out, matched = {}, {}, {}

local function is_left_out(kind, name)
  for _, entry in ipairs(settings.without or {}) do
    if entry == kind or entry == kind .. "/" .. name then
      matched[entry], left_out[#left_out + 1] = true, kind .. "/" .. name
      return true
    end
  end
  local count = ((settings.services or {})[name] or {}).count
  return count == 0 and fields.kinds[kind] and (kind == "Pod" or fields.kinds[kind].keys.spec.keys.template)
end

-- Returns the set of Helm's hooks that the object belongs to, or nil if it is an ordinary one.
local function hooks_of(root)
  local hooks
  for hook in (text_at(root, "metadata", "annotations", "helm.sh/hook") or ""):gmatch("[^,%s]+") do
    hooks = hooks or {}
    hooks[hook == "test-success" and "test" or hook] = true
  end
  return hooks
end

local function add_object(root)
  local version, kind = text_at(root, "apiVersion"), text_at(root, "kind")
  local misplaced = root.by_key["x-harrow"]
  if misplaced then return values.refuse_field(misplaced, "move it to %s", settings_path) end
  if not (version and kind) then
    return values.refuse_field(root, "this is not an object of Kubernetes: it needs apiVersion and kind")
  end
  if kind:find("List$") and root.by_key.items then
    for _, item in ipairs(root.by_key.items) do add_object(item) end
    return
  end

  local group, hooks = version:match("^[^/]*"), hooks_of(root)
  local name = text_at(root, "metadata", "name") or (text_at(root, "metadata", "generateName") or ""):gsub("%-$", "")
  if is_left_out(kind, name) then return end
  if hooks and not (hooks.test or hooks["pre-install"] or hooks["post-install"]) then
    left_out[#left_out + 1] = kind .. "/" .. name .. " (a hook that no installation runs)"
  elseif fields.idle_kinds[kind] or fields.idle_groups[group] then
    idle[kind] = (idle[kind] or 0) + 1
  elseif not (OWN_GROUPS[group] and fields.kinds[kind]) then
    values.refuse_field(root.by_key.kind, "harrow has no controller for a %s of %s; to go without it, write "
      .. "`x-harrow: { without: [%s] }` in %s", kind, version, kind, settings_path)
  elseif name == "" then
    values.refuse_field(root, "this %s has no metadata.name", kind)
  else
    local object = values.read(fields.kinds[kind], root)
    object.name, object.hooks = name, hooks or {}
    objects[#objects + 1] = object
  end
end

-- Charts name the namespace in only some objects, and Helm installs the others there, too.
local function assign_namespaces()
  local named = {}
  for _, object in ipairs(objects) do
    object.namespace = object.metadata.namespace ~= "" and object.metadata.namespace or nil
    if object.namespace and not named[object.namespace] then
      named[#named + 1], named[object.namespace] = object.namespace, true
    end
  end
  objects.name_namespaces = named[1] ~= nil
  for _, object in ipairs(objects) do object.namespace = object.namespace or #named == 1 and named[1] or "default" end
end

local by_name = {}
local function key_of(kind, namespace, name) return kind .. "/" .. namespace .. "/" .. name end
function objects.find(kind, namespace, name) return by_name[key_of(kind, namespace, name)] end

for _, path in ipairs(list_files()) do
  for _, root in ipairs(documents_of(path)) do add_object(root) end
end
for _, entry in ipairs(settings.without or {}) do
  if not matched[entry] then values.refuse(settings, "without", "there is no object %s", entry) end
end
if left_out[1] then findings.note("harrow leaves out %s", table.concat(left_out, ", ")) end
local counts = {}
for kind, count in pairs(idle) do counts[#counts + 1] = count .. " " .. kind end
if counts[1] then findings.note("these objects have no effect in harrow: %s", table.concat(counts, ", ")) end

-- An object that is too broken to name or to run has been refused already.
for i = #objects, 1, -1 do
  if not objects[i].metadata then table.remove(objects, i) end
end
assign_namespaces()
for _, object in ipairs(objects) do
  local key = key_of(object.kind, object.namespace, object.name)
  if by_name[key] then values.refuse(object.metadata, "name", "there is already a %s of this name", object.kind) end
  by_name[key] = object
end
return objects
