#!/usr/bin/env bash
# `target check`, hunts and suites agree on what a target can do: the steps of `txn`, which harrow tries unless the file
# declares them, a broker's operations, the isolation level, settings and sizes.
# Tier: check trial
# Tier: check producers
# Tier: ci real-time hunts
# Tier: nightly suites
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
can "what a target can do" programs || finish

cat >server.py <<'END'
# A store in memory. It knows the steps in argv[2], and treats others as argv[3] says.
import json, selectors, socket, sys, time
address, known, others, reads = sys.argv[1], sys.argv[2].split(), sys.argv[3], sys.argv[4]
data, versions = {}, [(-9, {})]

def step(state, name, key=None, value=None):
    if name in ("r", "read"): return state.get(key)
    if name in ("w", "write"): state[key] = value
    if name == "cas": state[key] = value[1]
    if name in ("append", "enqueue", "send"): state[key] = state.get(key, []) + [value]
    if name == "send": return len(state[key]) - 1
    if name == "dequeue": return state[key].pop(0) if state.get(key) else None
    if name == "poll": return list(enumerate(state.get(key, [])))[value:value + 10]
    return value

def run(steps):
    for at, (name, *rest) in enumerate(steps, 1):
        if name == "cas" and name in known and data.get(rest[0]) != rest[1][0]: return "mismatch"
        if name == "compare" and others == "echo": return "mismatch"
        if name in known or others == "echo": continue
        if name == "grant" and others == "hang": return None
        return "unknown command" if others == "vague" else f"wrong step {at}: no {name}"
    state = data
    if reads == "old" and all(s[0] in ("r", "read") for s in steps):
        state = next(v for at, v in reversed(versions) if at < time.monotonic() - 0.3)
    answers = [step(state, *s) if s[0] in known else (s + [None] * 2)[2] for s in steps]
    if reads == "old": versions.append((time.monotonic(), dict(data)))
    return answers

selector, listener = selectors.DefaultSelector(), socket.create_server((address, 7000))
selector.register(listener, selectors.EVENT_READ)
while True:
    for key, _ in selector.select():
        if key.fileobj is listener:
            selector.register(listener.accept()[0], selectors.EVENT_READ, bytearray())
            continue
        try:
            received = key.fileobj.recv(65536)
            if not received: raise OSError
            key.data.extend(received)
            if not received.endswith(b"\n"): continue
            answer = run(json.loads(key.data))
            key.data.clear()
            if answer is not None: key.fileobj.sendall(json.dumps(answer).encode() + b"\n")
        except OSError:
            selector.unregister(key.fileobj).fileobj.close()
END
cat >base.lua <<'END'
local function call(connection, steps, convert)
  local sent = {}
  for i, s in ipairs(steps) do
    sent[i] = { s[1], s[2] or "", s[1] == "cas" and { s[3][1] or json.null, s[3][2] } or s[3] }
  end
  connection:send(json.encode(sent) .. "\n")
  local line, why = connection:receive("line")
  if not line then return info(why) end
  local answers = json.decode(line)
  if type(answers) == "string" then return fail(answers) end
  for i, s in ipairs(steps) do
    local answer = answers[i]
    if answer == json.null then answer = nil end
    answers[i] = { n = 3, s[1], s[2], s[1] == "cas" and s[3] or answer }
  end
  return ok((convert or function(all) return all end)(answers))
end
local function first(answers) return answers[1][3] end
local positions, keeps_aborted = {}, false
local all = {
  txn = function(c, _, steps) return call(c, steps) end,
  enqueue = function(c, queue, element) return call(c, { { "enqueue", queue, element } }, first) end,
  dequeue = function(c, queue) return call(c, { { "dequeue", queue } }, first) end,
  send = function(c, _, request)
    local _, log, value = table.unpack(request[1])
    return call(c, request, function(answers) return { { "send", log, { first(answers), value } } } end)
  end,
  ["send-all"] = function(c, _, request)
    local aborts = request[#request][1] == "abort" and table.remove(request)
    if aborts and not keeps_aborted then return fail("aborted") end
    local outcome = call(c, request, function(answers)
      for i, answer in ipairs(answers) do answers[i] = { "send", answer[2], { answer[3], request[i][3] } } end
      return answers
    end)
    return aborts and fail("aborted") or outcome
  end,
  poll = function(c, log)
    return call(c, { { "poll", log, positions[log] or 0 } }, function(answers)
      positions[log] = (positions[log] or 0) + #first(answers)
      return { { "poll", { { log, first(answers) } } } }
    end)
  end,
}
return function(names, known, t)
  t.doc, t.sizes, t.lacks = "a store in memory", t.sizes or { 1 }, t.lacks or { "restarts", "syncs", "failover" }
  t.settings, t.operations = { others = { "wrong", "vague", "echo", "hang" }, reads = { "new", "old" } }, {}
  for name in names:gmatch("%S+") do t.operations[name] = all[name] end
  t.node = function(cluster, node)
    local s = cluster.settings
    return { argv = { "/usr/bin/python3", "-S", cluster.here .. "/server.py", node.address, known, s.others, s.reads } }
  end
  t.ready = function(_, node) return tcp.connect(node.address, 7000) ~= nil end
  t.open = function(cluster)
    keeps_aborted = cluster.settings.others == "echo"
    return tcp.connect(cluster.nodes[1].address, 7000)
  end
  return t
end
END
target() { echo "return require 'base'('$2', '$3', { ${4:-} })" >"$1.lua"; } # NAME OPERATIONS STEPS FIELDS
sql='r w read write append'
target sql txn "$sql"
target declared txn "$sql" 'steps = { "read", "write", "append" }'
line='steps = \{ "read", "write", "append" \}'

drawn() { # TARGET: the workloads that its hunt can draw
    run draw --target "./$1" --seed 1 --set workload=nothing
    sed -n 's/.*this target and cluster have //p' err.txt
}

check_trial() {
    run target check sql.lua --world sim
    expect_said "target check prints the line that declares the steps" 0 "^ok +steps .*$line"
    run draw --target ./sql.lua:others=vague --seed 1
    expect_said "any prompt failure counts as a refusal" 0 "unknown command.*$line"
    expect_same "a hunt draws only workloads that fit" "transactions, config, long_fork" "$(drawn sql.lua)"
    target swaps txn "$sql cas"
    expect_same "even if the server acknowledges steps that it does not know" \
        "transactions, bank, config, long_fork, log" "$(drawn swaps.lua:others=echo)"
    run draw --target ./sql.lua:others=hang --seed 1
    expect_said "a step that times out is not taken for lacking" 0 'could not tell whether these work.*: "grant"\. '
    run target check sql.lua:others=hang --world sim
    expect_said "target check cannot decide it" 2 '^unknown +steps '

    target boasts txn "$sql" 'steps = { "read", "write", "range" }'
    run target check boasts.lua --world sim
    expect_said "target check tries declared steps, too" 1 '^failed +steps .*failed: "range"$' 'wrong step 1: no range'
    target typo txn "$sql" 'steps = { "read", "wirte" }'
    expect_refused "a misspelt step is an error" "not 'wirte'.*'write'" draw --target ./typo.lua
    expect_refused "a run that needs an undeclared step is refused" 'needs the step .cas. of .txn., which .* lacks' \
        run bank --target ./declared.lua

    run draw --target ./sql.lua --seed 3
    local tried=${out#*$'\n'} # without the comment that names the target
    run draw --target ./declared.lua --seed 3
    expect_same "a declaration draws the same as a trial" "$tried" "${out#*$'\n'}"
    expect "and needs none" [ -z "$err" ]
    echo 'local t = require "sql"
    t.operations.read, t.operations.write = function() return ok(nil) end, function() return fail("busy") end
    return t' >keys.lua
    run draw --target ./keys.lua --seed 3 --set workload=register
    expect "nor does a workload without transactions" [ "$status $err" = "0 " ]

    run run asks.lua --target ./sql.lua --seed 1 --json
    expect_json "the result of a run has the trial" 0 "note(\"target/tried-steps\").text | test(\$line)" \
        --arg line "$line"
    run replay last
    expect "a stored run replays without a trial" [ "$status $(grep -c trying err.txt)" = "0 0" ]
}

check_hunts() {
    run hunt --target ./sql.lua --set others=vague --seeds 1..8 -k -j 2 --no-coverage
    expect_said "a hunt of a SQL client has no usage error" 0 "^note +harrow tried.*$line"
    expect "it tries the steps once" [ "$(grep -c trying err.txt)" = 1 ]
    target lists txn 'r append'
    run hunt --target ./lists.lua --seeds 1..4 -k --no-coverage
    expect_said "nor has one with only Jepsen's steps for lists" 0 'steps = \{ "r", "append" \}'
    run run asks.lua --target ./sql.lua --seed 1 --world local
    expect_says "the trial also works in real time" "$out" "$line"

    local steps='steps = { "read", "write", "cas", "compare" }'
    for level in 'serializable bank, config, long_fork, write_skew' 'snapshot-isolation bank, config, long_fork' \
        'read-committed config'; do
        target level txn "$sql" "$steps, promises = { transactions = '${level%% *}' }"
        expect_same "the workloads fit ${level%% *}" "transactions, ${level#* }, log" "$(drawn level.lua)"
    done

    local sets=(--set workload=transactions --set faults=none --set rate=30)
    target snapshots txn 'r append' 'promises = { transactions = "snapshot-isolation" }'
    run run anything --target ./snapshots.lua:reads=old "${sets[@]}" --seed 1 --json
    expect_said "a generated scenario checks the promised level" 0 \
        'checked against what .* promises: snapshot-isolation'
    expect_same_again "the stored run has the same verdict"
    run run anything --target ./lists.lua:reads=old "${sets[@]}" --seed 1
    expect_status "old snapshots are invalid without that promise" 1

    target broker 'enqueue dequeue send poll' 'enqueue dequeue send poll'
    run target check broker.lua --world sim
    expect_said "target check tries a broker's operations" 0 '^ok +enqueue ' '^ok +send ' 'bugs: harrow hunt'
    expect_same "a hunt has their workloads" "log, queue" "$(drawn broker.lua)"
    run hunt --target ./broker.lua --seeds 1..4 --no-coverage
    expect_status "which are valid" 0
    target loses 'enqueue dequeue' dequeue
    run target check loses.lua:others=echo --world sim
    expect_said "target check finds a queue that loses its elements" 1 '^failed +enqueue '
}

check_producers() {
    target producer 'send send-all poll' 'send poll'
    target plain 'send poll' 'send poll'
    run target check producer.lua --world sim
    expect_said "target check tries the transactions of a producer" 0 '^ok +send-all '
    target declared_logs 'send poll' 'send poll' 'failover = 1, lacks = { "syncs" }, sizes = { 3 }'
    run run harness/cli/target/steps.lua --target ./declared_logs.lua --set step=failover --time 1 --no-report
    run convert last --to jsonl
    expect_same "and sends only to a log of the workload" "$(grep -o '\["send","[a-z0-9]*"' out.txt | sort -u)" \
        '["send","log1"'
    run draw --target ./producer.lua --seed 1
    expect_said "a hunt uses them" 0 'log \{.*transactional = '
    run draw --target ./plain.lua --seed 1
    expect "but only if the target has them" [ "$(grep -c transactional out.txt)" = 0 ]
    run draw --target raft --seed 1 --set workload=log
    expect_said "which the bundled store has not" 0 'log \{ clients = [0-9]+, rate = [0-9]+ \}'

    echo 'return { nodes = 1, time = 1, min_ops = 1, workload = log { transactional = 0.8, aborts = 0.5 } }' >sends.lua
    run run sends.lua --target ./producer.lua --seed 1
    expect_status "committed and aborted transactions are valid" 0
    run run sends.lua --target ./producer.lua:others=echo --seed 1
    expect_said "a poll must not return an aborted message" 1 G1a
    echo 'local function send(value, last) return { f = "send-all", value = { { "send", "log1", value }, last } } end
      local ops = { send(0) }
      for value = 1, 9 do ops[#ops + 1] = send(value, { "abort" }) end
      return { nodes = 1, time = 1, min_ops = 1, workload = generator { clients = 1, gen.delay(0.1, ops) },
        nemesis = timeline { { "pause", at = 0.35, lasts = 0.1, nodes = 1 } } }' >aborts.lua
    run run aborts.lua --target ./producer.lua --seed 1 --verbose
    expect_says "aborts that the workload asks for are no outage" "$out" '^ +recovers +valid'
    sed 's/aborts = 0.5/aborts = 1/' sends.lua >no_commit.lua
    run run no_commit.lua --target ./producer.lua --seed 1 --verbose
    expect_said "if no transaction commits, a last call is one" 0 '.send-all. was served only after'
    run run sends.lua --target ./plain.lua --seed 1
    expect_said "a target without the operation is refused" 254 send-all
}

check_suites() {
    run test --target ./sql.lua --seed 1 --time 1 --max-unknown 100
    expect_said "the built-in scenarios have no usage error" 0 'leases.lua: it needs the step .range. of .txn.' \
        'watch-ahead.lua: it needs the step .revision.' '^scenarios/config-rollout.lua ' '^scenarios/isolation.lua '

    echo 'local t = require "declared"
    t.operations = { read = function() return ok(nil) end, write = function() return fail("busy") end }
    return t' >register.lua
    run test --target ./register.lua --seed 1 --time 3
    expect_says "nor do those whose faults need several nodes" "$err" 'packet-storm.lua: it needs at least 3 nodes'
    expect "all others run" [ "$(grep -c ' 1 not completed\|^ *error ' out.txt)" = 0 ]

    mkdir suite
    local short='time = 1, min_ops = 1'
    echo "return { $short, workload = config { rate = 9 } }" >suite/fits.lua
    echo "return { $short, workload = config {}, nodes = 3 }" >suite/size.lua
    echo "return { $short, workload = config {}, settings = { cache = 1 } }" >suite/setting.lua
    echo "return { $short, workload = config {}, nemesis = operator.upgrade { to = 'bin=x' } }" >suite/upgrade.lua
    echo "return { $short, workload = config {}, needs = { 'txn:past' } }" >suite/declares.lua
    echo "return { $short, workload = long_fork {} }" >suite/level.lua
    target weak txn "$sql" 'promises = { transactions = "read-committed" }'
    run test suite --target ./weak.lua --seed 1
    expect_said "a suite leaves out what does not fit, with the reason" 0 'fits.lua .* valid' \
        'size.lua: it needs a cluster of 3 nodes' 'setting.lua: it needs a target with the setting .cache.' \
        'upgrade.lua: it needs a target with the setting .bin.' 'declares.lua: it needs the step .past.' \
        'level.lua: it needs at least snapshot isolation'
    run test suite/setting.lua --target ./weak.lua --seed 1
    expect_said "but not a scenario that was named" 254 'no setting cache'

    mkdir locks
    "$harrow" scenarios lock-service >locks/lock-service.lua
    "$harrow" scenarios geo-bank >locks/geo-bank.lua
    target no-leases txn "$sql" 'lacks = { "grant" }'
    run test locks --target ./no-leases.lua --seed 1 --set nodes=1
    expect_said "a suite without a scenario that fits is an error" 254 'lock-service.lua: it needs the step' \
        'geo-bank.lua: it needs 5 nodes for its regions' 'no scenario that can run on this target'

    echo 'local t = require "declared"
    t.steps, t.lacks = nil, { "lock" }
    t.operations.txn = function(_, _, steps)
      if steps[1][1] == "lock" then error("the step lock was sent") end
      return steps[1][1] == "grant" and ok(steps) or fail("busy")
    end
    return t' >no-lock.lua
    run run lock-service --target ./no-lock.lua --set nodes=1 --time 2 --seed 1
    expect_says "a file that lacks the lock service is not asked for it" "$out" 'busy'
    expect "not even once" [ "$(grep -c 'lock was sent' out.txt)" = 0 ]
}

echo 'return { time = 1, min_ops = 1, workload = supports "txn:cas" and bank {} or config { rate = 9 } }' >asks.lua
case ${1:-trial} in
trial) check_trial ;;
producers) check_producers ;;
hunts) check_hunts ;;
suites) check_suites ;;
esac
finish
