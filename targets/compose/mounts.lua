-- Translates the volumes, bind mounts, tmpfs, secrets and configs of all services into their field `mounts`.
local core = ...
local findings = core.module "targets/translation/findings"

local secrets = {} -- as in a target file

local function is_below(path, folder) return (path .. "/"):sub(1, #folder + 1) == folder .. "/" end

-- Looks at the name, too, so that a file is refused also on a machine without Docker.
local function leads_to_machine(path)
  return path:find("%.sock$") or path == "/" or path == "/run" or path == "/var/run" or is_below(path, "/proc")
    or is_below(path, "/sys") or path == "/dev" or core.file_type(path) == "special"
end

local function absolute(path) return path:find("^/") and path or core.folder .. "/" .. path end

local function bind_mount(service, key, given, may_create)
  local source = absolute(given.source or "")
  if leads_to_machine(source) then
    findings.refuse(service.place, key, "%s: a node cannot use the machine's sockets, devices or processes", source)
  elseif core.file_type(source) then
    return { type = "bind", source = source, target = given.target, read_only = given.read_only }
  elseif may_create then -- Docker would create the folder, but harrow changes none of the user's files
    findings.note("%s does not exist, so %s gets an empty directory", source, service.name)
    return { type = "volume", target = given.target }
  else
    findings.refuse(service.place, key, "%s does not exist", source)
  end
end

-- Whether the service starts only after the one-shot job has ended.
local function follows(services, service, job, seen)
  seen = seen or {}
  for name, dependency in pairs(service.given.depends_on or {}) do
    if name == job.name and dependency.condition == "service_completed_successfully" then return true end
    if services[name] and not seen[name] then
      seen[name] = true
      if follows(services, services[name], job, seen) then return true end
    end
  end
  return false
end

-- Returns the services that mount the volume or directory, each as { service =, writes = }.
local function users_of(services, source)
  local users = {}
  for _, service in pairs(services) do
    local user
    for _, volume in ipairs(service.given.volumes or {}) do
      if volume.source == source then
        user = { service = service, writes = user and user.writes or not volume.read_only }
      end
    end
    users[#users + 1] = user
  end
  return users
end

-- Returns the name of the last job that writes the volume before the service starts, or nil.
local function last_writer(services, service, source)
  local last
  for _, user in ipairs(users_of(services, source)) do
    local job = user.service
    if user.writes and follows(services, service, job) and (not last or follows(services, job, last)) then
      last = job
    end
  end
  return last and last.short_name
end

--| @term volumes [applications/compose-keys]
--| In a Compose file, `volumes` and `tmpfs` become the node's [mounts](applications.md#volumes-and-mounts).
--|
--| A volume is on the node's disk, and no run sees the changes of another. A one-shot job hands a copy of its volumes
--| on to the services that depend on it. A node can write to a bind mount, but your files never change.
--| @alias tmpfs
local function volume_mount(services, service, given)
  if given.type == "bind" then
    return bind_mount(service, "volumes", given, given.bind and given.bind.create_host_path ~= false)
  elseif given.type == "volume" or given.type == "tmpfs" then
    return { type = given.type, source = given.source, target = given.target, read_only = given.read_only,
      from = given.source and last_writer(services, service, given.source) }
  end
  findings.refuse(service.place, "volumes", "the type must be volume, bind or tmpfs, not %s", given.type)
end

--| @term secrets
--| In a Compose file, `secrets` and `configs` become read-only files, from `file`, `content` or `environment`.
--| harrow keeps the values of secrets [out of its results](runs.md#secrets).
--| @alias configs
local function file_mount(project, service, key, given, folder)
  local declared, target = (project[key] or {})[given.source], given.target or given.source
  if not declared then findings.refuse(service.place, key, "the file does not define %s", given.source) end
  if not declared then return nil end
  target = target:find("^/") and target or folder .. target
  if declared.file then
    if key == "secrets" then secrets[given.source] = { file = absolute(declared.file) } end
    return bind_mount(service, key, { source = declared.file, target = target, read_only = true })
  end

  local content = declared.content or declared.environment and core.variable(declared.environment)
  if declared.environment and not content then
    findings.refuse(service.place, key, "%s comes from the variable %s, which is not set", given.source,
      declared.environment)
  end
  if key == "secrets" then secrets[given.source] = content end
  return { type = "text", target = target, content = content or "" } -- keys.lua refuses the other sources
end

local function mounts_of(project, services, service)
  local given, mounts = service.given, {}
  for _, volume in ipairs(given.volumes or {}) do mounts[#mounts + 1] = volume_mount(services, service, volume) end
  for _, text in ipairs(given.tmpfs or {}) do
    if text:find(":") then findings.ignore(service.place, "the options of tmpfs") end
    mounts[#mounts + 1] = { type = "tmpfs", target = text:match("^[^:]*") }
  end
  for key, folder in pairs { configs = "/", secrets = "/run/secrets/" } do
    for _, file in ipairs(given[key] or {}) do mounts[#mounts + 1] = file_mount(project, service, key, file, folder) end
  end
  return mounts[1] and mounts
end

-- Returns the services that need to see each other's changes to a volume or directory, or nil. A job hands a volume
-- on to those that follow it, and sees nothing of what they do.
local function sharers(services, mount)
  local names, nodes, users = {}, 0, users_of(services, mount.source)
  for _, a in ipairs(users) do
    local shares = a.writes and a.service.count > 1
    for _, b in ipairs(users) do
      local in_turn = mount.type == "volume"
        and (follows(services, a.service, b.service) or follows(services, b.service, a.service))
      shares = shares or a ~= b and (a.writes or b.writes) and not in_turn
    end
    if shares then names[#names + 1], nodes = a.service.name, nodes + a.service.count end
  end
  return names[1] and names, nodes
end

-- No node sees what another writes. Services share a volume for just that, but a folder mostly for their source code.
local function check_sharing(services)
  local sources = {}
  for _, service in pairs(services) do
    for _, mount in ipairs(service.given.volumes or {}) do
      if mount.source then sources[mount.source] = mount end
    end
  end
  for source, mount in pairs(sources) do
    local names, nodes = sharers(services, mount)
    if names and mount.type == "volume" then
      findings.refuse("services." .. names[#names], "volumes", "%d nodes (%s) share the volume %s, but each node has "
        .. "its own disk; only a job that has completed can hand a volume on", nodes, table.concat(names, ", "), source)
    elseif names then
      findings.note("the nodes of %s do not see each other's changes to %s", table.concat(names, ", "), source)
    end
  end
end

-- Within one node, a bind mount shares the copy of a writable one that contains it. No other nested folders are shared.
local function check_nesting(services)
  local binds = {}
  for _, service in pairs(services) do
    for _, volume in ipairs(service.given.volumes or {}) do
      if volume.type == "bind" and volume.source then
        local path = (absolute(volume.source) .. "/"):gsub("/%.%f[/]", ""):gsub("/+$", "")
        binds[#binds + 1] = { name = service.name, path = path, writes = not volume.read_only }
      end
    end
  end
  for _, outer in ipairs(binds) do
    for _, inner in ipairs(binds) do
      local is_nested = inner.path ~= outer.path and is_below(inner.path, outer.path)
      if is_nested and outer.name ~= inner.name and (outer.writes or inner.writes) then
        findings.note("the nodes of %s, %s do not see each other's changes to %s", outer.name, inner.name, inner.path)
      elseif is_nested and inner.writes and not outer.writes then
        findings.note("%s does not see its changes to %s in its read-only %s", inner.name, inner.path, outer.path)
      end
    end
  end
end

-- Returns the secrets that the services get.
return function(project, services)
  for _, service in pairs(services) do service.fields.mounts = mounts_of(project, services, service) end
  check_sharing(services)
  check_nesting(services)
  return secrets
end
