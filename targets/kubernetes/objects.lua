-- Decides what becomes of each object in the manifests, and returns those that harrow runs, with harrow's settings.
local core = ...
local findings = core.module "targets/translation/findings"
local api_server = core.module "targets/kubernetes/api_server"
local exports = core.module "targets/kubernetes/exports"
local fields = core.module "targets/kubernetes/fields"
local files = core.module "targets/kubernetes/files"
local values = core.module "targets/kubernetes/values"
local text_at = values.text_at

local OWN_GROUPS = { v1 = true, apps = true, batch = true, autoscaling = true }
local KEY_BYTES = 256 -- a key of a ConfigMap takes about as long as this much text

local settings, settings_path = files.settings, files.settings_path
local objects = { settings = settings, settings_path = settings_path, would_provide = api_server.would_provide }
local idle, derived, left_out, matched, running = {}, {}, {}, {}, {}

local function is_left_out(kind, name, root)
  for _, entry in ipairs(settings.without or {}) do
    if entry == kind or entry == kind .. "/" .. name then
      matched[entry], left_out[#left_out + 1] = true, kind .. "/" .. name
      return true
    end
  end
  local count = ((settings.services or {})[name] or {}).count
  return count == 0 and fields.kinds[kind] and values.pod_spec(root)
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

local function why_not_run(found, hooks)
  if hooks and not (hooks.test or hooks["pre-install"] or hooks["post-install"]) then
    return "a hook that no installation runs"
  end
  if found.kind == "CronJob" and text_at(found.root, "spec", "suspend") == "true" then return "it is suspended" end
  return exports.why_ended(found, hooks ~= nil)
end

local function add_object(found)
  local root, kind, name = found.root, found.kind, found.name
  local hooks = hooks_of(root)
  if is_left_out(kind, name, root) then return end
  local reason = why_not_run(found, hooks)
  if exports.is_derived(found) then
    derived[kind] = (derived[kind] or 0) + 1
  elseif reason then
    left_out[#left_out + 1] = ("%s/%s (%s)"):format(kind, name, reason)
  elseif fields.idle_kinds[kind] or fields.idle_groups[found.group] then
    idle[kind] = (idle[kind] or 0) + 1
  elseif not (OWN_GROUPS[found.group] and fields.kinds[kind]) then
    root.by_key.kind:problem("harrow has no controller for a %s of %s; to go without it, write "
      .. "`x-harrow: { without: [%s] }` in %s", kind, found.version, kind, settings_path)
  elseif name == "" then
    root:problem("this %s has no metadata.name", kind)
  else
    local object = root:read(fields.kinds[kind])
    object.name, object.hooks = name, hooks or {}
    objects[#objects + 1], running[#running + 1] = object, found
    exports.note_differences(found)
  end
end

local function note_counts(text, kinds)
  local counts = {}
  for kind, count in pairs(kinds) do counts[#counts + 1] = count .. " " .. kind end
  if counts[1] then findings.note(text, table.concat(counts, ", ")) end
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

-- Each use of a ConfigMap or a Secret goes through all its data, so each counts towards the limit.
local used_bytes = 0
function objects.find(kind, namespace, name)
  local object = by_name[key_of(kind, namespace, name)]
  for _, part in ipairs(object and { "data", "binaryData", "stringData" } or {}) do
    for _, text in pairs(object[part] or {}) do used_bytes = used_bytes + KEY_BYTES + #text end
  end
  if used_bytes > core.mib_max << 20 then
    values.refuse(object.metadata, "name", "counted for each use, this and the other ConfigMaps and Secrets have more "
      .. "than %d MiB; split it, or remove the keys that the run does not need", core.mib_max)
    findings.stop_if_refused()
  end
  return object
end

for _, found in ipairs(files.objects) do add_object(found) end
for _, entry in ipairs(settings.without or {}) do
  if not matched[entry] then values.refuse(settings, "without", "there is no object %s", entry) end
end
if left_out[1] then findings.note("harrow leaves out %s", table.concat(left_out, ", ")) end
note_counts("harrow skips these objects, which a cluster makes by itself: %s", derived)
note_counts("these objects have no effect in harrow: %s", idle)
api_server.find_clients(running)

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
