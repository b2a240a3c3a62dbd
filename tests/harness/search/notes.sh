#!/usr/bin/env bash
# Each command takes the notes of its runs to each of its outputs. test_notes.c tries every row of the table.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

json() { jq -r "$1" out.txt; }

cat >s.lua <<'END'
return { nodes = 4, time = 3, min_ops = 1, workload = register { rate = 50 }, checks = { latency { p99 = 100 } },
  nemesis = function(c) sleep(1) c:during(process.pause(1), 0.5) end }
END
cp s.lua t.lua
texts=('no check looked at the values' 'cannot exceed a limit of 100 seconds' 'a majority of 4 nodes')
ids='check/no-values check/unreachable-limit scenario/cluster-size'

has_each_once() { # WHAT FILE
    local text counts=''
    for text in "${texts[@]}"; do counts+=$(tr -s ' \n' ' ' <"$2" | grep -o "$text" | wc -l); done
    expect_same "$1 has each note once" "$counts" 111
}
has_each() { # WHAT FILE
    local text
    for text in "${texts[@]}"; do expect "$1 has: $text" grep -q "$text" "$2"; done
}
has_in_json() { # RUNS ARGUMENTS...
    run "${@:2}" --json
    expect_same "the JSON of $2 has the ids" "$(json '[.notes[].id] | sort | join(" ")')" "$ids"
    expect_same "and the number of runs" "$(json '[.notes[].runs] | unique | tostring')" "[$1]"
}

has_in_json null run s.lua --seed 1
has_each "the page of a run" "$(json .report)"
run run s.lua --seed 1
has_each "run" out.txt

has_in_json 6 test s.lua t.lua
GITHUB_ACTIONS=true run test s.lua t.lua --junit test.xml --summary summary.md --out suite
expect_said "a suite names the tests" 0 '^note .*values.*\(6 runs of s.lua and t.lua; first seed 1\)'
expect_says "an annotation has the id" "$out" '^::warning title=check/no-values::'
grep -v '^::' out.txt >terminal.txt
for file in terminal.txt test.xml summary.md; do has_each_once "$file of a suite" $file; done
has_each "the index" suite/index.html

has_in_json 5 hunt s.lua --seeds 1..5
run hunt s.lua --seeds 1..5 --out suite
for file in out.txt suite/hunt.html; do has_each_once "$file of a hunt" $file; done
for shard in 1 2; do run hunt s.lua --seeds 1..5 --shard $shard/2 --out shards; done
run merge shards --junit hunt.xml --out merged
for file in out.txt hunt.xml; do has_each_once "$file of a merge" $file; done

has_in_json 4 compare s.lua --targets raft,multipaxos --seeds 1..2
run compare s.lua --targets raft,multipaxos --seeds 1..2 --out compared
for file in out.txt compared/compare.html; do has_each_once "$file of a comparison" $file; done
run compare s.lua --targets raft --sweep nodes=3,4 --seeds 1..2 --out swept
for file in out.txt swept/compare.html; do has_each_once "$file of a sweep" $file; done
expect_run "a sweep names the points" 0 'runs of raft at nodes=4;'

run hunt --seeds 1..20 --set nodes=4 --json
expect_none "a generated scenario gets no advice" "$(json '.notes[] | select(.id == "scenario/cluster-size") | .id')"

run run leader-kill --seed 1 --mutant raft/leader-reads-locally
expect_said "the checks after a violation take one line" 1 '^the run stopped at the violation, so [0-9] other checks'
expect_none "without advice" "$(grep -E 'longer --time|plots are missing' out.txt || true)"
finish
