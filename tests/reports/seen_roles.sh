#!/usr/bin/env bash
# harrow says about a node only what it saw: its roles, the elections, and why it went down.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

run_page() {
    rm -rf store
    run run "$@"
    page=$(sed 's/<[^>]*>/ /g' store/*/report.html | tr -s ' \n' ' ')
}

# n1 is killed at 3 s, starts again, and fails an assertion at 7.386 s.
cat >restarts.lua <<'END'
return { nodes = 5, time = 12, workload = register { keys = 10, clients = 20, rate = 100 }, checks = { linearizable() },
  nemesis = function(c)
    sleep(3)
    for _, n in ipairs(c.nodes) do c:kill(n) sleep(2) c:start_node(n) c:await_leader() end
  end }
END
run_page restarts.lua --seed 4 --mutant raft/vote-without-log-check --no-invariants
expect_says "each time that a node is down has its own cause" "$page" \
    'n1 at 3\.000 s: the fault [^:]*n1 killed[^:]* n1 at 7\.386 s[^:]*: a committed entry would be removed'

can "polled roles" programs || finish

# n1 leads term 2, and hangs from 4 to 7 s. The others hold an election every 0.5 s, until n2 wins term 8. Like etcd,
# they report the term of the last leader meanwhile, unless the terms are exact.
cat >hidden.lua <<'END'
return { doc = "a test", settings = { terms = { "stale", "exact" } },
  exact_terms = function(settings) return settings.terms == "exact" end,
  node = function() return { argv = { "sleep", "1000" } } end,
  ready = function() return true end,
  status = function(cluster, node)
    local t = os.clock()
    if t < 4 then return { role = node.id == 1 and "leader" or "follower", term = 2, applied = 1 } end
    if t >= 7 then return { role = node.id == 2 and "leader" or "follower", term = 8, applied = 1 } end
    if node.id == 1 then os.sleep(0.9) error "no answer" end
    return { role = "candidate", term = cluster.settings.terms == "exact" and math.floor(2 * t) - 5 or 2, applied = 1 }
  end,
  open = function() return {} end,
  operations = { read = function() return (os.clock() < 3.5 or os.clock() > 6.9) and ok(nil) or fail "no leader" end },
}
END
scenario() {
    echo "return { nodes = 3, min_ops = 1, $1,
      workload = register { clients = 1, rate = 50, mix = { read = 1 } } }" >s.lua
}

scenario 'time = 9, checks = { available { within = 1 }, stable_leader {} }'
run_page s.lua --target ./hidden.lua --seed 1
expect_said "a role ends with the last answer" 1 \
    'n1: seen as leader in term 2 or later for about 0\.[1-5] s; role unknown'
expect_says "and so does an index" "$out" 'n1: [^|]*\| applied index still 1 \(seen only from 3\.'
expect_says "a term may be out of date" "$out" 'seen without a leader in term 2 or later for about 2\.[5-9] s'
expect_says "its rise shows the elections" "$out" 'The highest reported term rose from 2 to 8'
expect_says "the check's count is a lower bound" "$out" 'at least 1 election after.* up to 6'
expect_says "and so is the page's" "$page" \
    'at least 2 elections in the terms 2 to 8, at least 2 won; no leader seen for 3\.'
expect_says "a silent leader has not stepped down" "$page" 'n1 is last seen as leader'

run_page s.lua --target ./hidden.lua:terms=exact --seed 1
expect_says "exact terms are named" "$out" 'seen without a leader in at least 6 terms from 3 to 8'

for row in "3 unknown" "6 valid"; do
    scenario "time = 6.5, checks = { stable_leader { elections = ${row% *} } }"
    run run s.lua --target ./hidden.lua --seed 1 --no-report
    expect_says "five hidden elections, with a limit of $row" "$out" "stable_leader +${row#* } +no election seen"
done

finish
