-- For the target files that harrow makes from Kubernetes manifests. What differs between the pods of a workload stands
-- in their description as <pod:name>, <pod:node>, <pod:index>, <pod:address> or <pod:uid>.
local pod = {}

local function fill(value, facts)
  if type(value) == "string" then return (value:gsub("<pod:(%l+)>", facts)) end
  if type(value) ~= "table" then return value end
  local copy = {}
  for key, item in pairs(value) do copy[key] = fill(item, facts) end
  return copy
end

-- Returns the function `node` of a service. `description` has the form of that function's result.
function pod.node(description)
  return function(_, node)
    local name = node.pod_name or node.name
    return fill(description, { name = name, node = node.name, index = tostring(node.id - 1), address = node.address,
      uid = name .. "-" .. (node.earlier_pods or 0) })
  end
end

return pod
