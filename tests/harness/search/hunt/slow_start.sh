#!/usr/bin/env bash
# With `slow_start`, a hunt has many episodes for each start of the cluster, and few restarts. `harrow target check`
# says when to declare it.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

target() { # NAME, the script of a node, further fields
    cat >"$1.lua" <<END
local values = {}
return { doc = "a table", failover = 5, ${3:-}
  node = function() return { argv = { "sh", "-c", "$2; exec sleep 1000" } } end,
  ready = function() os.sleep(0.1) return true end,
  leader = function() return 1 end,
  open = function() return true end,
  operations = {
    read = function(_, key) return ok(values[key]) end,
    write = function(_, key, value) values[key] = value; return ok() end,
  } }
END
}
target quick true
target slow true 'slow_start = true,'
for name in quick slow; do
    for seed in {101..140}; do "$harrow" draw --target ./$name.lua --seed "$seed"; done >$name.txt
done
episodes() { grep -c 'situation = ' "$1.txt"; }
restarts() { grep -Eo 'process\.(kill|restart|terminate)|power_loss' "$1.txt" | wc -l; }
expect "the seeds have three times as many episodes" [ "$(episodes slow)" -gt $((3 * $(episodes quick))) ]
expect "each has less than half as many restarts" \
    [ $((2 * $(restarts slow) * $(episodes quick))) -lt $(($(restarts quick) * $(episodes slow))) ]
expect "but some are left" [ "$(restarts slow)" -gt 20 ]

can "the advice of target check" programs || finish
advice() { "$harrow" target check "./$1.lua" --world sim --set nodes=1 | grep 'slow_start' || true; }
# shellcheck disable=SC2016
opens='for i in $(seq 3000); do : >file; done'
target busy "$opens" 'lacks = { "failover" },'
expect_says "a node that makes many calls at its start gets the advice" "$(advice busy)" 'add this .*slow_start = true'
target busy "$opens" 'lacks = { "failover" }, slow_start = true,'
expect_none "but not once the file has it" "$(advice busy)"
target quick true 'lacks = { "failover" },'
expect_none "nor does a node that starts quickly" "$(advice quick)"
finish
