-- Gives a target file with the field `client` its `open`, `close` and `operations`. They exchange JSON lines with a
-- program, as docs/reference/target-file.md describes. Each client has its own Lua state, and so its own program.
-- Returns the function that starts the program, which harrow calls before the workload and after each operation that
-- failed.
local file, seconds_left, mistake, with_inherited = ...

local START_SECONDS = 30 -- a program that is not ready after this time is started again
local REJECTIONS_MAX = 3 -- the first wrong line makes the run unknown, and more starts would only take time
local MARGIN = 0.9       -- a wait with a reason of its own ends early, or harrow would only record "timeout"
local FLUSH = "does it end each line with a newline, and flush its standard output?"
local outcomes = { ok = ok, fail = fail, info = info, retry = retry }
local answer_fields = { id = true, type = true, value = true, error = true, node = true }

--| @type ClientCommand [target-files/target-clients]
--| How to start a client program: the result of `client`.
--| @option argv Words = required -- the program and its arguments
--| @option env Texts -- additional environment variables
--| @option base64 boolean = false -- encodes strings with NUL or invalid UTF-8 as `{"base64": "/w=="}`, in requests and
--|   in answers
local client_fields = { argv = true, env = true, base64 = true }
local answered_by = answered_by

local program, started_at, is_ready
local encode, decode = json.encode, json.decode
local owes_answer -- the program is in the middle of an operation, so it must not get another one
local has_answered, last_id = false, 0
local rejections, rejection = 0, nil

local function stop()
  if program then program:close() end
  program, is_ready, owes_answer = nil, false, false
end

local function reject(line, what)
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
    if not client_fields[name] then mistake(("client: '%s' is neither argv nor env nor base64"):format(name)) end
  end
  if given.base64 then encode, decode = json.pack, json.unpack end
  if type(given.env or {}) ~= "table" then mistake("client: env must be a table of strings, indexed by name") end
  for name, value in pairs(with_inherited(given.env or {})) do argv[#argv + 1] = ("%s=%s"):format(name, value) end
  table.sort(argv)
  if #argv > 0 then table.insert(argv, 1, "env") end
  return table.move(given.argv, 1, #given.argv, #argv + 1, argv)
end

-- Returns the line of a standard error that most likely says why the program exited.
local function cause_in(errors)
  return errors:match("%f[^\n%z]panic: [^\n]*") or errors:match("%f[^\n%z]Exception in [^\n]*")
    or ("\n" .. errors):match("^.*\n(%S[^\n]*)")
end

-- Returns the next JSON object and its line; or nil, the reason, and whether the program may still be working.
local function receive(timeout)
  local line, word, _, status, errors = program:receive(timeout)
  if status then
    local cause = cause_in(errors)
    return nil, ("the client program exited with status %d%s"):format(status, cause and ": " .. cause or "")
  end
  if word == "lost" then return nil, "the client program closed its standard output" end
  if not line then return nil, word, word ~= "too large" end
  if not line:find("^%s*{") then reject(line, "which is not a JSON object; print other text to standard error") end
  local object, why = decode(line)
  if not object then reject(line, "which is broken JSON; print one whole object in each line: " .. why) end
  return object, line
end

-- Starts the program unless it runs, and waits for its first line. A slow start may last for several operations.
local function await_ready(cluster, timeout)
  if owes_answer or program and not is_ready and os.clock() > started_at + START_SECONDS then stop() end
  if rejections >= REJECTIONS_MAX then mistake(rejection) end
  if not program then
    local why
    program, why = process.start(command_of(cluster))
    if not program then mistake("the client program does not start: " .. why) end
    started_at = os.clock()
  end
  if is_ready then return true end
  local first, text, working = receive(timeout)
  if working then return false, 'the client program has not yet printed {"type": "ready"}; ' .. FLUSH end
  if not first then
    stop()
    return false, text
  end
  if first.type ~= "ready" then reject(text, 'but its first line must be {"type": "ready"}') end
  is_ready = true
  return true
end

local function outcome_of(answer, line)
  if not outcomes[answer.type] then reject(line, 'but "type" must be "ok", "fail", "info" or "retry"') end
  if answer.id ~= last_id then reject(line, 'but each request needs exactly one answer, with the same "id"') end
  for name in pairs(answer) do
    if not answer_fields[name] then
      reject(line, 'but an answer has only "id", "type", "value", "error" and "node"')
    end
  end
  if answer.node ~= nil and answer.node ~= json.null and not pcall(answered_by, answer.node) then
    reject(line, 'but "node" must be the number or the address of a node')
  end
  owes_answer, has_answered = false, true
  if answer.type == "ok" then return ok(answer.value) end
  return outcomes[answer.type](answer.error ~= json.null and answer.error or nil)
end

local function perform(f, to, key, value)
  local ready, why = await_ready(to.cluster, seconds_left() * MARGIN)
  if not ready then return fail(why) end
  last_id = last_id + 1
  local is_text, request = pcall(encode, {
    id = last_id, f = f, key = key, value = value, node = to.node.id, address = to.node.address,
    timeout = seconds_left(),
  })
  if not is_text then mistake("a key or value is not UTF-8, so a client program can get it only with base64 = true") end
  owes_answer = true
  local _, word, sent = program:send(request .. "\n")
  local answer, text, working = receive(not has_answered and seconds_left() * MARGIN or nil)
  if answer then return outcome_of(answer, text) end
  stop()
  if word and not sent then return fail(text) end
  return info(working and not has_answered and "timeout, and the client program has never answered; " .. FLUSH or text)
end

if file.open ~= nil or file.close ~= nil then mistake("a target with 'client' has no 'open' and no 'close'") end
local names = file.operations or { "read", "write", "cas" }
local NAMES = [[with 'client', 'operations' is a list of names, such as { "read", "write" }]]
if type(names) ~= "table" then mistake(NAMES) end
file.operations = {}
for _, f in pairs(names) do
  if type(f) ~= "string" then mistake(NAMES) end
  file.operations[f] = function(to, key, value) return perform(f, to, key, value) end
end
file.open = function(cluster, node) return { cluster = cluster, node = node } end
file.close = function() if owes_answer then stop() end end
return await_ready
