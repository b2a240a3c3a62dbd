#!/usr/bin/env bash
# Shrinking a run of real programs takes few runs, shows its progress, and shares what it learns with harrow explain.
# The store of the manual loses its buffer when it is killed, so of the six faults, only the kill is needed.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

can "shrinking a run of real programs" programs || finish
for file in store.py store.lua; do
    awk -v file=$file '/^```/ {inside = $2 == file; next} inside' "$tree/docs/guides/your-own-system.md" >$file
done
cat >late.lua <<'END'
return { nodes = 1, time = 12, min_ops = 1, workload = register { clients = 2, rate = 5, keys = 2 },
  nemesis = function(cluster)
    for round = 1, 6 do
      sleep(1.5)
      cluster:during(round == 5 and process.kill(1) or process.pause(1), 0.2)
    end
  end }
END
fail_into() { run run late.lua --target ./store.lua:flush=never --seed 1 --no-report --json --out "$1"; }

fail_into shrunk-first
expect_status "the run fails" 1
original=$(field run <out.txt)
run shrink last --no-report --json --out shrunk-first
expect_json "only the kill and a few operations are left, after few runs" 0 \
    '.faults == 1 and .operations <= 5 and .runs <= 20 and .stopped_early == false'
expect_said "it names the scenario so far, and how to try more" 0 '^so far +[0-9]+ faults? and .* in .*shrunk.lua' \
    'only the likely edits.*--runs'
run run "$(field smallest <out.txt)" --no-report
expect_status "the shrunk scenario fails" 1

run explain "$original" --for 0.001 --json --out shrunk-first
expect_json "without any time, explain knows that the pauses are not needed, and claims nothing of the kill" 0 \
    '[.contrast.faults[] | [.needed, .shrunk]] == [range(4) | ["no", true]] + [["unknown", null]]'
expect_said "it names the fault that is left" 0 'Undecided, .*killed'

run run late.lua --target ./store.lua:flush=never --seed 1 --no-report --out no-time
run shrink last --for 0.001 --json --out no-time
expect_json "a shrink without time presents no result" 0 '.out_of_time and .run == null and .file == null'

# An explanation that rules out all pauses is the first guess, so the first scenario has only the kill.
fail_into explained-first
cp shrunk-first/"$original"/explanation.json explained-first/"$(field run <out.txt)"
run shrink last --runs 1 --no-report --json --out explained-first
expect_json "after explain, one run finds the needed fault" 0 '.faults == 1 and .runs == 1'

saved=shrunk-first/$original/explanation.json
jq '.contrast.passing = 10' "$saved" >better.json && cp better.json "$saved"
run explain "$original" --for 0.001 --out shrunk-first
expect "an explanation without time leaves a better one in place" cmp better.json "$saved"

sed -i 's/^  doc = .*/& slow_start = true,/' store.lua
run hunt late.lua --target ./store.lua:flush=never --seeds 1..1 --no-shrink --out kept
expect_said "a hunt of a slow starter stores its failure" 1 '^report +kept/late-'
expect_none "from the first run, so without a trace" "$(find kept -name trace.txt)"
finish
