#!/usr/bin/env bash
# --shard divides a hunt, a suite and a comparison, and a killed shard resumes. Slurm and Kubernetes are represented by
# their variables.
#
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"
unset "${!SLURM_@}" JOB_COMPLETION_INDEX

echo 'return { nodes = 3, time = 2, min_ops = 1, workload = register { rate = 20 },
  checks = { check("planted", function(h) sometimes("checked", true) return SEED_IS_GOOD end) } }' >template
sed 's/SEED_IS_GOOD/true/' template >good.lua
sed 's/SEED_IS_GOOD/false/' template >bad.lua
indices() { sed -nE 's/^\{"index":([0-9]+),.*\}$/\1/p' "$@" | sort -n | paste -sd ' '; }
results() { grep -Ev 'wall_seconds|per_minute' out.txt | sed 's|"page": "[a-z]*/|"page": "|'; } # without --out

for i in 1 2 3; do run hunt good.lua --seeds 1..10 --shard $i/3 --out parts; done
expect_status "a shard without failures is valid" 0
expect "it runs every third seed" [ "$(indices parts/shard-3-of-3/shard.jsonl)" = "2 5 8" ]
expect "the shards run each seed once" [ "$(indices parts/*/shard.jsonl)" = "$(seq -s ' ' 0 9)" ]
run hunt good.lua --for 0.2 --shard 2/4 --out timed -j 1 --json
expect_says "without --seeds, all shards count from seed 1" "$(indices timed/*/shard.jsonl)" '^(1|1 5.*|)$'
before=$(field seeds_run <out.txt)
run hunt good.lua --for 0.2 --shard 2/4 --out timed --json
expect "the time of earlier starts counts for --for" [ "$(field seeds_run <out.txt)" = "$before" ]
run hunt bad.lua --seeds 1..100 --shard 2/4 --out bad --no-shrink --no-report -j 1
run hunt bad.lua --seeds 1..100 --shard 2/4 --out bad --no-shrink --no-report -j 1
expect_status "a shard that has failed fails again" 1
expect "and runs no more seeds" [ "$(indices bad/*/shard.jsonl)" = 1 ]

hunt=(hunt good.lua --seeds 1..3000 --shard 1/2 -j 1 --json)
record=killed/shard-1-of-2/shard.jsonl
# shellcheck disable=SC2317
start_and_stop() { # fails if the hunt has ended before this shell could stop it
    rm -rf killed
    "$harrow" "${hunt[@]}" --out killed &
    pid=$!
    await grep -q '"index":4,' "$record"
    kill -STOP "$pid" # its worker blocks when the pipe is full
    ! grep -q '"index":2000,' "$record" || { kill -9 "$pid"; wait "$pid"; false; }
}
await start_and_stop
expect_refused "a shard does not run twice at once" 'already running' "${hunt[@]}" --out killed
{ kill -9 "$pid" && wait "$pid"; } 2>/dev/null || true
expect "kill -9 leaves an unfinished record" [ "$(grep -c '"complete"' "$record")" = 0 ]
printf '{"index":2998,"ops":' >>"$record"
run "${hunt[@]}" --out killed
expect_says "the same command resumes it" "$err" '^resumed +[0-9]+ runs'
expect "and each seed has run once, despite a cut line" [ "$(indices "$record")" = "$(seq -s ' ' 0 2 2998)" ]
resumed=$(results)
run "${hunt[@]}" --out whole
expect "the result is that of a shard that was not killed" [ "$resumed" = "$(results)" ]

cp good.lua other.lua
for i in 1 2; do run test good.lua other.lua --seeds 5..7 --shard $i/2 --out suite; done
expect_status "a shard of a suite is valid" 0
expect "the shards run each seed of each test once" \
    [ "$(indices suite/*/shard.jsonl)" = "0 1 2 4294967296 4294967297 4294967298" ]
sed -i '3,$d' suite/shard-2-of-2/shard.jsonl
run test good.lua other.lua --seeds 5..7 --shard 2/2 --out suite
expect_says "a suite resumes" "$err $out" 'resumed +1 run '
expect_says "and counts the earlier runs" "$out" '^3 runs of 2 tests'
run test bad.lua --shard 2/2 --out failing
expect_status "a failure fails its shard" 1

compare=(compare good.lua --targets "raft,raft:nodes=5" --seeds 1..3 --shard 1/2 --out compared)
run "${compare[@]}"
expect_status "a shard of a comparison is valid" 0
sed -i '3,$d' compared/*/shard.jsonl
run "${compare[@]}"
expect_says "a comparison resumes" "$err" 'resumed +1 run '
expect "a shard has all targets of its seeds" [ "$(indices compared/*/shard.jsonl)" = "0 1 4 5" ]
record=compared/shard-1-of-2/shard.jsonl
sed -i '2s/"latencies_count":[0-9]*/"latencies_count":99999/' $record
run "${compare[@]}"
expect_says "a run with damaged figures is repeated" "$err" 'resumed +3 runs '
sed -i '1s/"format":2/"format":3/' $record
expect_refused "a record of another format is not resumed" 'another format' "${compare[@]}"
expect_refused "nor merged" 'another format' merge compared --out merged

small=(hunt good.lua --seeds 1..10 --out auto --shard)
SLURM_ARRAY_TASK_ID=2 SLURM_ARRAY_TASK_MIN=0 SLURM_ARRAY_TASK_MAX=7 SLURM_ARRAY_TASK_COUNT=8 run "${small[@]}" auto
expect_says "--array=0-7" "$out" '^shard +3/8 '
export SLURM_ARRAY_TASK_ID=7 SLURM_ARRAY_TASK_MIN=1 SLURM_ARRAY_TASK_MAX=7 SLURM_ARRAY_TASK_COUNT=4
SLURM_ARRAY_TASK_STEP=2 run "${small[@]}" auto
expect_says "--array=1-7:2" "$out" '^shard +4/4 '
expect_refused "an array with gaps is refused" 'without gaps' "${small[@]}" auto
run "${small[@]}" auto/9
expect_says "auto/N takes a Slurm task's id" "$out" '^shard +7/9 '
run hunt good.lua --seeds 1..4 --json
expect "without --shard, the variables mean nothing" [ "$(field seeds_run <out.txt)" = 4 ]
JOB_COMPLETION_INDEX=0 expect_refused "two schedulers are refused" 'both are set' "${small[@]}" auto/8
unset "${!SLURM_@}"
JOB_COMPLETION_INDEX=0 run "${small[@]}" auto/5
expect_says "Kubernetes counts from 0" "$out" '^shard +1/5 '
JOB_COMPLETION_INDEX=0 expect_refused "and needs the count" 'auto/N' "${small[@]}" auto
JOB_COMPLETION_INDEX=5 expect_refused "which the index must fit" 'no shard 6' "${small[@]}" auto/5
JOB_COMPLETION_INDEX=x expect_refused "a bad variable is named" 'INDEX is "x"' "${small[@]}" auto/5
expect_refused "auto needs a scheduler" 'neither is set' "${small[@]}" auto
for text in 0/4 5/4 1/0 2 2/ /2 -1/2 1/2/3 1/100001 automatic auto/0 1/99999999999999999999; do
    expect_refused "--shard $text is refused" '--shard' "${small[@]}" $text
done
expect_refused "another command does not resume a record" 'another command' \
    hunt good.lua --seeds 1..11 --shard 1/3 --out parts
echo '-- changed' >>good.lua
expect_refused "nor does a changed scenario" 'another version' hunt good.lua --seeds 1..10 --shard 1/3 --out parts
echo nonsense >parts/shard-1-of-3/shard.jsonl
expect_refused "a file that is no record is refused" 'cannot read' hunt good.lua --seeds 1..10 --shard 1/3 --out parts
expect_refused "so is a bad folder" 'cannot write' hunt good.lua --seeds 1..10 --shard 1/3 --out good.lua
expect_refused "a shard has no baseline" '--baseline' test good.lua --shard 1/2 --baseline b.json
expect_refused "and no figures" 'merge' compare good.lua --shard 1/2 --csv
finish
