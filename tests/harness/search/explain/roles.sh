#!/usr/bin/env bash
# harrow explain names the role that a fault hit, and judges by that role whether a failure needs the fault.
#
# Tier: ci
# Tier: nightly etcd
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

cat >rolling.lua <<'END'
return { nodes = 3, time = 10, min_ops = 1, workload = register { clients = 60, rate = 40 },
  nemesis = function(c)
    for node = 1, 3 do
      sleep(1.5)
      c:during(process.kill(node), 1.5)
    end
  end,
  checks = { latency { p99 = 0.15 } } }
END

if [ "${1:-}" = etcd ]; then
    can "the roles of a third-party system" 'programs|local|etcd' || finish
    run run rolling.lua --target etcd --seed 1 --no-report
    run explain last --for 0.001 --verbose
    expect_said "etcd's leader is named" 0 'n. killed \(the leader\)' 'n. killed \(a follower\)'
    finish
fi

run run rolling.lua --seed 4
expect_said "a run names the role" 1 'began within 0\.[0-9] s of the kill of the leader, n3 '
run explain last --verbose --json
expect_json "the kill of the leader is needed, although other seeds have other leaders" 0 \
    '[.contrast.faults[] | [.role, .needed]] == [["follower", "no"], ["follower", "no"], ["leader", "yes"]]'
expect_said "the text names the roles" 0 'needs the kill of the leader \(n3\)' 'n3 killed \(the leader\)' \
    'n1 killed \(a follower\)'

picture=$(grep -oh '{"bands":[^<]*' store/*/report.html | head -n 1)
expect_same "the page draws the slowness to scale" true "$(jq '[.ticks[] | select(.time)] | sort_by(.time) |
    ((.[-1].at - .[0].at) / (.[-1].time - .[0].time)) as $scale | .[0] as $first |
    length > 2 and all(.at - $first.at - $scale * (.time - $first.time) | fabs < 1e-6)' <<<"$picture")"

sed -i 's/0\.15/0.001/' rolling.lua
run run rolling.lua --target epaxos --seed 1 --no-report
run explain last --for 0.001 --verbose
expect_said "a protocol without a leader has no roles" 0 'n1 killed$'
expect_none "and none is named" "$(grep -E 'leader|follower' out.txt || true)"
finish
