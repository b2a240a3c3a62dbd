#!/usr/bin/env bash
# harrow compare end to end: the same figures run by run and for any number of workers, sums that add up between table,
# CSV and JSON, a warning for runs that are not valid, and the message for each mistake. HARROW names the program.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
# shellcheck source=tests/table.bash
. "$tree/tests/table.bash"

cat >cut.lua <<'LUA'
return {
  doc = "A node is cut off for a second.",
  nodes = 3,
  time = 6,
  min_ops = 10,
  workload = register { keys = 2, clients = 4, rate = 50 },
  nemesis = function(cluster)
    sleep(2)
    cluster:isolate(cluster:random_node())
    sleep(1)
    cluster:heal()
    sleep(60)
  end,
  checks = { linearizable() },
}
LUA
two=(cut.lua --targets 'raft,epaxos' --seeds 3..4)

run compare "${two[@]}" -j 1 --out one --verbose
expect "a comparison of valid runs ends with 0" [ "$status" -eq 0 ]
expect "its table has a column per target" says "$out" '^ +raft +epaxos$'
expect "its table counts the runs" says "$out" '^All 4 runs are valid'
expect "its table has figures" says "$out" '^committed, ops/s +[0-9.]+'
expect "only commands are wider than 100 columns" [ -z "$(grep -v '^  harrow ' out.txt | grep -E '^.{101}')" ]
expect "it says where the page is" says "$out" '^page +one/compare.html$'
first=$(grep -v '^CPU time\|^page' out.txt)
run compare "${two[@]}" -j 2 --out two --verbose
expect "another number of workers gives the same table" [ "$first" = "$(grep -v '^CPU time\|^page' out.txt)" ]
steady() { grep -v ',cpu_per_op,' "$1/compare.csv"; }
expect "and the same CSV, but for CPU time" cmp -s <(steady one) <(steady two)
run compare "${two[@]}" --csv
expect "--csv prints what the folder gets" cmp -s <(steady one) <(grep -v ',cpu_per_op,' out.txt)
expect "--csv has nothing else on standard output" [ "$(head -n 1 out.txt | cut -d, -f3-4)" = target,seed ]

run compare "${two[@]}" --warmup 3.5 --csv
expect "a warm-up is mentioned" says "$err" 'excluding the first 3\.5 s$'
expect "and changes the figures, but not the runs" [ "$(grep -c ',failover_median,' out.txt)" -eq 0 ]
expect_refused "a warm-up as long as the run is refused" 'nothing to measure, .* lasts only 6 s' \
    compare "${two[@]}" --warmup 6

if command -v python3 >/dev/null; then
    # shellcheck disable=SC2317
    adds_up() {
        python3 - "$1" <<'PY'
import csv, json, statistics, sys
folder = sys.argv[1]
root = json.load(open(folder + "/compare.json"))
rows = list(csv.DictReader(open(folder + "/compare.csv")))
assert root["all_valid"] and root["seeds"] == [3, 4] and [t["name"] for t in root["targets"]] == ["raft", "epaxos"]
checked = 0
for target in root["targets"]:
    assert target["verdicts"] == {"valid": 2, "invalid": 0, "unknown": 0, "none": 0}
    for run in target["runs"]:
        figures = {(f["metric"], f["operation"], f["region"]): f["value"] for f in run["figures"]}
        measured = run["main_seconds"] - run["warmup_seconds"]
        due_in_start = run["committed"] - figures["throughput", None, None] * measured
        assert abs(due_in_start - round(due_in_start)) < 1e-4 and 0 <= round(due_in_start) <= 3
        assert figures["messages_per_op", None, None] > 1 and figures["syncs_per_op", None, None] > 0
        assert ("fast_path", None, None) in figures or target["name"] == "raft"
        assert [f["start_ms"] for f in run["faults"]] == [2000] and run["faults"][0]["failover_ms"] > 0
        ranks = [figures["latency_p%s" % p, "write", None] for p in ("50", "99", "999")]
        assert ranks == sorted(ranks)
    for f in target["figures"]:
        values = [float(r["value"]) for r in rows
                  if r["target"] == target["name"] and r["metric"] == f["metric"]
                  and r["operation"] == (f["operation"] or "") and r["region"] == (f["region"] or "")
                  and r["fault"] == f.get("fault", "")]
        assert len(values) == f["runs"]
        if not values:
            continue
        for name, value in ("median", statistics.median(values)), ("min", min(values)), ("max", max(values)):
            assert abs(f[name] - value) <= 1e-6 * max(1, abs(value)), (f, values)
        checked += 1
assert checked >= 30, checked
PY
    }
    expect "JSON and CSV add up" adds_up one
    run compare calm --targets raft,epaxos --seeds 1 --time 2 --set rate=0 --set clients=2 --json
    expect_same "without a rate to cap it, the throughput is exactly what was committed" "$(jq -c '[.targets[].runs[] |
        (.figures[] | select(.metric == "throughput").value) - .committed / (.main_seconds - .warmup_seconds) |
        fabs < 1e-6]' out.txt)" '[true,true]'
    run compare "${two[@]}" --json
    expect "--json prints what the folder gets" python3 -c '
import json, sys
def steady(root):
    for t in root["targets"]:
        for o in [t] + t["runs"]:
            o["figures"] = [f for f in o["figures"] if f["metric"] != "cpu_per_op"]
    return root
sys.exit(steady(json.load(open("out.txt"))) != steady(json.load(open("one/compare.json"))))'
else
    skip "JSON and CSV add up: there is no python3"
fi

if command -v gnuplot >/dev/null; then
    expect "the plots are saved" [ "$(grep -l '</svg>' one/compare_*.svg | wc -l)" -eq 6 ]
fi
mkdir nothing
PATH=$temporary/nothing run compare "${two[@]}" --out three
expect "without gnuplot a comparison is as valid" [ "$status" -eq 0 ]
expect "the page has all its charts" [ "$(grep -o '<svg [^>]*class="plot"' three/compare.html | wc -l)" -eq 6 ]
expect "and a note says what is missing" says "$out" '^note .*gnuplot is not installed'

run compare cut.lua --targets raft,raft/commit-old-term --seeds 3..3
expect "a mutant is a target" [ "$status" -eq 0 ]
run compare cut.lua --targets raft,epaxos --seeds 3..3 --set min_ops=100000
expect "runs that are not valid end with 1" [ "$status" -eq 1 ]
expect "a warning says so" says "$out" '^NOT A FAIR COMPARISON: 2 of 2 runs are not valid'
expect "and how to run them again" says "$out" 'harrow run cut.lua --target epaxos --seed 3 --set min_ops=100000'

run compare cut.lua --seeds 3
expect "without targets it compares the bundled protocols" says "$out" '^ +raft +multipaxos +paxos +epaxos'
run compare cut.lua --target raft,epaxos --seeds 3..4 --verbose
expect "--target says the same as --targets" [ "$first" = "$(grep -v '^CPU time\|^page' out.txt)" ]
expect_refused "a single target is refused" 'at least two targets' compare cut.lua --targets raft
expect_refused "a target twice is refused" 'raft twice' compare cut.lua --targets raft,raft
expect_refused "an empty name is refused" 'empty name' compare cut.lua --targets raft,
expect_refused "an unknown target is refused, with a suggestion" 'no target.*mean epaxos' \
    compare cut.lua --targets raft,epaxo
expect_refused "an unknown mutant is refused" 'no mutant "raft/nothing"' \
    compare cut.lua --targets raft,raft/nothing
expect_refused "a bad scenario is refused" 'no-such' compare no-such --targets raft,epaxos
expect_refused "a bad setting is refused" 'nothing' compare cut.lua --targets raft,epaxos --set nothing=1
run compare leader-kill --targets raft,raft:reads=lease,epaxos --seeds 1..4 --time 12 --set clients=100
expect_row "settings are compared like targets" 'no fault' 'read p50, ms' '^[0-9.]+ 1\.0[0-9] < [0-9.]+ .*under a lease'
expect_row "the shortest outage is marked" 'kill, leader' 'longest outage, ms' '^3[0-9]{2} 3[0-9]{2} 0 <'
expect_row "the client's timeout does not dominate failover" 'kill, leader' 'failover, ms' '^([345][0-9]{2} ){2}'
expect_row "without a leader, it is only a wait" 'kill, leader' 'failover, ms' 'No node of epaxos reports that it leads'
run compare cut.lua --targets raft,raft:message_bytes=16000 --seeds 1..4
expect "noise is called noise" says "$(unwrapped)" '^[^<]*No row has a clear winner'
expect_refused "too many runs are refused" 'at most' compare cut.lua --targets raft,epaxos --seeds 1..1000000
expect_refused "JSON and CSV at once are refused" 'one of them' compare "${two[@]}" --json --csv
touch file
expect_refused "a folder that cannot be created is refused before the runs" 'cannot create the directory file/x' \
    compare "${two[@]}" --out file/x
expect_refused "a file as --out is refused" 'cannot write file' compare "${two[@]}" --out file
mkdir full
if unshare --user --map-root-user --mount true 2>/dev/null; then
    capture unshare --user --map-root-user --mount sh -c 'mount -t tmpfs -o size=8k none full && exec "$@"' sh \
        "$harrow" compare "${two[@]}" --out full
    expect "a full disk is reported after the figures" says "$out" '^  write p50, ms'
    expect "with the file and the reason" says "$err" 'cannot write full/compare\.[a-z]+: No space left'
    expect "and ends with 255" [ "$status" -eq 255 ]
else
    skip "a full disk: no namespaces here"
fi
finish
