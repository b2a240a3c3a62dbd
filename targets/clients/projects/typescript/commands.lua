-- `here` is the directory of this file. Node.js can also run a client.ts.
local function client(here) return { "node", here .. "/client.js" } end
local function server(here, address) return { "node", here .. "/server.js", address } end
