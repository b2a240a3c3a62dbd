-- `here` is the directory of this file. Node.js runs TypeScript without checking it. To check: npm install && npx tsc
local function client(here) return { "node", here .. "/client.ts" } end
local function server(here, address) return { "node", here .. "/server.ts", address } end
