#!/usr/bin/env bash
# The field `extends`, and timelines of faults.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

mkdir -p own/lib tests
echo 'return { rate = 20 }' >own/lib/load.lua
cat >own/base.lua <<'END'
local limit = param("limit", 9)
return { nodes = between(3, 9), time = 9, min_ops = 1, workload = register { rate = require("lib.load").rate },
  nemesis = churn {}, expect = { mutant = "raft/forget-vote" },
  checks = { check("planted", function(h) return #h:faults() < limit, "too many" end) } }
END
scenario() { echo "return { $* }" >tests/s.lua; }
go() { run run tests/s.lua --seed 1 --no-report --json "$@"; }
pause='time = 1, nemesis = timeline { { process.pause(1), at = 0.5, lasts = 0.1 } }'

scenario "extends = '../own/base.lua', $pause"
go
expect_json "a scenario inherits the other fields" 0 '.faults == 1 and check("planted").verdict == "valid"'
expect_json "but nothing of a nemesis that it replaces" 0 '(has("spares") | not) and .notes == []'
go --set limit=1
expect_json "--set reaches the parameters of the other file" 1 'check("planted").verdict == "invalid"'
mv own gone
run replay last
expect_said "a stored run does not need that file" 1 'the same as in the stored run'
expect_refused "a new run does" 'cannot extend .*no file tests/../own/base.lua' run tests/s.lua
mv gone own

nodes_of_seeds() { for seed in 1 2 3 4; do go --seed $seed && field nodes <out.txt; done | sort -u | wc -l; }
expect "between() there follows the seed" [ "$(nodes_of_seeds)" -gt 1 ]
scenario "extends = { '../own/base.lua', seed = 7 }, $pause"
expect_same "unless it gets one of its own" 1 "$(nodes_of_seeds)"

scenario "extends = 'calm', min_ops = 1, $pause"
go
expect_json "a shipped scenario can be extended" 0 '.faults == 1'

refused() { # WHAT PATTERN FIELDS
    scenario "$3"
    expect_refused "$1" "$2" run tests/s.lua
}
refused "a cycle" 'in a cycle' 'extends = "s.lua"'
refused "an unknown name" 'cannot extend .calmm.: name a .lua file' 'extends = "calmm"'
refused "a computed name" 'in quotes' 'extends = ("calm"):lower()'
refused "another type" 'extends must name a scenario' 'extends = 3'
refused "a misspelt field" "did you mean 'extends'" 'workload = register {}, extend = "calm"'
echo 'return drawn_scenario()' >tests/drawn.lua
refused "a generated scenario" 'harrow draw' 'extends = "drawn.lua"'
printf '\nreturn { workload = register { kyes = 1 } }\n' >tests/typo.lua
refused "an error names the line of the other file" 'typo.lua:2: .*kyes' 'extends = "typo.lua"'

base='extends = "calm", time = 3, min_ops = 1, nemesis = timeline'
scenario "$base { rounds = 3, period = 0.7, { process.pause(1), name = 'GC', at = 0.5, lasts = 0.1 } }"
go
expect_same "a timeline repeats a fault under its given name" "GC 0.5,GC 1.2,GC 1.9" \
    "$(sqlite3 store/harrow.db "SELECT group_concat(name || ' ' || round(start_s, 1)) FROM v_faults
        WHERE run = '$(field run <out.txt)'")"
refused "an option beside its fault" "unknown field 'nodes'" "$base { { process.kill(), at = 1, nodes = 2 } }"
refused "rounds without a period" 'rounds = 3, period = 5' "$base { rounds = 2, { process.kill(), at = 1 } }"
refused "a function in place of its fault" 'call the function' "$base { { process.kill, at = 1 } }"
finish
