#!/usr/bin/env bash
# `require` in scenarios and target files: what it loads, what it refuses, and that stored runs keep their copies.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

mkdir -p own/lib
printf 'local size = require "lib.size"\r\nreturn { nodes = size.nodes, size = size }\r\n' >own/shape.lua
echo 'return { nodes = 3 }' >own/lib/size.lua
cat >own/lib/faults.lua <<'END'
return function(cluster)
  cluster:kill(1)
  sleep(1)
  expect("it never holds", false)
end
END
cat >own/main.lua <<'END'
-- A comment may say require "absent".
local shape = require("shape")
assert(shape.size == require "lib/size", "a file runs once")
return { nodes = shape.nodes, time = 2, min_ops = 1, workload = register {}, nemesis = require "lib.faults" }
END
run run own/main.lua --seed 1 --no-report
expect_says "a scenario requires files, which require others" "$status $out" '^1 '
expect_says "a failed expectation names the required file" "$out" 'own/lib/faults.lua:4: expected'
mv own gone
run replay last
expect_says "a replay uses the stored copies" "$out" 'the same as in the stored run'
run shrink last --runs 20 --no-report --write shrunk.lua
run run shrunk.lua --no-report
expect_says "a shrunk scenario runs in another folder" "$out" 'faults.lua:4: expected'

mkdir own
echo 'return 1' >outside.lua
ln -s ../outside.lua own/link.lua
refused() { # WHAT PATTERN TEXT-OF-THE-FILE [TEXT-OF-part.lua]
    printf '\n%s\n' "$3" >own/main.lua
    printf '\n\n%s\n' "${4:-}" >own/part.lua
    expect_refused "scenario: $1" "$2" run own/main.lua
    expect_refused "target: $1" "$2" run calm --target own/main.lua
}
refused "a missing file" 'own/main.lua:2: .*no file own/absent.lua' 'require "absent"'
refused "a name that leaves the folder" 'own/main.lua:2: .*same directory' 'require "../outside"'
refused "an absolute name" 'own/main.lua:2: .*same directory' "require '$PWD/outside'"
refused "a link that leaves the folder" 'own/main.lua:2: .*out of the directory' 'require "link"'
refused "a computed name" 'own/main.lua:2: .*in quotes' 'local name = "part"; require(name)'
refused "a circle" 'own/part.lua:3: .*requires itself' 'require "part"' 'require "part"'
refused "a syntax error" 'own/part.lua:3: ' 'require "part"' 'local = 1'
refused "an undeclared global" "own/part.lua:3: undeclared global 'typo'" 'require "part"' 'return typo'
echo 'return 2 ^ 3' >own/part.lua
expect_refused "the rules of a scenario apply to its files" "own/part.lua:1: '\^' cannot" run own/main.lua

can "require in a target" 'local|programs' || finish
echo 'return function() return ok(nil) end' >own/part.lua
cat >own/main.lua <<'END'
return {
  doc = "an empty store",
  node = function() return { argv = { "sleep", "1000" } } end,
  ready = function() return true end,
  open = function() return true end,
  operations = { read = function() return require("part")() end },
}
END
echo 'return { nodes = 1, time = 1, min_ops = 1, workload = register { mix = { read = 1 } } }' >reads.lua
run run reads.lua --target own/main.lua --seed 1 --no-report --out targets
expect_says "a target requires a file" "$out" '^[1-9][0-9]* operations ok, 0 failed'
echo 'error("changed")' >own/part.lua
run replay last --out targets
expect_says "a replay uses the target's stored copies" "$out" 'the same as in the stored run'
finish
