-- The functions of `network` that act on TCP streams and on the HTTP requests in them; nemesis/streams carries them
-- out. Each takes the user's options, and the function of network.lua that selects links.
local core = ...
local args = core.import("nemesis/arguments.lua")
local lib = core.import("nemesis/cluster.lua")
local faults = {}
local colour = "#e377c2" -- as for the other network faults

local RANGES = { port = { 1, 65535 }, status = { 200, 599 }, p = { 0.000001, 1 }, by = { 0.000001, 600 },
  bytes = { 1, 2 ^ 50 } }

local function read_options(what, given, defaults)
  defaults.from, defaults.to, defaults.port, defaults.clients = args.none, args.none, args.none, false
  local options = args.options_of(what, given, defaults)
  for _, key in ipairs { "nodes", "from", "to" } do lib.check_who(options[key]) end
  for key, range in pairs(RANGES) do
    if options[key] then args.check_range(what .. ": " .. key, options[key]) end
    for _, value in ipairs(type(options[key]) == "table" and options[key] or { options[key] }) do
      if value < range[1] or value > range[2] then
        core.fail(("%s: %s must be from %g to %g, not %g"):format(what, key, range[1], range[2], value))
      end
    end
  end
  return options
end

--| @function network.close_after(options?) -> Fault [faults/stream-faults]
--| Closes each TCP connection once it has carried a number of bytes in one direction, even within a message.
--|
--| The receiver gets exactly these bytes and then the end of the stream, and the sender gets a reset. On a connection
--| that is open already, the count starts with the fault.
--| @option bytes Range<bytes> = 1000 -- how many bytes pass
--| @option from Who = "all" -- count only what these nodes send
--| @option to Who = "all" -- count only what these nodes receive
--| @option clients boolean|"only" = false -- `true` adds the links to the clients, and `"only"` selects only those
--| @option port integer = all ports -- only the connections with this port at either end
--| @example(raft:process=true) network.close_after { from = "leader", bytes = { 100, 5000 } }
function faults.close_after(given, links_of)
  local options = read_options("network.close_after", given, { bytes = 1000 })
  return core.declare(lib.primitive("closed connections", colour, function(cluster)
    local links, detail = links_of(cluster, options)
    return { kind = "link", links = links, detail = detail, port = options.port,
      close_after = math.floor(args.draw("network.close_after: bytes", options.bytes)) }
  end), "link", { close_after = true })
end

--| @type HttpFaultOptions
--| The options that select the requests of an HTTP fault.
--|
--| These faults read plain HTTP/1.0 and HTTP/1.1, also on connections that were open before. TLS, HTTP/2, other
--| protocols and pipelined requests pass unchanged, and the result has a note if a fault met nothing else. Requests
--| within one node, and those of harrow's observer, are never affected. If several faults hit one request, their delays
--| add up, and the status or abort of the earliest fault counts.
--| @option from Who = "all" -- the nodes that send the requests
--| @option to Who = "all" -- the servers
--| @option nodes Who -- the requests that these nodes send or receive. It cannot be combined with `from` or `to`
--| @option clients boolean|"only" = false -- `true` adds the requests of clients and test commands, and `"only"`
--|   selects only those
--| @option probes boolean = false -- adds the HTTP probes and hooks of [pods](kubernetes.md#pods)
--| @option port integer = all ports -- the server's port
--| @option method string = all methods -- any method, such as `"POST"` or `"LIST"`
--| @option path string = all paths -- a shell pattern for the whole path without the query, such as `"/orders/*"`.
--|   `*` also matches `/`
--| @option p Range<probability> = 1 -- the probability that such a request is affected
--| @option after boolean = false -- by default, the fault comes before the server sees the request. With `true`, the
--|   request takes effect, and the fault hits the start of its final answer. Interim answers, such as
--|   `100 Continue`, do not count

-- `effect` returns the fields of the primitive fault that say what happens to a request.
local function http_fault(what, name, defaults, effect)
  defaults.method, defaults.path, defaults.p, defaults.after = args.none, args.none, 1, false
  defaults.nodes, defaults.probes = args.none, false
  return function(given, links_of)
    local options = read_options(what, given, defaults)
    if options.path and not tostring(options.path):find("^[/*]") then
      core.fail(what .. ': path must begin with / or *, as in "/orders/*"')
    end
    if type(options.after) ~= "boolean" then core.fail(what .. ": after must be true or false") end
    if options.nodes and (options.from or options.to) then core.fail(what .. ": nodes excludes from and to") end
    options.to = options.to or not options.nodes and "all" or nil -- so that `clients` selects requests, and not answers

    return core.declare(lib.primitive(name .. (options.after and " after the effect" or ""), colour, function(cluster)
      local spec = effect(options)
      spec.kind, spec.links, spec.detail, spec.probe_requests, spec.probe_replies = "link", links_of(cluster, options)
      spec.port, spec.http_method, spec.http_path = options.port, options.method, options.path
      spec.http_fraction, spec.http_after = args.draw(what .. ": p", options.p), options.after
      return spec
    end), "link", { http_fraction = true })
  end
end

--| @function network.http_error(options?) -> Fault
--| Answers HTTP requests with an error status.
--|
--| The answer has an empty body, and closes the connection. The server's end of the connection is reset.
--| @option status integer = 500 -- the status, from 200 to 599
--| @options HttpFaultOptions
--| @example(raft:process=true) network.http_error { method = "POST", path = "/charge*", p = 0.3, after = true }
faults.http_error = http_fault("network.http_error", "HTTP error", { status = 500 }, function(options)
  return { http_status = options.status }
end)

--| @function network.http_delay(options?) -> Fault
--| Delays HTTP requests or their answers. Other connections do not wait for them.
--|
--| Like a slow network, the fault also delays TCP's acknowledgement of the message. A delay that has begun outlasts the
--| fault.
--| @option by Range<seconds> = 1 -- the delay, up to 600 s
--| @options HttpFaultOptions
--| @example(raft:process=true) network.http_delay { port = 8080, by = { 1, 5 } }
faults.http_delay = http_fault("network.http_delay", "HTTP delay", { by = 1 }, function(options)
  return { http_delay = args.draw("network.http_delay: by", options.by) }
end)

--| @function network.http_abort(options?) -> Fault
--| Resets the connections of HTTP requests, without an answer.
--| @options HttpFaultOptions
--| @example(raft:process=true) network.http_abort { clients = "only", p = 0.1 }
faults.http_abort = http_fault("network.http_abort", "HTTP abort", {}, function() return { http_abort = true } end)

return faults
