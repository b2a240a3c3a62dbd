#!/usr/bin/env bash
# The words in the name of a moment change nothing in a hunt.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

cat >store.lua <<'END'
return { doc = "a test",
  logs = { moments = { ["it remembers a configuration"] = "a" }, change_moments = { ["it joins"] = "b" } },
  node = function() return { argv = { "sleep", "1000" } } end,
  ready = function() return true end,
  open = function() return {} end,
  operations = { read = function() return ok(nil) end },
}
END
echo 'error(#moments() .. " in all: " .. table.concat(moments "change", ", ") .. ".")' >list.lua
expect_refused "a target file says which moments belong to a change" '2 in all: it joins\.' run list.lua -t ./store.lua
expect_refused "so does a bundled protocol" 'in all: .*a leader left a joint configuration' run list.lua
sed -i 's/it joins/it remembers a configuration/' store.lua
expect_refused "a moment has one kind" 'is in both moments and change_moments' moments ./store.lua

finish
