#!/usr/bin/env bash
# The target files of NATS and ZooKeeper: odd keys on the real servers, and NATS's refusals on a fake one.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
targets=$tree/targets/shipped

can "target files" 'local|programs' || finish

# Each key gets a value of its own. Keys that collided would give a wrong read.
cat >keys.lua <<'END'
local keys = { "a", "a/b", "a%2Fb", "/", "a b", "a\r\nPING", "a.b", "a..b", ".", "..", "*", "a.*", ">", "", "%",
  "zookeeper", "caf\u{e9}", "\255", "\u{e000}", '"\\' }
local ops = {}
for i, key in ipairs(keys) do
  ops[i] = { f = "write", key = key, value = i }
  ops[i + #keys] = { f = "cas", key = key, value = { i, 100 + i } }
  ops[i + 2 * #keys] = { f = "read", key = key }
end
return {
  nodes = 1, time = 5, min_ops = #ops, workload = generator { clients = 1, ops }, checks = { linearizable() },
}
END
check_keys() { # TARGET FILE-OF-ITS-SERVER
    if [ ! -e "$2" ]; then
        skip "odd keys on $1: it is not installed"
        return
    fi
    run run keys.lua --target "$1" --seed 1 --no-report
    expect_says "$1 keeps odd keys apart" "$status $(grep 'ok,' out.txt)" '^0 60 operations ok, 0 failed'
}
for reads in leader direct; do check_keys nats:reads=$reads "$(command -v nats-server || true)"; done
check_keys zookeeper /usr/share/java/zookeeper.jar

# nats.lua, with a server of one key inside its `tcp`. The server refuses the first write with the code in `refusal`,
# and stores it all the same if `stores` is true.
fake_nats() { # refusal, stores
    cat - "$targets/nats.lua" <<END
local refusal, stores = $1, $2
local last, data, answer = 0, nil, ""
local function reply(subject, content)
  if subject:find("MSG.GET") then
    if not data then return { error = { code = 404, err_code = 10037, description = "no message found" } } end
    return { message = { seq = last, data = base64.encode(data) } }
  end
  local code = refusal
  refusal = nil
  if stores or not code then last, data = last + 1, content end
  return code and { error = { code = 400, err_code = code, description = "wrong last sequence" } } or { seq = last }
end
local socket = { close = function() end }
function socket.send(_, text)
  local subject, inbox, content = text:match("^HPUB (%S+) (%S+) .-\r\n\r\n(.*)\r\n$")
  if subject then
    local body = json.encode(reply(subject, content))
    answer = "MSG " .. inbox .. " 1 " .. #body .. "\r\n" .. body .. "\r\n"
  end
  return true
end
function socket.receive(_, size)
  local text = size == "line" and answer:match("^(.-)\r\n") or answer
  answer = answer:sub(#text + 3)
  return text
end
local tcp = { connect = function() answer = 'INFO {"server_id":"s","client_id":1}\r\n' return socket end }
local target = (function()
END
    echo 'end)()
target.install, target.status, target.ready = nil, nil, function() return true end
target.node = function() return { argv = { "sleep", "1000" } } end
return target'
}
cat >append.lua <<'END'
return {
  nodes = 1, time = 2, min_ops = 1, checks = { append() },
  workload = generator { clients = 1, { f = "append", key = "k", value = 1 }, { f = "read", key = "k" } },
}
END
for code in 10071 10164; do
    fake_nats $code false >fake.lua
    run run append.lua --target ./fake.lua --seed 1 --no-report
    expect_says "error $code leads to another try" "$status $(xargs <out.txt)" '^0 .* 2 operations ok, 0 failed'
    fake_nats $code true >fake.lua
    run run append.lua --target ./fake.lua --seed 1 --no-report
    expect_status "a write that is refused with $code but stored is invalid" 1
done
sed -i 's/"k"/("k"):rep(4000)/g' append.lua
run run append.lua --target ./fake.lua --seed 1 --no-report
expect_says "a key that NATS cannot take gets a message" "$out$err" 'a key of 4000 bytes is too long'
finish
