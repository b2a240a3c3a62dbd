-- Names a crash by its place, from the reports that runtimes print and from the stack at the signal. crash_names.h
-- describes the two functions that this file returns.
--
-- Each reader gets the lines of a log and the index of one of them. If a report of its kind begins there, it returns
-- a table with these fields:
--   what     the kind of failure, without anything that differs between two occurrences
--   message  the report's own words
--   frames   a list of { name, file, line, object, offset }, the innermost first; each field may be missing
--   wrapper  the last report by which a handler has passed this failure on; may be missing
-- A report may follow a prefix, such as a timestamp.
--
-- A handler may catch a failure and raise another one. Many bugs pass through the same handler, so a reader describes
-- the failure that came first.
local FRAMES_SHOWN = 8
local LINE_BYTES_MAX = 1000 -- the time of a pattern can grow with the square of this
local words = ... -- a function that returns the words of a text, without numbers and ids

local function last_part(path) return path and path:match("[^/]*$") end

local function frame_at(name, file, line) return { name = name, path = file, file = last_part(file), line = line } end

local function plain_words(message) return words((message:gsub('"[^"]*"', ""))) end

local function matches_any(text, patterns)
  for _, pattern in ipairs(patterns) do
    if text and text:find(pattern) then return true end
  end
  return false
end

-- The frames of a language's own library, and of functions that only report a failure, are the same for many bugs.
local common = {
  object = { "^libc[.-]", "^libpthread", "^libstdc%+%+", "^libc%+%+", "^libgcc_s", "^ld%-", "^lib%a+san%." },
  path = { "/lib/python[%d.]+/[^/]*$", "/lib/python[%d.]+/[%w_]+/", "^<frozen ", "^/rustc/", "libsanitizer/",
    "compiler%-rt/", "^%.%./sysdeps/", "^node:" },
  name = { "^runtime%.", "^log%.", "^zap%.", "^zapcore%.", "^java%.", "^jdk%.", "^sun%.", "^__interceptor_",
    "^__%a+san", "^__GI_", "^__libc_", "^__pthread_kill", "^pthread_kill$", "^gsignal$",
    "[Pp]anic[%w_]*$", "[Ff]atal%w?$", "[Aa]ssert[%w_]*$" },
}

local function is_common(frame)
  -- A program may have its own `abort`, such as that of a transaction. That of libc has no file, or one of its name.
  local name = frame.name
  if (name == "abort" or name == "raise") and (not frame.file or frame.file == name .. ".c") then return true end
  for field, patterns in pairs(common) do
    if matches_any(frame[field], patterns) then return true end
  end
  return false
end

local function is_own(frame) return not is_common(frame) and (frame.name or frame.file or frame.object) end

-- Returns the frames from the program's first own one on. Their `asserts` says that an assertion has called the rest.
local function own_frames(frames)
  local asserts = false
  for i, frame in ipairs(frames) do
    if is_own(frame) then
      return table.move(frames, i, #frames, 1, { asserts = asserts })
    end
    asserts = asserts or matches_any(frame.name, { "[Aa]ssert[%w_]*$" })
  end
  return frames
end

-- Turns the symbol _ZN4raft3Log6appendEv of C++ or Rust into raft::Log::append.
local function demangled(name)
  local parts, at = {}, name:match("^_ZN?K?L?()%d")
  while at and name:find("^%d", at) do
    local size, from = name:match("^(%d+)()", at)
    at = from + math.min(tonumber(size), #name)
    parts[#parts + 1] = name:sub(from, at - 1)
  end
  if #parts > 1 and parts[#parts]:find("^h%x+$") then parts[#parts] = nil end -- Rust's hash
  return #parts > 0 and table.concat(parts, "::") or name
end

local function function_of(frame)
  if frame.name then return demangled(frame.name) end
  return frame.object and ("%s+0x%x"):format(frame.object, frame.offset) or "unknown code"
end

local function place_of(frame)
  if not frame.file then return function_of(frame) end
  return frame.file .. (frame.line and ":" .. frame.line or "") .. (frame.name and " in " .. function_of(frame) or "")
end

-- The errors that a language detects by itself, and failed assertions. Those that programs often raise on purpose,
-- such as ValueError and IllegalStateException, are not among them.
local runtime_classes = {
  "^IndexError$", "^KeyError$", "^TypeError$", "^AttributeError$", "^ZeroDivisionError$", "^NameError$", -- Python
  "^UnboundLocalError$", "^AssertionError$", -- the last is also that of Java and Node.js
  "^%a*IndexOutOfBoundsException$", "^NullPointerException$", "^ClassCastException$", "^ArithmeticException$", -- Java
  "^ArrayStoreException$", "^NegativeArraySizeException$",
  "^RangeError$", "^ReferenceError$", -- Node.js, which also has TypeError
}
local runtime_messages = {
  "panic: runtime error: ", "panic: interface conversion: ", "panic: assignment to entry in nil map", -- Go
  "NoSuchElementException: No value present", "NoSuchElementException$", -- Java's pools use it for timeouts, too
  "panic: index out of bounds: ", "panic: range %a+ index %d+ out of range", "panic: slice index starts at ", -- Rust
  "panic: %a+ index %(is %d+%) should be <", "panic: byte index %d+ is ", "panic: no entry found for key",
  "Option::unwrap%(%)` on a `None` value", "panic: attempt to [%a ]+ zero$", "panic: attempt to [%a ]+ with overflow$",
  "panic: internal error: entered unreachable code", "panic: .-[Aa]ssertion .*fail", "panic: .-[Aa]ssert:? fail",
}
local failed_fetches = { "TypeError: fetch failed", "TypeError: terminated" } -- network errors in Node.js

-- Only the first class in a line counts, because an exception may quote another one that the program has handled.
local function quotes_runtime_error(line)
  if matches_any(line, failed_fetches) then return false end
  if matches_any(line, runtime_messages) then return true end
  for word in line:gmatch("[%w_]+") do
    if matches_any(word, { ".Error$", ".Exception$" }) then return matches_any(word, runtime_classes) end
  end
  return false
end

-- The message of an exception begins with its class. A panic or an assertion may only mention one.
local function reports_runtime_error(message)
  if not message then return false end
  local class = message:match("^[%w_.$]*"):gsub("^java%.lang%.", "")
  return matches_any(message, runtime_messages)
    or matches_any(class, runtime_classes) and not matches_any(message, failed_fetches)
end

-- Returns the report of a failure that `wrapper` passes on. If the failure began inside a library, its own stack may
-- end there, and only that of the wrapper says which code of the program was running.
local function passed_on(origin, wrapper)
  local frames = table.move(origin.frames, 1, #origin.frames, 1, {})
  local has_place = false
  for _, frame in ipairs(frames) do has_place = has_place or is_own(frame) end
  if not has_place then table.move(wrapper.frames, 1, #wrapper.frames, #frames + 1, frames) end
  return { what = origin.what, message = origin.message, frames = frames, wrapper = wrapper.wrapper or wrapper }
end

local FILE = "([%w_./+-]+%.%a+)"
local assertions = { -- a word that the line must have, a pattern, and the meaning of its captures
  { "Assertion", FILE .. ":(%d+): .-Assertion [`'](.*)' failed", "file", "line", "condition" }, -- glibc
  { "Assertion", "Assertion failed: (.*) %(" .. FILE .. ": .*: (%d+)%)", "condition", "file", "line" }, -- musl
  { "is not true", "==> " .. FILE .. ":(%d+) '(.*)' is not true", "file", "line", "condition" }, -- Redis
  { "Guru", "Guru Meditation: (.*) #" .. FILE .. ":(%d+)", "text", "file", "line" },
  { "TRAP: ", 'TRAP: [%a ]+%("(.-)"%)?, File: "(.-)", Line: (%d+)', "condition", "file", "line" }, -- PostgreSQL
  { "Check failed", FILE .. ":(%d+)%] Check failed: ([^(]*[^( ])", "file", "line", "text" }, -- glog and Abseil
  { "runtime error", FILE .. ":(%d+):%d+: runtime error: ([^:]*)", "file", "line", "text" }, -- UBSan
}

local function read_assertion(lines, at)
  for _, row in ipairs(assertions) do
    local captures, found = lines[at]:find(row[1], 1, true) and { lines[at]:match(row[2]) } or {}, {}
    if captures[1] then
      for i, capture in ipairs(captures) do found[row[i + 2]] = capture end
      return { what = found.condition and "assertion " .. found.condition or plain_words(found.text),
        message = lines[at], frames = { frame_at(nil, found.file, found.line) }, is_runtime_error = true }
    end
  end
end

-- A server may let the thread or task of a connection end in this way, and harrow breaks connections in every run. If
-- it was needed for more, other checks show that. A task may also be the one that connects, or that waits for a reply.
local of_thread = { "^ConnectionResetError$", "^ConnectionAbortedError$", "^BrokenPipeError$", "^SocketException$" }
local of_task = { "Connection%a*Error$", "^BrokenPipeError$", "IncompleteReadError$", "TimeoutError$",
  "CancelledError$", "gaierror$", "StreamClosedError$", "SocketException$", "ConnectException$", "TimeoutException$",
  "ClosedChannelException$", "NoRouteToHostException$", "UnknownHostException$" }

local TRACEBACK = "Traceback %(most recent call last%):"
local MESSAGE_LINES_MAX = 20 -- of an exception, if it is to be found in the chain of the next one

-- Reads one Python exception, which begins at a line. Also returns the index of the line with its class.
-- A member of a group has only that line if it was never raised.
local function read_python_exception(texts, at)
  local frames, raises = {}, false
  for i = at, #texts do
    local file, line, name = texts[i]:match('^  File "(.*)", line (%d+), in (.*)')
    if file then
      table.insert(frames, 1, frame_at(name, file, line))
      raises = is_own(frames[1]) and matches_any(texts[i + 1], { "^    raise%f[^%w_]", "^    .*: raise%f[^%w_]" })
    end
    local class = texts[i]:match("^([%a_][%w_.<>]*):") or texts[i]:match("^[%a_][%w_.<>]*$")
    if class and (#frames > 0 or i == at) then
      return { what = class, message = texts[i], frames = frames, raises = raises }, i
    end
  end
end

-- A lost connection in one member of a group must not hide a bug in another one.
local function worse_of(a, b)
  local function rank(x) return reports_runtime_error(x.message) and 2 or matches_any(x.what, of_task) and 0 or 1 end
  return a and (not b or rank(a) >= rank(b)) and a or b
end

-- Reads a chain of Python exceptions, in which the earliest comes first. Also returns the index of its last line.
--
-- `raise X from e` passes e on, and so does a plain `raise X` in the handler. If the handler fails in any other way,
-- that is a bug of its own. A group passes on its members, which follow it between rulers. Each is a chain, too.
-- To catch a KeyError or an IndexError is Python's way to look something up, so that one is no runtime error.
local function read_python_chain(texts, at)
  local report, last = read_python_exception(texts, at)
  local i, link = last, nil
  while report and i < math.min(#texts, last + MESSAGE_LINES_MAX) do
    i = i + 1
    if texts[i]:find("^%+%-%+%-") then
      local worst
      repeat
        local member, ends = read_python_chain(texts, math.min(i + 1, #texts))
        worst, i = worse_of(worst, member), math.max(ends or i, i) + 1
        while texts[i] and not texts[i]:find("^%+%-%-") do i = i + 1 end
      until not matches_any(texts[i], { "^%+%-+ %S" })
      report, last = worst and passed_on(worst, report) or report, math.min(i, #texts)
    elseif matches_any(texts[i], { "^During handling of the above", "^The above exception was" }) then
      link = texts[i]
    elseif link and texts[i]:find(TRACEBACK) then
      local later, ends = read_python_exception(texts, i)
      if not later then break end
      report = (later.raises or link:find("^The above")) and passed_on(report, later) or later
      report.is_lookup = report.wrapper and matches_any(report.what, { "^KeyError$", "^IndexError$" })
      i, last, link = ends, ends, nil
    elseif texts[i]:find(TRACEBACK) or texts[i]:find("^%+%-") then
      break
    end
  end
  return report, last
end

local function read_python(lines, at)
  if not lines[at]:find(TRACEBACK) then return end
  if not lines.without_margins then -- those of groups
    lines.without_margins = {}
    for i, line in ipairs(lines) do lines.without_margins[i] = line:gsub("^ +| ?", ""):gsub("^ +%+%-", "+-") end
  end
  return read_python_chain(lines.without_margins, at)
end

-- Each "Caused by" is the exception that the one before it passes on.
local function read_java(lines, at)
  local is_logged = lines[at]:find("^%l[%w_.]*%.%u[%w_$]*") and matches_any(lines[at + 1], { "^\tat " })
  local message = lines[at]:match('^Exception in thread ".*" ([%w_.$]+.*)') or is_logged and lines[at]
  if not message then return end
  local chain = { { message = message, frames = {} } }
  for i = at + 1, #lines do
    local frames, cause = chain[#chain].frames, lines[i]:match("^Caused by: ([%w_.$]+.*)")
    local name, file, line = lines[i]:match("^\tat ([^(]+)%(([^:)]*):?(%d*)%)")
    if name then
      frames[#frames + 1] = { name = last_part(name), file = line ~= "" and file or nil, line = line }
    elseif cause then
      chain[#chain + 1] = { message = cause, frames = {} }
    elseif #frames > 0 and not lines[i]:find("^\t") then
      break
    end
  end

  local report
  for _, exception in ipairs(chain) do
    exception.what = exception.message:match("^[%w_.$]+"):match("[^.]*$")
    for _, frame in ipairs(exception.frames) do
      if not is_common(frame) then frame.name = frame.name:match("[^.]*$") end
    end
    report = report and passed_on(exception, report) or exception
  end
  report.wrapper = nil -- Java wraps errors in checked exceptions, so `may_crash` must not match these
  return report
end

-- An exception of Node.js. A frame is "at NAME (FILE:LINE:COLUMN)", or only the place. The fields of the exception
-- follow its frames, and are indented further than its message. They may include its cause, or a list of errors.
local function read_node(lines, at, message)
  local report = { what = message:match("^%[?(%a+)") or "exception", message = message:gsub(" {$", ""), frames = {} }
  local indent = lines[at]:match("^ *")
  for i = at + 1, #lines do
    local call = lines[i]:match("^" .. indent .. "    at (.-)[ {,]*$")
    local cause = lines[i]:match("^" .. indent .. "  %[?cause%]?: (.*)")
      or lines[i - 1]:find("^" .. indent .. "  %[errors%]: %[$") and lines[i]:match("^ *(.*)")
    if call then
      local name, place = call:match("^(.*) %((.*)%)$")
      local file, line = (place or call):match("^(.*):(%d+):%d+$")
      report.frames[#report.frames + 1] = file and frame_at(name, file, line)
    elseif matches_any(cause, { "^%[?%u%w*[^:]*: ", "^%[?%a*Error" }) then
      return passed_on(read_node(lines, i, cause), report)
    elseif #report.frames > 0 and not lines[i]:find("^" .. indent .. " ") or i > at + MESSAGE_LINES_MAX * 2 then
      break
    end
  end
  -- Without a place, the class alone says too little: most are just `Error`.
  if #report.frames == 0 then report.what = plain_words(report.message) end
  return report
end

local function read_rejection(lines, at)
  local message = lines[at]:match("UnhandledPromiseRejectionWarning: (%a*Error.*)")
  if message then return read_node(lines, at, message) end
end

local GO_HANDLER = "http2?: panic serving %S*: (.*)" -- net/http recovers, and logs the stack

-- A panic, a fatal error or a race. A frame is a call, and its place on the next line. Only the first stack counts.
--
-- A deferred function runs on top of the stack that has panicked, so the frames above a call of `panic` are those of a
-- handler. The first line is the message of the first panic.
local function read_go(lines, at)
  local message = lines[at]:match("^panic: .*") or lines[at]:match("fatal error: .*") or lines[at]:match("DATA RACE")
  local served = not message and lines[at]:match(GO_HANDLER)
  message = served and "panic: " .. served or message
  if not message then return end
  local frames, has_stack = {}, false
  for i = at + 2, #lines do
    local file, line = lines[i]:match("^%s+(%S+%.%a+):(%d+)")
    local call = file and lines[i - 1]:match("^%s*(%S.*)%([^(]*%)$")
    if call == "panic" and message:find("^panic") then
      frames = {}
    elseif call then
      frames[#frames + 1] = frame_at(last_part(call), file, line)
    end
    has_stack = has_stack or call
    if has_stack and (lines[i] == "" or lines[i]:find("^created by ")) then break end
  end
  local what = plain_words((message:gsub(" %[recovered.*", ""):gsub("runtime error: ", "")))
  return { what = what, message = served and message or lines[at], frames = frames }
end

local function read_rust(lines, at)
  local rest = lines[at]:match("^thread '.*panicked at (.*)")
  if not rest then return end
  local message, file, line = rest:match("^'(.*)', (%S+):(%d+):%d+$") -- before Rust 1.73
  if not file then message, file, line = lines[at + 1] or "", rest:match("^(%S+):(%d+):%d+:$") end
  return { what = "panic " .. plain_words(message:match("^[^:]*")), message = "panic: " .. message,
    frames = { file and frame_at(nil, file, line) } }
end

local function read_sanitizer(lines, at)
  local kind = lines[at]:match("%u+: %a+Sanitizer: (.*)")
  if not kind then return end
  local frames = {}
  for i = at + 1, #lines do
    local rest = lines[i]:match("^%s+#%d+ (.*)")
    if not rest and #frames > 0 then break end
    if rest then
      rest = rest:gsub("^0x%x+ +", ""):gsub("^in ", "")
      local frame = frame_at(rest:match("^[^%s(]+"), rest:match(" (%S-%.%a+):(%d+)"))
      local object, offset = rest:match("%((%S+)%+0x(%x+)%)")
      frame.object, frame.offset = last_part(object), offset and tonumber(offset, 16)
      frames[#frames + 1] = frame
    end
  end
  return { what = plain_words((kind:gsub(" on .*", ""):gsub(" %(.*", ""))), message = lines[at], frames = frames }
end

local function read_report(lines, at, readers)
  for _, read in ipairs(readers) do
    local report = read(lines, at)
    if report then return report end
  end
end

local function set_of(text)
  local set = {}
  for word in text:gmatch("%S+") do set[word] = true end
  return set
end

local calendar = set_of([[Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec January February March April June July August
  September October November December Mon Tue Wed Thu Fri Sat Sun Monday Tuesday Wednesday Thursday Friday Saturday
  Sunday]])
local levels = set_of("TRACE DEBUG INFO NOTICE LOG WARN WARNING ERROR SEVERE CRITICAL FATAL PANIC")

-- Removes the words of dates, which have a number beside them, and the zones of times. `words` removes the numbers.
local function without_dates(text)
  local function unless_date(word) return calendar[word] and "" end
  text = text:gsub("(%d:%d%d[%d.,]* [+-]?%d* ?)(%u%u+)%f[%W]", function(time, zone)
    return matches_any(zone, { "^[AP]M$", "^UTC$", "^%u%u%u?T$" }) and time
  end)
  text = text:gsub("%f[%a]%a+,? +%a+ +%d", function(date) return (date:gsub("%a+", unless_date)) end)
  return (text:gsub("%f[%a]%a+,?[ /-]+%d", function(date) return (date:gsub("%a+", unless_date)) end))
end

-- A logger begins a line with fields such as the time, the process, the thread and the level. These are the leading
-- words that have a digit, are in brackets, or are only punctuation. After one of these, a level is a field, too.
local function without_prefix(line)
  local rest = line:match("^.-%d:%d%d:%d%d %S+ [%w_./-]+%[%d+%]: (.*)") or line -- syslog also names the host
  while true do
    local word, after = rest:match("^%s*(%S+)(.*)")
    local bracketed = rest:match("^%s*%b[](.*)") or rest:match("^%s*%b<>(.*)") or rest:match("^%s*%b()(.*)")
    local is_field = word and (word:find("%d") or not word:find("%w") or rest ~= line and levels[word:match("%a+")])
    if not (bracketed or is_field) then return rest end
    rest = bracketed or after
  end
end

-- A line of a structured log has its time and other fields beside its message, and may name its place.
local function read_line(line)
  local text = line:match('"msg": ?"(.-[^\\])"') or line:match('"message": ?"(.-[^\\])"')
    or line:match('%f[%w]msg="(.-[^\\])"')
  local file, number = line:match('"caller": ?"([^":]+):(%d+)"')
  line = without_dates(text or line)
  local what = words(text and line or without_prefix(line))
  if what == "" then what = words(line) end
  return { line = line, what = what, frames = { text and file and frame_at(nil, file, number) or nil } }
end

-- What backtrace(3) has printed in a handler of the program: the frames after the C library's return from the handler.
local function printed_stack(lines)
  local frames, is_past_handler = {}, false
  for _, line in ipairs(lines) do
    local object, name, offset = line:match("^(%S+).-%(([%w_.]*)%+0x(%x+)%) ?%[0x%x+%]$")
    local frame = object
      and { object = last_part(object), name = name ~= "" and name or nil, offset = tonumber(offset, 16) }
    if frame and is_past_handler then frames[#frames + 1] = frame end
    if not frame and #frames > 0 then break end
    is_past_handler = frame and (is_past_handler or matches_any(frame.object, common.object))
  end
  return frames
end

local function split(text)
  local lines = {}
  for line in text:gmatch("([^\n]*)\n?") do
    lines[#lines + 1] = line:sub(1, LINE_BYTES_MAX):gsub("\27%[[%d;]*%a", ""):gsub("\r$", "")
  end
  return lines
end

local network_errors = { "[Cc]onnection reset", "[Bb]roken pipe", "[Cc]onnection timed out", "Connect call failed",
  "[Nn]o route to host", "is unreachable", "ECONN%u+", "EPIPE", "ETIMEDOUT", "E%u+UNREACH", "socket hang up",
  "connection refused", "i/o timeout", "context canceled", "context deadline exceeded", "^panic: unexpected EOF",
  "^panic: EOF", table.unpack(failed_fetches) }
-- Drivers and resolvers have their own words for a server that they cannot reach.
local lost_servers = { "[Cc]onnection refused", "[Cc]onnection to .* failed", "[Cc]onnection %a* ?closed",
  "[Cc]onnection [%a ]*terminated", "closed the connection", "terminating connection", "[Ll]ost connection",
  "[Cc]onnection lost", "[Cc]ould not connect", "[Cc]an'?n?o?t connect", "[Uu]nable to connect", "[Ff]ailed to connect",
  "server has gone away", "bad connection", "timed out", "no such host", "name resolution", "translate host name",
  "Name or service not known", "ENOTFOUND", "EAI_AGAIN" }

local function is_network_error(report)
  local message = report and (report.message or report.line)
  if not message then return false end
  return matches_any(report.what, of_task) or matches_any(message, network_errors) or matches_any(message, lost_servers)
end

-- Returns the cause, the headline, the stack, and whether it is a runtime error or a network error. The place comes
-- first in the cause, because a long one is cut.
local function describe(report, stack)
  local frames = report.needs_caller and report.frames or own_frames(report.frames)
  local top, caller, shown = frames[1], frames[2], {}
  local cause, wrapper = report.what, report.wrapper and report.wrapper.message
  if top then
    local from = report.needs_caller and caller and ", from " .. function_of(caller) or ""
    cause = place_of(top) .. from .. ": " .. cause
  end
  stack = stack and #stack > 0 and stack or frames
  for i = 1, math.min(#stack, FRAMES_SHOWN) do shown[i] = place_of(stack[i]) end

  local headline = report.message or top and cause or ""
  if top and report.message and not report.message:find(top.file or "\n", 1, true) then
    headline = place_of(top) .. ": " .. headline
  end
  if wrapper then headline = headline .. ", passed on as " .. wrapper end

  -- Node.js reports a network error in `fetch` as a TypeError, whatever its cause.
  local is_runtime_error = report.is_runtime_error or stack.asserts or reports_runtime_error(wrapper)
    or reports_runtime_error(report.message) and not report.is_lookup and not matches_any(wrapper, failed_fetches)
  return cause ~= "" and cause or "no message", headline, table.concat(shown, "\n"), is_runtime_error,
    is_network_error(report) or is_network_error(report.wrapper)
end

local IN_HANDLER = "^Exception occurred during processing of request"
-- The first lines of the reports of event loops, as in log_patterns.c. Some lines of context precede the exception.
local swallowed = { "Exception in callback ", "Task exception was never retrieved", "in client_connected_cb",
  "Fatal error: protocol%.", "reached at the tail of the pipeline", "A task raised an exception",
  "UnhandledPromiseRejectionWarning", IN_HANDLER, GO_HANDLER }
local CONTEXT_LINES_MAX = 40 -- in its debug mode, asyncio prints where the task was created

-- A handler of socketserver reads its request from a file, so a lost connection looks like the end of that file. The
-- handler notices it only when it parses what it has got.
local cut_requests = { "JSONDecodeError", "^UnicodeDecodeError", "^struct%.error: unpack", "^EOFError",
  "UnpicklingError", "^ValueError: not enough values", "^ValueError: invalid literal .*''$",
  "^ValueError: could not convert .*''$" }

local in_thread = { "^Exception in thread ", "^Process %S+%-[%d:]+:" } -- the second is a child of multiprocessing

local function is_lost_connection(first_line, report)
  if not report then return false end
  if matches_any(first_line, in_thread) then return matches_any(report.what, of_thread) end
  if first_line:find(IN_HANDLER) and matches_any(report.message, cut_requests) then return true end
  return matches_any(first_line, swallowed)
    and (matches_any(report.what, of_task) or matches_any(report.message, network_errors))
end

local function name_failure(text)
  local lines = split(text)
  local report = read_report(lines, 1,
    { read_assertion, read_java, read_rejection, read_go, read_rust, read_sanitizer, read_python })
  report = report or matches_any(lines[2], { "^    at " }) and read_node(lines, 1, lines[1])
  local is_swallowed = matches_any(lines[1], swallowed)
  local is_heading = lines[1]:find("^Exception ") or matches_any(lines[1], in_thread)
  for at = 2, math.min(#lines, is_swallowed and CONTEXT_LINES_MAX or is_heading and 4 or 0) do
    report = report or read_report(lines, at, { read_python, is_swallowed and read_java or nil })
  end
  if not report then
    report = read_line(lines[1])
    report.is_runtime_error = quotes_runtime_error(lines[1])
  end
  local cause, headline, stack, is_runtime_error, of_network = describe(report)
  local is_lost = not is_runtime_error
    and (is_lost_connection(lines[1], report) or is_lost_connection(lines[1], report.wrapper))
  return cause, is_lost and "" or headline, stack, is_runtime_error, of_network, is_lost
end

local function last_assertion(lines)
  for at = #lines, 1, -1 do
    local report = not lines[at]:find("runtime error", 1, true) and read_assertion(lines, at) -- UBSan goes on
    if report then return report end
  end
end

-- Returns the index of the last line of the log that begins like `text`, which may have been cut.
local function find_line(lines, text)
  local start = text:gsub("\u{2026}$", "")
  for at = #lines, start == "" and #lines + 1 or 1, -1 do
    if lines[at]:sub(1, #start) == start then return at end
  end
end

local function last_text(lines)
  local at = #lines
  while lines[at] == "" do at = at - 1 end
  return at
end

-- A program that goes on after an exception may print it, too. So it must be the end of the log.
local function final_python_exception(lines, last_line)
  local at, final, final_at = 1, nil, nil
  while lines[at] and last_line ~= "" do
    local report, last = read_python(lines, at)
    if report then final, final_at, at = report, last, last end
    at = at + 1
  end
  local message = final and (final.wrapper or final).message
  return message and (final_at == last_text(lines) or message:sub(1, 40) == last_line:sub(1, 40)) and final or nil
end

-- Node.js marks an uncaught exception only by printing its own version after it. A launcher such as npm may add lines.
-- The report begins with the line of the source that threw, and a caret below that.
local function final_node_exception(lines)
  local last = last_text(lines)
  local version = last
  while version > 0 and not lines[version]:find("^Node%.js v%d[%w.-]*$") do version = version - 1 end
  if version == 0 or version < last - MESSAGE_LINES_MAX then return end

  local begins
  for at = version - 1, 1, -1 do
    if lines[at]:find("^%s*%^+$") and (not begins or at >= begins - MESSAGE_LINES_MAX) then
      begins = lines[at + 1] == "" and at + 2 or at + 1
      break
    end
    if not begins and lines[at]:find("^%S") and matches_any(lines[at + 1], { "^    at " }) then begins = at end
  end
  if begins and begins < version then return read_node(lines, begins, lines[begins]) end
  return version == last and { what = "exception", message = "uncaught exception", frames = {} } or nil
end

-- In Rust, a thread or task that panics prints that itself, perhaps long before the process ends. Whoever joins it or
-- takes its lock then panics with one of these messages, or calls resume_unwind, which prints nothing.
local rust_handlers = { "Any { %.%. }", "JoinError::Panic", "task %d+ panicked", "PoisonError", "thread panicked" }
local rust_trailers = { "^note: ", "^stack backtrace:", "^%s", "^$" }

local function first_rust_panic(lines, failure)
  local handler = failure and read_rust(split(failure), 1)
  if failure and not (handler and matches_any(handler.message, rust_handlers)) then return end
  local ends = #lines
  while ends > 0 and matches_any(lines[ends], rust_trailers) do ends = ends - 1 end
  for at = #lines, 1, -1 do
    local report = read_rust(lines, at)
    if report and not handler and at + 1 < ends then return end -- the program has gone on
    if report and not matches_any(report.message, rust_handlers) then return report end
    handler = handler or report
  end
end

-- In Python and Java, a process outlives an exception in any thread but its main one, and in any task.
local function ends_only_thread(failure)
  return matches_any(failure, in_thread) and not failure:find('^Exception in thread "main"')
    or matches_any(failure:match("[^\n]*"), swallowed)
end

local function name_exit(text, failure, last_line, signal, frames)
  local lines = split(text)
  if failure and ends_only_thread(failure) then failure = nil end
  local stack = own_frames(#frames > 0 and frames or signal and printed_stack(lines) or {})
  local at_signal = #stack > 0 and { what = signal, frames = stack, needs_caller = true }
  -- A program aborts or exits for a reason that it has printed. Any other signal takes it by surprise, but a
  -- sanitizer reports that, too.
  local has_report = signal == "SIGABRT" or failure and failure:match("[^\n]*"):find("Sanitizer", 1, true)
  if at_signal and not has_report then return describe(at_signal) end
  local report = last_assertion(lines)
  if report then return describe(report, stack) end
  report = not signal and final_node_exception(lines) or first_rust_panic(lines, failure)
  if report then return describe(report) end
  if failure then
    local cause, headline, own_stack, is_runtime_error, of_network = name_failure(failure)
    if own_stack == "" then own_stack = select(3, describe({ what = "", frames = stack })) end
    return cause, headline, own_stack, is_runtime_error or stack.asserts, of_network
  end
  -- An exception ends a program with a status, so a signal after it has another reason.
  local exception = final_python_exception(lines, last_line)
  local last_words = signal and exception and signal or lines[find_line(lines, last_line)] or last_line
  return describe(at_signal or not signal and exception or read_line(last_words))
end

return name_failure, name_exit
