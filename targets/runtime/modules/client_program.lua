-- Gives a target file with the field `client` its `open`, `close` and `operations`. They exchange JSON lines with a
-- program, as docs/reference/target-file.md describes. Each client has its own Lua state, and so its own program,
-- unless all share the one of shared_program.c. Also replaces the string "client" in other fields with functions.
-- Returns the function that starts the program, which harrow calls before the workload and after each operation that
-- failed. At the end of the run, that function only looks at the program.
local file, seconds_left, mistake, with_inherited, runtime = ...

local START_SECONDS = 30 -- a program that is not ready after this time is started again
local PAUSE_SECONDS_MAX = 8 -- between two starts that fail. Each may take much CPU time
local REJECTIONS_MAX = 3 -- the first wrong line makes the run unknown, and more starts would only take time
local MARGIN = 0.9       -- a wait with a reason of its own ends early, or harrow would only record "timeout"
local LOOK_SECONDS = 0.05 -- for an exit after the last answer
local FLUSH = "does it end each line with a newline, and flush its standard output?"
local outcomes = { ok = ok, fail = fail, info = info, retry = retry }
local answer_fields = {
  id = true, type = true, value = true, error = true, node = true, exception = true, stack = true, unsupported = true,
}

--| @type ClientCommand [target-files/target-clients]
--| How to start a client program: the result of `client`.
--| @option argv Words = required -- the program and its arguments. A word that begins with `./` or `../` is a path
--|   from the directory of the target file
--| @option env Texts -- additional environment variables
--| @option base64 boolean = false -- encodes strings with NUL or invalid UTF-8 as `{"base64": "/w=="}`, in requests and
--|   in answers
--| @option shared boolean = false -- starts [one copy for all clients](target-file.md#a-shared-program)
local client_fields = { argv = true, env = true, base64 = true, shared = true }
local answered_by = answered_by

local program, started_at, is_ready, after_unknown
local shared -- the command of a shared program, with NUL between its words
local encode, decode = json.encode, json.decode
local owes_answer -- the program is in the middle of an operation, so it must not get another one
local has_answered, last_id = false, 0
local rejections, rejection = 0, nil
local failed_starts, failed_start, start_after = 0, nil, 0 -- since it was last ready; why; when to try again

local function stop()
  if program then program:close() end
  program, is_ready, owes_answer, after_unknown = nil, false, false, false
end

local function reject(line, what)
  if shared then runtime.shared_stop() end
  stop()
  local shown = line:sub(1, 80):gsub("[^ -~]", "?")
  rejections, rejection = rejections + 1, ("the client program printed '%s', %s"):format(shown, what)
  mistake(rejection)
end

local function command_of(cluster)
  local given, argv = file.client(cluster), {}
  if type(given) ~= "table" or type(given.argv) ~= "table" or #given.argv == 0 then
    mistake("client must return a table with argv, a list of the program and its arguments")
  end
  for name in pairs(given) do
    if not client_fields[name] then mistake(("client: '%s' is not argv, env, base64 or shared"):format(name)) end
  end
  if type(given.shared or false) ~= "boolean" then mistake("client: shared must be true or false") end
  if given.base64 then encode, decode = json.pack, json.unpack end
  if type(given.env or {}) ~= "table" then mistake("client: env must be a table of strings, indexed by name") end
  for name, value in pairs(with_inherited(given.env or {})) do argv[#argv + 1] = ("%s=%s"):format(name, value) end
  table.sort(argv)
  if #argv > 0 then table.insert(argv, 1, "env") end
  return table.move(runtime.resolve_paths(given.argv, cluster.here), 1, #given.argv, #argv + 1, argv), given.shared
end

-- Returns the line of a standard error that most likely says why the program exited.
local function cause_in(errors)
  return errors:match("%f[^\n%z]panic: [^\n]*") or errors:match("%f[^\n%z]Exception in [^\n]*")
    or ("\n" .. errors):match("^.*\n(%S[^\n]*)")
end

local function fail_to_start(why)
  runtime.report_missing(why)
  mistake("the client program does not start: " .. why)
end

-- Takes the results of a wait for a line. Returns its JSON object and the line; or nil, the reason, and whether the
-- program may still be working.
local function object_in(line, word, _, status, errors)
  if line == false then fail_to_start(word) end
  if status then
    if program then runtime.report_exit(program, status, is_ready, after_unknown) end
    local cause = cause_in(errors)
    cause = cause and ": " .. cause .. runtime.advice(cause) or ""
    return nil, ("the client program exited with status %d%s"):format(status, cause)
  end
  if word == "lost" then
    return nil, shared and "the client program has stopped serving" or "the client program closed its standard output"
  end
  if not line then return nil, word, word ~= "too large" end
  if not line:find("^%s*{") then reject(line, "which is not a JSON object; print other text to standard error") end
  local object, why = decode(line, "exact")
  if not object then reject(line, "which is broken JSON; print one whole object in each line: " .. why) end
  return object, line
end

local function start(cluster)
  local argv, is_shared = command_of(cluster)
  if is_shared then
    shared, FLUSH = table.concat(argv, "\0"), "does it write whole lines to descriptor 0, as a shared program must?"
    return
  end
  local why
  program, why = process.start(argv)
  if not program then fail_to_start(why) end
  runtime.follow_output(program)
  started_at = os.clock()
end

local function first_line(timeout)
  if shared then return runtime.shared_greeting(shared, timeout) end
  return program:receive(timeout)
end

-- Starts the program unless it runs, and waits for its first line. A slow start may last for several operations.
local function await_ready(cluster, timeout)
  if owes_answer or program and not is_ready and os.clock() > started_at + START_SECONDS then stop() end
  if rejections >= REJECTIONS_MAX then mistake(rejection) end
  if failed_starts > 1 and not has_answered and os.clock() < start_after then return false, failed_start end
  if not program and not shared then start(cluster) end
  if is_ready then return true end
  local first, text, working = object_in(first_line(timeout))
  if working then return false, 'the client program has not yet printed {"type": "ready"}; ' .. FLUSH end
  if not first then
    stop()
    failed_starts, failed_start = failed_starts + 1, text
    start_after = os.clock() + math.min(2 ^ failed_starts / 8, PAUSE_SECONDS_MAX)
    return false, text
  end
  failed_starts = 0
  if first.type ~= "ready" then reject(text, 'but its first line must be {"type": "ready"}') end
  if not has_answered then runtime.report_ready() end
  is_ready = not shared -- a shared program may be started again between two calls
  return true
end

local function accept(answer, line)
  if not outcomes[answer.type] then reject(line, 'but "type" must be "ok", "fail", "info" or "retry"') end
  if answer.id ~= last_id then reject(line, 'but each request needs exactly one answer, with the same "id"') end
  for name in pairs(answer) do
    if not answer_fields[name] then
      reject(line, 'but an answer has only "id", "type", "value", "error", "node", "exception", "stack" and '
        .. '"unsupported"')
    end
  end
  local names_node = answer.node ~= nil and answer.node ~= json.null and runtime.client_number() > 0
  if names_node and not pcall(answered_by, answer.node) then
    reject(line, 'but "node" must be the number or the address of a node')
  end
  owes_answer, has_answered, after_unknown = false, true, answer.type == "info"
  if answer.type == "ok" then return "ok", answer.value end
  local reason = answer.error ~= json.null and answer.error or nil
  if answer.unsupported == true then mistake(("the client program answers: %s"):format(reason or "unsupported")) end
  if answer.exception == true and not shared then runtime.report_exception(line) end
  return answer.type, reason
end

-- Sends a request. Returns the type of the outcome, and its value or reason.
local function ask(cluster, node, f, key, value)
  local ready, why = await_ready(cluster, seconds_left() * MARGIN)
  if not ready then return "fail", why end
  last_id = shared and runtime.shared_next_id() or last_id + 1
  local timeout = seconds_left()
  local is_text, request = pcall(encode, {
    id = last_id, f = f, key = key, value = value, node = node.id, address = node.address, timeout = timeout,
    client = shared and runtime.client_number(),
  })
  if not is_text then mistake("a key or value is not UTF-8, so a client program can get it only with base64 = true") end
  if shared then
    local answer, text = object_in(runtime.shared_ask(last_id, request .. "\n"))
    if answer then return accept(answer, text) end
    return "info", text
  end

  owes_answer = true
  local _, word, sent = program:send(request .. "\n")
  local answer, text, working = object_in(program:receive(not has_answered and seconds_left() * MARGIN or nil))
  if answer then return accept(answer, text) end
  stop()
  if word and not sent then return "fail", text end
  if working and not has_answered then text = "timeout, and the client program has never answered; " .. FLUSH end
  local waited = timeout - seconds_left()
  if working and has_answered and waited >= timeout * MARGIN then runtime.report_overdue(waited) end
  return "info", text
end

local function outcome_of(kind, result) return outcomes[kind](result) end

-- The calls of harrow itself take nil for what is absent.
local function without_nulls(value)
  if value == json.null then return nil end
  if type(value) == "table" then
    for name, item in pairs(value) do value[name] = without_nulls(item) end
  end
  return value
end

-- Returns the result, or raises the reason as an error, which harrow treats like that of a failed connection.
local function query(cluster, node, f)
  local kind, result = ask(cluster, node, f, "", json.null)
  if kind ~= "ok" then error(type(result) == "string" and result or json.encode(result or kind), 0) end
  return without_nulls(result)
end

local function change_of(f)
  return function(cluster, via, node, detail)
    local value = { node = node.id, address = node.address }
    value[f == "add_member" and "as_learner" or "id"] = detail == nil and json.null or detail
    return outcome_of(ask(cluster, via, f, "", value))
  end
end

-- What the string "client" stands for in each field.
local calls = {
  setup = function(cluster) return query(cluster, cluster.nodes[1], "setup") end,
  ready = function(cluster, node) return query(cluster, node, "ready") ~= false end,
  status = function(cluster, node) return query(cluster, node, "status") end,
  list_members = function(cluster, node)
    local result = query(cluster, node, "list_members")
    if type(result) == "table" and result.members then return result.members, result.version end
    return result
  end,
}
for _, f in ipairs { "add_member", "promote_member", "demote_member", "remove_member" } do calls[f] = change_of(f) end
for name, call in pairs(calls) do
  if file[name] == "client" then file[name] = call end
end
for name, task in pairs(type(file.upkeep) == "table" and file.upkeep or {}) do
  local function run(cluster, node, arguments)
    return outcome_of(ask(cluster, node, name, "", arguments == nil and json.null or arguments))
  end
  if task == "client" then file.upkeep[name] = run end
  if type(task) == "table" and task.run == "client" then task.run = run end
end

if file.open ~= nil or file.close ~= nil then mistake("a target with 'client' has no 'open' and no 'close'") end
local names = file.operations or { "read", "write", "cas" }
local NAMES = [[with 'client', 'operations' is a list of names, such as { "read", "write" }]]
if type(names) ~= "table" then mistake(NAMES) end
file.operations = {}
for _, f in pairs(names) do
  if type(f) ~= "string" then mistake(NAMES) end
  file.operations[f] = function(to, key, value) return outcome_of(ask(to.cluster, to.node, f, key, value)) end
end
file.open = function(cluster, node) return { cluster = cluster, node = node } end
file.close = function() if owes_answer then stop() end end

return function(cluster, only_looks)
  if not only_looks then return await_ready(cluster) end
  if not is_ready then return end
  local _, _, working = object_in(program:receive(LOOK_SECONDS))
  if not working then stop() end
end
