#!/usr/bin/env bash
# The scraper follows redirects on the same node, and no others.
# Tier: ci sim
# Tier: ci real-time local
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=tests/program.bash
. "$here/../../../program.bash"
world=${1:-sim}
can "redirects of metrics" "${world/sim/programs}" || finish
command -v sqlite3 >/dev/null || { skip "redirects of metrics: sqlite3 is not installed"; finish; }

cp "$here/servers/metrics.py" .
echo 'return { time = 3, min_ops = 1, workload = tests {}, metrics = { "plain" } }' >s.lua
scrape() { # PATH
    cat >app.lua <<END
local function node(cluster, n) return { argv = { "python3", "-S", cluster.here .. "/metrics.py", n.address } } end
return { doc = "serves metrics", tests = { "sleep", "0.5" }, services = { other = { node = node, ready = 9100 },
  app = { node = node, ready = 9100, metrics = function(_, n) return "http://" .. n.address .. ":9100$1" end } } }
END
    rm -rf store
    run run s.lua --target ./app.lua --world "$world" --seed 1 --no-report
}
values() { sqlite3 store/harrow.db 'SELECT DISTINCT node, value FROM v_metrics WHERE value IS NOT NULL'; }

scrape /moved
expect_same "$world: each status and each form of location is followed" 'app|1500.0' "$(values)"
scrape /away
expect_run "$world: a redirect to another node gives a note" 0 'other:9100/metrics, but .* only on the same node'
expect_none "$world: and no values" "$(values)"
[ "$world" = sim ] || finish

while IFS='|' read -r path note; do
    scrape "$path"
    expect_run "the note for $path says: $note" 0 "$note"
done <<'END'
/loop|more than 10 times
/with-user|only on the same node
/ftp|only on the same node
/port|app:9101/metrics failed with "connect"
END
finish
