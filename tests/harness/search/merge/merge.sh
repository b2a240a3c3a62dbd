#!/usr/bin/env bash
# harrow merge: shards give the result of one hunt, suite or comparison, and a bad set of shards is never valid.
#
# Tier: ci
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

shards() { # count, folder, arguments
    for i in $(seq "$1"); do run "${@:3}" --shard "$i/$1" --out "$2" -j 1; done
}
failures_of() { # prints nothing without a failure
    jq -S 'select(.failures | length > 0) | del(.causes[].run) |
        {seeds_run, seeds_unknown, seeds_failed, failures, causes}' out.txt
}
checksums() { find "$1" -type f -exec cksum {} + | sort; }

bug=(packet-storm --mutant raft/truncate-always --time 1 --seeds 1..60 --keep-going --no-shrink --no-report)
run hunt "${bug[@]}" --json --out whole
whole=$(failures_of)
expect_status "the hunt finds the planted bug" 1
shards 3 bug hunt "${bug[@]}"
before=$(checksums bug)
run merge bug --out merged --no-shrink --no-report --json --junit hunt.xml
expect_status "the merged hunt is invalid" 1
expect_same "it has the failures of one hunt" "$(failures_of)" "$whole"
expect_says "its JUnit file has the cause" "$(cat hunt.xml)" '<failure'
expect_says "its index lists it" "$(cat merged/index.html)" 'hunt, 60 seeds'
expect "merging leaves the shards as they are" [ "$(checksums bug)" = "$before" ]
run merge bug --out merged --no-shrink --no-report
run runs --out merged --json
copied=$(grep -E '"run": .*-s[123]"' <<<"$out" | cut -d '"' -f 4)
expect "merging twice copies each run once" [ "$(wc -l <<<"$copied")" = "$(for s in bug/*; do
    "$harrow" runs --out "$s" --json; done | grep -c '"run":')" ]
run replay "${copied%%$'\n'*}" --out merged
expect_status "a copied run replays" 1

good=(hunt own.lua --time 1 --seeds 1..8)
echo "return { nodes = 3, min_ops = 1, workload = register { rate = 20 } }" >own.lua
shards 4 good "${good[@]}"
run merge good --out all
expect_status "all shards of a valid hunt are valid" 0
expect_unknown() { # what, pattern, folders
    run merge "${@:3}" --out bad --junit bad.xml
    expect_status "$1: the verdict is unknown" 2
    expect_says "$1: the output says so" "$out" "$2"
    expect_says "$1: the JUnit file says so" "$(cat bad.xml)" "$2"
}
expect_unknown "missing shards" 'missing: shards 2-4 of 4' good/shard-1-of-4
cp -r good copy
expect_unknown "a repeated shard" 'repeated: copy/shard-2-of-4 is the same shard as' good copy/shard-2-of-4
expect_unknown "an unrelated shard" 'unrelated: bug/shard-1-of-3 is from another command' bug/shard-1-of-3 good
sed -i 2d copy/shard-3-of-4/shard.jsonl
expect_unknown "a lost line" 'damaged: copy/shard-3-of-4' copy
truncate -s -60 copy/shard-3-of-4/shard.jsonl
expect_unknown "a killed shard" 'unfinished: shard 3 of 4' copy
run "${good[@]}" --shard 3/4 --out copy
run merge copy --out all
expect_status "after that shard has run again, the hunt is valid" 0
sed -i '2s/^{/#/' copy/shard-4-of-4/shard.jsonl
expect_unknown "an unreadable line" 'damaged: copy/shard-4-of-4' copy
run "${good[@]}" --shard 4/4 --out copy
run merge copy --out all
expect_status "that shard repairs its record" 0
cp -r good formats
sed -i '1s/"format":2/"format":3/' formats/shard-[13]-of-4/shard.jsonl
expect_unknown "another format" 'unrelated: formats/shard-1-of-4 has a record of another format' formats
for command in hunt test; do
    timed=("$command" own.lua --time 1 --seeds 1..3 --for 600 --shard 1/1 -j 1 --out timed)
    record=timed/shard-1-of-1/shard.jsonl
    rm -rf timed
    run "${timed[@]}"
    sed -i '$d' $record
    truncate -s -20 $record
    run "${timed[@]}"
    run merge timed --out all
    expect_status "$command --for: a line that a kill has cut is no damage" 0
    cp $record whole.jsonl
    for damage in '2s/^{/#/' 2d; do
        sed "$damage" whole.jsonl >$record
        expect_unknown "$command --for, $damage" 'damaged: timed/shard-1-of-1' timed
        run "${timed[@]}"
        expect_said "nor is it valid when it resumes" 2 "remove the shard's directory"
    done
done
echo nonsense >copy/shard-1-of-4/shard.jsonl
expect_unknown "a damaged record" 'copy/shard-1-of-4 has a damaged' copy

mkdir empty
expect_refused "a folder without shards" 'found no shard.jsonl' merge empty
expect_refused "a folder that does not exist" 'cannot read nowhere' merge good nowhere
expect_refused "only a damaged record" 'is damaged' merge copy/shard-1-of-4
expect_refused "a shard as the output" 'is the store of a shard' merge good --out good/shard-1-of-4
expect_refused "an option of another command" 'does not apply' merge good --csv
sed -i '1s/"build":"/&x/' copy/shard-2-of-4/shard.jsonl
expect_refused "shards of another build" 'merge them with their own build' merge copy/shard-2-of-4

shards 2 suite test own.lua --time 1 --seeds 1..4
run merge suite --out tests --junit suite.xml
expect_status "a merged suite is valid" 0
expect "it has a test case for each seed" [ "$(grep -c '<testcase' suite.xml)" = 4 ]
expect_unknown "half of a suite" 'missing: shard 2 of 2' suite/shard-1-of-2
cp -r suite twice
expect_unknown "a suite with a repeated shard" 'repeated: ' suite twice/shard-1-of-2

cp own.lua $'odd\xff.lua'
run test $'odd\xff.lua' --time 1 --seeds 1 --json
expect_says "a suite's text shows a byte that is not UTF-8" "$err" '^odd\\xff\.lua '
expect_says "its JSON replaces that byte" "$out" '"scenario": "odd\?\.lua"'
expect "and lacks what only the text needs" [ "$(grep -c ops_ok_mean <<<"$out")" = 0 ]
shards 2 odd hunt $'odd\xff.lua' --time 1 --seeds 1..2
run merge odd --out all
expect_status "shards of that scenario merge" 0

compare=(compare own.lua --time 1 --seeds 1..2 --targets "raft,vr")
run "${compare[@]}" --csv
whole=$(grep -v cpu_per_op <<<"$out") # that figure is measured in real time
shards 2 compared "${compare[@]}"
run merge compared --out table --csv
expect_status "a merged comparison is valid" 0
expect "it has the figures of one comparison" [ "$(grep -v cpu_per_op <<<"$out")" = "$whole" ]
stable() { sed '/cpu_per_op/,/}/d' "$1"; }
run "${compare[@]}" --out one
expect "and its JSON file" [ "$(stable table/compare.json)" = "$(stable one/compare.json)" ]
run merge compared/shard-1-of-2 --out table
expect_status "half of a comparison is unknown" 2

echo '-- changed' >>own.lua
expect_refused "a scenario that has changed" 'another version of a scenario' merge good --out all
finish
