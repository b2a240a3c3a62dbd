-- Says where the trouble behind a failed check began. `check.diagnosis` comes from reports/diagnosis.c; runs of earlier
-- releases have none.
local list = require "reports.list"
local text = require "reports.text"

--| @term diagnosis [commands/debugging]
--| How harrow dates an [outage](runs.md#outages) or a [missed limit](runs.md#missed-limits), and picks its fault.
--|
--| An outage is dated from the last success, even if the check excuses the time that follows. If there are several,
--| harrow describes the one with the longest wait that counts. The last success is:
--|
--| - for `available` and `majority_serves`, the last served request of the missing kind;
--| - for `new_leader`, the last moment at which harrow saw a leader that could work;
--| - for `catches_up`, the last sample before the others passed the highest index that the node reached;
--| - for `progress`, the last operation that made progress;
--| - for `recovers`, the last served request like the probe that failed, or of any kind if none is served any more.
--|   Other failures, such as one node that stays down, are dated from the start of harrow's wait.
--|
--| The trouble began between that success and the next request or sample. harrow names the fault or surge whose start
--| or end came last before that, unless it had ended more than 3 s earlier. It leaves out faults that had no effect.
--| `throughput_recovers` names the one with which the disturbance began.
--|
--| A slow operation *coincides* with a fault that was active before it passed the limit. For an unserved request,
--| that time is twice the median latency. An operation *begins* when it is due. A fault *stands out* if misses are at
--| least twice as frequent in it as without faults. harrow names up to three such faults. The first is the one whose
--| fraction of the misses exceeds its fraction of the other requests by most, and the period is chosen likewise. Each
--| miss counts for one fault only. If a check misses several percentiles, harrow explains the highest.
--|
--| All of this shows only what coincided. `harrow explain` tests which faults are needed.
local diagnosis = {}

local REQUEST = { "The last success was at ", "There was no success before." }
local LAST_SUCCESS = {
  available = REQUEST, majority_serves = REQUEST,
  new_leader = { "A working leader was last seen at " },
  catches_up = { "The node had been behind since " },
  progress = { "There was no progress after " },
  recovers = { "The last request was served at ", "No request was ever served." },
  probe = { "This kind of request was last served at ", "This kind of request was never served." },
}

-- Returns the parts of a text about an outage, or nil. `moment` shows a time.
function diagnosis.onset(check, moment)
  local o, d = check.outage, check.diagnosis
  if not (d or o.probed) then return nil end
  local words = LAST_SUCCESS[o.probed and "probe" or check.name]
  local last = not words and {} or o.start == 0 and words[2] and { words[2] } or { words[1], moment(o.start), "." }
  return list.flat { last, d and { words and " " or "", "The trouble began ", d.onset, "." } or {} }
end

-- Returns the sentences about the misses of a check or a limit, the main one first; or nil.
function diagnosis.misses(check)
  local d = check.diagnosis
  if not (d and d.misses) then return nil end
  local sentences = { text.capital(d.misses) .. "." }
  for line in d.details:gmatch "[^\n]+" do table.insert(sentences, line) end
  return sentences
end

return diagnosis
