#!/usr/bin/env bash
# harrow check RUN repeats the run's own checks, and says what it could not repeat.
# Tier: check
samples=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../samples" && pwd)
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

cat >stale.lua <<'END'
return { nodes = 3, time = 5, min_ops = 1, cluster = { reads = "local" }, client = { pinned = true },
  workload = append { rate = 60 },
  nemesis = function(cluster) sleep(1) cluster:during(partition.one("leader"), 3) end,
  checks = { check("list-append", { consistency = "serializable" }), new_leader {} } }
END
run run stale.lua --seed 1 --json
expect_status "stale reads are serializable" 0
id=$(jq -r .run out.txt)
rm stale.lua
expect_same_again "the results are those of the run"
expect_status "and so is the status" 0
expect_same "the JSON names the scenario's check" "$(jq -c '[.model, .check, .format, .not_repeated]' out.txt)" \
    '["list-append","list-append","store",null]'
expect_same "a result has its measurement" \
    "$(jq '.checks[] | select(.name == "new_leader").measured | 0 < .least and .greatest < .limit' out.txt)" true
run check last --model append
expect_status "--model applies only that model" 1
run check last --consistency strict-serializable
expect_status "and so does --consistency" 1
run check last --memory 1K
expect_status "the limits apply to the run's checks" 2
cp -r "store/$id" copy
run check copy --out nowhere
expect_said "a run directory needs no store" 0 '^valid .*list-append, new_leader'
truncate -s 100 copy/facts.json.gz
run check copy
expect_said "with damaged facts, the scenario's checks of the history run" 0 '^valid +list-append$' \
    'facts.json.gz is damaged; not repeated: new_leader, the checks that harrow adds'

run run backup-restore --seed 1 --set rate=25 --no-report --out restore
run check last --out restore
expect_said "a check in Lua keeps its result" 0 '^note .*in Lua.*: restored$'
rm restore/*/facts.json.gz
run check last --out restore
expect_said "no guessed model replaces it" 2 'restored: a check in Lua cannot be repeated'

store() { # FIELDS
    echo "return { nodes = 3, time = 3, min_ops = 1, workload = register { rate = 20 }, $1 }" >s.lua
    rm -rf store
    run run s.lua --seed 1 --no-report
}
for model in 'linearizable(),' ''; do
    store "checks = { $model success { from = 40 }, success {}, throughput { at_least = 1 }, latency { max = 1e-6 } }"
    run check last -v
    expect_said "checks of one name have numbers and reasons" 1 '^valid .*success #2' '^ +success #1: .'
    rm store/*/facts.json.gz
    run check last
    expect_said "a failure that cannot be repeated is not hidden" 2 '^why +stored: .latency. was invalid'
done
store 'nemesis = function() sleep(2.5) error("oops") end'
run check last
expect_said "nor is an error" 2 '^why +stored: an error ended the run: .*oops'

mkdir old && tar -xzf "$samples/store-3.tar.gz" -C old
run check stale-reads --out old/store
expect_said "a run of an earlier release" 1 '^invalid +linearizable$' 'has no facts.json.gz; not repeated'
finish
