-- What many target files need: the addresses of nodes, connections that are kept, and names for keys.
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

return common
