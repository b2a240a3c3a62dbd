#!/usr/bin/env bash
# Hunts draw faults for one program of a node, and for one kind of node.
# Without the argument `hunts`, it only draws them.
#
# Tier: check
# Tier: nightly hunts
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

# Data nodes have a second program, which has a bug if it restarts without the first. Its name looks like a time of the
# hunt's templates.
cat >parts.lua <<'END'
local guard = "sleep 0.1; [ ! -e marker ] || echo BUG; : >marker; exec sleep 1000"
return {
  doc = "two kinds", kinds = { { name = "meta", nodes = 3 }, { name = "data" } }, logs = { failures = { "BUG" } },
  settings = { node = { "plain", "runs" } },
  node = function(cluster, node)
    if cluster.settings.node == "runs" then process.run { "touch", cluster.here .. "/ran" } end
    if node.kind == "meta" then return { argv = { "sleep", "1000" } } end
    return { programs = { { name = "main", argv = { "sh", "-c", "rm -f marker; exec sleep 1000" } },
      { name = "guard2T", argv = { "sh", "-c", guard } } } }
  end,
  ready = function() return true end,
  leader = function() return 1 end,
  open = function() return true end,
  operations = { read = function() return ok(nil) end, write = function() return fail("read-only") end,
    cas = function() return fail("read-only") end },
}
END
# Succeeds if one of the first seeds draws the pattern.
# shellcheck disable=SC2317
draws() { # pattern, options...
    local seed
    for seed in $(seq 200); do
        run draw --seed "$seed" "${@:2}"
        if grep -Eq "$1" out.txt; then return 0; fi
    done
    return 1
}
if [ "${1:-}" != hunts ]; then
    expect "a hunt takes as many nodes as the kinds need" draws 'nodes = 4,' --target ./parts.lua
    expect "it draws faults for a program, on the nodes that have it" \
        draws '\((4|\{ 4 \}), \{ program = "' --target ./parts.lua
    expect "and for a kind" draws ' \{ (count = "all", )?kind = "(meta|data)"' --target ./parts.lua
    expect "it draws them for a shipped target" \
        draws 'program = "sentinel"' --target redis-sentinel --set faults=program
    expect_refused "other targets have neither" "faults=program: .* have kill" \
        draw --target etcd --seed 1 --set faults=program
    run draw --target ./parts.lua:node=runs --seed 1
    expect "a draw runs no program of node()" [ "$status $(find . -name ran)" = "0 " ]
    drawn=$(for seed in {1..10}; do "$harrow" draw --target redis --seed "$seed" --set faults=destroy; done)
    expect_says "a hunt destroys only followers of Redis, which has no failover" \
        "$(grep -o 'process.destroy([^)]*)' <<<"$drawn" | sort -u | xargs)" '^process.destroy\(follower\)$'
    finish
fi

can "a hunt for one program" 'local|programs' || finish
hunt() { run hunt --target ./parts.lua --set workload=register --set clients=1 --set rate=2 --no-report "$@"; }
hunt --set faults=kind --seeds 1..4
expect_says "faults of a kind run, and do not reach the bug" "$status $out" '^[02] '
hunt --set faults=program --seeds 1..200 --no-shrink
expect_says "faults of a program reach it" "$status $(tr '\n' ' ' <<<"$out")" '^1 .*BUG'
shrink_into found.lua shrink last --runs 12 --no-report
expect_says "the shrunk scenario keeps the program" "$(cat found.lua)" '\{ process.kill\(.*program = "guard2T"'
run explain last --for 0.01 --verbose
expect_says "and so does its explanation" "$out" ' s: (n[4-6] )+guard2T killed[^;]*; .*program = "guard2T"'
run run found.lua --no-report
expect_status "the scenario fails again" 1
finish
