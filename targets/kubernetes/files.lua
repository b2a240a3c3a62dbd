-- Reads the files of the manifests into objects, and the file with harrow's settings beside them.
--
-- Each result has the object's `root` field, its `kind`, `version`, `group` and `name`, and the `namespace` if it names
-- one. Nothing else in it is checked yet.
local core = ...
local findings = core.module "targets/translation/findings"
local fields = core.module "targets/kubernetes/fields"
local values = core.module "targets/kubernetes/values"
local text_at = values.text_at

local ENTRIES_MAX = 10000 -- in all directories together; links can make a tree endless
local KUSTOMIZE = "%s is for Kustomize; give harrow the output of `kubectl kustomize %s`"
local UNRENDERED = { ["Chart.yaml"] = "%s is a chart; give harrow the output of `helm template %s`",
  ["kustomization.yaml"] = KUSTOMIZE, ["kustomization.yml"] = KUSTOMIZE }

local found, bytes, entries = {}, 0, 0

local function group_of(version) return (version or ""):match("^[^/]*") end

-- Most of a large chart is the `spec` of objects without effect, and most of an export is managedFields.
local function is_unread(map, key)
  if key ~= "spec" then return key == "managedFields" and map.key == "metadata" end
  return fields.idle_kinds[text_at(map, "kind")] or fields.idle_groups[group_of(text_at(map, "apiVersion"))]
end

local function documents_of(path)
  local is_read, text = pcall(core.read, path)
  if not is_read then error(path .. ": " .. text, 0) end
  bytes = bytes + #text
  if bytes > core.mib_max << 20 then
    error(("its files have more than %d MiB together; remove what the run does not need"):format(core.mib_max), 0)
  end
  return values.documents(path, text, is_unread)
end

-- Returns NAME for NAME.harrow.yaml, and nil for the name of another file.
local function name_of_settings(name)
  local at = name:lower():find("%.harrow%.ya?ml$")
  return at and name:sub(1, at - 1)
end

-- Returns the path of the file with the settings, which need not exist.
local function find_settings()
  local base = core.path:gsub("/+$", "")
  if not core.list(base) then base = base:gsub("%.%a+$", "") end
  local directory, own_name = base:match("^(.-)([^/]*)$")
  local paths = {}
  for _, name in ipairs(core.list(directory .. ".") or {}) do
    paths[#paths + 1] = name_of_settings(name) == own_name and directory .. name or nil
  end
  if paths[2] then error(("both %s and %s have its settings; remove one of them"):format(paths[1], paths[2]), 0) end
  return paths[1] or base .. ".harrow.yaml"
end

--| @term settings-file [kubernetes/manifests]
--| The file `NAME.harrow.yaml` or `NAME.harrow.yml` beside the manifests `NAME.yaml` or `NAME/`, which has
--| [harrow's settings](kubernetes.md#settings-for-harrow) for them.
--|
--| Its only key is `x-harrow`, with the fields of a target file that need no Lua function. `services` has
--| [fields of a service](applications.md#services) by the name of a workload, which override what harrow derives from
--| the manifests. Paths are relative to this file. As in a Compose file, `$$` stands for `$`.
--|
--| `without` at the top lists objects to leave out, as `KIND` or `KIND/NAME`. In a service, it lists containers and
--| init containers to leave out.
local function read_settings()
  local path = find_settings()
  local documents = core.file_type(path) and documents_of(path) or {}
  if not documents[1] then return {}, path end
  local top = documents[1].by_key["x-harrow"]
  documents[1]:attempt(function()
    if not top or documents[1][2] or documents[2] then documents[1]:refuse("expected only the key x-harrow") end
    local texts = { type = "list", item = { type = "text" } }
    top:get("without"):read(texts)
    for _, service in ipairs(top:get("services"):expect("map")) do service:get("without"):read(texts) end
  end)
  findings.stop_if_refused()
  return values.plain(top) or {}, path
end

local settings, settings_path = read_settings()

local function add_object(root)
  local version, kind = text_at(root, "apiVersion"), text_at(root, "kind")
  local misplaced = root.by_key["x-harrow"]
  if misplaced then return misplaced:problem("move it to %s", settings_path) end
  if not (version and kind) then
    return root:problem("this is not an object of Kubernetes: it needs apiVersion and kind")
  end
  if kind:find("List$") and root.by_key.items then
    for _, item in ipairs(root.by_key.items) do add_object(item) end
    return
  end

  local name = text_at(root, "metadata", "name") or (text_at(root, "metadata", "generateName") or ""):gsub("%-$", "")
  local namespace = text_at(root, "metadata", "namespace")
  found[#found + 1] = { root = root, kind = kind, version = version, group = group_of(version), name = name,
    namespace = namespace ~= "" and namespace or nil }
end

-- The user has not named a subdirectory, so that may well have other files.
local function read_file(path, is_below)
  for _, root in ipairs(documents_of(path)) do
    if is_below and not (root.by_key.apiVersion or root.by_key.kind or root.by_key["x-harrow"]) then
      findings.note("harrow skips what is not an object of Kubernetes in %s", path)
    else
      add_object(root)
    end
  end
end

-- Reads the files of a directory, and appends its subdirectories to the list.
local function read_directory(directory, subdirectories)
  local names = core.list(directory)
  entries = entries + #names
  if entries > ENTRIES_MAX then
    error(("it has more than %d files; name the directory that has only the manifests"):format(ENTRIES_MAX), 0)
  end
  for _, name in ipairs(names) do
    if UNRENDERED[name] then error(UNRENDERED[name]:format(directory, directory), 0) end
  end
  for _, name in ipairs(names) do
    local path = directory:gsub("/*$", "/", 1) .. name
    if core.list(path) then
      subdirectories[#subdirectories + 1] = not name:find("^%.") and path or nil
    elseif name_of_settings(name) then
      findings.note("harrow does not read %s; its settings belong beside the directory", path)
    elseif name:lower():find("%.ya?ml$") or name:lower():find("%.json$") then
      read_file(path, directory ~= core.path)
    end
  end
end

-- As `kubectl apply -f` does, takes only the files at the top, since a subdirectory often has variants of those. If
-- none of them makes pods, the user must mean `kubectl apply -R -f`.
local function read_tree()
  local subdirectories, has_pods = {}, false
  read_directory(core.path, subdirectories)
  for _, object in ipairs(found) do has_pods = has_pods or values.pod_spec(object.root) ~= nil end
  for _, path in ipairs(subdirectories) do
    if has_pods then
      findings.note("harrow does not read the subdirectory %s, because the top directory has workloads", path)
    else
      read_directory(path, subdirectories)
    end
  end
  if not (found[1] or findings.problems[1]) then
    error("Is a directory without manifests; name a target file, a program, or a directory of YAML files", 0)
  end
end

if core.list(core.path) then read_tree() else read_file(core.path) end
return { objects = found, settings = settings, settings_path = settings_path }
