#!/usr/bin/env bash
# A scenario records the nodes' Prometheus series. What cannot be recorded gives a note, and never fails the run.
# Tier: ci
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=tests/program.bash
. "$here/../../../program.bash"
command -v sqlite3 >/dev/null || { skip "metrics: sqlite3 is not installed"; finish; }

record() { # FIELDS ARGUMENTS...
    rm -rf store
    echo "return { nodes = 3, time = 3, min_ops = 1, workload = register { clients = 3, rate = 20 }, $1 }" >s.lua
    run run s.lua --seed 1 "${@:2}"
}
query() { sqlite3 store/harrow.db "$1" | paste -sd ' '; }
expect_rows() { expect_same "$1" "$2" "$(query "$3")"; } # WHAT ROWS SQL
plotted() { grep -o 'id="timeline-data"[^>]*>[^<]*' -z "$1" | tr -d '\0' | sed '1s/[^>]*>//' | jq -c ".metrics | $2"; }

for wrong in '"up"' '{ 5 }' '{ "up", every = 1 }' '{ "up", interval = 0 }'; do
    record "metrics = $wrong"
    expect_said "metrics = $wrong is refused" 254 's.lua:1: .*metrics'
done
record 'metrics = { "harrow_term" }' --no-report
expect_said "the simulator has no endpoint" 0 'no metrics were recorded'
record 'metrics = { "up", interval = 2 }, checks = { latency { p50 = 0.0001 } }' --no-report
run shrink last
expect "a shrunk scenario keeps the field" grep -qr 'metrics = { "up", interval = 2' store --include '*.lua'
can "metrics of real processes" 'local|programs|confine' || finish

fields='metrics = { "harrow_term", "harrow_responses_total{status=\"ok\"}", "harrow_trem", interval = 0.1 },
  nemesis = function(cluster) sleep(0.55) cluster:during(process.kill(2), 1) end'
record "$fields" --target raft:process=true
expect_said "an unknown series gives a note" 0 'no node reported these series of .metrics.: harrow_trem$'
expect_rows "a node is scraped at each interval while it runs" 'n1|15 n2|6 n3|15' \
    "SELECT node, count(value) FROM v_metrics WHERE series = 'harrow_term' AND time_s < 1.5 GROUP BY 1"
expect_rows "a kill begins a gap" 'n2|0.6' 'SELECT DISTINCT node, round(time_s, 1) FROM v_metrics WHERE value IS NULL'
expect_rows "the terms are those of the roles" "$(query 'SELECT node, max(term) + 0.0 FROM v_roles GROUP BY 1')" \
    "SELECT node, max(value) FROM v_metrics WHERE series = 'harrow_term' GROUP BY 1"
expect_same "the page has a plot for each series, with a line for each node" '[[1,2,3],[1,2,3]]' \
    "$(plotted store/*/report.html 'map(.lines | map(.node))')"
run replay last
expect_said "the run repeats" 0 'the same as in the stored run'
run report last --span 1..2
expect_same "the page of a span has its values" 10 \
    "$(plotted store/*/span*/report.html '.[0].lines[0].points | length')"
sqlite3 store/harrow.db "WITH RECURSIVE t (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM t WHERE i < 50000)
    INSERT INTO node_metrics SELECT 1, i * 50000, 0, 'dense', i = 777 FROM t"
run report last
expect_same "a page with too many values keeps the peaks" '[true,1]' \
    "$(plotted store/*/report.html '.[0].lines[0].points | [length < 20000, (map(.[1]) | max)]')"

for world in sim local; do
    record 'metrics = { "harrow_term", interval = 0.1 }, nemesis = function(cluster)
      cluster:inject { kind = "link", name = "cut", links = { [1] = { 2, 3, 4 } }, cut = true } sleep(9) end' \
        --target raft:process=true --world $world --no-report
    expect_rows "$world: scrapes reach a node that clients cannot reach" 'n1 n2 n3' \
        'SELECT DISTINCT node FROM v_metrics WHERE time_s BETWEEN 0.5 AND 2.9 AND value IS NOT NULL ORDER BY 1'
done
world=

cp "$here/servers/metrics.py" .
own() { # the field of the service app, and the scenario's series
    cat >own.lua <<END
local function at(path) return function(_, node) return "http://" .. node.address .. path end end
local function node(cluster, n) return { argv = { "python3", "-S", cluster.here .. "/metrics.py", n.address } } end
return { doc = "serves metrics", open = function() return {} end, operations = { read = function() return ok(nil) end },
  services = { app = { node = node, ready = 9100, $1 },
    agent = { count = 2, command = { "sleep", "1000" }, ready = function() return true end } } }
END
    record "workload = register { rate = 10, mix = { read = 1 } }, metrics = { $2 }" --target ./own.lua "${@:3}"
}
own 'metrics = at ":9100/metrics"' '"plain", "labelled{a=\"1\"}", "undefined", "broken"'
expect_run "a malformed line gives a note" 0 'metrics of app: this line is malformed.*broken'
expect_rows "the other lines are read" 'app|labelled{a="1",z="}, \"<b>\\"}|-2.0 app|plain|1500.0' \
    'SELECT DISTINCT node, series, value FROM v_metrics ORDER BY 2'
expect_rows "the views name the nodes of services" 'agent-1 agent-2 app' 'SELECT node FROM v_nodes ORDER BY 1'
expect "a label is text in the page" grep -q '<h3>labelled[^<]*&lt;b&gt;' store/*/report.html
own 'metrics = at ":9100/metrics"' '"wide"' --no-report
expect_run "too many series give a note" 0 'only 64 series'
own '}, brief = { command = { "sh", "-c", "sleep 2; exit 3" }, ready = function() return true end' '' --set nodes=4
expect_rows "a check names the service that exited" brief "SELECT nodes FROM v_checks WHERE name = 'exits'"
while IFS='|' read -r field note; do
    own "$field" '"plain"' --no-report
    expect_run "a note says: $note" 0 "$note"
done <<'END'
|has no function .metrics.
metrics = at ":9101/metrics"|failed with "connect"
metrics = at ":9100/hang"|failed with "timeout"
metrics = at ":9100/other"|status 404
metrics = at ":9100/html"|did not answer in Prometheus
metrics = function() return 9100 end|must return a URL
metrics = function() error("planted") end|planted
END

can "metrics of etcd" etcd || finish
for world in sim local; do
    record 'metrics = { "etcd_server_has_leader" }' --target etcd --world $world --no-report
    expect_rows "$world: etcd has an endpoint" 'n1|1.0 n2|1.0 n3|1.0' \
        'SELECT node, max(value) FROM v_metrics GROUP BY 1'
done
finish
