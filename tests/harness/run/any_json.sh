#!/usr/bin/env bash
# A user's own operations carry any JSON. Drawn values go from a generator through a target file or a client program
# into a check, the run database, exports and a shrunk scenario, and stay the same.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

can "target files" programs || finish

# Each value is drawn as Lua and, independently of harrow, as the text that harrow must store.
cat >drawn.lua <<'END'
local leaves = {
  { true, "true" }, { false, "false" }, { json.null, "null" }, { {}, "[]" }, { json.object(), "{}" },
  { 0.1, "0.1" }, { 5.0, "5" }, { math.mininteger, "-9223372036854775808" }, { json.number "1e2", "100" },
  { "12", '"12"' }, { "true", '"true"' }, { "\0\n\"\\é</script>", [["\u0000\n\"\\é</script>"]] },
  { json.object { n = 2 }, '{"n":2}' }, { { of = 0, first = 0, ["then"] = {} }, '{"first":0,"of":0,"then":[]}' },
  { { 1, json.null }, "[1,null]" }, { { json.null, json.null }, "[null,null]" }, { { n = 3 }, '{"n":3}' },
  { { "1001", { "7" } }, '["1001",["7"]]' },
}
for text in ("12.50 -1E-400 9223372036854775808 340282366920938463463374607431768211455 0.10000000000000000001")
  :gmatch("%S+") do
  leaves[#leaves + 1] = { json.number(text), text }
end

local state = 1
local function below(n)
  state = state * 6364136223846793005 + 1442695040888963407
  return (state >> 33) % n
end

local function draw(depth)
  if depth == 0 or below(4) == 0 then return table.unpack(leaves[1 + below(#leaves)]) end
  local value, texts, is_object = {}, {}, below(2) == 0
  for i = 1, 1 + below(3) do
    local part, text = draw(depth - 1)
    value[is_object and "k" .. i or i], texts[i] = part, (is_object and '"k' .. i .. '":' or "") .. text
  end
  return value, (is_object and "{%s}" or "[%s]"):format(table.concat(texts, ","))
end

local all = {}
for _, leaf in ipairs(leaves) do all[#all + 1] = { f = "echo", key = leaf[2], value = leaf[1] } end
for _ = 1, 60 do
  local value, text = draw(3)
  all[#all + 1] = { f = "echo", key = text, value = value }
end
local deep = true
for _ = 1, 32 do deep = { k = deep } end
all[#all + 1] = { f = "echo", key = ('{"k":'):rep(32) .. "true" .. ("}"):rep(32), value = deep }
return all
END
cat >echo.py <<'END'
import json, sys
print('{"type": "ready"}', flush=True)
for line in sys.stdin:
    value = line.split(',"value":', 1)[1]  # the last field, and the end of the object
    print('{"id":%d,"type":"ok","value":%s' % (json.loads(line)["id"], value), end="", flush=True)
END
target() { # FIELDS
    echo "return { doc = 'an echo', node = function() return { argv = { 'sleep', '1000' } } end,
      ready = function() return true end, leader = function() return 1 end, $1 }"
}
function_target() { # RESULT
    target "open = function() return {} end, operations = { read = function() return ok() end,
      echo = function(_, key, value) return ok($1) end, enqueue = function() return ok() end }"
}
function_target value >function.lua
function_target 'json.decode(key, "exact")' >decoder.lua
target "client = function(c) return { argv = { 'python3', c.here .. '/echo.py' } } end, operations = { 'echo' }" \
    >program.lua
scenario() { # TARGET OPERATIONS CHECK
    echo "return { nodes = 1, time = 2, settle = 0.1, min_ops = 1, extra_reads = false,
      workload = generator { clients = 1, $2 }, checks = { $3 } }" >s.lua
    rm -rf store
    run run s.lua --seed 1 --target "./$1.lua" "${@:4}"
}
query() { # SQL: prints the first row
    python3 -c 'import sqlite3, sys; print(*sqlite3.connect("store/harrow.db").execute(sys.argv[1]).fetchone())' "$1"
}

same='check("same", function(h)
  local function same(a, b)
    if type(a) ~= "table" or type(b) ~= "table" then return a == b end
    for key, part in pairs(a) do if not same(part, b[key]) then return false end end
    return true
  end
  for op in h:ops { status = "ok" } do
    if not same(op.argument, op.result) or not same(op.result, op.argument) then return false, op.key end
  end
  return true
end)'
for kind in function decoder program; do
    scenario "$kind" 'require "drawn"' "$same"
    expect_said "$kind: a check gets equal tables" 0 'same +valid'
    expect_same "$kind: the view has each value exactly" "84 84" "$(query "SELECT count(*),
        sum(ifnull(argument, 'null') = key AND ifnull(result, 'null') = key) FROM v_ops WHERE status = 'ok'")"
done
run replay last
expect_status "the run replays" 0

run convert last --to jsonl -o first.jsonl
expect "an export has plain JSON" grep -qF '"value":{"first":0,"of":0,"then":[]}' first.jsonl
run convert first.jsonl --to edn -o second.edn
run convert second.edn --to jsonl -o third.jsonl
expect "it survives the import of both formats" cmp <(grep '"echo"' first.jsonl) <(grep '"echo"' third.jsonl)
echo 'return function(h)
  for op in h:ops { f = "echo" } do
    if json.encode(op.argument) ~= op.key or json.encode(op.result) ~= op.key then return false, op.key end
  end
  return #h == 84
end' >again.lua
for stored in last first.jsonl second.edn; do
    run check $stored --model again.lua
    expect_status "a later check of $stored gets each value" 0
done

function_target '{ "1001", 7 }' >digits.lua
scenario digits '{ f = "echo" }' 'check("id", function(h) return h:op(1).result[1] == "1001" end)' --no-report
expect_said "digits stay a string, also if no request had a string" 0 'id +valid'
target "open = function() return {} end, operations = { enqueue = function(c, _, n) c[#c + 1] = n return ok() end,
  dequeue = function(c) return ok(c[1] and tostring(table.remove(c, 1))) end }" >texts.lua
echo 'return { nodes = 1, time = 2, settle = 0.1, min_ops = 1, workload = queue { clients = 1, rate = 20 } }' >s.lua
run run s.lua --seed 1 --target ./texts.lua --no-report
expect_status "but a workload still gets its numbers from a system that stores only strings" 0

# Shrinking lists the operations only if the failure is not one of a check in Lua. Here the node crashes at the end.
sed "s/'sleep', '1000'/'sh', '-c', 'sleep 1; kill -SEGV \$\$'/" function.lua >crash.lua
scenario crash 'require "drawn", gen.sleep(1.5), { f = "echo", key = "null" }' "$same" --no-report
shrink_into shrunk.lua shrink last --runs 1 --no-report
expect "a shrunk scenario lists the values" grep -qF 'json.number "12.50"' shrunk.lua
rm -rf store
run run shrunk.lua --seed 1 --no-report --target ./function.lua
expect_same "and sends the same ones" "1 0" "$(query "SELECT count(*) >= 84, sum(ifnull(argument, 'null') != key)
    FROM v_ops WHERE f = 'echo'")"

scenario function '{ f = "echo", value = { 0.1, 0.2, json.number "18446744073709551616" } }' 'check("sums", function(h)
  local a, b, wide = table.unpack(h:op(1).result)
  local seen = { [wide] = true }
  return a + b == json.number "0.30" and a + b + 0.7 == 1 and a < b and -b <= a and a - b == -a and wide - wide == 0
    and tostring(wide - 1) == "18446744073709551615" and seen[wide + 0] end)' --no-report
expect_said "exact numbers add and compare" 0 'sums +valid'

scenario function 'require "drawn"' 'linearizable { init = function() return {} end,
  step = function(_, op) return true, { op.result } end }' --no-report
expect_said "the state of a model in Lua can hold the values" 0 'linearizable +valid'

scenario function '{ f = "enqueue", key = "q", value = { id = 1 } }' 'check("queue")' --no-report
expect_said "a built-in model says that it needs less" 2 'built-in models do not accept'

refused() { # WHAT PATTERN STATEMENTS
    scenario function "function() local t = {} $3 return { f = 'echo', value = t } end" "" --no-report
    expect_said "$1" 254 "$2"
}
refused "the limit of nesting" 'nested more than 32 levels' 'for _ = 1, 32 do t = { k = t } end'
refused "the limit of size" 'larger than 16 MiB' 't = ("x"):rep(100000) for _ = 1, 8 do t = { a = t, b = t } end'
refused "the limit of digits" '400 digits' 't = json.number "1e400"'
refused "a number that JSON lacks" 'not finite' 't.x = 1 / 0'
refused "a table that is half a list" "field 'x'" 't.x, t[1] = 1, 1'
finish
