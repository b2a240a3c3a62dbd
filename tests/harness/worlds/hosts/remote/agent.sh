#!/usr/bin/env bash
# An agent loses no output of its nodes, and removes what a crash of its host has left. The two hosts are shells of this
# machine, which share a folder.
# Tier: check real-time
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../../program.bash"
can "agents on this machine" 'local|programs|network|libpcap' || finish

mkdir bin
ln -s "$harrow" bin/harrow
printf '%s folder ./login\n' a b >hosts
# shellcheck disable=SC2016
printf '#!/bin/sh\nPATH=$PWD/bin:$PATH exec "$@"\n' >login
chmod +x login
cat >node.sh <<'END'
claims=$(cd ../.. && echo claim*)
echo "panic: planted" >/dev/stderr
echo "beside the node: $claims" >/dev/stderr
printf '{"antithesis_assert": {"assert_type": "always", "hit": true, "condition": false, "message": "planted"}}' \
    >"$ANTITHESIS_SDK_LOCAL_OUTPUT"
exec sleep 1000
END
cat >store.lua <<'END'
return { doc = "a test",
  node = function(cluster) return { argv = { "sh", cluster.here .. "/node.sh" } } end,
  ready = function() return true end,
  open = function() return {} end,
  operations = { read = function() return ok(nil) end },
}
END
echo 'return { nodes = 2, time = 2, min_ops = 1, workload = register { rate = 9, mix = { read = 1 } } }' >s.lua

# A crash leaves the folder of a run, whose claim nobody locks any longer.
mkdir -p folder/run-{killed/n1,living,others,mydata}
claim=claimed-by-$(uname -n)
touch folder/run-{killed,living}/"$claim" "folder/run-others/$claim-not"
exec {lock}<"folder/run-living/$claim"
flock "$lock"

run run s.lua --target ./store.lua --hosts hosts --links controller --no-report --out runs
expect_run "a node that opens its log again cannot hide a failure" '[12]' 'logs .*panic: planted'
expect "and the log keeps all lines" [ "$(cut -c 1-6 runs/s-*/n2/log | xargs)" = 'panic: beside' ]
expect_run "the last assertion may lack its newline" '[12]' 'assertions .*"planted" is false'
expect "an agent claims its folder" grep -qxF "beside the node: $claim" runs/s-*/n2/log
# shellcheck disable=SC2317 # await calls it
left() { [ "$(cd folder && echo *)" = 'run-living run-mydata run-others' ]; }
expect "and removes that of a crashed run, but no other" await left

sed 's/^  node =/  prepare = function() return { commands = { { "sh", "-c", "echo begun; sleep 500" } } } end,\n&/' \
    store.lua >prepared.lua
interrupt() { # the name of a file in the folder `stopped` that says "begun" when it is time; options...
    "$harrow" run s.lua "${@:2}" --links controller --no-report --out stopped >out.txt 2>err.txt </dev/null &
    await grep -rqs --include="$1" begun stopped || true
    kill -TERM $!
    status=0
    wait $! || status=$?
    out=$(<out.txt) err=$(<err.txt)
}
interrupt log --target ./prepared.lua --hosts hosts
expect_said "SIGTERM ends a command of prepare on its host" 2 '^note +cannot prepare n1: sh was interrupted'
printf '#!/bin/sh\necho begun >stopped/login\nexec sleep 500\n' >login
interrupt login --target ./store.lua --hosts hosts
expect_said "and a login, which is no mistake of the user" 2 'was interrupted'
finish
