-- What each model promises, in words for someone who does not know it. See base/builtin_checks.def for other checks.
local list = require "reports.list"

local PROMISES = {
  ["linearizable register cas-register kv list multi-register"] =
    "each operation sees what was acknowledged before it",
  ["append"] = "a read has all acknowledged appends, in one order",
  ["counter g-counter pn-counter"] = "a counter is the sum of its additions, no less and no more",
  ["set set-full linearizable-set g-set broadcast"] = "an acknowledged element is never lost, and none is made up",
  ["queue total-queue"] = "what is put into a queue comes out, and nothing else does",
  ["fifo fifo-at-least-once"] = "what is put into a queue comes out, in the same order",
  ["stack"] = "what was pushed last is popped first",
  ["priority-queue"] = "the smallest element of a queue comes out first",
  ["tasks"] = "a queue delivers a task until it is acknowledged or given up",
  ["log"] = "a log loses, repeats and skips no message",
  ["unique-ids"] = "no id is handed out twice",
  ["echo"] = "each request is answered with its own value",
  ["stable-latency"] = "an acknowledged element soon shows in all reads",
  ["list-append rw-register sequential"] = "transactions keep the consistency model that was checked",
  ["long-fork"] = "all transactions see the writes in one order",
  ["write-skew"] = "of two inserts that exclude each other, at most one succeeds",
  ["monotonic"] = "inserted values grow with the database's time",
  ["sequential-writes causal-reverse"] = "a read that finds a row also finds the earlier rows",
  ["revisions"] = "a store applies each change at one revision, in order",
  ["old-reads"] = "a read of an old revision returns the value of that revision",
  ["semaphore"] = "a semaphore has no more holders than permits",
  ["kept-alive"] = "no lease expires while its holder renews it",
  ["bank"] = "money is never lost or made, and no balance is negative",
  ["mutex owned-mutex reentrant-mutex"] = "a lock has one holder at a time",
  ["fenced-lock fenced-mutex reentrant-fenced-mutex fencing"] = "each new holder of a lock gets a higher token",
  ["leases"] = "keys live as long as their lease, and vanish together",
  ["watch watchers"] = "a watch reports every change, once and in order",
  ["sessions"] = "no client sees a key go back in time",
}

-- The names of the other invariants are plain enough.
local INVARIANTS = {
  ["assertion"] = "no node finds an error in its own state",
  ["election safety"] = "a term has at most one leader",
  ["election quorum"] = "a leader has the votes of a majority",
  ["election restriction"] = "a node votes only for a log that is not behind its own",
  ["leader completeness"] = "a new leader has every committed entry",
  ["leader append-only"] = "a leader removes nothing from its log",
  ["log matching"] = "logs that share an entry are equal up to it",
  ["state machine safety"] = "no two nodes commit different entries at one index",
  ["committed means recoverable"] = "a committed entry is stored by a majority",
  ["durable before acknowledged"] = "a node acknowledges only what is on its disk",
  ["durable before voting"] = "a vote is on the disk before it is sent",
  ["reads are current"] = "a read sees all that was committed before it began",
}

local CHANGES = { "put", "put-all", "register", "remove", "delete" } -- the writes among the operations of `watch`

local function only_changes(ops)
  return #ops > 0 and not list.find(ops, function(op) return not list.has(CHANGES, op.f) end)
end

-- Returns nil if there is no more to say than the name.
return function(check)
  if check.is_custom then return nil end
  if check.consistency then return ("transactions keep the consistency model “%s”"):format(check.consistency) end
  if check.rule then return INVARIANTS[check.rule] end
  if check.promise then return check.promise end
  local name = check.model or check.name
  if name == "watch" and only_changes(check.ops) then return "each change gets a new, higher revision" end
  for names, promise in pairs(PROMISES) do
    if (" " .. names .. " "):find(" " .. name .. " ", 1, true) then return promise end
  end
end
