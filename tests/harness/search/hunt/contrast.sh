#!/usr/bin/env bash
# harrow explain for a third-party system: the faults that a failure needs, and the log lines that only it has.
#
# Tier: ci
# Tier: nightly timings
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

can "explaining a third-party system" 'local|programs' || finish

# The node breaks at a long pause, if there was a medium one before.
cat >node.sh <<'END'
last=$(date +%s%3N) worn=
while sleep 0.2; do
    now=$(date +%s%3N) gap=$((now - last)) last=$now
    echo "tick after ${gap}ms, id a${gap}f"
    if [ $gap -gt 1100 ] && [ "$worn" ]; then
        printf 'dropped the <b>lease</b>\033[2J after %s ms\n' $gap
        echo "the store is corrupt"
    elif [ $gap -gt 490 ]; then
        worn=yes
    fi
done
END
# Its client sends packets, so that the jitter gives each timing another run.
cat >store.lua <<'END'
return { doc = "a test", logs = { failures = { "is corrupt" } },
  node = function(cluster) return { argv = { "sh", cluster.here .. "/node.sh" } } end,
  ready = function() return true end,
  open = function(_, node) return { address = node.address } end,
  operations = { read = function(c) pcall(tcp.connect, c.address, 81) return ok(nil) end },
}
END
cat >s.lua <<'END'
return { nodes = 1, time = 4, min_ops = 1, checks = {}, network = { jitter = param("jitter", 0.0001) },
  workload = register { keys = 1, clients = 1, rate = 5, mix = { read = 1 } },
  nemesis = function(c)
    for _, lasts in ipairs { 0.05, 0.5, 0.5, 1.2 } do
      sleep(0.3)
      c:during(process.pause(1), lasts)
    end
  end }
END

if [ "${1:-}" = timings ]; then
    run run s.lua --target ./store.lua --seed 1 --no-report
    expect_status "the run fails" 1
    run explain last -j 2 --verbose
    expect_status "explain succeeds" 0
    expect_says "the long pause is needed" "$out" 'yes +6 of 6 +0 of 10 +0 of 10 +2.25 to 3.45 s: .*pause'
    expect "each of the others is not" [ "$(grep -cE '^  no +- +1 of 1 ' <<<"$out")" = 3 ]
    expect_says "but one of them is" "$out" \
        'needs at least one of 3 faults, but no particular one: 0 of 10 runs fail'
    expect_says "the line of the cause is shown, as text" "$out" 'dropped the <b>lease</b> \[2J after'
    expect "lines that differ only in numbers and ids are not" [ "$(grep -c 'tick after' <<<"$out")" = 0 ]
    page=$(cat store/*/report.html)
    expect_says "the page has the faults" "$page" 'Which faults the failure needs'
    expect_says "and the line, as text" "$page" '<code>dropped the &lt;b&gt;lease'

    run explain last --for 0.001 --verbose
    expect_says "without time for runs, nothing is claimed" "$out" 'unknown +- +- +- +2.25 to'
    expect_says "and it says so" "$out" 'It stopped early'
    finish
fi

run run s.lua --target ./store.lua --seed 1 --no-report --set jitter=0
run explain last -j 2 --json
expect_json "equal runs count once" 0 '.contrast.faults[] | select(.time == 2.25) |
    .needed == "unknown" and .with == {runs: 1, failed: 1} and .without == {runs: 1, failed: 0}'
expect_json "the line of the cause is shown" 0 'any(.lines[]; .text | contains("dropped the <b>lease"))'
finish
