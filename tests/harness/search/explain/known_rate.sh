#!/usr/bin/env bash
# A server always fails after a pause, and in a third of the runs without one. harrow explain may call the pause needed
# only as often as it states: once in 50 times.
# Tier: nightly
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

can "explaining a third-party system" programs || finish

# All neighbours inherit a number that is drawn at the start. The duration of a later sync differs between them.
cat >node.sh <<'END'
number=$(od -An -N2 -tu2 /dev/urandom) began=$(date +%s%3N)
sleep 0.5
echo data >file && sync file
now=$(date +%s%6N)
case $1 in timing) number=$now ;; never) number=1 ;; esac
if [ $((now / 1000 - began)) -gt 750 ] || [ $((number % 3)) = 0 ]; then echo "the store is corrupt"; fi
exec sleep 1000
END
# The client sends packets, so that the jitter gives each timing another trace.
cat >store.lua <<'END'
return { doc = "a test", logs = { failures = { "is corrupt" } }, settings = { by = { "start", "timing", "never" } },
  node = function(cluster) return { argv = { "sh", cluster.here .. "/node.sh", cluster.settings.by } } end,
  ready = function() return true end,
  open = function(_, node) return { address = node.address } end,
  operations = { read = function(c) pcall(tcp.connect, c.address, 81) return ok(nil) end },
}
END
cat >s.lua <<'END'
return { nodes = 1, time = 1.5, min_ops = 1, checks = {},
  workload = register { keys = 1, clients = 1, rate = 20, mix = { read = 1 } },
  nemesis = function(c) sleep(0.1) c:during(process.pause(1), 0.9) end }
END

answer() { # SETTING SEED
    run run s.lua --target "./store.lua:by=$1" --seed "$2" --no-report
    run explain last -j 1 --json
    jq -r '.contrast.faults[0].needed' out.txt
}

answer never "$(first_seed)" >answers.txt
expect_same "the pause is needed if nothing fails without it" "$(cat answers.txt)" yes

for by in start timing; do
    for seed in $(seq "$(first_seed)" "$(last_seed 80)"); do answer $by "$seed"; done >answers.txt
    all=$(wc -l <answers.txt) right=$(grep -cx no answers.txt || true)
    # At the stated odds, more wrong answers come less than once in 10,000 times.
    allowed=$(awk -v n="$all" 'BEGIN { p = 0.98 ^ n
        for (k = 0; (sum += p) < 0.9999; k++) p *= (n - k) / (k + 1) / 49
        print k }')
    expect "by $by: the pause is not needed, in $right of $all explanations" [ $((all - right)) -le "$allowed" ]
done
finish
