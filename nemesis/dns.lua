-- Faults of name lookups: they fail, hang, or give a stale or wrong address. nemesis/switch/lookup.c applies them.
local core = ...
local args = core.import("nemesis/arguments.lua")
local lib = core.import("nemesis/cluster.lua")
local dns = {}

--| @type LookupOptions [faults/dns-faults]
--| The options that select the lookups of a DNS fault. By default, it affects all names, for all nodes.
--|
--| No fault affects `localhost`, a node's lookups of its own host name, its extra `hosts`, or reverse lookups of nodes.
--| Nor does it affect the functions of a target file, which need no DNS. If several faults would change an answer, the
--| latest one decides.
--| @option nodes Who = "all" -- the nodes that ask
--| @option clients boolean|"only" = false -- `true` adds the lookups of suites, and of test commands and client
--|   programs that run on no node. `"only"` selects only those
--| @option names string|string[] = all names -- shell patterns for the names, such as `{ "db", "api*" }`, in any case

local function joined_patterns(what, names)
  if names == nil then return nil end
  if type(names) ~= "table" then names = { names } end
  local patterns = {}
  for i = 1, math.max(#names, 1) do
    patterns[i] = type(names[i]) == "string" and names[i]:match("^(%g-[^.%s])%.?$") -- queries lose a final dot, too
      or core.fail(what .. ': names must list host names or patterns, as in { "db", "api*" }')
  end
  return table.concat(patterns, " ")
end

local function options_of(what, given, defaults)
  defaults.nodes, defaults.clients, defaults.names = args.none, false, args.none
  local options = args.options_of(what, given, defaults, '{ nodes = "app", names = { "db" } }')
  if type(options.clients) ~= "boolean" and (options.clients ~= "only" or options.nodes) then
    core.fail(what .. ': clients must be true, false or "only", and "only" excludes nodes')
  end
  lib.check_who(options.nodes)
  options.names = joined_patterns(what, options.names)
  return options
end

local function lookup_fault(name, options, fields)
  return core.declare(lib.primitive(name, core.colours.dns, function(cluster)
    local spec, who = args.copy(fields), options.nodes or "all"
    spec.kind, spec.names, spec.of_clients, spec.detail = "dns", options.names, options.clients ~= false, "clients"
    if options.clients ~= "only" then
      local nodes = cluster:pick(who)
      spec.nodes = lib.widen(cluster, who, nodes)
      spec.detail = core.names(nodes) .. (options.clients and " and clients" or "")
    end
    local suites = options.clients and lib.suite_nodes() or {}
    if suites[1] then spec.nodes = table.move(spec.nodes or {}, 1, #(spec.nodes or {}), #suites + 1, suites) end
    if options.names then spec.detail = spec.detail .. " for " .. options.names end
    spec.address_of = spec.address_of and cluster:pick(spec.address_of)
    return spec
  end), "dns")
end

--| @function dns.fail(options?) -> Fault
--| Answers name lookups with an error.
--| @option error "servfail"|"nxdomain" = "servfail" -- the server has a temporary failure, or the name does not exist
--| @options LookupOptions
--| @example(own) dns.fail { nodes = 1, error = "nxdomain" }
function dns.fail(options)
  options = options_of("dns.fail", options, { error = "servfail" })
  if options.error ~= "servfail" and options.error ~= "nxdomain" then
    core.fail('dns.fail: error must be "servfail" or "nxdomain"')
  end
  return lookup_fault("failed lookups", options, { nxdomain = options.error == "nxdomain" })
end

--| @function dns.hang(options?) -> Fault
--| Leaves name lookups without an answer. A resolver usually asks again after 5 s, so the checks let the fault last
--| that much longer.
--| @options LookupOptions
--| @example(own) dns.hang { names = { "n1", "n2" } }
function dns.hang(options)
  return lookup_fault("hanging lookups", options_of("dns.hang", options, {}), { hang = true })
end

--| @function dns.stale(options?) -> Fault
--| Answers name lookups with the address that each node had before its latest `process.move`. It also keeps the names
--| that `drop_names` would remove. Without one of these, it has no effect.
--| @options LookupOptions
--| @example(own) dns.stale { nodes = "leader" }
function dns.stale(options)
  return lookup_fault("stale lookups", options_of("dns.stale", options, {}), { stale = true })
end

--| @function dns.wrong(options?) -> Fault
--| Answers name lookups with a wrong address, even for names that do not exist.
--| @option address string|Who = 10.77.0.254, which nobody has -- an IPv4 address, or the nodes whose addresses to give
--| @options LookupOptions
--| @example(own) dns.wrong { names = "n1", address = 2 }
function dns.wrong(options)
  options = options_of("dns.wrong", options, { address = args.none })
  local literal = type(options.address) == "string" and options.address:match("^%d+%.[%d.]*$") or nil
  return lookup_fault("wrong lookups", options,
    { wrong = true, address = literal, address_of = not literal and lib.check_who(options.address) or nil })
end

return args.library("dns", dns)
