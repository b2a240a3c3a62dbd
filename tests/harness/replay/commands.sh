#!/usr/bin/env bash
# The printed command repeats the run, a replay in another checkout says so, and --repeat needs no report.
#
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

# shellcheck disable=SC2317
repeats() { # the command that the last run has printed gives the same run
    local hash words
    hash=$(field trace_hash <out.txt)
    read -ra words < <(field replay <out.txt)
    run "${words[@]:1}" --no-report --json
    [ -n "$hash" ] && [ "$(field trace_hash <out.txt)" = "$hash" ]
}
mkdir scenarios
echo 'return { nodes = 1, time = 1, min_ops = 1, workload = register {} }' | tee calm.lua >scenarios/calm.lua
run run calm --seed 1 --time 1 --no-report --json
expect "the command of a built-in scenario does not run the user's file of that name" repeats
run run scenarios/calm.lua --seed 1 --no-report --json
expect "that of the user's file does" repeats
run compare calm --targets raft,vr --seeds 1 --time 1 --json
expect_says "a comparison names a built-in scenario alike" "$(field again <out.txt)" '^harrow compare calm '

run run calm.lua --seed 1 --repeat 2 --no-report
expect_said "--repeat works without a report" 0 '^repeats +2 traced runs'

can "a replay in another checkout" programs || finish
mkdir job
cd job
cat >store.lua <<'LUA'
return {
  doc = "its run depends on its path",
  node = function() return { argv = { "sleep", "1000" } } end,
  ready = function() return true end, leader = function() return 1 end, open = function(cluster) return cluster end,
  operations = {
    read = function(cluster)
      os.sleep(#cluster.here / 1e5)
      process.run { "true" }
      return ok(nil)
    end,
  },
}
LUA
echo 'return { nodes = 1, time = 1, min_ops = 1, workload = register { rate = 10, mix = { read = 1 } } }' >reads.lua
run run reads.lua --target ./store.lua --seed 1 --no-report
made_in=$(pwd -P)
run replay last
expect_none "a replay in the same folder has no note" "$err"
cd ..
mv job another-checkout
cd another-checkout
run replay last
expect_said "a replay in another checkout names the path" 0 "stored run was in $made_in;" \
    'the path of the target has changed'
ln -s another-checkout ../current
run run reads.lua --target "${PWD%/*}/current/store.lua" --seed 1 --no-report
made_in=$(pwd -P)
mkdir ../next
cp store.lua ../next
ln -sfn next ../current
run replay last
expect_said "also if a link leads to another folder" 0 "stored run was in $made_in; .*/next\$" \
    'the path of the target has changed'
finish
