-- The actions of Chaos Mesh's IOChaos, as rows for chaos_mesh.lua. Each gets the field `spec`, and the name of the
-- container that it hits, or nil for all. The rules for `path` and `methods` are those of src/injector/filter.rs in
-- chaos-mesh/toda, the file system that Chaos Mesh mounts over the volume in that container.
local core = ...
local omissions = core.import("harness/script/experiments/omissions.lua")
local source = core.import("harness/script/experiments/source.lua")
local units = core.import("harness/script/experiments/units.lua")
local call, nodes = source.call, source.nodes

local EIO, ENOSYS, ERRNO_MAX = 5, 38, 511
local PATTERN_BYTES_MAX = 127 -- FAULT_FILE_MAX
local OTHER_METHODS = core.words("lookup forget getattr setattr readlink mknod mkdir unlink rmdir symlink rename "
  .. "link open flush release opendir readdir releasedir fsyncdir statfs setxattr getxattr listxattr removexattr "
  .. "access create getlk setlk bmap")

-- In toda, ** must be a whole level of the path, and a bracket must be closed.
local function is_glob(text)
  text = text:gsub("%[!.[^%]]*%]", "x"):gsub("%[.[^%]]*%]", "x")
  for level in text:gmatch("[^/]+") do
    if level:find("[", 1, true) or level:find("**", 1, true) and level ~= "**" then return false end
  end
  return true
end

-- Returns the part of `path` that is below the volume, as a shell pattern.
local function below_volume(field, volume)
  local path = field:text("")
  if path == "" then return "**" end
  if not is_glob(path) then
    field:note("this is not a valid pattern, so the fault hits the whole volume, as in Chaos Mesh")
    return "**"
  end

  local rest = path:sub(1, #volume + 1) == volume .. "/" and path:sub(#volume + 2)
    or path:match("^/?(%*%*/[^/]+)$") or path:match("^/?(%*%*)$")
  if not rest or rest == "" then field:refuse("expected a pattern for files that begins with %s/", volume) end
  return (rest:gsub("\\", "\\\\"):gsub("%[%^", "[\\^")) -- toda has no escapes, and only ! negates
end

-- Returns the option `file`, or nil for all files. Only pods have the volumes that the experiment was written for.
local function files_of(spec, container)
  local given, path = spec:get("volumePath"), spec:get("path")
  local volume = given:text(""):gsub("/+$", "")
  if volume:find("^[^/]") then given:refuse("expected an absolute path") end
  local rest = below_volume(path, volume)
  local is_whole = rest == "**" or rest == "**/*"
  if not supports "file_faults" then -- the bundled protocols have other files anyway
    if container then
      omissions.add(spec:get("action"), "harrow can select a container only on one machine with FUSE; list all "
        .. "containers in `containerNames` to hit them all")
    elseif is_whole or not core.services() then
      spec:note_keys("volumePath path", "the fault hits all files on the node's disk")
    else
      omissions.add(path, "harrow can select files only on one machine with FUSE; remove `path` to hit all of them")
    end
    return nil
  end

  local pattern = (container and "/" .. container .. ":" or "") .. volume:gsub("[*?[\\]", "\\%0") .. "/" .. rest
  if not source.has_pods() then
    given:note(is_whole and "the fault hits all files on the node's disk"
      or "the target has no pods, so any directory on the node's disk stands for the volume")
    pattern = "/**/" .. rest
  end
  if is_whole and not container and (volume == "" or not source.has_pods()) then return nil end
  if #pattern > PATTERN_BYTES_MAX then
    (path.given and path or given):refuse("a pattern can have at most %d characters", PATTERN_BYTES_MAX)
  end
  return pattern
end

-- Returns the probability for each of read, write and fsync that `methods` lists, or nil for all; and the probability.
local function methods_of(spec)
  local methods, p = {}, spec:get("percent"):integer(1, 100, 100) / 100
  for _, method in spec:get("methods"):each("list") do
    local name = method:text():lower()
    if core.contains({ "read", "write", "fsync" }, name) then
      methods[name] = p
    elseif core.contains(OTHER_METHODS, name) then
      omissions.add(method, "harrow can disturb only read, write and fsync; remove the other methods")
    else
      method:problem("Chaos Mesh has no method '%s'", method:text())
    end
  end
  if spec:get("methods")[1] and not next(methods) then
    spec:get("methods"):refuse("harrow can disturb only read, write and fsync")
  end
  return next(methods) and methods, p
end

local function latency(spec, container)
  local file, methods, p = files_of(spec, container), methods_of(spec)
  local by = units.duration(spec:get("delay"):required(), units.DELAY_MAX) * p
  if p < 1 then spec:get("percent"):note("each call gets the mean delay, %g s", by) end
  if methods and not (methods.read or methods.write) then return call("disk.stall", nodes, { by = by, file = file }) end
  if not (methods and supports "call_delays") then
    spec:get("action"):note("harrow delays reads and writes in real time, and syncs in simulated time")
    if methods and not methods.write then
      omissions.add(spec:get("methods"), "reads take no simulated time; use --world local")
    end
    return call("disk.slow", nodes, { by = by, file = file })
  end
  return call("disk.slow", nodes,
    { read = methods.read and by, write = methods.write and by, sync = methods.fsync and by, file = file })
end

-- Many systems read only when they start. So without `methods`, reads have no fault of their own, which could lack an
-- effect.
local function fault(spec, container)
  local file, methods, p = files_of(spec, container), methods_of(spec)
  local errno, faults = spec:get("errno"):integer(1, ERRNO_MAX), {}
  if errno == ENOSYS then spec:get("errno"):refuse("harrow cannot return ENOSYS; choose another error") end
  if errno == EIO then errno = nil end

  if not methods then
    spec:get("action"):note("only reads, writes and syncs fail")
    return call("disk.error", nodes, { read = p, write = p, sync = p, errno = errno, file = file })
  end
  if methods.write or methods.fsync then
    faults[1] = call("disk.error", nodes,
      { write = methods.write, sync = methods.fsync or 0, errno = errno, file = file })
  end
  faults[#faults + 1] = methods.read and call("disk.read_error", nodes, { read = p, errno = errno, file = file })
  return source.all_of(faults)
end

local function mistake(spec, container)
  local file, methods, p = files_of(spec, container), methods_of(spec)
  if not methods or methods.write or methods.fsync then
    spec:get("methods"):refuse("harrow can corrupt only reads; write `methods: [READ]`")
  end
  spec:note_keys("mistake", "harrow flips one bit of the data instead")
  return call("disk.rot", nodes, { read = p, file = file })
end

return { latency = latency, fault = fault, mistake = mistake }
