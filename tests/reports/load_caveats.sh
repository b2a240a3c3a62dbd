#!/usr/bin/env bash
# Reports and comparisons say when a latency measures harrow's clients: their timeout, their number, or a closed loop.
# Tier: nightly
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"
# shellcheck source=tests/table.bash
. "$tree/tests/table.bash"

text_of() { sed -n '/<header/,/<\/main>/p' "$1" | sed 's/<[^>]*>/ /g' | tr -s ' \n' ' '; }
count() { grep -o -- "$1" <<<"$2" | wc -l; }
reports() { # ARGUMENTS...: sets $shown, $run_page, $latency_page, and $out to the latency report
    rm -rf store
    run run "$@" --seed 1
    run show last
    shown=$out
    run report --latency last --verbose
    # The table of checks quotes each result in full, with its notes.
    sed '/<section id="checks">/,/<\/section>/{/^<tr>/d}' store/*/report.html >unfolded.html
    run_page=$(text_of unfolded.html)
    sed 's/<summary>more<.summary><p[^>]*>[^<]*//g' store/*/latency/latency.html >unfolded.html
    latency_page=$(text_of unfolded.html)
}

cat >far.lua <<'LUA'
return {
  nodes = 3, time = 60, cluster = { leader = "a" },
  network = { regions = { names = { "a", "b", "c" }, placement = { "a", "b", "c" },
    rtt = { { 0.001, 0.08, 0.08 }, { 0.08, 0.001, 0.08 }, { 0.08, 0.08, 0.001 } } } },
  workload = register { clients = 30, rate = 40, mix = { read = 1, write = 3 } },
  nemesis = function(cluster) sleep(15) cluster:during(partition.region("c"), 40) end,
}
LUA
reports far.lua
# A third of 40 requests a second are due in c, and those of 35 s run out of time.
expect_says "the median of a dead region is a timeout" "$out" \
    '^all in c +\(5[0-9]{3}\) .* (4[0-9]|5[0-3])[0-9]  \['
expect_says "the report says how many clients would do" "$out" 'too few clients. Try --set clients=[23][0-9]{2},'
for place in out shown run_page latency_page; do
    expect_says "$place explains the timeout" "${!place}" 'timeout sets this value'
done
expect_says "a sentence has the gravest mark" "$latency_page" 'The p99.9 is [0-9.]+ s \(with too few clients\)'
expect_same "show has the percentiles of the report" "$(awk '$1 == "write" {print $5, $6, $7}' <<<"$shown")" \
    "$(awk '$1 == "write" && $2 != "in" {print $2, $3, $4}' <<<"$out")"
expect "the plotted p99 counts requests without an answer" \
    between "$(awk 'NF == 3 && $1 > 30 && $1 < 40 {print $3}' store/*/latency.dat | sort -g | tail -1)" 5000 11000
expect_same "a follower is not called the leader, nor a rate a closed loop" \
    "$(count 'the leader)\|closed loop' "$latency_page")" 0

reports leader-isolation --time 20
expect_says "a fault that hit the leader says so" "$latency_page" 'n[1-5] cut off \(the leader\)'
expect_says "the page has the terminal's availability" "$latency_page" \
    " availability $(grep -Po '^Availability: \K[0-9.]+ %' out.txt || echo none)"
expect_says "and its failover" "$latency_page" \
    "failover, median $(grep -Po '^Failover, median: \K.*? m?s' out.txt || echo none)"
extra=$(grep '"invoke"' store/*/history.jsonl | grep -c '"extra_read"' || true)
load=$(($(grep -c '"invoke"' store/*/history.jsonl) - extra))
expect_says "extra reads are counted apart" "$(tr -d , <<<"$run_page")" \
    " operations $load .* also has $extra extra requests"
run show last --ops 100000
expect_same "and marked in a list" "$(count '(extra)' "$out")" "$extra"

reports calm --time 2 --set rate=0
for place in out shown run_page latency_page; do
    expect_same "$place says once that a closed loop hides stalls" "$(count 'hide stalls' "${!place}")" 1
done
run compare calm --targets raft,vr --seeds 1 --time 1 --set rate=0
expect_same "so does a comparison" "$(count 'hide stalls' "$out")" 1

lost=(compare region-loss --targets "raft,epaxos" --seeds 1..4 --time 30 --set region=va --set loss=cut)
run "${lost[@]}" --set clients=12
cut='region cut, leader and 1 follower'
expect_row "too few clients are named, and give no winner" "$cut" 'longest outage, ms' '^[^<]*too few were free'
enough=$(sed -n 's/^  harrow compare .* --set clients=\([0-9]*\).*/\1/p' out.txt)
run "${lost[@]}" --set "clients=$enough" --out enough
expect_row "the number that it advises is enough" "$cut" 'longest outage, ms' '^[0-9]+ 0 <'
run "${lost[@]}" --set clients=4096 --out plenty
# A percentile with * rests on so few operations that any other trace moves it. A few operations also decide the
# mean time in queues, which differs twofold between seeds, so it only has to stay within their range.
expect_none "spare clients change no metric by 10 %" "$(jq -rs 'map([.targets[].figures[]]) | transpose[]
    | select(.[0].metric != "cpu_per_op" and .[0].runs > 0 and (.[0].marks // "" | contains("*") | not))
    | select(.[0].metric != "time_queue" or .[1].median < .[0].min or .[1].median > .[0].max)
    | select((.[0].median - .[1].median | fabs) > 0.1 * .[0].median) | .[0].metric' {enough,plenty}/compare.json)"
run "${lost[@]}" --set min_ops=1 --sweep clients=6,12
expect_says "a sweep says how many would do" "$(unwrapped)" 'About [0-9]+ clients would be enough.*too few were free'
finish
