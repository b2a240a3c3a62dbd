#!/usr/bin/env bash
# A user's own check gets the values that a history file has, whether it is a function, a model or a program, and also
# after `harrow convert`. Only built-in models get converted values.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

# Each row has a value in JSON, the same in EDN, and the text that a check must get.
cat >values.txt <<'END'
"1001" | "1001" | "1001"
["1001", 1001] | ("1001" 1001N) | ["1001",1001]
"true" | :true | "true"
true | true | true
[false, null] | [false nil] | [false,null]
[null, null] | [nil nil] | [null,null]
1.50 | 1.50M | 1.50
-1E-400 | -1E-400 | -1E-400
18446744073709551615 | 18446744073709551615N | 18446744073709551615
-9223372036854775808 | -9223372036854775808 | -9223372036854775808
[] | #{} | []
{} | {} | {}
{"n": 2} | {:n 2} | {"n":2}
{"7": "7", "10": [], "07": {},} | {7 "7", 10 [], "07" {}} | {"07":{},"10":[],"7":"7"}
{"rate": 1.5, "sum": -5, "on": false} | #a.B{:rate +1.5 :sum -5 :on false} | {"on":false,"rate":1.5,"sum":-5}
[["w", 1, {"a": null}], [":w", 2, 0.1]] | [[:w 1 {:a nil}] [":w" 2 0.1]] | [["w",1,{"a":null}],[":w",2,0.1]]
{"s": "\u0000\n\"\u00e9\udcff"} | {:s "\u0000\n\"é\udcff"} | {"s":"\u0000\n\"é\udcff"}
[[[1, 2], true]] | {[1 2] true} | [[[1,2],true]]
END
python3 - <<'END'
import json

rows = [line.rstrip("\n").split(" | ") for line in open("values.txt", encoding="utf-8")]
with open("h.jsonl", "w", encoding="utf-8") as jsonl, open("h.edn", "w", encoding="utf-8") as edn:
    for as_json, as_edn, text in rows:
        key = json.dumps("is " + text)
        for f in "echo", "write":
            for kind in "invoke", "ok":
                print(f'{{"process":0,"type":"{kind}","f":"{f}","key":{key},"value":{as_json}}}', file=jsonl)
                print(f"{{:process 0 :type :{kind} :f :{f} :key {key} :value {as_edn}}}", file=edn)
END
count=$((2 * $(wc -l <values.txt)))

cat >function.lua <<'END'
return function(history)
  for op in history:ops() do
    local text = "is " .. json.encode(op.f == "echo" and op.result or op.argument)
    if text ~= op.key or "is " .. json.encode(op.argument) ~= op.key then return false, text, { op.index } end
  end
  return true
end
END
cat >model.lua <<'END'
return { init = function() return {} end, step = function(state, op)
  if op.f == "echo" then return "is " .. json.encode(op.argument) == op.key, { op.result } end
  return "is " .. json.encode(state[1]) == op.key or op.key == "is [null,null]", state
end }
END
cat >program.py <<'END'
import json, sys

wrong = []
for line in sys.stdin.buffer:
    op = json.loads(line)
    text = op["key"].removeprefix("is ")
    if f'"argument":{text},"result":{text if op["f"] == "echo" else "null"},' not in line.decode():
        wrong.append(op["index"])
print(json.dumps({"verdict": "invalid" if wrong else "valid", "operations": wrong}))
END

for from in jsonl edn; do
    for to in jsonl edn; do run convert "h.$from" --to $to -o "from-$from.$to"; done
done
for file in h.jsonl h.edn from-*; do
    for check in --model=function.lua --model=model.lua '--program=python3 -S program.py'; do
        run check "$file" "$check" --json
        expect_same "$file, $check: each value is the same" "valid $count" \
            "$(jq -r '"\(.verdict) \(.operations)"' out.txt)"
    done
done

# Exports of 0.7.0 marked such values.
cat >marked.edn <<'END'
{:process 0 :type :invoke :f :echo :key "is {\"a\":true}" :value "{\"a\":true}" :exact_json true}
{:process 0 :type :ok :f :echo :key "is {\"a\":true}" :value "{\"a\":true}" :exact_json true}
END
run check marked.edn --model function.lua
expect_status "an old export keeps its meaning" 0

events() { # "TYPE F VALUE"...
    local event type f value
    for event; do
        read -r type f value <<<"$event"
        echo "{:process 0 :index $((index += 1)) :type :$type :f :$f :value $value}"
    done >events.edn
}
index=0
program_gets() { # WHAT EXPECTED
    run check events.edn --program 'jq -c "[.key, .argument, .result, .status]" >got.txt; echo {\"verdict\":\"valid\"}'
    expect_same "$1" "$2" "$(paste -sd ' ' got.txt)"
}
events 'invoke write [1 {:a 2.5}]' 'ok write [1 {:a 2.5}]' 'invoke read [1 nil]' 'ok read [1 {:a 2.5}]'
program_gets "a key is still split from its value" '["1",{"a":2.5},null,"ok"] ["1",null,{"a":2.5},"ok"]'
for to in jsonl edn; do
    run convert events.edn --to $to -o "converted.$to"
    run check "converted.$to" --model register
    expect_status "a built-in model still takes such values after a conversion to $to" 0
done
events 'invoke transfer {:amount 5}' 'ok transfer {:balance 7}'
program_gets "a reply does not replace the argument" '[null,{"amount":5},{"balance":7},"ok"]'
events 'invoke read [nil nil]' 'ok read [3 "a"]' 'invoke write [nil "b"]' 'ok write [nil "b"]'
program_gets "a version is not dropped" '[null,[null,null],[3,"a"],"ok"] [null,[null,"b"],null,"ok"]'
events 'invoke cas [1 2]' 'ok cas false'
program_gets "a cas that answers false has failed" '[null,[1,2],null,"fail"]'
events 'invoke append "a,", :key "k"' 'ok append "a,", :key "k"' 'invoke get nil, :key "k"' 'ok get "a,", :key "k"'
program_gets "a string is not split into what was appended" '["k","a,",null,"ok"] ["k",null,"a,","ok"]'
finish
