#!/usr/bin/env bash
# A failure follows the blamed requests: their nodes, the faults that touched them, and the log lines of that time.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"
cp "$tree"/tests/reports/first_fault/* .

cat >orders.lua <<'END'
local scenario = require "drawn"
scenario.time = 4
scenario.nemesis = function(cluster)
  sleep(1)
  cluster:during(network.lose_replies { from = "db", to = "app-1" }, 0.8)
  sleep(1)
  for _ = 1, 3 do
    cluster:during(process.pause("app-2"), 0.1)
    sleep(0.2)
  end
end
return scenario
END
orders=(orders.lua --target ./application.lua:bug=halfway --set bug=halfway --seed 1)
followed=('The fault "lost replies from db to app-1" \(1\.000 s to 1\.800 s\) touched a request that got no answer'
    '^ +[01]\.[0-9]+ s  client [0-9.]+ +order cart-[0-9]+ +app-[12] +no answer$'
    '^ +app-[12] logged: error: no answer from the database: timed out$'
    '^ +4\.[0-9]+ s  final +read shipped .* app-[12] +ok$' '^ +3 other faults did not touch these requests\.$')

run run "${orders[@]}"
expect_said "why follows the request to the database" 1 "${followed[@]}"
run show last
expect_said "a stored run is told alike" 0 "${followed[@]}"
page=$(sed 's/<[^>]*>/ /g' store/*/report.html | tr -s ' \n' ' ')
expect "the header names only the fault that touched it" \
    says "$page" 'touched by lost replies from db to app-1 \(1 of 4 faults\)'
expect "the page has the request, the fault and the log line" says "$page" \
    'order cart-[0-9]+ to app-[12] no answer .{0,40}lost replies from db to app-1.{0,60} app-[12] error: no answer from'
expect_none "nor does it show how harrow injects that fault" "$(grep -o 'tcp and ip.\{20\}' <<<"$page" || true)"
expect "the diagram leaves out the harmless faults" \
    [ "$(grep -o '"name":"\(earlier \)\?fault"' store/*/report.html | wc -l)" = 1 ]

sed -i 's/timed out$/timed out \x1b]0;title\x07/' store/*/logs.txt
run show last
expect_said "a log line is quoted without its commands to the terminal" 0 'logged: .*timed out +]0;title'

sqlite3 store/harrow.db 'DROP TABLE callees'
run show last
expect_said "a run of an earlier release, which stored no connections, is told, too" 0 "${followed[0]}"

sed -i 's/to = "app-1"/to = "app"/' orders.lua # then every append in that time is applied twice
run run orders.lua --target ./application.lua:bug=retry --set bug=retry --world local --out local
expect_said "so is a run in real time" 1 '^ +fault "lost replies from db to app" '

cat >set.jsonl <<'END'
{"process":0,"type":"invoke","f":"add","value":2,"time":2}
{"process":0,"type":"ok","f":"add","value":2,"time":3}
{"process":1,"type":"invoke","f":"read","value":null,"time":4}
{"process":1,"type":"ok","f":"read","value":[],"time":5}
END
run check set.jsonl --model linearizable-set
expect_said "an element that a set has lost is called that" 1 '^why +Lost element: '
cat >>set.jsonl <<'END'
{"process":1,"type":"invoke","f":"read","value":null,"time":6}
{"process":1,"type":"ok","f":"read","value":[2],"time":7}
END
run check set.jsonl --model linearizable-set
expect_said "but not one that comes back" 1 '^why +Stale or inconsistent read: '

cat >own.lua <<'END'
local answer = [[{"verdict": "invalid", "cause": "order never shipped", "message": "cart 1"}]]
local program = { argv = { "sh", "-c", "cat >/dev/null; echo '" .. answer .. "'" } }
return { time = 1, workload = register {}, checks = { check("shipping", program) } }
END
run run own.lua --out own
expect_said "the title is the check's own cause" 1 '^why +Order never shipped: shipping: cart 1'
expect "also on the page" grep -q '<title>Order never shipped' own/*/report.html
finish
