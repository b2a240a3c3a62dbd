#!/usr/bin/env bash
# The pages of runs and of checked histories are written for any scenario, and what they say is true.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

read_page() { page=$(sed 's/<[^>]*>/ /g' "$1" | tr -s ' \n' ' '); } # FILE
run_page() {                                                        # ARGUMENTS...
    rm -rf store
    run run "$@"
    read_page store/*/report.html
}

cat >names.lua <<'END'
for name in ("regions time_ns parameters sets invariants without spares build"):gmatch("%S+") do param(name, "x") end
return { nodes = 3, time = 3, workload = register {} }
END
run_page names.lua --seed 1
expect_says "a parameter may have the name of an option" "$page" ' regions x .* time_ns x '
expect_says "the main phase has its true length" "$page" ' time 3 '
expect_none "and no other" "$(grep -o 'main phase 0' <<<"$page" || true)"

run_page leader-kill --seed 1 --time 20
if command -v gnuplot >/dev/null; then
    expect_says "without JavaScript, a page leads to the plots" "$(grep -o '<noscript>.*</noscript>' store/*/*.html)" \
        'href="./latency.svg".*href="./throughput.svg"'
else
    skip "without JavaScript, a page leads to the plots: gnuplot is not installed"
fi
run report --latency last
p99=$(awk '$1 == "all" {print $6 + 0}' out.txt)
expect_says "a run and its latency report have the same p99" "$page" " p99 latency $p99.*ms"

targets=(raft paxos vr zab)
for seed in {1..12}; do
    run_page anything --seed "$seed" --target "${targets[seed % 4]}" --time 5
    expect_says "the drawn scenario $seed has a page" "$page" 'What was run'
done

run_page leader-kill --seed 1 --set election_timeout=5 --set clients=10
expect_says "an outage has its times" "$page" 'when 6\.301 s to 19\.556 s.* counts from 8\.489 s .* until 13\.595 s'
expect_none "and no note on a later crash" "$(grep -o ' Notes .* Events ' <<<"$page" || true)"
run report last
read_page store/*/report.html
expect_says "the page of a stored run has them, too" "$page" 'when 6\.301 s to 19\.556 s nodes the whole'

run_page leader-kill --seed 1 --without kill --time 20
expect_says "skipped faults are counted apart" "$page" ' faults 0 \([1-9] left out'
expect_none "and not shown" "$(grep -o 'n[0-9] killed' <<<"$page" || true)"

run_page majority-split --target chain --seed 1 --mutant chain/removed-tail-serves --no-invariants
period=$(awk '$6 == "append" {printf "%.3f s to ", $1} $6 == "read" {printf "%.3f s", $1 + $2 / 1000}' out.txt)
expect_says "a stale read ends the period" "$page" "when $period nodes n1 n5 planted"
expect_none "and its faults" "$(grep -oE ', then .* Replay harrow' <<<"$page" || true)"
expect_says "a note says whose answer it means" "$page" 'n1 became leader [^;]*; n5[^ ]*s answer .*; n5 answers at once'

run_page leader-kill --seed 2 --mutant raft/no-writes-after-failover --set extra_reads=false
expect_says "an outage may lie between faults" "$page" 'the cluster served no write [^;]* while no fault was active'

cat >vacancy.lua <<'END'
local leader
return { nodes = 3, time = 6, min_ops = 1, workload = register {}, checks = { new_leader { within = 1 } },
  nemesis = { function(c) sleep(1) leader = c:leader() c:during(partition.isolate(leader), 4) end,
    function(c) sleep(4) c:during(process.kill(leader % 3 + 1), 1) end } }
END
run_page vacancy.lua --seed 1 --mutant raft/election-livelock
expect_says "the next fault is not active in a wait" "$page" 'n. killed until [0-9.]* s; it began only at the end'
outage_end='4\.000 s'
expect_says "a fault that is not drawn has its title" "$page" \
    "\\(hatched\\) on [^:]*(n.) at ${outage_end:-none}: the fault .+\\1 killed"

echo 'return { time = 2, workload = register {}, checks = { check("latency", function() return false, "no" end) } }' \
    >own.lua
run_page own.lua --seed 1
expect_says "a check may have the name of a built-in one" "$page" \
    'Failed check: latency no '

check_page() { # START STEP ARGUMENTS...: of a stale read
    local format='{"type":"%s","process":%d,"f":"%s","key":"x","value":%s,"time":%d}\n'
    # shellcheck disable=SC2059
    printf "$format" invoke 0 write 1 "$1" ok 0 write 1 $(($1 + $2)) \
        invoke 1 read null $(($1 + 2 * $2)) ok 1 read null $(($1 + 3 * $2)) >stale.jsonl
    run check stale.jsonl --html check.html "${@:3}"
    read_page check.html
}
check_page 10 10 --consistency causal
expect_says "the headline names the model" "$page" 'holds: transactions keep the consistency model “causal”.* 1 key '
check_page 10 10 --model register
expect_says "nanoseconds are told apart" "$page" 'when 0\.000000010 s to 0\.000000040 s'
check_page 1762923970000000000 250000000 --model register
expect_says "a date is a time of day" "$page" 'when 05:06:10\.000 UTC to 05:06:10\.750 UTC'

check_operations() { # MODEL F VALUE RESULT...: of one client, each invoked just as the one before ends
    local model=$1 time=0 format='{"type":"%s","process":0,"f":"%s","key":"x","value":%s,"time":%d}\n'
    shift
    while (($#)); do
        # shellcheck disable=SC2059
        printf "$format" invoke "$1" "$2" $((time++)) ok "$1" "$3" $time
        shift 3
    done >operations.jsonl
    run check operations.jsonl --html check.html --model "$model"
    read_page check.html
}
check_operations register write 1 1 read null null
expect_says "no gap is no overlap" "$page" 'acknowledged just before the read began'
check_operations set-full add 7 7 add 8 8 read null '[]'
expect_says "an element is no count" "$page" 'lost: element 7, .*\(2 lost elements in all\)'
check_operations set add 7 7 add 8 8 add 9 9 read null '[]'
expect_says "nor are several" "$page" 'lost: elements 7, 8, 9 '
check_operations watch put 1 2 put 5 2
expect_says "no watch is blamed for two puts" "$page" 'Expected: each change gets a new, higher revision'
check_operations leases:time-unit=ms grant 3000 '[3000,2]' read null 2 read null 0
expect_says "the numbers of a lease have their units" "$page" \
    'lease x: .*grant x → TTL 3000 ms, keys: 2 .*read x → keys: 0 '

cat >exits.lua <<'END'
return { doc = "a test",
  node = function() return { argv = { "sh", "-c", "sleep 0.5; echo last words; exit 3" } } end,
  ready = function() return true end,
  open = function() return {} end,
  operations = { read = function() return ok(nil) end },
}
END
echo 'return { nodes = 1, time = 1, settle = 2, workload = register { rate = 10, mix = { read = 1 } } }' >reads.lua
if can "an exit has a short cause" programs; then
    run_page reads.lua --target ./exits.lua --seed 1
    expect_says "an exit has its node, and a short cause" "$page" \
    ' node n1 .* goes down: exited by itself with status 3 '
fi

finish
