#!/usr/bin/env bash
# Lowered limits of the bundled store: short runs reach each of them, also those of a hunt, and a correct store is never
# invalid because of them.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

try() { # workload, settings, other fields, options...
    echo "return { nodes = 4, time = 4, settle = 3, min_ops = 1, workload = $1, $3
      cluster = { snapshot_entries = 20, $2 },
      nemesis = function(cluster) sleep(1) cluster:during(process.kill(2), 1) end }" >s.lua
    run run s.lua --seed 1 --no-report "${@:4}"
}

# The status, the target, the workload and the setting.
while IFS='|' read -r wanted target workload setting; do
    try "$workload" "$setting" '' --target "$target" --json
    expect_run "$target reaches $setting" "$wanted" "the store has reached $setting\""
done <<'END'
0|raft|counter { clients = 4, rate = 50 }|store_sessions = 2
0|epaxos|counter { clients = 20, rate = 50 }|store_sessions = 2
0|pbft|counter { clients = 4, rate = 50 }|store_result_bytes = 60
0|raft|lock { clients = 8, ttl = 1, hold = 0.5 }|store_leases = 2
0|raft|watch { compact = 0.2 }|store_changes = 1
0|pbft|watch { compact = 0.2 }|store_change_bytes = 50
0|raft|watch { compact = 0 }|store_answer_bytes = 1
0|raft|transactions { keys = 1, rate = 50 }|store_value_bytes = 64
2|raft|append { rate = 50 }|store_quota_bytes = 1000
END

try 'counter { rate = 50 }' 'store_leases = 1' '' --json
expect_none "a limit that was not reached is not named" "$(grep 'has reached' <<<"$out" || true)"

try 'watch { compact = 0.2 }' 'store_changes = 4000' '' --mutant store/compacts-too-much
expect_run "a store that has not compacted by itself must keep its changes" 1 'no compaction of revision'

try 'counter { clients = 200, rate = 2000 }' 'store_sessions = 1' 'checks = { success { at_least = 0.9 } },'
expect_run "too few sessions for the clients excuse failed requests" 2 'limit: the store has reached store_sessions'

try 'leases {}' 'store_leases = 100' '' --mutant store/no-leases
expect_run "a refusal below the limit has no excuse" 1 'recovers'

drawn() { # without the limits
    "$harrow" draw --seed 35 --set "tiny_store=$1" | grep -v '^--' | tr -d ' \n' | sed -E 's/,store_[a-z_]+=[0-9]+//g'
}
expect_same "tiny limits change no other choice of a seed" "$(drawn false)" "$(drawn true)"

# The limits that hunts draw are low enough for their runs.
while read -r workload limits; do
    reached=
    for seed in {1..60}; do
        run run anything --seed "$seed" --set "workload=$workload" --set size=small --set tiny_store=true \
            --no-report --json
        reached+=$(grep 'has reached' <<<"$out" || true)
        missing=$(for limit in $limits; do says "$reached" "store_$limit " || echo "$limit"; done)
        [ -n "$missing" ] || break
    done
    expect_none "hunts of $workload reach their limits on $limits" "$missing"
done <<'END'
watch changes change_bytes answer_bytes
jobs sessions result_bytes leases quota_bytes
append value_bytes
END

finish
