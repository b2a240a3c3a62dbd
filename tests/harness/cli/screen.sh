#!/usr/bin/env bash
# Outside CI, the results of runs fit a screen of 30 lines and 120 columns even in a pipe. Tables are as long as they
# need to be. Errors suggest the nearest name.
# Tier: nightly
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
# shellcheck source=tests/table.bash
. "$tree/tests/table.bash"
unset CI

expect_one_screen() { # WHAT STATUS ARGUMENTS...
    run "${@:3}"
    expect_status "$1 has its status" "$2"
    expect "$1 fits 30 lines" between "$(wc -l <out.txt)" 3 30
    expect_none "$1 fits 120 columns" "$(grep -vE '^(why|replay) | harrow ' out.txt | grep -E '.{121}' || true)"
}

stale=(stale-reads --seed 1 --time 10 --mutant raft/leader-reads-locally --no-invariants --out elsewhere)
expect_one_screen "a violation" 1 run "${stale[@]}"
expect_said "it names the valid checks, and keeps the offending operations" 1 '^  valid: recovers, load, faults$' \
    '^ +[0-9.]+ .* write .* ok$' 'more lines; --verbose prints all'
expect_same "it gives the reason once" "$(grep -c 'had been written' out.txt)" 1
read -ra next < <(sed -n 's/^next  *harrow \(.*\)  #.*/\1/p' out.txt)
expect_one_screen "the next command" 0 "${next[@]}"
shown=$(grep -cE '^(=>|  ) +[0-9.]+ s  ' out.txt)
more=$(sed -n 's/.* have \([0-9]*\) more steps.*/\1/p' out.txt)
expect_same "it counts the steps that it leaves out" $((shown + more)) "$(jq '.steps | length' elsewhere/*/expl*.json)"

run run "${stale[@]}" --verbose
expect_said "--verbose prints the whole result" 1 '^  recovers +valid' 'No other operation can follow'
CI=true run run "${stale[@]}"
expect_said "and so does a job of CI" 1 '^  recovers +valid' 'No other operation can follow'

cat >never.lua <<'END'
return { nodes = 3, time = 1, min_ops = 1, workload = register {},
  checks = { check("never", function() return false, "it always fails" end) } }
END
run run never.lua --world local --no-report
expect_said "a run in real time fails" 1 '^why .*it always fails'
expect_none "but suggests no explain, which needs simulated time" "$(grep '^next' out.txt || true)"

expect_one_screen "an unknown run" 2 run calm --seed 1 --time 10 --set latency=0.05 --no-report
expect_said "it lists each check that is not valid" 2 '^  latency +unknown' '^  success +unknown' '^  load +unknown'
expect_one_screen "a valid run" 0 run calm --seed 1 --time 10 --no-report
expect_says "it cuts no caveat" "$(tr -s ' \n' ' ' <out.txt)" 'latency valid .* left out: [0-9]+ operations \(the start'

cat >faults.lua <<'END'
return {
  nodes = 5, time = 16, min_ops = 100, client = { try_timeout = 0.1 },
  workload = register { keys = 4, clients = 100, rate = 50 },
  nemesis = function(cluster)
    sleep(2)
    for _, fault in ipairs { partition.isolate("leader"), process.kill("leader"), process.pause("leader") } do
      cluster:during(fault, 2)
      sleep(2)
    end
  end,
  checks = { linearizable(), majority_serves { within = 1.5 } },
}
END
run run faults.lua --seed 1 --no-report
run report --latency last
expect "faults are named above the charts" grep -q 'class="fault-name"[^>]* y="-5"' store/faults-*/latency/*.html
expect_one_screen "an outage" 1 run faults.lua --seed 1 --set election_timeout=2 --no-report
run compare faults.lua --targets raft:election_timeout=2,epaxos --seeds 1..2
expect_said "a missed limit has its count and one run" 1 'missed in 2 of 2 runs of raft:' '^The first run that did not'
run compare faults.lua --targets raft,epaxos --seeds 1..3 --time 1
expect_said "an unfair comparison shows one run of each target" 1 'raft, seed 1: unknown' '^  and 4 more runs'
run compare leader-kill --targets raft,epaxos --seeds 1..2 --set clients=10
expect_said "the next command has enough seeds" 0 'takes 4 seeds' '^Too few clients\. .*Run again with:$' \
    '^  harrow compare .* --seeds 1..4 --set clients='

run hunt calm --seeds 1..2 --time 10
expect_said "a hunt without faults says so" 0 '^note     no run had a fault'
run hunt faults.lua --seeds 1..2
expect_none "a hunt with faults does not" "$(grep 'no run had a fault' out.txt || true)"
cat >slow.lua <<'END'
return { nodes = 3, time = 10, min_ops = 100, cluster = { sync = 0.03 },
  workload = register { clients = 2, rate = 100 }, checks = { latency { p99 = 0.01 } } }
END
run run slow.lua --seed 1
run report --latency last
expect_said "a missed limit counts even with too few clients" 0 'are worthless' 'FAIL was missed anyway' '^FAIL '
run run slow.lua --seed 1 --set clients=100
expect_said "and more clients miss it, too" 1 '^why .*latency'

expect_refused "a misspelt scenario" 'did you mean leader-kill\?' run leader-kil
expect_refused "also in a list" 'did you mean leader-kill\?' scenarios leader-kil
expect_refused "a misspelt protocol" 'did you mean raft\?' compare calm --targets rafft,zab
expect_refused "a misspelt shipped target" 'did you mean etcd\?' run calm --target etdc
for command in run test 'hunt --seeds 1..9'; do
    # shellcheck disable=SC2086 # the command has options
    expect_refused "$command: a misspelt mutant" 'mean raft/forget-vote\?' $command calm --mutant raft/forget-vot
    expect_same "$command: it is reported once" "$(cat out.txt err.txt | grep -c 'no mutant')" 1
done
finish
