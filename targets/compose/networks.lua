-- Translates the names, addresses and published ports of all services. Docker has a set of names for each network and
-- each link, but harrow has one network, so a name must mean the same everywhere.
local core = ...
local findings = core.module "targets/translation/findings"

local function networks_of(service) return service.given.networks or { default = {} } end

local function share_network(a, b)
  for network in pairs(networks_of(a)) do
    if networks_of(b)[network] then return true end
  end
  return false
end

local owners = {} -- for each name, the first service that has it

-- Services in one network may share an alias, which then leads to all of them.
local function add_alias(service, alias, place, key)
  local owner = owners[alias] or service
  if owner ~= service and (key == "links" or not share_network(owner, service)) then
    findings.refuse(place, key, "%s would mean both %s and %s, because harrow has only one network; rename one", alias,
      owner.name, service.name)
  end
  owners[alias] = owner
  if alias ~= service.short_name then table.insert(service.fields.aliases, alias) end
end

--| @term container_name [applications/compose-keys]
--| In a Compose file, adds a [name](applications.md#names-and-addresses) that all nodes can resolve. So do `hostname`,
--| `domainname`, `links` and a network's `aliases`. The service's name and `PROJECT-SERVICE-N` always resolve.
--| @alias domainname links
local function add_own_names(project, service)
  local given = service.given
  service.fields.hostname, service.fields.aliases = given.hostname ~= "" and given.hostname or nil, {}
  add_alias(service, service.name, service.place, "networks")
  if given.container_name then
    add_alias(service, given.container_name, service.place, "container_name")
  elseif project.name then -- the containers are PROJECT-SERVICE-N, and harrow appends the N for replicas
    local container = project.name .. "-" .. service.name .. (service.count == 1 and "-1" or "")
    add_alias(service, container, service.place, "name")
  end
  if given.domainname then
    add_alias(service, (given.hostname or service.name) .. "." .. given.domainname, service.place, "domainname")
  end
  for _, network in pairs(networks_of(service)) do
    for _, alias in ipairs(network.aliases or {}) do add_alias(service, alias, service.place, "networks.aliases") end
  end
end

--| @term ipv4_address
--| In a Compose file, gives a service a fixed address in a network. If a service has several, its names resolve to the
--| address in the network with the highest `priority`. Ties go to the first network by name.
local function addresses_of(service)
  local addresses, highest = {}, -1
  for _, network in pairs(networks_of(service)) do
    local priority = network.priority or 0
    if network.ipv4_address then
      table.insert(addresses, priority > highest and 1 or #addresses + 1, network.ipv4_address)
      highest = math.max(highest, priority)
    end
  end
  return addresses[1] and addresses
end

--| @term extra_hosts
--| In a Compose file, adds lines to the node's `/etc/hosts`.
local function hosts_of(service)
  local hosts = {}
  for _, entry in ipairs(service.given.extra_hosts or {}) do
    local name, address = entry:match("^([^=:]*).?%[?(.-)%]?$")
    if address == "host-gateway" then
      findings.refuse(service.place, "extra_hosts",
        "%s: a node cannot reach the machine; add what it needs as a service", entry)
    elseif hosts[name] then
      findings.ignore(service.place, "further addresses of a name in extra_hosts")
    end
    hosts[name] = hosts[name] or address
  end
  return next(hosts) and hosts
end

local PUBLISHED_MAX = 128 -- as for any target file
local published, published_count = {}, 0 -- the outer ports so far

--| @term ports
--| In a Compose file, publishes TCP ports, which test commands at the top level reach at `localhost`. No port of your
--| machine is opened. `expose` only documents ports, because all nodes can reach each other.
--| @alias expose
-- Docker chooses the outer port if the file gives none, so no test can know it. Of a range, it takes a free one.
local function published_ports(service)
  local ports = {}
  for _, port in ipairs(service.given.ports or {}) do
    local first, last = tostring(port.published or ""):match("^([1-9]%d*)%-?(%d*)$")
    local outer = tonumber(first or "")
    while outer and published[outer] and outer < (tonumber(last) or 0) do outer = outer + 1 end
    local entry = outer and ("%d:%d"):format(outer, port.target or 0)
    if outer and (port.protocol or "tcp") ~= "tcp" then
      findings.ignore(service.place, "published UDP ports")
    elseif outer and published[outer] and published[outer] ~= service.name .. entry then
      findings.ignore(service.place, "a second use of a published port") -- for example, at another host_ip
    elseif outer and published_count == PUBLISHED_MAX then
      findings.ignore(service.place, ("published ports beyond the first %d"):format(PUBLISHED_MAX))
    elseif outer and not published[outer] then
      ports[#ports + 1], published[outer], published_count = entry, service.name .. entry, published_count + 1
    end
  end
  return ports[1] and ports
end

local function note_separate_networks(services)
  for _, a in pairs(services) do
    for _, b in pairs(services) do
      if a ~= b and not (a.own.suite or b.own.suite or share_network(a, b)) then
        return findings.note("all nodes are in one network, so %s can reach %s, for example", a.name, b.name)
      end
    end
  end
end

return function(project, services)
  for name, network in pairs(project.networks or {}) do
    if network.enable_ipv4 == false then
      findings.refuse("networks." .. name, "enable_ipv4", "nodes have only IPv4")
    end
  end
  for _, service in pairs(services) do
    add_own_names(project, service)
    service.fields.addresses, service.fields.hosts = addresses_of(service), hosts_of(service)
    service.fields.publish = published_ports(service)
  end
  for _, service in pairs(services) do
    for _, link in ipairs(service.given.links or {}) do
      local other, alias = link:match("^(.-):(.*)")
      if services[other] then add_alias(services[other], alias, service.place, "links") end
    end
  end
  note_separate_networks(services)
end
