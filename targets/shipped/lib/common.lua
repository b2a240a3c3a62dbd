-- What many target files need: addresses of nodes, connections that are kept, names for keys, and servers' options.
local common = {}

function common.url(node, port)
  return "http://" .. node.address .. ":" .. port
end

-- Returns a function that calls connect(node, ...) once for each node, and then keeps returning that connection.
function common.kept(connect)
  local connections = {}
  return function(node, ...)
    connections[node.id] = connections[node.id] or connect(node, ...)
    return connections[node.id]
  end
end

-- Returns the number of the node with this address, or nil.
function common.id_at(nodes, address)
  for _, node in ipairs(nodes) do
    if node.address == address then return node.id end
  end
  return nil
end

function common.other_addresses(nodes, node)
  local addresses = json.array()
  for _, other in ipairs(nodes) do
    if other.id ~= node.id then addresses[#addresses + 1] = other.address end
  end
  return addresses
end

-- Replaces each byte that matches the pattern by its number in this format. The default is that of URLs.
function common.escape(key, pattern, format)
  return (key:gsub(pattern, function(character) return (format or "%%%02X"):format(character:byte()) end))
end

local function setting_for(option)
  return (option:gsub("%W", "_"))
end

-- Each further argument maps options of a server to the values that a hunt may draw. This adds a setting for each
-- option to `settings`, and returns that. The setting has the option's name, with _ for each - and dot.
function common.with_options(settings, ...)
  for _, options in ipairs { ... } do
    for option, values in pairs(options) do settings[setting_for(option)] = { "default", vary = values } end
  end
  return settings
end

-- Returns an iterator over the options that are set, sorted by name, with their values. Whole numbers are numbers.
function common.options_set(settings, options)
  local names = {}
  for option in pairs(options) do
    if settings[setting_for(option)] ~= "default" then names[#names + 1] = option end
  end
  table.sort(names)
  return function()
    local option = table.remove(names, 1)
    local value = option and settings[setting_for(option)]
    return option, math.tointeger(value) or value
  end
end

-- Returns the outcome of a task of upkeep from the results of its HTTP request.
function common.http_outcome(status, body)
  if status and status < 300 then return ok(nil) end
  return fail(status and "status " .. status or body)
end

-- The same from the results of process.run.
function common.program_outcome(status, output, errors)
  return status == 0 and ok(nil) or fail(status and errors or output)
end

-- Returns a pattern for os.find that matches only this path.
function common.quote_pattern(path)
  return (path:gsub("[\\*?[]", "\\%0"))
end

-- Makes the relative path of a program absolute, because the user means their own folder, and a node starts in another.
-- A name without a slash stays as it is.
function common.program(path)
  local folder, name = path:match("^([^/].*/)(.*)")
  local found = folder and os.find(common.quote_pattern(folder))
  return found and found .. "/" .. name or path
end

-- Returns the minor number of a version, such as 7 for "3.7.1"; or nil if the version is nil or has none.
function common.minor_of(version)
  return math.tointeger(tonumber((version or ""):match("^v?%d+%.(%d+)") or ""))
end

-- Returns the id of the node with this name, or nil. In a service, the digits in a name need not be the id.
function common.id_named(cluster, name)
  for _, node in ipairs(cluster.places) do
    if node.name == name then return node.id end
  end
  return nil
end

return common
