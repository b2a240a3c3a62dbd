#!/usr/bin/env bash
# A hunt and a suite count each check and each kind of fault, and show the same rows in every output.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

# Of each six seeds, `orders` fails in the second and the fifth, `paid` in the sixth, and `vague` is undecided in the
# third. No node reads its disk without a restart.
cat >shop.lua <<'END'
local turn = in_turn { 1, 2, 3, 4, 5, 6 }
local function orders() return turn % 3 ~= 2, "order <b> has\n\n0 shipments" end
return { nodes = 3, time = 1.5, min_ops = 1, workload = register { rate = 50 },
  checks = { check("orders", orders), check("orders", orders), check("paid", function() return turn ~= 6, "twice" end),
    check("vague", function() return turn ~= 3 or nil, "cannot tell" end) },
  nemesis = function(cluster)
    sometimes("the fourth turn", turn == 4)
    sleep(0.6)
    cluster:during(process.pause(1), 0.2)
    cluster:during(process.pause(2), 0.2)
    cluster:during(disk.read_error(3), 0.1)
  end }
END
table() { # the filter that selects the hunt or the test
    jq -cS "$1"' | {checks, fault_kinds, causes, undecided_reasons, not_exercised_reasons} |
        del(.[][] | .run, .common)' out.txt
}
text_of() { tr '\n' ' ' <"$1" | sed -E 's/<(style|script)>[^<]*//g; s/<[^>]*>/ /g; s/ +,/,/g' | tr -s ' '; }
hunt=(hunt shop.lua --seeds 1..12 --keep-going --no-shrink)

run "${hunt[@]}" -j 1 --out hunted --json
expect_json "a check that is listed twice counts once in a seed" 1 '.checks.orders | [.failed, .held] == [4, 8]'
expect_json "an undecided check counts apart" 1 '.checks.vague | [.undecided, .held] == [2, 10]'
expect_json "faults count by kind" 1 '.fault_kinds.pause == {started: 24, took_effect: 24}'
expect_json "a kind without an effect has the reason of the first seed" 1 \
    '.fault_kinds["disk read error"] | .started == 12 and .took_effect == 0 and .seed == 1 and (.why | test("disk"))'
expect_json "a moment has its first seed" 1 '.moment_seeds["the fourth turn"] == 4'
expect_said "the terminal has the rows" 1 '^orders +4 failed, 8 held +Failed check \(4 seeds\)$' \
    '^ +first seed 2: orders: order <b> has' '^ +harrow run shop.lua .*--seed 2$' '^vague +2 undecided, 10 held' \
    '^recovers +12 held$' '^pause +24 +24$' '^disk read error +12 +0 +seed 1: it met [0-9]+ disk calls'
expect_same "failures come first" 'orders paid' \
    "$(grep -A 99 '^check ' err.txt | grep -o '^[a-z]*' | sed -n 2,3p | xargs)"
expect_said "it says whether the hunt still finds anything" 1 \
    '^trend +(2 causes and .* had appeared by seed 6|Seeds 7 to 12 still added 0 of 2 causes)'
whole=$(table .) moments=$(jq -cS .moment_seeds out.txt)
read -ra words <<<"$(grep -m 1 -o 'harrow show .*' err.txt)"
run "${words[@]:1}"
expect_says "the command of a cause shows its run" "$out" 'orders: order <b> has'

rows='orders 4 failed, 8 held Failed check \(4 seeds\) First seed 2: orders: order &lt;b&gt; has'
rows+='.*paid 2 failed, 10 held.*vague 2 undecided, 10 held'
rows+='.*disk read error 12 0 Seed 1: it met [0-9]+ disk calls.*pause 24 24'
expect_says "the page has the same rows" "$(text_of hunted/hunt.html)" "$rows"
expect_says "a chart shows when causes appeared" "$(text_of hunted/hunt.html)" \
    'Causes so far the last new one at seed 6'
expect_same "each cause opens its run" 2 \
    "$(grep -o 'href="./shop-[^"]*/report.html"' hunted/hunt.html | sort -u | wc -l)"

run "${hunt[@]}" -j 3 --no-report --json
expect_same "several workers count alike" "$(table .) $(jq -cS .moment_seeds out.txt)" "$whole $moments"
for shard in 2 1 2; do run "${hunt[@]}" --no-report --shard $shard/2 --out shards; done
run merge shards --no-shrink --no-report --out merged --json
expect_same "and so do shards" "$(table .) $(jq -cS .moment_seeds out.txt)" "$whole $moments"

run test shop.lua --seeds 1..12 -j 3 --out suite --summary summary.md --json
expect_same "a suite counts like a hunt" "$(table '.scenarios[0]')" "$whole"
expect_said "and prints the same rows" 1 'invalid \(6 of 12 seeds failed, 2 undecided\)' \
    '^    orders +4 failed, 8 held +Failed check'
expect_says "its page says how many seeds failed" "$(text_of suite/index.html)" "failed in 6 of 12 seeds.*$rows"
expect_none "the runs of its causes are no other failures" "$(grep -o 'Other failures' suite/index.html)"
expect_says "the summary has the rows" "$(text_of summary.md)" "6 of 12 seeds failed.*$rows"
expect_same "no text ends its table early" 1 "$(sed -n '/^<div>/,/^$/p' summary.md | grep -c '</table></div>')"
expect_none "no page has pasted text" "$(grep -l '<pre' suite/index.html hunted/hunt.html)"
for shard in 1 2; do run test shop.lua --seeds 1..12 --shard $shard/2 --out suite-shards; done
run merge suite-shards --out merged --json
expect_same "the shards of a suite count alike" "$(table '.scenarios[0]')" "$whole"

jq -c 'del(.checks, .fault_kinds, .causes, .undecided_reasons, .not_exercised_reasons, .seeds_failed, .failed_runs) |
    .why = "Failed check, seed 2: orders"' suite/journal.jsonl >old.jsonl
mv old.jsonl suite/journal.jsonl
run index --out suite
expect_says "a result of an earlier release has no table" "$status $(text_of suite/index.html)" \
    '^0 .*The latest test failed .*Failed check, seed 2: orders'

echo 'return { time = 1, workload = register {}, nemesis = function(cluster) cluster:kil(1) end }' >typo.lua
run test typo.lua
expect_said "an error is no failed check" 254 '^ +scenario +3 not completed +Error \(3 seeds\)' \
    'first seed 1: typo.lua:1'

echo 'return { nodes = 3, time = 1, min_ops = 1, workload = register { rate = 50 } }' | tee a.lua >b.lua
run test a.lua b.lua
expect_same "of several tests that pass, each gets one line" '0 4' "$status $(wc -l <out.txt)"
finish
