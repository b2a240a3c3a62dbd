-- The operations of server.py, for both targets.
local function ask(node, ...)
  local socket, why = tcp.connect(node.address, 7000)
  if not socket then return fail(why) end
  socket:send(json.encode { ... } .. "\n")
  local answer = socket:receive("all")
  socket:close()
  return answer and answer ~= "" and ok(json.decode(answer)) or info("no answer")
end

return {
  read = function(node, key) return ask(node, key) end,
  ["set-add"] = function(node, key, value) return ask(node, key, value) end,
  append = function(node, key, value) return ask(node, key, value) end,
  order = function(node, key) return ask(node, key, 1) end,
}
