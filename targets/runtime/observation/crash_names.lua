-- Names a crash by its place, from the reports that runtimes print and from the stack at the signal. crash_names.h
-- describes the two functions that this file returns.
--
-- Each reader gets the lines of a log and the index of one of them. If a report of its kind begins there, it returns
--   what     the kind of failure, without anything that differs between two occurrences
--   message  the report's own words
--   frames   a list of { name, file, line, object, offset }, the innermost first; each field may be missing
-- A report may follow a prefix, such as a timestamp.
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

-- Returns the frames from the program's first own one on. Their `asserts` says that an assertion has called the rest.
local function own_frames(frames)
  local asserts = false
  for i, frame in ipairs(frames) do
    if not is_common(frame) and (frame.name or frame.file or frame.object) then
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
      return found.condition and "assertion " .. found.condition or plain_words(found.text), lines[at],
        { frame_at(nil, found.file, found.line) }
    end
  end
end

-- Of chained exceptions, the last one is the one that nothing caught.
local function read_python(lines, at)
  if not lines[at]:find("Traceback (most recent call last):", 1, true) then return end
  local frames = {}
  for i = at + 1, #lines do
    local text = lines[i]:gsub("^  | ", "") -- the margin of a group of exceptions
    local file, line, name = text:match('^  File "(.*)", line (%d+), in (.*)')
    if file then table.insert(frames, 1, frame_at(name, file, line)) end
    local class = #frames > 0 and (text:match("^([%a_][%w_.<>]*):") or text:match("^[%a_][%w_.<>]*$"))
    if class and matches_any(lines[i + 2], { "^During handling of the above", "^The above exception was" }) then
      frames = {}
    elseif class and class ~= "Traceback" then
      return class, text, frames
    end
  end
end

-- The last "Caused by" is the one at which the failure began.
local function read_java(lines, at)
  local is_logged = lines[at]:find("^%l[%w_.]*%.%u[%w_$]*") and matches_any(lines[at + 1], { "^\tat " })
  local message = lines[at]:match('^Exception in thread ".*" ([%w_.$]+.*)') or is_logged and lines[at]
  if not message then return end
  local frames = {}
  for i = at + 1, #lines do
    local name, file, line = lines[i]:match("^\tat ([^(]+)%(([^:)]*):?(%d*)%)")
    local cause = lines[i]:match("^Caused by: (.*)")
    if name then
      frames[#frames + 1] = { name = last_part(name), file = line ~= "" and file or nil, line = line }
    elseif cause then
      message, frames = cause, {}
    elseif #frames > 0 and not lines[i]:find("^\t") then
      break
    end
  end
  for _, frame in ipairs(frames) do
    if not is_common(frame) then frame.name = frame.name:match("[^.]*$") end
  end
  return message:match("^[%w_.$]+"):match("[^.]*$"), message, frames
end

-- An exception of Node.js. A frame is "at NAME (FILE:LINE:COLUMN)", or only the place.
local function read_node(lines, at, message)
  local frames = {}
  for i = at + 1, #lines do
    local name, place = lines[i]:match("^    at (.*) %((.*)%)$")
    local file, line = (place or lines[i]:match("^    at (.*)") or ""):match("^(.*):(%d+):%d+$")
    if not (place or file) then break end
    frames[#frames + 1] = file and frame_at(name, file, line)
  end
  return message:match("^%a+") or "exception", message, frames
end

local function read_rejection(lines, at)
  local message = lines[at]:match("UnhandledPromiseRejectionWarning: (%a*Error.*)")
  if message then return read_node(lines, at, message) end
end

-- A panic, a fatal error or a race. A frame is a call, and its place on the next line. Only the first stack counts.
local function read_go(lines, at)
  local message = lines[at]:match("^panic: .*") or lines[at]:match("fatal error: .*") or lines[at]:match("DATA RACE")
  if not message then return end
  local frames = {}
  for i = at + 2, #lines do
    local file, line = lines[i]:match("^%s+(%S+%.%a+):(%d+)")
    local call = file and lines[i - 1]:match("^%s*(%S.*)%([^(]*%)$")
    if call then frames[#frames + 1] = frame_at(last_part(call), file, line) end
    if #frames > 0 and lines[i] == "" then break end
  end
  return plain_words((message:gsub(" %[recovered.*", ""):gsub("runtime error: ", ""))), lines[at], frames
end

local function read_rust(lines, at)
  local rest = lines[at]:match("^thread '.*panicked at (.*)")
  if not rest then return end
  local message, file, line = rest:match("^'(.*)', (%S+):(%d+):%d+$") -- before Rust 1.73
  if not file then message, file, line = lines[at + 1] or "", rest:match("^(%S+):(%d+):%d+:$") end
  return "panic " .. plain_words(message:match("^[^:]*")), "panic: " .. message, { file and frame_at(nil, file, line) }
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
  return plain_words((kind:gsub(" on .*", ""):gsub(" %(.*", ""))), lines[at], frames
end

local function read_report(lines, at, readers)
  for _, read in ipairs(readers) do
    local what, message, frames = read(lines, at)
    if what then
      return { what = what, message = message, frames = own_frames(frames), is_runtime_error = read == read_assertion }
    end
  end
end

-- A line of a structured log has its time and other fields before its message, and may name its place.
local function read_line(line)
  local text = line:match('"msg": ?"(.-[^\\])"') or line:match('"message": ?"(.-[^\\])"')
  local file, number = line:match('"caller": ?"([^":]+):(%d+)"')
  return { what = words(text or line), frames = { text and file and frame_at(nil, file, number) or nil } }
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

-- Returns the cause, the headline, the stack, and whether it is a runtime error. The place comes first in the cause,
-- because a long one is cut.
local function describe(report, stack)
  local top, caller, shown = report.frames[1], report.frames[2], {}
  local cause = report.what
  if top then
    local from = report.needs_caller and caller and ", from " .. function_of(caller) or ""
    cause = place_of(top) .. from .. ": " .. cause
  end
  stack = stack and #stack > 0 and stack or report.frames
  for i = 1, math.min(#stack, FRAMES_SHOWN) do shown[i] = place_of(stack[i]) end

  local headline = report.message or top and cause or ""
  if top and report.message and not report.message:find(top.file or "\n", 1, true) then
    headline = place_of(top) .. ": " .. headline
  end
  return cause ~= "" and cause or "no message", headline, table.concat(shown, "\n"),
    report.is_runtime_error or stack.asserts or reports_runtime_error(report.message)
end

local IN_HANDLER = "^Exception occurred during processing of request"
-- The first lines of the reports of event loops, as in log_patterns.c. Some lines of context precede the exception.
local swallowed = { "Exception in callback ", "Task exception was never retrieved", "in client_connected_cb",
  "Fatal error: protocol%.", "reached at the tail of the pipeline", "A task raised an exception",
  "UnhandledPromiseRejectionWarning", IN_HANDLER }
local CONTEXT_LINES_MAX = 40 -- in its debug mode, asyncio prints where the task was created

-- A server may let the thread or task of a connection end in this way, and harrow breaks connections in every run. If
-- it was needed for more, other checks show that. A task may also be the one that connects, or that waits for a reply.
local of_thread = { "^ConnectionResetError$", "^ConnectionAbortedError$", "^BrokenPipeError$", "^SocketException$" }
local of_task = { "Connection%a*Error$", "^BrokenPipeError$", "IncompleteReadError$", "TimeoutError$",
  "CancelledError$", "gaierror$", "StreamClosedError$", "SocketException$", "ConnectException$", "TimeoutException$",
  "ClosedChannelException$", "NoRouteToHostException$", "UnknownHostException$" }
local network_errors = { "Connection reset", "Broken pipe", "Connection timed out", "Connect call failed",
  "No route to host", "is unreachable", "ECONN%u+", "EPIPE", "ETIMEDOUT", "E%u+UNREACH", "socket hang up",
  table.unpack(failed_fetches) }

local function is_lost_connection(first_line, report)
  if first_line:find("^Exception in thread ") then return matches_any(report.what, of_thread) end
  return matches_any(first_line, swallowed)
    and (matches_any(report.what, of_task) or matches_any(report.message, network_errors))
end

local function name_failure(text)
  local lines = split(text)
  local report = read_report(lines, 1,
    { read_assertion, read_java, read_rejection, read_go, read_rust, read_sanitizer, read_python })
  local is_swallowed = matches_any(lines[1], swallowed)
  for at = 2, math.min(#lines, is_swallowed and CONTEXT_LINES_MAX or lines[1]:find("^Exception ") and 4 or 0) do
    report = report or read_report(lines, at, { read_python, is_swallowed and read_java or nil })
  end
  if not report then
    report = read_line(lines[1])
    report.is_runtime_error = quotes_runtime_error(lines[1])
  end
  local cause, headline, stack, is_runtime_error = describe(report)
  local is_lost = is_lost_connection(lines[1], report)
  -- A handler of socketserver may raise anything for a request that a fault has cut short.
  local is_tolerated = lines[1]:find(IN_HANDLER) and report.what ~= "AssertionError"
  return cause, is_lost and "" or headline, stack, is_runtime_error, is_lost or is_tolerated
end

local function last_report(lines, first, read)
  for at = #lines, first, -1 do
    local report = read_report(lines, at, { read })
    if report then return report end
  end
end

-- A program that goes on after an exception may print it, too. So it must be the end of the log.
local function final_exception(lines, last_line)
  local report = last_report(lines, 1, read_python)
  return report and last_line ~= "" and report.message:sub(1, 40) == last_line:sub(1, 40) and report or nil
end

-- Returns the message of an exception of Node.js that ends the log. Its frames and fields follow it, and the version.
local function final_node_exception(lines)
  for at = #lines, 1, -1 do
    if not matches_any(lines[at], { "^$", "^%s", "^}$", "^Node%.js v%d" }) then
      return matches_any(lines[at + 1], { "^    at " }) and lines[at] or nil
    end
  end
end

-- In Python and Java, a process outlives an exception in any thread but its main one, and in any task.
local function ends_only_thread(failure)
  return failure:find("^Exception in thread ") and not failure:find('^Exception in thread "main"')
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
  local report = last_report(lines, 1, function(_, at)
    if not lines[at]:find("runtime error", 1, true) then return read_assertion(lines, at) end -- UBSan goes on
  end)
  if report then
    report.is_runtime_error = true
    return describe(report, stack)
  end
  if failure and failure:find("^Node%.js v%d") then -- its last line after an uncaught exception
    return describe(last_report(lines, 1, function(_, at)
      local has_stack = lines[at]:find("^%S") and matches_any(lines[at + 1], { "^    at " })
      if has_stack then return read_node(lines, at, lines[at]) end
    end) or { what = "exception", message = "uncaught exception", frames = {} })
  end
  if failure then
    local cause, headline, own_stack, is_runtime_error = name_failure(failure)
    if own_stack == "" then own_stack = select(3, describe({ what = "", frames = stack })) end
    return cause, headline, own_stack, is_runtime_error or stack.asserts
  end
  -- An exception ends a program with a status, so a signal after it has another reason.
  local last_words = signal and final_exception(lines, last_line) and signal or last_line
  if not signal and last_line:find("^Node%.js v%d") then last_words = final_node_exception(lines) or last_line end
  report = at_signal or not signal and final_exception(lines, last_line) or read_line(last_words)
  report.is_runtime_error = not signal and reports_runtime_error(final_node_exception(lines))
  return describe(report)
end

return name_failure, name_exit
