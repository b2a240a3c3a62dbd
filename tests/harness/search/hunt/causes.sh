#!/usr/bin/env bash
# A failure of a third-party system keeps its cause: across edits of the program, from the hunt to the test, and from
# any directory.
#
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"
run help cause-ids
expect_same "the help lists each kind of cause" \
    "$(sed -nE 's/^CAUSE\(\w+, "([^"]+)".*/\1/p' "$tree/base/causes.def" | sort)" \
    "$(sed -nE 's/^ *- .([a-z0-9-]+).: .*/\1/p' out.txt | sort)"

can "a target file in simulated time" programs || finish
quick=(--no-shrink --no-report --no-coverage)

# With `line`, the node panics at that line after a second. Its commit index falls at the time `commit`, and its term
# at the time `term`, if it is n2.
cat >node.sh <<'END'
[ "$1" = 0 ] && exec sleep 1000
sleep 1
printf 'panic: no quorum\n\ngoroutine 1 [running]:\nmain.answer()\n\t/src/store.go:%s +0x1d\n' "$1"
exit 2
END
cat >store.lua <<'END'
return {
  doc = "a store with planted bugs", settings = { line = 0, commit = 99, term = 99 }, rules = "raft", stays_down = true,
  node = function(cluster) return { argv = { "sh", cluster.here .. "/node.sh", cluster.settings.line } } end,
  ready = function() return true end,
  status = function(cluster, node)
    cluster.since = cluster.since or os.clock()
    local function after(setting) return os.clock() - cluster.since > tonumber(cluster.settings[setting]) end
    return { role = node.id == 1 and "leader" or "follower", applied = 1, commit = after "commit" and 4 or 5,
      term = node.id == 2 and after "term" and 6 or 7 }
  end,
  open = function() return {} end, operations = { read = function() return ok(nil) end },
}
END
echo 'return { nodes = in_turn { 1, 2 }, time = 2, settle = 3, min_ops = 1,
  workload = register { keys = 1, clients = 1, rate = 5, mix = { read = 1 } } }' >s.lua
id='exits/crash: store.go in main.answer: panic no quorum'

for line in 52 53; do
    run hunt s.lua -t ./store.lua:line=$line --seeds 1 --keep-going "${quick[@]}" --json
    expect_json "a panic in line $line is one cause, without that number" 1 "(.causes | keys) == [\"$id\"]"
done
expect_json "it has an id and a title" 1 \
    "[.causes[].id, .causes[].title, .failures[0].cause_id] == [\"$id\", \"Crash\", \"$id\"]"
expect_says "which the hunt prints" "$err" "$id \(Crash\)$"
expect_json "the reason still has the line" 1 '.failures[0].why | contains("store.go:53 in main.answer")'

# A hunt counts a crash for each entry that matches it, so one hunt tries several entries.
known() { # entries
    echo "local t = require 'store' t.known = { $1 } return t" >known.lua
    run hunt s.lua -t ./known.lua:line=53 --seeds 1 "${quick[@]}" --json
}
known "id = '$id', detail = '${id#*: }', moved = 'store.go:52 in main.answer: panic no quorum'"
expect_json "a crash is known by its id, its detail, or its message with another line" 0 \
    '.seeds_failed == 0 and (.known | map_values(.causes | length)) == {id: 1, detail: 1, moved: 1}'
known "part = 'in main.answer: panic no quorum'"
expect_json "or by a part that looks like a location" 0 '.seeds_failed == 0 and all(.notes[]; .id != "target/file")'
known "line = 'store.go:53'"
expect_json "or by its line" 0 '.seeds_failed == 0 and (.known.line.causes | length) == 1'
known "kind = 'logs/logged-failure', check = 'exits', wording = 'exits: a node crashed: ${id#*: }',
    line = 'store.go:52', message = 'store.go:52 in main.answer: panic no leader'"
expect_json "but not by another kind, its check, its old wording, another line or another message" 1 \
    '.seeds_failed == 1 and [.known[].count] == [0, 0, 0, 0, 0]'
expect_json "a note has the id for the wording" 1 "any(.notes[].text; contains(\"$id\"))"

# Seed 1 has one node, and breaks one rule. Seed 2 breaks the same rule first, and is stored for the second one.
both=./store.lua:commit=0.5:term=1
commit=log_rules/commit-regression term=log_rules/term-regression
run hunt s.lua -t $both --seeds 1..2 --keep-going "${quick[@]}" --json --out runs
expect_json "a run's first cause decides it in the hunt" 1 \
    ".failures[1] | .cause_id == \"$commit\" and .causes == [\"$commit\", \"$term\"]"
folder=runs/$(jq -r --arg cause "$term" '.causes[$cause].run' out.txt)
run show "$folder" --json
expect_json "show lists both causes, the stored one first" 0 ".cause_ids == [\"$term\", \"$commit\"]"
run show "$folder"
expect_said "and numbers them" 0 "^cause 1 +$term" "^cause 2 +$commit"
run replay "$folder" --json
expect_json "a replay follows the stored cause" 1 ".cause_id == \"$term\""
expect_says "and names the other" "$err" "$commit.*--cause 2"
run explain "$folder" --for 0.01 --cause commit --json
expect_json "explain follows the chosen cause, and has its time" 0 \
    ".cause_id == \"$commit\" and .visible >= 0.3 and .visible <= 0.9"
expect_says "and the states before it" "$(field states <out.txt)" '^ +n1 +0\.[3-9][0-9]* s +leader +7 +4 '
expect_refused "a choice must be clear" 'fits several' shrink "$folder" --cause regression
expect_refused "and exist" 'fits none' shrink "$folder" --cause 3
expect_refused "a word of an old wording chooses nothing" 'fits none' shrink "$folder" --cause decreased

mkdir tests elsewhere
run shrink "$folder" --runs 12 --write tests/term.lua --no-report --json --out runs
expect_json "shrinking keeps the stored cause" 0 ".cause_id == \"$term\""
shrunk=$PWD/runs/$(field run <out.txt)
expect "the test has the id" grep -q "cause = \"$term\"" tests/term.lua
sed "s|$term|log_rules: a node's term decreased|" tests/term.lua >tests/worded.lua
run test tests --json
expect_json "the id and the wording of earlier releases count the same failures" 1 \
    '[.scenarios[].regression.failed_now] | .[0] > 0 and .[0] == .[1]'
rm tests/worded.lua
run test tests -t ./store.lua:commit=0.5 --json
expect_json "the fix of that cause shows, and the other one still fails the test" 1 \
    ".scenarios[0].regression | .failed_now == 0 and (.other_causes | keys) == [\"$commit\"]"

cd elsewhere
run test ../tests --json
expect_json "a test finds its target from another directory" 1 '.scenarios[0].regression.failed_now > 0'
run replay "$shrunk"
expect_said "and so does a replay" 1 'the same as in the stored run'
run replay "$shrunk" --target ../store.lua
expect_said "a replay with the fixed target names the test" 0 \
    '^next +harrow test tests/term.lua --target ../store.lua$'
run replay "../$folder" --target ../store.lua
expect_said "or else a hunt" 0 '^next +harrow hunt s.lua --target ../store.lua --seeds'

mkdir copy
cp -r ../runs ../store.lua ../node.sh copy
run replay "copy/$folder"
expect_said "a copied project replays with its own target" 1 'so the target is .*/elsewhere/copy/store.lua:'
mkdir artifact
mv "copy/$folder" artifact/run
run replay artifact/run
expect_said "a run without its store takes the stored path" 1 'the same as in the stored run'

# Files of earlier releases have paths from the working directory.
echo 'error "the wrong file"' >../tests/store.lua
cd ..
{ echo "-- harrow: --target $both --seed 2" && cat s.lua; } | tee beside.lua >tests/old.lua
run test tests/old.lua --json
expect_json "a plain path and a plain seed keep their meaning" 1 '.scenarios[0].seeds == 1'
cd elsewhere
run test ../beside.lua
expect_status "a plain path that leads nowhere is tried from the scenario" 1
finish
