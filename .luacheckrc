-- What luacheck knows of the globals that harrow gives to each kind of Lua file. tests/project/lint.sh runs it.
std = "lua54"
max_line_length = false -- tests/project/style.sh checks that
unused_args = false -- a callback names all that it gets

local scenario = {
  "chance", "choose", "drawn", "expect", "exponential", "moments", "now", "param", "random", "shuffle", "sleep",
  "in_turn", "message_names", "nodes_of", "spawn", "subset", "supports", "uniform", "upkeep_tasks", "use_settings",
  "given", "target_facts", "varied_settings",
  "append", "counter", "register", "set", "tests", "transactions",
  "available", "check", "latency", "json", "linearizable", "recovers",
}
local function text_of(path) return assert(io.open(path)):read("*a") end
local function add_names(text, pattern)
  for name in text:gmatch(pattern) do scenario[#scenario + 1] = name end
end
for exports in text_of("harness/script/globals.lua"):gmatch('%.lua",%s*(%b{})') do add_names(exports, '"([%w_]+)"') end
add_names(text_of("base/builtin_checks.def"), "\nSERVICE_CHECK%([%u_]+, ([%l_]+)")

local target = { "answered_by", "base64", "fail", "http", "info", "json", "ok", "process", "redis", "retry",
  "sometimes", "tcp", "with_update", os = { fields = { "find", "sleep", "version" } } }
local wireshark = { "DissectorTable", "Field", "Pref", "Proto", "ProtoExpert", "ProtoField", "base",
  "dissect_tcp_pdus", "expert" }

for _, folder in ipairs { "docs", "harness", "nemesis", "scenarios", "tests" } do
  files[folder] = { read_globals = scenario }
end
files["targets/shipped"] = { read_globals = target }
for _, folder in ipairs { "compose", "kubernetes", "translation" } do
  files["targets/" .. folder] = { read_globals = { "base64", "json" } }
end
files["docs/examples/pysyncobj"] = { read_globals = target }
files["docs/examples/ledger/ledger.lua"] = { read_globals = target }
files["docs/examples/redisraft"] = { read_globals = target }
-- `harrow target new --client` joins these into one file.
files["targets/clients/projects/target.lua"] = { read_globals = { "client", "server" } }
files["targets/clients/projects/*/commands.lua"] = { ignore = { "211/client", "211/server" } }
files["targets/runtime"] = { read_globals = target }
files["tests/reports/first_fault/c*.lua"] = { read_globals = target }
files["tests/harness/worlds/hosts/servers"] = { read_globals = target }
files["tests/harness/worlds/cluster/servers"] = { read_globals = target }

-- The build joins the table `operations`, the dissector and the parts of the protocols into one file.
files["targets/node/dissector.lua"] = {
  read_globals = wireshark,
  globals = { "operations" },
  ignore = { "211/begin", "211/show_entries", "211/show_command" },
}
files["**/wireshark.lua"] = {
  new_read_globals = wireshark,
  globals = { "add_fields", "begin", "cursor", "entry_kinds", "f", "kv_command", "messages", "numbers", "show_command",
    "show_entries" },
}
files["tests/toy/wireshark.lua"] = files["**/wireshark.lua"] -- or it would get the globals of scenarios
