-- Translates the volumeMounts of a container into the `mounts` of a node.
local core = ...
local objects = core.module "targets/kubernetes/objects"
local sources = core.module "targets/kubernetes/sources"
local values = core.module "targets/kubernetes/values"
local volumes = {}

local MOUNTS_MAX = 1000 -- as in any target file
local OWNER_READS, PERMISSIONS = tonumber("400", 8), tonumber("777", 8)

local function named(list, name)
  for _, item in ipairs(list or {}) do
    if (item.name or item.metadata.name) == name then return item end
  end
end

-- Adds the files of one source to a table by their paths.
local function add_files(files, workload, container, source, default_mode)
  local function add(path, content, mode)
    mode = mode or default_mode -- the container's user owns the file, and must be able to read it
    files[path] = content and { content = content, mode = mode and (mode | OWNER_READS) & PERMISSIONS }
  end
  for _, item in ipairs(source.downwardAPI and source.downwardAPI.items or {}) do
    add(item.path, sources.value(workload, container, item), item.mode)
  end

  local reference = source.secret or source.configMap
  local data = reference and sources.data(workload, source.secret and "Secret" or "ConfigMap", reference)
  if not data then return end
  local items = reference.items or {}
  local function content(place, key) -- harrow could not mask a binary Secret
    return source.secret and sources.as_text(place, key, data[key]) or data[key]
  end
  for key in pairs(items[1] and {} or data) do add(key, content(reference, key)) end
  for _, item in ipairs(items) do
    if data[item.key] then
      add(item.path, content(item, item.key), item.mode)
    elseif not reference.optional then
      values.refuse(item, "key", "%s has no key %s", reference.name or reference.secretName, item.key)
    end
  end
end

-- A tmpfs hides what the image has in the directory. With a subPath, only that file or directory is mounted.
local function mount_files(mounts, files, given, subpath)
  local target = given.mountPath:gsub("/+$", "")
  if not files[subpath] then mounts[#mounts + 1] = { type = "tmpfs", target = target } end
  for path, file in pairs(files) do
    local rest = subpath == "" and "/" .. path or (path .. "/"):sub(1, #subpath + 1) == subpath .. "/"
      and path:sub(#subpath + 1)
    file.type, file.target = "text", rest and target .. rest
    mounts[#mounts + 1] = rest and file or nil
  end
end

local claims = {} -- for each object, the pods that mount it, and whether any of them writes

local function use_claim(workload, reference, writes)
  local claim = objects.find("PersistentVolumeClaim", workload.namespace, reference.claimName)
  if not claim then
    return values.refuse(reference, "claimName", "the manifests have no PersistentVolumeClaim %s", reference.claimName)
  end
  local modes = table.concat(claim.spec and claim.spec.accessModes or {}, " ")
  workload.holds_claim = workload.holds_claim or writes and not modes:find("ReadWriteMany")
  local use = claims[claim] or { pods = 0 }
  if not use[workload] then use.pods, use[workload] = use.pods + workload.count, true end
  claims[claim], use.writes = use, use.writes or writes
  if use.writes and use.pods > 1 then
    values.refuse(reference, "claimName", "several pods share this claim, but each node has its own disk")
  end
end

local function add_mount(mounts, workload, container, given, subpath)
  -- The template of a claim replaces a volume of the same name.
  local is_template = named(workload.spec.volumeClaimTemplates, given.name)
  local volume = is_template and {} or named(workload.pod.volumes, given.name)
  if not volume then return values.refuse(given, "name", "the pod has no volume %s", given.name) end

  local texts = volume.projected or volume.configMap or volume.secret or volume.downwardAPI
  if texts then
    local files = {}
    for _, source in ipairs(volume.projected and (texts.sources or {}) or { volume }) do
      add_files(files, workload, container, source, texts.defaultMode)
    end
    return mount_files(mounts, files, given, subpath)
  end

  local claim = volume.persistentVolumeClaim
  local read_only = given.readOnly or claim and claim.readOnly or nil
  if claim then use_claim(workload, claim, not read_only) end
  local is_in_memory = volume.emptyDir and (volume.emptyDir.medium or "") ~= ""
  mounts[#mounts + 1] = { type = is_in_memory and "tmpfs" or "volume", source = given.name, target = given.mountPath,
    read_only = read_only, subpath = subpath ~= "" and subpath or nil,
    ephemeral = not (claim or is_template or is_in_memory) or nil }
end

-- `expand` replaces the container's variables in a text.
function volumes.mounts(workload, container, expand)
  local mounts = {}
  for _, given in ipairs(container.volumeMounts or {}) do
    local subpath = (given.subPathExpr or "") ~= "" and expand(given.subPathExpr) or given.subPath or ""
    if subpath:find("^/") or ("/" .. subpath .. "/"):find("/%.%./") then
      values.refuse(given, "subPath", "it must be a relative path without ..")
    end
    given.mountPath = given.mountPath:gsub("^/*", "/", 1)
    add_mount(mounts, workload, container, given, (subpath:gsub("^%./", ""):gsub("/+$", "")))
  end
  if #mounts > MOUNTS_MAX then
    values.refuse(container, "volumeMounts", "these are %d volumes and files, and a container can have %d; list "
      .. "the keys that it needs in `items`", #mounts, MOUNTS_MAX)
  end
  return mounts[1] and mounts
end

return volumes
