#!/usr/bin/env bash
# A shrunk scenario names the nodes of services, also in links that `from`, `to` and `between` cannot describe.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

can "shrinking a run of services" 'local|programs' || finish

cat >idle.lua <<'END'
return { doc = "idle services", services = {
  db = { command = { "sleep", "9999" } },
  app = { command = { "sleep", "9999" }, count = 2, after = "db" },
} }
END
cat >cut.lua <<'END'
return { time = 2,
  nemesis = function(cluster)
    sleep(0.5)
    cluster:inject { kind = "link", name = "cut", cut = true, links = { { 2, 3 }, { 3 }, { 1 } } }
  end,
  checks = { check("planted", function() return false, "always" end) } }
END
run run cut.lua --target ./idle.lua --seed 1 --no-report

# With more runs, the shrinker would find that the planted failure needs no fault.
shrink_into small.lua shrink last --runs 1 --no-report
links='links = { ["db"] = { "app" }, ["app-1"] = { "app-2" }, ["app-2"] = { "db" } }'
expect "the timeline names senders and receivers" grep -qF "$links" small.lua
run run small.lua --target ./idle.lua --seed 1 --no-report --json
expect_json "the written scenario injects the fault" 1 '.faults == 1 and check("planted").verdict == "invalid"'
finish
