-- For the target files that harrow makes from Kubernetes manifests. What differs between the pods of a workload stands
-- in their description as <pod:name>, <pod:node>, <pod:index> or <pod:address>.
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
    return fill(description, { name = node.pod_name or node.name, node = node.name, index = tostring(node.id - 1),
      address = node.address })
  end
end

return pod
