#!/usr/bin/env bash
# What harrow compare concludes. Each case is a conclusion that would be wrong, or a fact that must not be missing.
# Tier: nightly
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
# shellcheck source=tests/table.bash
. "$tree/tests/table.bash"

compare() { # the conclusions are in $said, one on each line
    run compare "$@" --seeds 1..4 --out page
    said=$(jq -r '.conclusions[]' page/compare.json)
}
expect_silent() { if grep -Eq -- "$2" <<<"$said"; then not_ok "$1" "$said"; else ok "$1"; fi; }
values() { awk -F , -v t="$1" -v m="$2" '$3 == t && $6 $7 $8 == m { print $10 }' page/compare.csv; }
# shellcheck disable=SC2317
all() { values "$1" "$2" | awk "!($3) { bad = 1 } END { exit bad || NR != 4 }"; } # TARGET METRIC CONDITION

compare geo-5 --targets raft,epaxos,paxos --time 24 --set min_ops=100
expect_silent "without faults, no target is most available" 'availab|failover'
expect "the first election is no outage" all raft availability "\$1 == 100"
expect "and is not in the tail of the latency" all raft latency_p999 "\$1 < 600"
expect_row "the p99 of a closed loop is not ranked" 'no fault' 'write p99, ms' '^(\([0-9]+\) ){3}.*closed loop'
expect_row "a region that gains nothing shows it" 'whole run, clients in va' 'write p50, ms' '^(8[0-9.]+ < ){2}'
expect_silent "a closed loop without saturation has no highest throughput" 'highest throughput'
expect "only commands are wider than 100 columns" [ -z "$(grep -v '^  harrow ' out.txt | grep -E '^.{101}')" ]

compare leader-kill --targets raft,epaxos --time 12 --set clients=200
expect "availability sees the failover, but not the clients' timeout" all raft availability "\$1 > 90 && \$1 < 98.5"
expect "the longest outage is the failover" [ "$(paste <(values raft longest_outage) <(values raft failover_max) |
    awk '$1 < 900 && $1 - $2 < 50' | wc -l)" -eq 4 ]
served() { values "$1" fault_served_in_time | sort -g | awk 'NR == 3 { printf "%.3g", (a + $1) / 2 } { a = $1 }'; }
expect_row "the table has the medians of the runs" 'kill, leader' 'within 50 ms, %' "^$(served raft) $(served epaxos) <"
expect_row "reads have their own median" 'no fault' 'read p50, ms' '^(1\.9|2\.0)[0-9] < 4\.'
expect_silent "a killed leader refuses connections, so the clients need no timeout" "timeout sets the value"

cat >silent.lua <<'EOF'
return {
  workload = register { clients = 300, rate = 200 },
  nemesis = every { fault = disk.power_loss("leader"), min = 3, max = 5, duration = 2 },
}
EOF
compare silent.lua --targets raft,epaxos --time 12
expect_row "a silent leader makes the timeout the cause of the p99" 'power loss, leader' 'write p99, ms' \
    '^(\([0-9]+\) ){2}.*timeout sets'

compare saturation --targets raft,chain --time 0.4
expect "a closed loop can leave nodes idle" all chain busiest_node "\$1 < 80"
expect_silent "so its throughput and latency are not ranked" ' has the '

echo 'return { workload = register { clients = 10, rate = 270 }, checks = { linearizable() } }' >few.lua
compare few.lua --targets raft,raft:latency=0.01 --time 6
expect_says "a wait for harrow's own clients is named" "$said" "too few were free"
expect_silent "and decides no winner" ' has the '

compare calm --targets raft,epaxos --time 2 --set rate=0
expect "requests before the first boot cause no outage" all epaxos availability "\$1 == 100"
expect_says "a difference from the paper is named" "$said" '^Unlike its paper, epaxos syncs twice'

sed 's/disk.power_loss("leader")/process.kill("follower")/' silent.lua >follower.lua
compare follower.lua --targets raft,chain --time 20
expect_says "a chain waits for its followers" "$said" '^raft has the lowest longest outage \(kill, follower'
expect_silent "that is blamed neither on the clients nor on a new leader" 'too few were free|lowest failover'

both=(compare calm --targets "raft,epaxos" --time 7 --seeds 1..4)
run "${both[@]}" --out whole
for shard in 1 2; do run "${both[@]}" --shard $shard/2 --out shards; done
run merge shards --out merged
expect "merged shards show where the time went" grep -q 'Where the time went' merged/compare.html
expect "and have the same conclusions" \
    [ "$(jq .conclusions merged/compare.json)" = "$(jq .conclusions whole/compare.json)" ]

compare hot-key --targets raft,paxos --time 12
expect_silent "a fixed rate has no highest throughput" 'highest throughput'
expect "a cas that does not match is answered" all paxos unanswered "\$1 == 0"

compare leader-kill --targets raft,raft:election_timeout=1 --time 12 --set rate=50 --set clients=200
expect_row "settings that differ are named where they decide" 'kill, leader' 'failover, ms' \
    'election_timeout is 0.3 s for raft, 1 s for raft:'

# Clients with a short timeout notice the new leader at once, so they show whether the failover from tries is right.
for protocol in $(protocols); do
    compare leader-kill --targets "$protocol,$protocol:try_timeout=0.04" --time 8 --set rate=100
    expect "the failover of $protocol does not depend on the clients' timeout" [ "$(paste \
        <(values "$protocol" failover_median | sort -n) \
        <(values "$protocol:try_timeout=0.04" failover_median | sort -n) |
        awk 'NR == 2 { print ($1 - $2 < 150 && $2 - $1 < 150) }')" = 1 ]
done

if command -v etcd >/dev/null; then
    run compare calm --targets raft,etcd --seeds 1..1 --time 1 --set nodes=3 --set min_ops=1 --json
    expect_says "etcd's own election timeout is named" "$out" 'election_timeout is 0.3 s for raft, 1 s for etcd'
    expect_says "and that its messages are counted differently" "$out" 'runs etcd as whole programs'
else
    skip "etcd's own election timeout is named: etcd is not installed"
fi

for target in raft epaxos; do run run leader-kill --target $target --seed 1 --time 9; done
mapfile -t ids < <(basename -a store/leader-kill-*)
run report --latency "${ids[@]}"
expect "a latency report puts its runs on one axis" \
    [ "$(grep -c 'title "run [12] on \(raft\|epaxos\)"' "store/${ids[0]}/latency/runs_percentiles.gp")" -eq 2 ]
expect_same "and saves a plot of each run and kind of operation" "$(cd "store/${ids[0]}/latency" && echo *.gp)" \
    "$(echo run{1,2}_{{0..3},heat,percentiles,throughput}.gp runs_{p99,percentiles}.gp)"
if command -v sqlite3 >/dev/null; then
    run run silent.lua --seed 1 --time 9 --no-report
    expect "a stored run has its tries" [ "$(sqlite3 store/harrow.db "SELECT DISTINCT outcome FROM tries ORDER BY 1" |
        xargs)" = "answered refused session timeout unknown" ]
    sqlite3 store/harrow.db 'DROP TABLE tries'
    run report --latency "${ids[@]}"
    expect_status "a store without tries still opens" 0
else
    skip "a stored run has its tries: sqlite3 is not installed"
fi
finish
