-- Returns the outcome of a Redis command that failed, from the results of `command` after its nil.

-- Errors of a server that has not executed the command, and may be able to later: it loads its data, waits for others,
-- is a replica, or runs a script.
local busy = { LOADING = true, MASTERDOWN = true, NOREPLICAS = true, READONLY = true, BUSY = true }

return function(word, sent, text)
  if word == "reply" then return (busy[text:match("^%u+")] and retry or fail)(text) end
  return sent and info(word) or fail(word)
end
