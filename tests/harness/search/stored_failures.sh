#!/usr/bin/env bash
# A red suite stores one run for each cause, that of its lowest seed.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

cat >red.lua <<'END'
local name = in_turn { "first", "first", "second" }
return { nodes = 3, time = 1, min_ops = 1, workload = register { rate = 20 },
  checks = { check(name, function() return false, "it is planted" end) } }
END
run test red.lua --seeds 1..9 -j 1 --out results --json
expect_json "all seeds fail, and each can be run again" 1 '.scenarios[0].failures | length == 9 and all(.replay)'
run runs --out results --json
expect_same "only the first seed of each cause is stored" '[1,3]' "$(jq -c '[.. | .seed? // empty] | sort' out.txt)"
finish
