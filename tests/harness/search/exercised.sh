#!/usr/bin/env bash
# A suite asks that some seed exercises each check, not that every seed does.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

scenario() { # file, fields; `heads` depends on the seed
    cat >"$1" <<END
local heads = chance(0.5)
local function exercised_if(name, condition)
  return check(name, function(h) h:judged(condition and 1 or 0) return true end)
end
return { nodes = 3, time = 2, min_ops = 1, workload = register { rate = 20 }, $2 }
END
}
case_of() { grep -A 4 -F "name=\"$1\"" junit.xml | sed '/<\/testcase>/q' | tr '\n' ' '; }
counts() { jq -c '.scenarios[] | {verdict, unknown, not_exercised, exercised}' out.txt; }
shards() { for i in 1 2; do run test "$1.lua" --seeds 1..8 --shard $i/2 --out "$1"; done; }

scenario some.lua 'checks = { exercised_if("rare", heads) }'
heads=0 tails=0
for seed in {1..8}; do
    run run some.lua --seed "$seed" --no-report
    heads=$((heads + (status == 0))) tails=$((tails + (status == 2)))
done
expect "single runs are valid or unknown" [ $((heads && tails && heads + tails == 8)) = 1 ]
row="$heads held, $tails not exercised"
run test some.lua --seeds 1..8 --junit junit.xml --summary summary.md --out results
expect_said "their suite passes, and says how many seeds exercised the check" 0 "^ +rare +$row\$"
expect_none "it lists no seed as a failure" "$(grep -E 'seed [0-9]|more seed' out.txt || true)"
expect "JUnit has the count" grep -q "exercised .rare. in $heads of 8 seeds" junit.xml
for file in summary.md results/index.html; do
    expect_says "and so has $file" "$(sed 's/<[^>]*>//g' $file)" "rare$row"
done
index_text() { sed -E 's|</?code>|`|g' results/index.html; }
expect "all JUnit cases pass" grep -q 'failures="0" errors="0".*skipped="0"' junit.xml
run test some.lua --seeds 1..8 --json
expect_says "JSON has the counts" "$(counts)" \
    "\"valid\",\"unknown\":$tails,\"not_exercised\":$tails,.*\"rare\",\"seeds\":$heads.*\"recovers\",\"seeds\":8"
whole=$(counts)
shards some
shards some
expect_said "a resumed shard passes" 0 '^resumed +4 runs'
run merge some --out merged --json
expect_same "merged shards count as one suite does" "$(counts)" "$whole"

scenario apart.lua 'checks = { exercised_if("one", heads), exercised_if("other", not heads) }'
run test apart.lua --seeds 1..8
expect_said "no seed needs to exercise all checks" 0 "one +$heads held" "other +$tails held"
run test apart.lua --for 600 --seeds 1..8 --junit junit.xml
expect "nor with --for" grep -q 'errors="0".*skipped="0"' junit.xml

scenario twice.lua 'checks = { exercised_if("rare", true), exercised_if("rare", false) }'
never='no seed exercised .rare #2.;'
run test twice.lua --junit junit.xml --out results
expect_said "a check that is listed twice must be exercised twice" 2 "$never" 'seed 1: rare: nothing could be checked'
expect_says "JUnit names it" "$(case_of 'twice.lua exercised')" "<error .*$never"
expect_says "so does the index" "$(index_text)" "$never"
expect_none "it shows no backticks" "$(grep -o 'exercised `' results/index.html)"
run test twice.lua some.lua --seeds 1..8 --max-unknown 50 --junit junit.xml
expect_said "--max-unknown counts only the runs of that scenario" 0 "$never" 'unknown: 8 of 16 runs'
expect "and JUnit has no error then" grep -q 'errors="0"' junit.xml
run test twice.lua some.lua --seeds 1..8 --max-unknown 49
expect_status "it allows no more" 2
shards twice
expect_said "a shard leaves the question to the merge" 0 '^ +rare +4 not exercised$'
run merge twice --out merged
expect_said "which names the check" 2 "$never"
sed -i 's/"detail":/"lost":/' twice/*/shard.jsonl
run merge twice --out merged
expect_said "records without the counts do not pass" 2 'damaged: '

scenario mixed.lua 'checks = { exercised_if("rare", heads), check("vague", function() return heads or nil, "?" end) }'
run test mixed.lua --seeds 1..8
expect_said "an undecided run fails a suite, even if it also lacks evidence" 2 "$tails undecided" 'seed [0-9]: vague'

scenario both.lua 'checks = { exercised_if("rare", false), check("vague", function() return heads or nil, "?" end) }'
run hunt both.lua --seeds 1..8 --out results --json
expect_run "a hunt tells the two kinds apart" 2 \
    "rare +8 not exercised .*\($heads seeds\).* vague +$tails undecided, $heads held .*\($tails seeds\)"
expect_same "in JSON, too" "8 $heads $tails" \
    "$(jq '.seeds_unknown, .seeds_not_exercised, .undecided_reasons[].count' out.txt | xargs)"
expect "and on its page" grep -zq "rare.*8 not exercised.*vague.*$tails undecided" results/hunt.html

scenario drawn.lua 'time = 8, client = { pinned = "side" }, workload = register { clients = 12, rate = 30 },
  nemesis = every { times = 1, min = 1, max = 2, duration = 4, fault = function()
    return choose { process.kill("random"), partition.isolate("random"), process.pause("random") }
  end },
  checks = { linearizable(), minority_refuses {}, new_leader { within = 2 } }'
run test drawn.lua --seeds 1..20
expect_said "Raft passes although most seeds draw another fault than a check needs" 0 \
    'minority_refuses +1?[0-9] held' '^ +kill +1?[0-9] +1?[0-9]$'
scenario idle.lua 'nemesis = every { min = 0.5, max = 0.6, duration = 0.2, fault = function()
    return choose { process.pause("follower"), disk.read_error("follower") }
  end }'
run test idle.lua --seeds 1..8
expect_said "a kind of fault that never has an effect is named" 2 'no seed exercised .faults: [a-z ]*read'

many() { # the length of each name
    scenario many.lua "nemesis = function() for i = 1, 200 do sometimes(('%$1d'):format(random(1e15)), true) end end"
}
many 1
run hunt many.lua --seeds 1..8 --json
expect_same "a hunt counts over a thousand moments" "$(jq '[.moments | keys[] | tonumber?] | length' out.txt)" 1600
many 99
run hunt many.lua --seeds 1..50
expect_says "and says when it has no room for more" "$out" 'too many different moments, so some were not counted'
finish
